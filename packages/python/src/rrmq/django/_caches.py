"""Middleware that lends each job the cache clients of an earlier job, and with them their connections."""

from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress

from django.core.cache import BaseCache, caches

# Django stores its clients in the context, which ends with the job. Not every client is thread-safe, so each
# running job has its own.
_idle: deque[dict[str, BaseCache]] = deque()


@contextmanager
def _borrowing() -> Iterator[None]:
    settings = caches.settings
    try:
        clients = _idle.pop()
    except IndexError:
        clients = {}
        for alias in settings:
            # An invalid cache must fail only the jobs that use it.
            with suppress(Exception):
                clients[alias] = caches.create_connection(alias)
    for alias, client in clients.items():
        caches[alias] = client
    try:
        yield
    finally:
        if caches.settings is settings:
            _idle.append(clients)


def lend_caches(_job: object, call_next: Callable[[], object]) -> object:
    with _borrowing():
        return call_next()


async def lend_caches_async(_job: object, call_next: Callable[[], Awaitable[object]]) -> object:
    with _borrowing():
        return await call_next()


def forget_caches(setting: str, **_: object) -> None:
    """Discards the clients when a test overrides their settings."""
    if setting == "CACHES":
        _idle.clear()
