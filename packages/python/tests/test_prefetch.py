"""Drains a backlog through the real slots on a simulated clock, and counts the traffic."""

import math
from dataclasses import dataclass
from typing import cast

import pytest

from rrmq._consuming.prefetch_buffer import PrefetchBuffer
from rrmq._consuming.prefetch_size import PrefetchSize
from rrmq._consuming.shared_slots import Share
from rrmq._consuming.slots import Slots
from rrmq._consuming.ticker import TICK_SECONDS
from rrmq._messages.delivery import Delivery

JOBS = 6000
ROUND_TRIP_SECONDS = 0.005
QUICK_SECONDS = 0.0001


@dataclass
class Controls:
    concurrency: int
    prefetch: int | None = None
    reserved_slots: int = 0
    waiting_max: int = 1000
    is_paused: bool = False
    is_stopping: bool = False
    share: Share | None = None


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
    for module in ("slots", "prefetch_buffer"):
        monkeypatch.setattr(f"rrmq._consuming.{module}.monotonic", lambda: now)
    controls = Controls(concurrency)
    slots = Slots(controls, lambda: None)
    buffer = PrefetchBuffer(controls, slots)
    slots.lock.acquire()
    ends: dict[Job, float] = {}
    ready, started, deliveries, receives = JOBS, 0, 0, 0
    wanted, response_at = 0, math.inf
    while started < JOBS:
        if now >= response_at:
            buffer.push([cast(Delivery, Job(now)) for _ in range(wanted)])
            slots.prefetch_size.note_round_trip(ROUND_TRIP_SECONDS)
            slots.prefetch_size.note_response(0)
            response_at = math.inf
        for job in [each for each, end in ends.items() if end <= now]:
            del ends[job]
            slots.give_back(job)
        while not (is_durable and now < stalled_until) and (taken := buffer.take()):
            job = cast(Job, taken[0])
            job.started_at = now
            slots.take(job)
            started += 1
            if started % burst == 0 and started <= burst * stalls_max:
                stalled_until = now + 1
            ends[job] = max(now + QUICK_SECONDS, 0 if is_durable else stalled_until)
        controls.waiting_max = 0 if is_durable and now < stalled_until else 1000
        if now >= tick_at:
            ready += len(buffer.shed(now, 30))
            tick_at = now + TICK_SECONDS
        if response_at == math.inf and (wanted := min(buffer.count_wanted(may_prefetch=True), ready)) > 0:
            ready, deliveries, receives = ready - wanted, deliveries + wanted, receives + 1
            response_at = now + ROUND_TRIP_SECONDS
        now = min(tick_at, response_at, *ends.values())
    return deliveries, receives


# One handler buffers 200 of these jobs, and requests half of that at a time.
@pytest.mark.parametrize(("concurrency", "receives_max"), [(1, 65), (20, 20)])
def test_a_fast_worker_gets_large_batches(
    monkeypatch: pytest.MonkeyPatch, concurrency: int, receives_max: int
) -> None:
    deliveries, receives = drain(monkeypatch, concurrency, JOBS, 0)
    assert deliveries == JOBS
    assert receives <= receives_max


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


# `prefetch-size.test.ts` has the same table.
@pytest.mark.parametrize(
    ("trip_ms", "job_ms", "concurrency", "expected"),
    [
        (10, 4, 1, 7),
        (10, 7, 20, 85),
        (10, 50, 1, 0),
        (1, 3, 1, 6),
        (80, 50, 1, 5),
        (80, 300, 1, 1),
        (80, 5000, 1, 0),
        (1000, 50, 1, 8),
    ],
)
def test_a_worker_prefetches_three_round_trips_of_work(
    trip_ms: int, job_ms: int, concurrency: int, expected: int
) -> None:
    size = PrefetchSize()
    size.note_round_trip(trip_ms / 1000)
    for index in range(101):
        size.note_running(0, concurrency, index * job_ms / 1000)
        size.note_running(concurrency, concurrency, index * job_ms / 1000)
    assert size.estimate(100 * job_ms / 1000) == expected
