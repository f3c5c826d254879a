"""Decides when buffered jobs form a batch. JavaScript has the same rules in `batch-collector.ts`.

- Empty: The buffer has no job. -> waiting or due, when jobs arrive
- Waiting: The batch is partial. -> due when it is full, its wait ends or the worker stops, or empty
- Due: `take` returns the batch once its leases are confirmed. The next batch then begins.
"""

import asyncio
import math
from collections.abc import Container, Coroutine, Sequence
from dataclasses import dataclass
from itertools import islice
from time import monotonic
from typing import Any

from ..._common.contract import MESSAGES_PER_CALL_MAX
from ..._common.durations import parse_timestamp
from ..._errors import RrmqError
from ..._messages.delivery import Delivery
from ..._transport.transport import SILENCE_SECONDS, topic_path
from ..dispatcher import DispatchParts
from ..prefetch_buffer import PrefetchBuffer
from ..prefetch_size import WAITING_SECONDS_MAX
from ..shared_slots import SHARED_WAITING_SECONDS_MAX
from ..ticker import TICK_SECONDS
from .limits import BatchLimits

# A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB.
BATCH_BYTES_MAX = 16 * 2**20
# A batch is due this long before one of its jobs expires, because a confirmation can meet a failover.
EXPIRY_MARGIN_SECONDS = 2
# A job may start this long, or this many round trips, after the cluster last confirmed its lease.
FRESH_SECONDS_MIN = 0.1
FRESH_ROUND_TRIPS = 10
# An overloaded process may never be quick enough, and must still start its batches.
CONFIRMATIONS_MAX = 2
# How long the worker trusts what it knows about the topic's rate limits.
SETTINGS_SECONDS = 5


@dataclass(slots=True)
class _Buffered:
    arrived_at: float
    # When the job was last known to be leased and not paused.
    checked_at: float
    expires_at: float = math.inf
    # When its batch must start so that the job does not expire.
    due_at: float = math.inf


