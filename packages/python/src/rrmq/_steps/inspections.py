"""Inspects the waiting handlers of an event loop in rounds, because each round visits all of its tasks."""

import asyncio
from collections.abc import Callable, Sequence
from contextvars import Context
from time import thread_time
from typing import NamedTuple
from weakref import WeakValueDictionary

from .own_tasks import Survey

# A finished task takes a few turns to wake the one that awaits it, so an inspection is repeated after these.
CONFIRMATION_TURNS = 8
# The pause after a round is this many times as long as its first survey.
PAUSE_FACTOR = 10


class Inspection(NamedTuple):
    # Returns what the handler's tasks await, or `None` if the handler is working.
    find_waiters: Callable[[Survey], object]
    # Learns whether the handler is blocked.
    on_end: Callable[[bool], None]


class _Round:
    def __init__(self) -> None:
        self.inspections: list[Inspection] = []

    def run(self) -> None:
        loop = asyncio.get_running_loop()
        del _next_rounds[loop]
        if not self.inspections:
            return
        started_at = thread_time()
        survey = Survey()
        _plan_round(PAUSE_FACTOR * (thread_time() - started_at))
        candidates = []
        for inspection in self.inspections:
            if waiters := inspection.find_waiters(survey):
                candidates.append((inspection, waiters))
            else:
                inspection.on_end(False)
        if candidates:
            _confirm(candidates, CONFIRMATION_TURNS)


# Only its loop's timer keeps a round alive, so a closed loop leaves nothing behind.
_next_rounds: WeakValueDictionary[asyncio.AbstractEventLoop, _Round] = WeakValueDictionary()


def inspect_soon(inspection: Inspection) -> None:
    """Adds an inspection to the next round of the running loop."""
    (_next_rounds.get(asyncio.get_running_loop()) or _plan_round(0)).inspections.append(inspection)


def _plan_round(seconds: float) -> _Round:
    loop = asyncio.get_running_loop()
    planned = _next_rounds[loop] = _Round()
    # In a handler's context, this timer would look like a timeout of that handler.
    loop.call_later(seconds, planned.run, context=Context())
    return planned


def _confirm(candidates: Sequence[tuple[Inspection, object]], turns_left: int) -> None:
    if turns_left:
        asyncio.get_running_loop().call_soon(_confirm, candidates, turns_left - 1)
        return
    survey = Survey()
    for inspection, waiters in candidates:
        inspection.on_end(inspection.find_waiters(survey) == waiters)
