"""Finds out whether the asyncio tasks of a handler only wait for its durable calls.

A task belongs to the handler if it has inherited the handler's context. asyncio has no public way to ask what
a task awaits, so this module reads private attributes. Anything unfamiliar counts as work.
"""

import asyncio
import gc
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextvars import Context
from itertools import islice
from types import FrameType, FunctionType, ModuleType
from typing import Any

from .._messages.delivery import current_call

Task = asyncio.Task[Any]
Future = asyncio.Future[Any]

# The tasks of these modules serve the whole process, whichever job has started them. A module that wraps the
# application's coroutines, as Sentry's integration for asyncio does, must not match.
_SERVICE_MODULES = ("psycopg_pool", "pymongo.periodic_executor", "sentry_sdk.worker")
# A timeout refers to its task through at most a method, an object or a closure, and a dictionary.
REFERENCE_DEPTH_MAX = 5
REFERENTS_MAX = 200
_OPAQUE = (asyncio.AbstractEventLoop, asyncio.Future, Context, ModuleType, type)
_GROUP_EXITS = (
    "asyncio.taskgroups.__aexit__",
    "asyncio.taskgroups._aexit",
    "anyio._backends._asyncio.__aexit__",
)


class Survey:
    """The tasks and timers of the running loop, by handler. It is valid until the loop's next callback."""

    def __init__(self) -> None:
        self._tasks: defaultdict[object, list[Task]] = defaultdict(list)
        self._timers: defaultdict[object, list[asyncio.TimerHandle]] = defaultdict(list)
        timers = _list_timers(asyncio.get_running_loop())
        self._is_complete = timers is not None
        for timer in timers or ():
            for each in gc.get_referents(timer):
                if isinstance(each, Context) and not timer.cancelled():
                    self._timers[each.get(current_call)].append(timer)
        for task in asyncio.all_tasks():
            if (context := _find_context(task)) is None:
                self._is_complete = False
            else:
                self._tasks[context.get(current_call)].append(task)

    def find_waiters(
        self, handler_call: object, caller: object, waits: Mapping[Task, Collection[Future]]
    ) -> dict[Task, Future] | None:
        """Returns what each task of a handler awaits, or `None` if one of them may continue by itself.

        `waits` has the tasks that are in a durable call, each with the futures that would also end that call.
        """
        if not self._is_complete:
            return None
        tasks = {*waits, *(each for each in self._tasks[handler_call] if not _is_service(each))}
        waiters = {}
        for task in tasks:
            waiter = getattr(task, "_fut_waiter", None)
            if waiter is None or waiter.done():
                return None
            awaited = waits[task] if task in waits else _list_awaited(task, waiter)
            if awaited is None or not all(_depends_on(each, tasks) for each in awaited):
                return None
            waiters[task] = waiter
        return (
            None if _can_reach(self._timers[handler_call], (caller, *tasks, *waiters.values())) else waiters
        )


def _find_context(task: Task) -> Context | None:
    if get_context := getattr(task, "get_context", None):
        context: Context = get_context()
        return context
    # Before Python 3.12, a native task shows its context only to the garbage collector, which sees it before
    # the contexts of the task's callbacks.
    found = (getattr(task, "_context", None), *gc.get_referents(task))
    return next((each for each in found if isinstance(each, Context)), None)


def _is_service(task: Task) -> bool:
    frame = getattr(task.get_coro(), "cr_frame", None)
    return frame is not None and _locate(frame).startswith(_SERVICE_MODULES)


def _locate(frame: FrameType) -> str:
    return f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}"


def _list_awaited(task: Task, waiter: Future) -> Iterable[Future] | None:
    """Returns the futures that can wake a task."""
    coroutine: Any = task.get_coro()
    while frame := getattr(coroutine, "cr_frame", None):
        place = _locate(frame)
        coroutine = coroutine.cr_await
        if place == "asyncio.tasks._wait":
            return list(frame.f_locals["fs"])
        if place == "asyncio.tasks._wait_for_one":  # This is `as_completed`.
            return getattr(frame.f_locals.get("self"), "_todo", None)
        if place in _GROUP_EXITS and not hasattr(coroutine, "cr_frame"):
            # The members of a task group have inherited the context, so they are examined by themselves.
            return ()
    return (waiter,)


def _depends_on(future: Future, tasks: Collection[Task]) -> bool:
    """Returns whether a future changes only when one of the tasks ends."""
    if future.done() or future in tasks:
        return True
    children = getattr(future, "_children", None)  # This is the future of `gather`.
    return children is not None and all(_depends_on(each, tasks) for each in children)


def _can_reach(timers: Iterable[asyncio.TimerHandle], targets: Iterable[object]) -> bool:
    """Returns whether one of a handler's timers can reach one of the targets, as a timeout does.

    Libraries also set timers in the handler's context, for example to expire a pooled connection.
    """
    ids = set(map(id, targets))
    return any(not ids.isdisjoint(map(id, _walk_referents(each))) for each in timers)


def _list_timers(loop: asyncio.AbstractEventLoop) -> list[asyncio.TimerHandle] | None:
    if isinstance(loop, asyncio.BaseEventLoop):
        return list(vars(loop)["_scheduled"])
    if not any(each.__module__.startswith("uvloop") for each in type(loop).__mro__):
        return None
    # uvloop shows its set of timers only to the garbage collector.
    sets = (each for each in gc.get_referents(loop) if type(each) is set)
    return [each for members in sets for each in list(members) if type(each).__name__ == "TimerHandle"]


def _walk_referents(root: object) -> Iterator[object]:
    level = [root]
    for _ in range(REFERENCE_DEPTH_MAX):
        level = list(islice((found for each in level for found in _list_referents(each)), REFERENTS_MAX))
        yield from level


def _list_referents(value: object) -> Iterable[object]:
    if type(value) is FunctionType:
        # A function's globals would lead to the whole application.
        return *(value.__closure__ or ()), *(value.__defaults__ or ())
    return () if issubclass(type(value), _OPAQUE) else gc.get_referents(value)