class BatchCollector(PrefetchBuffer):
    """Each slot runs one batch. Jobs stay in the buffer until their batch is due."""

    is_batched = True

    def __init__(self, parts: DispatchParts, limits: BatchLimits) -> None:
        super().__init__(parts, parts.slots)
        self._parts = parts
        self._limits = limits
        self._buffered: dict[Delivery, _Buffered] = {}
        self._bytes = 0
        # When the first job of the next batch arrived. It stays if that job leaves, or else jobs that keep
        # replacing each other would never start.
        self._since = math.inf
        # Whether the next batch has waited since its leases were confirmed.
        self._has_waited = False
        self._is_confirming = False
        self._confirmations = 0
        self._fresh_seconds = FRESH_SECONDS_MIN
        # Whether most jobs of the last response must run alone.
        self._has_lone_jobs = False
        self._is_receiving = True
        self._alarm_at = math.inf
        self._may_have_rate = True
        self._settings_read_at = -math.inf
        self._requests: set[asyncio.Task[None]] = set()

    @property
    def is_draining(self) -> bool:
        """Whether a stopping worker still starts batches, because their jobs have counted toward a limit."""
        return self._is_receiving and self._parts.receiver.is_limited and monotonic() < self._parts.stop_by

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        """Prefetches only whole batches, because a remainder would start as a small one."""
        if self._slots.is_closed or self._bytes >= BATCH_BYTES_MAX:
            return 0
        free = self._slots.count_offered()
        reserved = len(self._jobs) + requested
        if self._has_lone_jobs:
            # A whole batch of them would wait for one call after another, while other workers are idle.
            return min(max(free - reserved, 0), MESSAGES_PER_CALL_MAX)
        size = self._limits.max_size
        useful = size * (self._count_useful_calls() if may_prefetch else free)
        if reserved >= free * size and 2 * reserved > useful:
            return 0
        return max(min(useful, (reserved + MESSAGES_PER_CALL_MAX) // size * size) - reserved, 0)

    def count_ready_calls(self) -> int:
        is_open = not self._slots.is_closed and (not self._parts.is_stopping or self.is_draining)
        if not (is_open and self._jobs and self._measure()[1] <= monotonic()):
            return 0
        return max(len(self._jobs) // self._limits.max_size, 1)

    def count_seconds_left(self) -> float:
        if not self._jobs or not self._slots.count_free():
            return math.inf
        return self._measure()[1] - monotonic()

    def push(self, deliveries: list[Delivery]) -> None:
        now = monotonic()
        sent_at = deliveries[0].requested_at
        # The response may have gone unread while a handler held the GIL, and a pause may have followed it.
        checked_at = sent_at if now - sent_at > WAITING_SECONDS_MAX else now
        for delivery in deliveries:
            # A wait can outlast the leases, so they are extended, but they stay marked as prefetched.
            delivery.stage = "queued"
            self._buffered[delivery] = buffered = _Buffered(now, checked_at)
            if "expiresAt" in delivery.fields:
                _note_expiry(buffered, delivery, self._parts.leases.extender.seconds)
        self._parts.leases.held.update(deliveries)
        self._bytes += deliveries[0].origin.bytes_each * len(deliveries)
        self._has_lone_jobs = 2 * sum(map(self._runs_alone, deliveries)) > len(deliveries)
        super().push(deliveries)

    def take(self) -> Sequence[Delivery]:
        if self._is_confirming or not self._jobs or not self._slots.count_free():
            return ()
        now = monotonic()
        self._since = min(self._since, self._buffered[self._jobs[0]].arrived_at)
        self._remove_ended(now)
        count, due_at = self._measure() if self._jobs else (0, math.inf)
        if not count or (now < due_at and not self._parts.is_stopping):
            self._has_waited = True
            self._confirmations = 0
            # This batch needs more jobs, whatever came before it.
            self._has_lone_jobs = False
            self._offer_at(due_at)
            return ()
        if self._needs_confirmation(count, now):
            self._has_waited = False
            self._is_confirming = True
            self._confirmations += 1
            startable = min(self._slots.count_free() * self._limits.max_size, MESSAGES_PER_CALL_MAX)
            self._request(self._confirm(list(islice(self._jobs, startable))))
            return ()
        return self._remove_first(count)

    def note_announced(self, deliveries: Sequence[Delivery], since: float) -> None:
        with self._slots.lock:
            if all(each.interruption for each in deliveries):
                # The wait of the batch continues, because none of its jobs could start after all.
                self._since = min(self._since, since)
            if refused := [each for each in deliveries if each.interruption and not each.is_decided]:
                # Later jobs must not overtake these.
                later = self._remove_last(len(self._jobs)) if self._parts.concurrency == 1 else []
                self._parts.receiver.release([*later, *reversed(refused)])
        self._parts.ticker.notify()

    def shed_keys(self, keys: Container[str | None]) -> list[Delivery]:
        return [self._forget(each) for each in super().shed_keys(keys)]

    def shed(self, now: float, lease: float) -> list[Delivery]:
        self._parts.receiver.release(self._remove_last(self._count_unwanted(now)))
        self._remove_ended(now)
        if self._is_blocked(now):
            # The batch must not wait all over again at this worker's next turn.
            self._since = min(self._since, self._buffered[self._jobs[0]].arrived_at)
        elif not (self._parts.is_paused or (self._parts.is_stopping and not self.is_draining)):
            return []
        return self._remove_last(len(self._jobs))

    async def drain(self) -> None:
        def is_over() -> bool:
            has_startable = self._jobs and self._slots.count_free() and not self._parts.receiver.error
            return not (has_startable and self.is_draining and monotonic() < deadline)

        deadline = monotonic() + SILENCE_SECONDS
        await self._parts.ticker.wait_until(is_over)
        self._is_receiving = False

    def _runs_alone(self, delivery: Delivery) -> bool:
        """Returns whether a job cannot afford to fail for another job, or may crash the process."""
        is_last_retry = delivery.fields.get("failures", 0) > 0 and delivery.is_last_attempt
        return is_last_retry or self._parts.isolation.applies(delivery)

    def _count_unwanted(self, now: float) -> int:
        """Returns how many of the last jobs have waited for a busy handler, and should go to another one."""
        receiver = self._parts.receiver
        if receiver.is_topic_paused:
            return len(self._jobs)
        if not self._jobs or (self._parts.prefetch is not None and not self._limits.by_key):
            return 0
        calls = self._slots.count_free() if receiver.is_limited else self._count_useful_calls()
        surplus = len(self._jobs) - calls * self._limits.max_size
        if surplus <= 0 or now - self._buffered[self._jobs[0]].arrived_at < WAITING_SECONDS_MAX:
            return 0
        if not receiver.is_limited:
            self._slots.prefetch_size.note_surplus(self._parts.concurrency, now)
            return surplus
        if now - self._settings_read_at > SETTINGS_SECONDS:
            self._settings_read_at = now
            self._may_have_rate = True
            self._request(self._read_rates())
        # A rate counts every delivery, so a released job would have to wait for another turn.
        return 0 if self._may_have_rate else surplus

    def _is_blocked(self, now: float) -> bool:
        """Returns whether a batch is due and has found no shared slot."""
        if not (self._slots.share and self.count_ready_calls()) or self._slots.count_free():
            return False
        return now - self._buffered[self._jobs[0]].arrived_at > SHARED_WAITING_SECONDS_MAX

    def _count_useful_calls(self) -> int:
        free = self._slots.count_free()
        size = self._limits.max_size
        if self._parts.prefetch is not None:
            return max(free, self._parts.prefetch // size)
        return free + min(self._slots.prefetch_size.estimate(monotonic()), MESSAGES_PER_CALL_MAX // size)

    def _forget(self, delivery: Delivery) -> Delivery:
        del self._buffered[delivery]
        self._bytes -= delivery.origin.bytes_each
        return delivery

    def _discard(self, delivery: Delivery) -> None:
        # The cluster applies the topic's expiry setting to a released job.
        self._parts.leases.release(self._forget(delivery))
        self._parts.ticker.wake()

    def _remove_first(self, count: int) -> Sequence[Delivery]:
        self.taken_since = self._since
        self._since = math.inf
        self._confirmations = 0
        return [self._forget(self._jobs.popleft()) for _ in range(count)]

    def _remove_last(self, count: int) -> list[Delivery]:
        """Removes jobs from the buffer, and returns them with the earliest one last."""
        return [self._forget(self._jobs.pop()) for _ in range(count)]

    def _list_ended(self, now: float) -> set[Delivery]:
        return {
            each for each, state in self._buffered.items() if each.interruption or state.expires_at <= now
        }

    def _remove_ended(self, now: float) -> None:
        ended = self._list_ended(now)
        for _ in range(len(self._jobs) if ended else 0):
            delivery = self._jobs.popleft()
            if delivery in ended:
                self._discard(delivery)
            else:
                self._jobs.append(delivery)

    def _measure(self) -> tuple[int, float]:
        """Returns the number of jobs in the next batch, and when that batch is due."""
        due_at = min(self._since, self._buffered[self._jobs[0]].arrived_at) + self._limits.max_wait
        count = size = 0
        for delivery in self._jobs:
            if self._runs_alone(delivery):
                return max(count, 1), -math.inf
            count += 1
            size += delivery.origin.bytes_each
            if count == self._limits.max_size or size >= BATCH_BYTES_MAX:
                return count, -math.inf
            due_at = min(due_at, self._buffered[delivery].due_at)
        return count, due_at

    def _needs_confirmation(self, count: int, now: float) -> bool:
        # A job may have been canceled during the wait, however short that was.
        if self._has_waited:
            return True
        checked_at = min(self._buffered[each].checked_at for each in islice(self._jobs, count))
        return now - checked_at > self._fresh_seconds and self._confirmations < CONFIRMATIONS_MAX

    def _offer_at(self, time: float) -> None:
        # Each tick offers the jobs too, so only the end of a wait needs a timer.
        if time != self._alarm_at and time - monotonic() < 2 * TICK_SECONDS:
            self._alarm_at = time
            loop = self._parts.ticker.loop
            loop.call_soon_threadsafe(loop.call_at, time, self._offer)

    def _offer(self) -> None:
        self._alarm_at = math.inf
        self._slots.offer()

    def _request(self, work: Coroutine[Any, Any, None]) -> None:
        def start() -> None:
            self._requests.add(task := asyncio.create_task(work))
            task.add_done_callback(self._requests.discard)

        self._parts.ticker.loop.call_soon_threadsafe(start)

    async def _confirm(self, deliveries: list[Delivery]) -> None:
        """Asks the cluster whether the jobs of the next batches are still leased and not paused."""
        parts, sent_at = self._parts, monotonic()
        is_confirmed = False
        try:
            is_confirmed = await parts.leases.extender.extend(deliveries, SILENCE_SECONDS, is_ahead=True)
        finally:
            with self._slots.lock:
                leased = [each for each in deliveries if not each.is_decided]
                paused = [each for each in leased if each.interruption]
                if not is_confirmed or 0 < len(paused) == len(leased):
                    parts.receiver.release(self._remove_last(len(self._jobs)))
                elif paused:
                    # A release would cost the other keys their turn under a rate.
                    parts.receiver.release(self.shed_keys({each.fields.get("key") for each in paused})[::-1])
                for delivery in self._buffered.keys() & deliveries:
                    self._buffered[delivery].checked_at = sent_at
                seconds = (monotonic() - sent_at) * FRESH_ROUND_TRIPS
                self._fresh_seconds = min(max(seconds, FRESH_SECONDS_MIN), WAITING_SECONDS_MAX)
                self._is_confirming = False
            self._offer()
            parts.ticker.notify()

    async def _read_rates(self) -> None:
        try:
            response = await self._parts.transport.request(topic_path(self._parts.codec.name), urgent=True)
        except RrmqError:
            # The receive requests report any lasting failure.
            return
        settings = response.json()["settings"]
        keys = settings.get("keys") or {}
        limits = (settings, keys, *(keys.get("exceptions") or {}).values())
        self._may_have_rate = "rateFrom" in settings or any(each.get("rate") for each in limits)


def _note_expiry(buffered: _Buffered, delivery: Delivery, lease: float) -> None:
    """Uses the leader's clock, because the local one may be wrong."""
    expires_at, published_at, lease_ends_at = (
        parse_timestamp(delivery.fields[name]).timestamp()
        for name in ("expiresAt", "publishedAt", "leaseExpiresAt")
    )
    buffered.expires_at = buffered.arrived_at + expires_at - (lease_ends_at - lease)
    # A job with a short TTL may wait for half of it.
    buffered.due_at = buffered.expires_at - min(EXPIRY_MARGIN_SECONDS, (expires_at - published_at) / 2)
