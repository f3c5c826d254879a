"""Knows which threads work for a handler, so that a run never ends while one of them is busy.

Python does not record who has started a thread or submitted a function to a pool. As tracing libraries do,
the SDK therefore wraps those two methods. Outside a handler, the wrappers only pass the call on.
"""

import concurrent.futures
import sys
import threading
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial, wraps
from types import FrameType
from typing import Any
from weakref import WeakKeyDictionary

from .._messages.delivery import current_call

# The threads of these modules serve the whole process, whichever job has started them.
_SERVICE_MODULES = (
    "aiosqlite",
    "anyio._backends",
    "asyncio.unix_events",
    "concurrent.futures.thread",
    "opentelemetry.sdk",
    "psycopg_pool",
    "pymongo.periodic_executor",
    "sentry_sdk",
    "tqdm._monitor",
)
# Such a pool pickles its functions, so they cannot be wrapped.
_INTERPRETER_POOL = "concurrent.futures.interpreter"


@dataclass(eq=False)
class _PoolCall:
    pool: ThreadPoolExecutor
    # The thread that runs the function, once it has started.
    thread: int | None = None


class OwnThreads:
    """The threads and pool calls that one run of a handler has started, directly or through each other."""

    def __init__(self) -> None:
        self.threads: WeakKeyDictionary[threading.Thread, None] = WeakKeyDictionary()
        self.calls: dict[Future[Any], _PoolCall] = {}

    def are_blocked(self, blocked: Collection[int], handler_thread: int | None = None) -> bool:
        """Returns whether nothing can happen until one of the `blocked` threads continues."""
        threads, calls = before = self._list_unfinished()
        if any(each.ident not in blocked for each in threads):
            return False
        busy = Counter(each.pool for each in calls.values() if each.thread in blocked)
        for call in calls.values():
            # A queued function cannot start while the blocked ones fill its pool.
            if call.thread not in blocked and busy[call.pool] < call.pool._max_workers:
                return False
        if (
            handler_thread
            and handler_thread not in blocked
            and not _is_joining(handler_thread, threads, calls)
        ):
            return False
        # A thread may have started more work before it ended or began to wait.
        return self._list_unfinished() == before

    def include_current(self) -> bool:
        return _by_thread.get(threading.current_thread()) is self

    def _list_unfinished(self) -> tuple[set[threading.Thread], dict[Future[Any], _PoolCall]]:
        # Unlike an iteration, `keyrefs` is safe while another thread adds a key.
        threads = {each for reference in self.threads.keyrefs() if (each := reference()) and each.is_alive()}
        return threads, {future: call for future, call in self.calls.copy().items() if not future.done()}


_by_handler: WeakKeyDictionary[object, OwnThreads] = WeakKeyDictionary()
# The owners of the threads that have not inherited their handler's context.
_by_thread: WeakKeyDictionary[threading.Thread, OwnThreads] = WeakKeyDictionary()


def get_own_threads(handler_call: object) -> OwnThreads:
    return _by_handler.setdefault(handler_call, OwnThreads())


def _find_owner() -> OwnThreads | None:
    """Returns the threads of the handler that the calling code works for."""
    if call := current_call.get():
        return get_own_threads(call)
    return _by_thread.get(threading.current_thread()) if _by_thread else None


@cache
def track_threads() -> None:
    """Starts to note the threads of handlers. Calling it again has no effect."""
    start = threading.Thread.start
    submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit

    @wraps(start)
    def start_and_note(thread: threading.Thread) -> None:
        if (owner := _find_owner()) and not _is_service(thread):
            _by_thread[thread] = owner
            owner.threads[thread] = None
        start(thread)

    @wraps(submit)
    def submit_and_note(pool: ThreadPoolExecutor, function: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        if (owner := _find_owner()) is None:
            return submit(pool, function, *args, **kwargs)
        call, calls = _PoolCall(pool), owner.calls
        if not any(each.__module__ == _INTERPRETER_POOL for each in type(pool).__mro__):
            function = partial(_run_in_pool, owner, call, function)
        future = submit(pool, function, *args, **kwargs)
        calls[future] = call
        future.add_done_callback(calls.pop)
        return future

    threading.Thread.start = start_and_note  # type: ignore[method-assign, assignment]
    ThreadPoolExecutor.submit = submit_and_note  # type: ignore[method-assign, assignment]


def _run_in_pool(
    owner: OwnThreads, call: _PoolCall, function: Callable[..., object], /, *args: object, **kwargs: object
) -> object:
    thread = threading.current_thread()
    _by_thread[thread], call.thread = owner, thread.ident
    try:
        return function(*args, **kwargs)
    finally:
        _by_thread.pop(thread, None)


def _is_service(thread: threading.Thread) -> bool:
    code = getattr(thread, "_target", None) or type(thread)
    return thread.name.startswith("rrmq-") or str(getattr(code, "__module__", "")).startswith(
        _SERVICE_MODULES
    )


def _walk_standard_frames(thread: int) -> Iterator[FrameType]:
    """Yields the innermost frames of a thread, as far as they belong to `threading` or to futures."""
    frame = sys._current_frames().get(thread)
    while frame and str(frame.f_globals.get("__name__")).startswith(("threading", "concurrent.futures.")):
        yield frame
        frame = frame.f_back


def _is_joining(thread: int, threads: set[threading.Thread], calls: dict[Future[Any], _PoolCall]) -> bool:
    """Returns whether a thread waits without a timeout for these threads or calls, and for nothing else."""
    event = None
    for frame in _walk_standard_frames(thread):
        code, names = frame.f_code, frame.f_locals
        subject = names.get("self")
        if names.get("timeout") not in (None, -1):
            return False
        if code is threading.Event.wait.__code__:
            event = subject
        elif code is Future.result.__code__ or code is Future.exception.__code__:
            return subject in calls
        elif code is threading.Thread.join.__code__ and subject in threads:
            return True
        elif code is ThreadPoolExecutor.shutdown.__code__:
            return bool(names["wait"]) and any(each.pool is subject for each in calls.values())
        elif code in (concurrent.futures.wait.__code__, concurrent.futures.as_completed.__code__):
            with suppress(RuntimeError):  # The thread has woken, and is changing the set.
                is_own = all(each in calls or each.done() for each in list(names["fs"]))
                return is_own and event is not None and not event.is_set()
    return False
