"""Estimates whether a handler that has an open wait is also doing ordinary work.

No SDK can know what a handler awaits, so the estimate only decides how much real time the handler gets before
the clock skips ahead. Anything unfamiliar counts as work.
"""

import asyncio
import sys
import threading
from concurrent.futures import Future
from enum import Enum
from types import FrameType
from typing import Any

from .._tasks.loops import TaskLoop, Work

# The innermost function of a waiting thread or task starts with one of these names.
_DURABLE_CALLS = "rrmq._steps.threaded."
_LOOP_WAIT = "rrmq._tasks.loops._serve"
_THREAD_WAITS = (
    _LOOP_WAIT,
    _DURABLE_CALLS,
    "threading.wait",
    "threading._wait",
    "threading.join",
    "concurrent.futures.thread._worker",
)
_TASK_WAITS = (
    "asyncio.queues.",
    "asyncio.locks.",
    "asyncio.tasks._wait",
    "asyncio.taskgroups.",
    "anyio._backends._asyncio.__aexit__",
)


class Activity(Enum):
    """Each value is the number of real seconds for which the activity must last before the clock skips."""

    # The handler has one thread or task, and that is inside a durable call.
    NONE = 0.0
    # All of its threads or tasks wait for durable calls or for each other, unless one is about to wake.
    JOINING = 0.05
    # The limit keeps a background task, such as a heartbeat, from holding up the test forever.
    WORKING = 5.0


class Threads:
    """Create this object in the handler's thread, before the handler starts."""

    def __init__(self) -> None:
        self._own = threading.get_ident()
        self._earlier = set(threading.enumerate())
        # The asyncio tasks to which the thread has passed its work.
        self.tasks: Tasks | None = None

    async def estimate(self) -> Activity:
        places = {id: _locate(frame) for id, frame in sys._current_frames().items()}
        if places[self._own] == _LOOP_WAIT:
            return await self.tasks.estimate() if self.tasks else Activity.WORKING
        is_in_call = places[self._own].startswith(_DURABLE_CALLS)
        # A handler that waits for other threads may be using a pool that existed before.
        others = {
            each.ident
            for each in threading.enumerate()
            if each not in self._earlier or not (is_in_call or each.daemon)
        }
        if not all(places[id].startswith(_THREAD_WAITS) for id in places.keys() & {self._own, *others}):
            return Activity.WORKING
        return Activity.NONE if is_in_call and not others else Activity.JOINING


class Tasks:
    """Create this object on the handler's loop, before the handler starts."""

    def __init__(self, own: asyncio.Task[Any] | None = None) -> None:
        self._loop = asyncio.get_running_loop()
        self._earlier = asyncio.all_tasks() - {own}

    async def estimate(self) -> Activity:
        estimated: Future[Activity] = Future()
        estimated.set_running_or_notify_cancel()
        self._loop.call_soon_threadsafe(lambda: estimated.set_result(self._inspect()))
        return await asyncio.wrap_future(estimated)

    def _inspect(self) -> Activity:
        tasks = asyncio.all_tasks() - self._earlier
        if not all(map(_is_waiting, tasks)):
            return Activity.WORKING
        return Activity.NONE if len(tasks) == 1 else Activity.JOINING


class WatchedLoop(TaskLoop):
    """Lets the estimate follow a task from its thread to its event loop."""

    _threads: Threads

    def watch(self) -> Threads:
        self._threads = Threads()
        return self._threads

    def run(self, work: Work) -> Any:
        async def run_watched() -> object:
            self._threads.tasks = Tasks(asyncio.current_task())
            return await work()

        return super().run(run_watched)


def _is_waiting(task: asyncio.Task[Any]) -> bool:
    """Returns whether a task waits for a durable call, which reads from a queue, or for other tasks."""
    awaited = getattr(task, "_fut_waiter", None)
    if awaited is None or awaited.done():
        return False
    if isinstance(awaited, asyncio.Task) or type(awaited).__module__ == "asyncio.tasks":  # As in `gather`.
        return True
    coroutine: Any = task.get_coro()
    while hasattr(getattr(coroutine, "cr_await", None), "cr_frame"):
        coroutine = coroutine.cr_await
    frame = getattr(coroutine, "cr_frame", None)
    return frame is not None and _locate(frame).startswith(_TASK_WAITS)


def _locate(frame: FrameType) -> str:
    return f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}"
