"""Drains a backlog through the real slots on a simulated clock, and counts the traffic."""

import math
from dataclasses import dataclass
from typing import cast

import pytest

from rrmq._consuming import slots as slots_module
from rrmq._consuming.consumer import TICK_SECONDS
from rrmq._consuming.slots import Slots
from rrmq._messages.delivery import Delivery

JOBS = 6000
ROUND_TRIP_SECONDS = 0.005
QUICK_SECONDS = 0.0001


@dataclass
class Controls:
    concurrency: int
    reserved_slots: int = 0
    waiting_max: int = 1000
    is_paused: bool = False
    is_stopping: bool = False


@dataclass(eq=False)
class Job:
    confirmed_at: float
    started_at: float = 0


def drain(
    monkeypatch: pytest.MonkeyPatch,
    concurrency: int,
    burst: int,
    stalls_max: int,
    *,
    is_durable: bool = False,
) -> tuple[int, int]:
    """Returns the numbers of deliveries and receives. No job starts for a second after each burst.

    Either the running handlers take that long, or the worker has too many durable handlers that wait.
    """
    now = stalled_until = tick_at = 0.0
    monkeypatch.setattr(slots_module, "monotonic", lambda: now)
    controls = Controls(concurrency)
    slots = Slots(controls, lambda _: None)
    slots.lock.acquire()
    ends: dict[Delivery, float] = {}
    ready, started, deliveries, receives = JOBS, 0, 0, 0
    wanted, response_at = 0, math.inf
    while started < JOBS:
        if now >= response_at:
            slots.add([cast(Delivery, Job(now)) for _ in range(wanted)])
            response_at = math.inf
        for job in [each for each, end in ends.items() if end <= now]:
            del ends[job]
            slots.leave(job)
        while not (is_durable and now < stalled_until) and (taken := slots.take(block=False)):
            started += 1
            if started % burst == 0 and started <= burst * stalls_max:
                stalled_until = now + 1
            ends[taken] = max(now + QUICK_SECONDS, 0 if is_durable else stalled_until)
        controls.waiting_max = 0 if is_durable and now < stalled_until else 1000
        if now >= tick_at:
            ready += len(slots.shed(now))
            tick_at = now + TICK_SECONDS
        if response_at == math.inf and (wanted := min(slots.count_wanted(may_prefetch=True), ready)) > 0:
            ready, deliveries, receives = ready - wanted, deliveries + wanted, receives + 1
            response_at = now + ROUND_TRIP_SECONDS
        now = min(tick_at, response_at, *ends.values())
    return deliveries, receives


@pytest.mark.parametrize("concurrency", [1, 20])
def test_a_fast_worker_gets_large_batches(monkeypatch: pytest.MonkeyPatch, concurrency: int) -> None:
    deliveries, receives = drain(monkeypatch, concurrency, JOBS, 0)
    assert deliveries == JOBS
    assert receives <= 20


def test_large_batches_return_after_one_stall(monkeypatch: pytest.MonkeyPatch) -> None:
    _, receives = drain(monkeypatch, 20, 100, 1)
    assert receives <= 50


@pytest.mark.parametrize("concurrency", [1, 20])
@pytest.mark.parametrize("is_durable", [False, True])
def test_a_worker_that_keeps_stalling_prefetches_less(
    monkeypatch: pytest.MonkeyPatch, concurrency: int, is_durable: bool
) -> None:
    deliveries, _ = drain(monkeypatch, concurrency, 150, JOBS, is_durable=is_durable)
    assert deliveries <= 1.5 * JOBS
