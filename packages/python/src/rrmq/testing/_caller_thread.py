"""Runs the `sync_to_async` calls of an eager task in the thread in which its caller would run them.

Django's connections belong to a thread, so only the test's thread is inside the transaction of a `TestCase`.
`async_to_sync` would keep that thread too, but it would move the task to a new event loop, where the
application's connection pools do not work. asgiref has no public API for this in all supported releases.
"""

import sys
from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextvars import Context, copy_context
from functools import partial
from threading import Thread, current_thread
from typing import Any, TypeVar

from .._consuming.context import ASGIREF_LOCAL, adopt_context
from .._tasks.loops import Loop, Work, _loop_call
from ._activity import WatchedLoop

T = TypeVar("T")


def _find_asgiref() -> Any:
    return sys.modules.get("asgiref.sync")


def find_executor() -> Executor | None:
    """Returns the executor of the thread that waits for the calling asyncio task, if asgiref knows one."""
    asgiref = _find_asgiref()
    return getattr(asgiref.AsyncToSync.executors, "current", None) if asgiref else None


def find_calling_thread(executor: Executor | None) -> Thread:
    """Returns the thread that waits in the executor's `async_to_sync` call, or else the current thread."""
    return getattr(executor, "_work_thread", None) or current_thread()


def find_waiting_executor() -> Executor | None:
    """Returns the executor of the calling code's asyncio task, unless that executor's thread is busy with it.

    The calling code may be that task, or a function that the task has passed to `asyncio.to_thread`.
    """
    context, own = copy_context(), Context()
    own.run(adopt_context, context)
    executor = own.run(find_executor)
    thread = find_calling_thread(executor)
    # A function in `sync_to_async` may have started the current thread, and be waiting for it.
    owners = (getattr(each, "thread_id", None) for key, each in context.items() if key.name == ASGIREF_LOCAL)
    return None if thread is current_thread() or thread.ident in owners else executor


def _call(outcome: Future[T], function: Callable[[], T]) -> None:
    if not outcome.set_running_or_notify_cancel():
        return
    # asgiref notes the task's loop in the thread, and would run the test's later `async_to_sync` calls there.
    state = vars(_find_asgiref().SyncToAsync.threadlocal)
    before = state.copy()
    try:
        outcome.set_result(function())
    except BaseException as error:
        outcome.set_exception(error)
    finally:
        state.clear()
        state.update(before)


class _JobThread(Executor):
    """Uses the job's thread while that waits for the task. Create it in the task."""

    def __init__(self, thread: Thread) -> None:
        self._call = _loop_call.get()
        self._afterward = ThreadPoolExecutor(1)
        # The name is that of asgiref's own executor.
        self._work_thread = thread

    def submit(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        # Another asyncio task can outlive the task, and the job's thread can run a loop of its own.
        if self._call.has_returned or current_thread() is self._work_thread:
            return self._afterward.submit(function, *args, **kwargs)
        outcome: Future[T] = Future()
        self._call.inbox.put(partial(_call, outcome, partial(function, *args, **kwargs)))
        return outcome


class CallerLoop(WatchedLoop):
    """A regular caller lends the task its own thread. An async caller passes on its `executor`, if any."""

    def __init__(self, loop: Loop, executor: Executor | None, *, is_caller_async: bool) -> None:
        super().__init__(loop)
        self._executor = executor
        self._is_caller_async = is_caller_async

    def run(self, work: Work) -> Any:
        if not _find_asgiref() or (self._is_caller_async and not self._executor):
            return super().run(work)
        thread = current_thread()

        async def run_with_executor() -> object:
            # A task shares its context with an async middleware.
            executors, before = _find_asgiref().AsyncToSync.executors, find_executor()
            executors.current = self._executor or _JobThread(thread)
            try:
                return await work()
            finally:
                executors.current = before

        return super().run(run_with_executor)
