"""Lets a framework free its connections while a step function waits, because that run cannot be ended."""

import sys
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar

# The middleware that manages a job's connections sets this function, which acts on the calling thread.
connection_releaser: ContextVar[Callable[[], None] | None] = ContextVar("connection_releaser", default=None)


def release_connections() -> None:
    if release := connection_releaser.get():
        release()


async def release_connections_async() -> None:
    """Frees the connections of the thread that runs the queries of the calling task."""
    if release := connection_releaser.get():
        # asgiref refuses if the thread is waiting for this event loop, so no query can run there either.
        with suppress(RuntimeError):
            await sys.modules["asgiref.sync"].sync_to_async(release)()
