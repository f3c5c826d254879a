"""Fixtures for pytest. To use them, set `pytest_plugins = ["rrmq.testing.fixtures"]` in `conftest.py`."""

# This plugin has no entry point. Otherwise, every pytest run would import the SDK and rewrite its assertions.

from collections.abc import Iterator

import pytest

from ._redirect import redirect_tasks
from ._server import temporary_server

__all__ = ["rrmq_tasks", "rrmq_url"]


@pytest.fixture
def rrmq_url() -> Iterator[str]:
    """Starts an empty RRMQ server for one test, and returns its URL."""
    with temporary_server() as url:
        yield url


@pytest.fixture
def rrmq_tasks(rrmq_url: str) -> Iterator[str]:
    """Works like `rrmq_url`, and makes the clients of all declared tasks use that server."""
    with redirect_tasks(rrmq_url):
        yield rrmq_url
