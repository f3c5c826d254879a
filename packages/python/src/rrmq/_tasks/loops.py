"""Runs the async parts of a job on an event loop, while the job's thread waits for them."""

import asyncio
import math
import os
import threading
from collections.abc import Awaitable, Callable, Container
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial
from queue import Empty
from threading import current_thread, main_thread
from time import monotonic
from typing import Any, NoReturn, ParamSpec, TypeVar

from .._common.log import log
from .._consuming.context import adopt_context
from .._consuming.job import current_consumer
from .._messages.delivery import current_call
from .._platform.threads import SimpleQueue

P = ParamSpec("P")
T = TypeVar("T")
Loop = asyncio.AbstractEventLoop
Work = Callable[[], Awaitable[object]]

THREAD_NAME = "rrmq-tasks"
# A loop does not report that it has stopped, so a waiting thread checks it this often.
REVIEW_SECONDS = 0.1
# A loop also stops briefly between two calls of `run_until_complete`.
STOPPED_SECONDS_MAX = 2
BLOCKED_HINT_SECONDS = 5

# The key has the process ID, because a forked child does not inherit the thread.
_shared_loops: dict[tuple[int, int], Loop] = {}
# The calls that threads are waiting for.
_calls: set["_Call"] = set()
# A loop holds only weak references to its tasks.
_tasks: set[asyncio.Task[None]] = set()
# The loops that belong to the SDK, each with the sentinel that its calls share.
_own_loops: dict[Loop, "_Sentinel | None"] = {}


