"""Lets a framework free its connections while a step function waits, because that run cannot be ended."""

import asyncio
import sys
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar

# The middleware that manages a job's connections sets this function, which acts on the calling thread.
connection_releaser: ContextVar[Callable[[], None] | None] = ContextVar("connection_releaser", default=None)
# A loop holds only weak references to its tasks.
_tasks: set[asyncio.Task[None]] = set()


def release_connections() -> None:
    if release := connection_releaser.get():
        release()


def release_connections_soon() -> None:
    """Frees the connections of the thread that runs the queries of the calling task.

    The durable call must not wait for that thread, because it may be the deadline of a slow query.
    """
    if release := connection_releaser.get():
        _tasks.add(task := asyncio.create_task(_release_in_thread(release)))
        task.add_done_callback(_tasks.discard)


async def _release_in_thread(release: Callable[[], None]) -> None:
    # asgiref refuses if the thread is waiting for this event loop, so no query can run there either.
    with suppress(RuntimeError):
        await sys.modules["asgiref.sync"].sync_to_async(release)()
