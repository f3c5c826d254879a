"""Lets `rrmq.testing` keep a test from changing a real cluster, from whichever thread or client."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from .._errors import RrmqError
from .nodes import Nodes
from .repeats import is_dry_run

# Each open `eager` or `capture` block has an entry.
_blocks: list[None] = []
_test_urls: list[str] = []


@contextmanager
def refusing_writes() -> Iterator[None]:
    _blocks.append(None)
    try:
        yield
    finally:
        _blocks.pop()


@contextmanager
def allowing_writes(url: str) -> Iterator[None]:
    """Exempts a server that belongs to the test."""
    urls = Nodes(url).urls
    _test_urls.extend(urls)
    try:
        yield
    finally:
        for each in urls:
            _test_urls.remove(each)


def check_write(urls: Sequence[str], method: str, path: str) -> None:
    if not _blocks or method == "GET" or is_dry_run(path) or all(url in _test_urls for url in urls):
        return
    raise RrmqError(
        f"{method} {path.partition('?')[0]} was not sent, because it would change a real cluster inside "
        "eager() or capture(). To test this call, use the fixture rrmq_tasks or rrmq_url.",
        "not-simulated",
    )
