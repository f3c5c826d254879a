"""The background event loop for workers and asyncio clients. A blocked handler cannot delay its requests."""

import _socket
import asyncio
import os
import socket
import threading
from collections.abc import Coroutine
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from .process import has_green_sockets, has_green_threads
from .threads import call_in_new_thread

T = TypeVar("T")

# Linux can deliver a signal to any thread, which does not wake the main thread. Only the main thread runs
# Python's signal handlers, so a long wait wakes up this often.
WAKE_SECONDS = 0.2

# The key is the process ID, because a forked child does not inherit the thread.
_loops: dict[int, asyncio.AbstractEventLoop] = {}
_thread = threading.local()


class _Loop(asyncio.SelectorEventLoop):
    def run_forever(self) -> None:
        _thread.is_io = True
        super().run_forever()

    async def getaddrinfo(self, *args: Any, **kwargs: Any) -> Any:
        try:
            if has_green_sockets():
                # The patched function would leave a hub with open files behind in each thread.
                lookup = partial(_socket.getaddrinfo, *args, **kwargs)
                return await asyncio.wrap_future(call_in_new_thread(lookup))
            return await super().getaddrinfo(*args, **kwargs)
        except RuntimeError:
            # Python shuts down all executors when the main thread ends, although the program may continue.
            return socket.getaddrinfo(*args, **kwargs)


def has_loop() -> bool:
    return os.getpid() in _loops


def is_io_thread() -> bool:
    return hasattr(_thread, "is_io")


def io_loop() -> asyncio.AbstractEventLoop:
    pid = os.getpid()
    if pid not in _loops:
        loop = _Loop()
        try:
            threading.Thread(target=loop.run_forever, name="rrmq-io", daemon=True).start()
        except RuntimeError as error:
            loop.close()
            text = "Cannot start the SDK's thread. At exit, publish with a client from rrmq.connect()."
            raise RuntimeError(text) from error
        if _loops.setdefault(pid, loop) is not loop:
            loop.call_soon_threadsafe(loop.stop)
    return _loops[pid]


def submit(work: Coroutine[Any, Any, T]) -> Future[T]:
    return asyncio.run_coroutine_threadsafe(work, io_loop())


def wait_for_result(future: Future[T]) -> T:
    """Blocks until `future` ends, without delaying signal handlers."""
    pending = threading.Lock()
    pending.acquire()
    future.add_done_callback(lambda _: pending.release())
    while not future.done():
        pending.acquire(timeout=WAKE_SECONDS)
    return future.result()


def block_on(work: Coroutine[Any, Any, T]) -> T:
    """Runs `work` on the background loop and blocks until it ends. An interrupt cancels it."""
    future = submit(work)
    try:
        return wait_for_result(future)
    finally:
        future.cancel()


async def await_on(work: Coroutine[Any, Any, T]) -> T:
    """Runs `work` on the background loop and awaits it from the caller's loop."""
    # `wrap_future(submit(work))` would add a third future, with locks, to each call.
    if not has_loop() and has_green_threads():
        work.close()
        raise RuntimeError(
            "The SDK cannot start its event loop beside yours in a process that gevent has patched. "
            "Make this request with a client from rrmq.connect()."
        )
    caller, loop = asyncio.get_running_loop(), io_loop()
    ended = asyncio.Event()
    task: asyncio.Task[T]

    def start() -> None:
        nonlocal task
        task = loop.create_task(work)
        task.add_done_callback(report)

    def report(_: object) -> None:
        if not task.cancelled():
            task.exception()  # Otherwise, asyncio logs the error if the caller has stopped waiting.
        with suppress(RuntimeError):  # The caller's loop may be closed.
            caller.call_soon_threadsafe(ended.set)

    loop.call_soon_threadsafe(start)
    try:
        await ended.wait()
    except asyncio.CancelledError:
        loop.call_soon_threadsafe(lambda: task.cancel())
        raise
    return task.result()


async def await_awake(work: Coroutine[Any, Any, T]) -> T:
    """Works like `await_on`, and keeps an idle event loop from delaying signal handlers."""
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def wake() -> None:
        nonlocal timer
        timer = loop.call_later(WAKE_SECONDS, wake)

    wake()
    try:
        return await await_on(work)
    finally:
        timer.cancel()