class JobExecutor(ThreadPoolExecutor):
    """Notes the calls of `asyncio.to_thread` in their jobs, because they outlast a canceled handler."""

    def __init__(self) -> None:
        super().__init__(thread_name_prefix="asyncio")

    def submit(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        call = super().submit(function, *args, **kwargs)
        if owner := current_call.get():
            calls = owner.thread_calls = owner.thread_calls or set()
            calls.add(call)
            call.add_done_callback(calls.discard)
        return call


def find_running_loop() -> Loop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def claim_loop(loop: Loop) -> None:
    """Prepares a loop that belongs to the SDK instead of the application."""
    loop.set_default_executor(JobExecutor())
    _own_loops[loop] = None


def get_shared_loop(number: int = 0) -> Loop:
    """Returns the SDK's loop for async tasks. They share it, because a connection pool works on only one."""
    if (key := (os.getpid(), number)) not in _shared_loops:
        if _shared_loops.setdefault(key, loop := asyncio.new_event_loop()) is loop:
            claim_loop(loop)
            threading.Thread(target=_keep_running, args=[loop], name=THREAD_NAME, daemon=True).start()
        else:
            loop.close()
    return _shared_loops[key]


def _keep_running(loop: Loop) -> None:
    while True:
        try:
            loop.run_forever()
        except (SystemExit, KeyboardInterrupt):
            log.exception("An asyncio task has tried to end the event loop that all async tasks share.")


def post(loop: Loop, callback: Callable[..., object], *args: object) -> None:
    with suppress(RuntimeError):  # The loop is closed.
        loop.call_soon_threadsafe(callback, *args)


async def ping_task_loops() -> None:
    """Returns once every loop that runs a task has responded."""
    for loop in {each.loop for each in _calls.copy()}:
        responded = asyncio.Event()
        post(loop, post, asyncio.get_running_loop(), responded.set)
        while loop.is_running() and not responded.is_set():
            await asyncio.sleep(REVIEW_SECONDS / 10)


async def wait_for_cleanup(seconds: float, hung: Container[object]) -> None:
    """Lets the tasks that a shutdown has canceled finish their `finally` blocks."""
    deadline = monotonic() + seconds
    while any(each.owner not in hung for each in _calls.copy()) and monotonic() < deadline:
        await asyncio.sleep(REVIEW_SECONDS)


class _Outcome:
    """Hands its exception over once. Keeping it would form a cycle with the frames in its traceback.

    A `Future`, with its locks and callbacks, would cost as much as the rest of a short async task.
    """

    def __init__(self) -> None:
        self.is_done = False
        self._value: object = None
        self._errors: list[BaseException] = []

    def set(self, value: object, error: BaseException | None = None) -> None:
        self._value = value
        if error is not None:
            self._errors.append(error)
        self.is_done = True

    def take(self) -> object:
        if self._errors:
            raise self._errors.pop()
        return self._value


class _Sentinel:
    """An idle task that tells a shutdown, which cancels every task, from the work's own `CancelledError`."""

    def __init__(self, loop: Loop) -> None:
        # Canceling the task cancels this future at once, before any task of the loop resumes.
        self.waiter: asyncio.Future[None] = loop.create_future()
        # The task can outlast a job, so it must not keep that job's context.
        Context().run(self._start, loop)

    def _start(self, loop: Loop) -> None:
        _tasks.add(task := loop.create_task(self._wait()))
        task.add_done_callback(_tasks.discard)
        # A task that is canceled before its first step never awaits the future.
        task.add_done_callback(lambda _: self.waiter.cancel())

    async def _wait(self) -> None:
        try:
            await self.waiter
        except asyncio.CancelledError:
            for call in _calls.copy():
                if call.sentinel is self:
                    call.note_shutdown()
            raise


class _Call:
    """One piece of async work. The job's thread creates it, and then serves its inbox."""

    def __init__(self, loop: Loop, work: Work) -> None:
        self.loop = loop
        self.owner = current_call.get()
        self.outcome = _Outcome()
        # The functions that the work needs the thread to call. `None` follows the outcome.
        self.inbox: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self.sentinel: _Sentinel | None = None
        self.is_withdrawn = False
        self.has_started = False
        self.has_returned = False
        self._work = work
        self._context = copy_context()
        self._claim = threading.Lock()

    def claim(self) -> bool:
        """Returns true only once: for the loop that starts the call, or for the thread that withdraws it."""
        return self._claim.acquire(blocking=False)

    def start(self) -> None:
        loop = self.loop
        sentinel = _own_loops.get(loop)
        if sentinel is None or sentinel.waiter.done():
            sentinel = _Sentinel(loop)
            if loop in _own_loops:
                _own_loops[loop] = sentinel
        self.sentinel = sentinel
        loop.create_task(self._perform_in_task(sentinel))

    async def _perform_in_task(self, sentinel: _Sentinel) -> None:
        task: Any = asyncio.current_task()
        _tasks.add(task)
        try:
            await self.perform()
        finally:
            _tasks.discard(task)
            # No task of the SDK may stay behind on the application's loop.
            if self.loop not in _own_loops and not (sentinel.waiter.done() or self.loop.is_closed()):
                sentinel.waiter.set_result(None)

    async def perform(self) -> None:
        if not self.claim():
            return
        self.has_started = True
        # The task of an async middleware lacks the variables that the thread has set in the meantime.
        adopt_context(self._context)
        _loop_call.set(self)
        _waiting_task.set(None)
        owner, outer_task = self.owner, self.owner.task if self.owner else None
        if owner:
            owner.task = asyncio.current_task()
        value, error = None, None
        try:
            value = await self._work()
        except GeneratorExit:
            raise
        except BaseException as raised:
            error = raised
        finally:
            self.has_returned = True
            if owner:
                owner.task = outer_task
        is_exiting = isinstance(error, KeyboardInterrupt) and current_thread() is main_thread()
        if is_exiting or (self.sentinel and self.sentinel.waiter.cancelled()):
            self.note_shutdown()
        # The callbacks and tasks that the work has just scheduled may still use its job.
        self.loop.call_soon(self.end, value, error)
        try:
            if error is not None and is_exiting:
                raise error
        finally:
            del value, error  # The traceback refers to this frame.

    def note_shutdown(self) -> None:
        """Releases the job. A second cancellation would cut its `finally` blocks short."""
        if self.owner and self.has_started and not self.outcome.is_done:
            self.owner.signal.on_interrupt = None
            self.owner.signal.interrupt()

    def end(self, value: object, error: BaseException | None) -> None:
        self.outcome.set(value, error)
        self.inbox.put(None)


_loop_call: ContextVar[_Call] = ContextVar("loop_call")
# The call whose asyncio task is waiting for the current thread, and that task's inbox.
_waiting_task: ContextVar[tuple[_Call, asyncio.Queue[_Call | None]] | None] = ContextVar(
    "waiting_task", default=None
)


async def call_in_job_thread(function: Callable[[], object]) -> object:
    """Calls a function in the job's thread, and runs the async work of that function in the calling task.

    A thread cannot be canceled, so a cancellation takes effect when the function has returned.
    """
    call = _loop_call.get()
    if call.has_returned:
        # A task that the middleware did not await must not start the handler of a failed job.
        raise asyncio.CancelledError
    inbox: asyncio.Queue[_Call | None] = asyncio.Queue()
    outcome = _Outcome()

    def run() -> None:
        adopt_context(copy_context())
        _waiting_task.set((call, inbox))
        try:
            outcome.set(function())
        except BaseException as error:
            outcome.set(None, error)
        post(call.loop, inbox.put_nowait, None)

    call.inbox.put(partial(copy_context().run, run))
    cancellation = None
    while not outcome.is_done and call in _calls:
        try:
            nested = await inbox.get()
        except asyncio.CancelledError as error:
            cancellation = error
            continue
        if nested and not cancellation:
            nested.sentinel = call.sentinel
            await nested.perform()
            _loop_call.set(call)
        elif nested and cancellation and nested.claim():
            nested.end(None, cancellation)
    if cancellation or not outcome.is_done:
        raise cancellation or asyncio.CancelledError
    return outcome.take()


class TaskLoop:
    """The application's event loop, with the SDK's shared loop as a fallback. Create it in that thread."""

    def __init__(self, loop: Loop | None) -> None:
        self._loop = loop
        self._thread = threading.get_ident()
        self._stopped_at = math.inf
        self._has_warned = False

    def run(self, work: Work) -> Any:
        """Blocks until `work` has ended. Releases the job if the application's loop cannot finish it."""
        waiting = _waiting_task.get()
        if waiting and waiting[0].owner is current_call.get():
            call = _Call(waiting[0].loop, work)
            return call.outcome.take() if self._serve(call, waiting[1].put_nowait) else self._release()
        if self._loop and not self._is_unavailable(self._loop):
            call = _Call(self._loop, work)
            if self._serve(call, _Call.start):
                return call.outcome.take()
            if not call.is_withdrawn:
                self._release()
        consumer = current_consumer.get()
        if (
            self._loop
            and self._loop.is_running()
            and consumer
            and (consumer.is_stopping or consumer.is_paused)
        ):
            # On another loop, the job could fail for lack of the application's connections.
            self._release()
        call = _Call(get_shared_loop(), work)
        self._serve(call, _Call.start)
        return call.outcome.take()

    def _serve(self, call: _Call, start: Callable[[_Call], None]) -> bool:
        """Returns whether the call has ended. Otherwise, it withdraws the call unless that has started."""
        hint_at = monotonic() + BLOCKED_HINT_SECONDS
        _calls.add(call)
        owner, outer_loop = call.owner, call.owner.loop if call.owner else None
        if owner:
            owner.loop = call.loop
        try:
            post(call.loop, start, call)
            while True:
                try:
                    while function := call.inbox.get(timeout=REVIEW_SECONDS):
                        function()
                    return True
                except Empty:
                    pass
                if call.loop is self._loop and self._is_unavailable(call.loop):
                    call.is_withdrawn = call.claim()
                    return call.outcome.is_done
                if monotonic() > hint_at and not (call.has_started or call.outcome.is_done):
                    self._warn_of_blocking()
        finally:
            _calls.remove(call)
            if owner:
                owner.loop = outer_loop

    def _is_unavailable(self, loop: Loop) -> bool:
        consumer = current_consumer.get()
        if loop.is_closed() or (consumer and self._thread in consumer.waiting_threads):
            return True
        self._stopped_at = math.inf if loop.is_running() else min(self._stopped_at, monotonic())
        return monotonic() - self._stopped_at > STOPPED_SECONDS_MAX

    def _warn_of_blocking(self) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "An async task cannot start, because a call has blocked its event loop for %d seconds. "
                "In async code, use rrmq.connect_async(), and pass blocking calls to asyncio.to_thread().",
                BLOCKED_HINT_SECONDS,
            )

    def _release(self) -> NoReturn:
        if owner := current_call.get():
            log.warning(
                "Job %s is interrupted, because its event loop has stopped or is waiting for the worker. "
                "To let async tasks finish, stop the worker with `await asyncio.to_thread(worker.stop)`.",
                owner.deliveries[0].id,
            )
            owner.signal.interrupt()
        raise asyncio.CancelledError
