"""Waits for groups of workers and stops them. The coroutines run on the background loop."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from .consumer import Consumer


@contextmanager
def blocking_for(consumers: list[Consumer]) -> Iterator[None]:
    """Notes that the calling thread waits for workers, so that their jobs do not wait for that thread."""
    thread = threading.get_ident()
    for consumer in consumers:
        consumer.waiting_threads.append(thread)
    try:
        yield
    finally:
        for consumer in consumers:
            consumer.waiting_threads.remove(thread)


async def wait_for_any(consumers: list[Consumer]) -> None:
    loop, stopped = asyncio.get_running_loop(), asyncio.Event()
    for consumer in consumers:
        consumer.done.add_done_callback(lambda _: loop.call_soon_threadsafe(stopped.set))
    if consumers:
        await stopped.wait()


async def stop_all(consumers: list[Consumer]) -> None:
    running = [each for each in consumers if not each.is_inherited]
    for consumer in running:
        consumer.stop()
    for consumer in running:
        await wait_for_any([consumer])
