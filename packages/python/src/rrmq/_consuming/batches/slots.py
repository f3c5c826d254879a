"""Decides when buffered jobs form a batch. JavaScript has the same rules in `batch-collector.ts`."""

import math
from collections.abc import Container, Sequence
from dataclasses import dataclass
from itertools import islice, takewhile
from time import monotonic
from typing import Protocol

from ..._common.contract import MESSAGES_PER_CALL_MAX
from ..._common.durations import parse_timestamp, to_ms
from ..._messages.delivery import Delivery
from ..prefetch_size import WAITING_SECONDS_MAX
from ..shared_slots import SHARED_WAITING_SECONDS_MAX
from ..slots import Controls, Slots
from .limits import BatchLimits
from .ordering import OrderedOutcomes

# A batch is full at this size, which bounds a worker's memory. It fits 1,000 bodies of 16 KiB.
BATCH_BYTES_MAX = 16 * 2**20
# A batch is due this long before one of its jobs expires, because a confirmation can meet a failover.
EXPIRY_MARGIN_SECONDS = 2
# A job may start this long, or this many round trips, after the cluster last confirmed its lease.
FRESH_SECONDS_MIN = 0.1
FRESH_ROUND_TRIPS = 10
# An overloaded process may never be quick enough, and must still start its batches.
CONFIRMATIONS_MAX = 2


@dataclass(eq=False, slots=True)
class Batch(Delivery):
    """One call of a batch handler. It has the slot and the timeout, and its members have the leases."""

    members: Sequence[Delivery] = ()
    # When the first job of the batch arrived.
    since: float = 0
    # Exists if the jobs share a key whose concurrency is 1.
    order: OrderedOutcomes | None = None

    @property
    def jobs(self) -> Sequence[Delivery]:
        return self.members


@dataclass(slots=True)
class _Buffered:
    arrived_at: float
    # When the job was last known to be leased and not paused.
    checked_at: float
    size: int
    expires_at: float = math.inf
    # When its batch must start so that the job does not expire.
    due_at: float = math.inf


class BatchControls(Controls, Protocol):
    """What the slots need from their consumer. They call these methods in any thread, with the lock."""

    @property
    def is_draining(self) -> bool: ...

    def runs_alone(self, delivery: Delivery) -> bool: ...

    def discard(self, delivery: Delivery) -> None: ...

    def confirm_soon(self, deliveries: list[Delivery]) -> None: ...

    def offer_at(self, time: float) -> None: ...


class BatchSlots(Slots):
    """Each slot runs one batch. Jobs stay in the buffer until their batch is due."""

    def __init__(self, controls: BatchControls, limits: BatchLimits) -> None:
        super().__init__(controls, lambda _: None)
        self._owner = controls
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

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        """Prefetches only whole batches, because a remainder would start as a small one."""
        if self.is_closed or self._bytes >= BATCH_BYTES_MAX:
            return 0
        free = self.count_free()
        reserved = len(self.buffer) + requested
        if self._has_lone_jobs:
            # A whole batch of them would wait for one call after another, while other workers are idle.
            return min(max(free - reserved, 0), MESSAGES_PER_CALL_MAX)
        size = self._limits.max_size
        useful = size * (self._count_useful_calls() if may_prefetch else free)
        if reserved >= free * size and 2 * reserved > useful:
            return 0
        return max(min(useful, (reserved + MESSAGES_PER_CALL_MAX) // size * size) - reserved, 0)

    def count_ready(self) -> int:
        is_open = not self.is_closed and (not self._owner.is_stopping or self._owner.is_draining)
        if not (is_open and self.buffer and self._measure()[1] <= monotonic()):
            return 0
        return max(len(self.buffer) // self._limits.max_size, 1)

    def count_seconds_left(self) -> float:
        if not self.buffer or not self.count_free():
            return math.inf
        return self._measure()[1] - monotonic()

    def count_surplus(self, now: float, *, may_prefetch: bool) -> int:
        """Returns how many of the last jobs have waited for a busy handler, and should go to another one."""
        if not self.buffer or now - self._buffered[self.buffer[0]].arrived_at < WAITING_SECONDS_MAX:
            return 0
        calls = self._count_useful_calls() if may_prefetch else self.count_free()
        return max(len(self.buffer) - calls * self._limits.max_size, 0)

    def collect(self, deliveries: list[Delivery], size: int, lease: float) -> None:
        """Adds the jobs of one response, which have about `size` bytes each."""
        now = monotonic()
        sent_at = deliveries[0].requested_at
        # The response may have gone unread while a handler held the GIL, and a pause may have followed it.
        checked_at = sent_at if now - sent_at > WAITING_SECONDS_MAX else now
        for delivery in deliveries:
            self._buffered[delivery] = buffered = _Buffered(now, checked_at, size)
            if "expiresAt" in delivery.fields:
                _note_expiry(buffered, delivery, lease)
        self._bytes += size * len(deliveries)
        self._has_lone_jobs = 2 * sum(map(self._owner.runs_alone, deliveries)) > len(deliveries)
        self.add(deliveries)

    def take(self, *, block: bool) -> Batch | None:
        while not self._owner.is_stopping or self._owner.is_draining:
            if batch := self._take_due():
                return batch
            if not block:
                break
            self._blocked_count += 1
            self._available.wait()
            self._blocked_count -= 1
        return None

    def continue_wait(self, batch: Batch) -> None:
        """Continues the wait of a batch, because none of its jobs could start after all."""
        self._since = min(self._since, batch.since)

    def end_confirmation(self, deliveries: list[Delivery], sent_at: float) -> None:
        for delivery in deliveries:
            if buffered := self._buffered.get(delivery):
                buffered.checked_at = sent_at
        seconds = (monotonic() - sent_at) * FRESH_ROUND_TRIPS
        self._fresh_seconds = min(max(seconds, FRESH_SECONDS_MIN), WAITING_SECONDS_MAX)
        self._is_confirming = False

    def remove_last(self, count: int) -> list[Delivery]:
        """Removes jobs from the buffer, and returns them with the earliest one last."""
        return [self._forget(self.buffer.pop()) for _ in range(count)]

    def shed_keys(self, keys: Container[str | None]) -> list[Delivery]:
        return [self._forget(each) for each in super().shed_keys(keys)]

    def shed(self, now: float, lease: float) -> list[Delivery]:
        self._remove_ended(now)
        is_over = self._owner.is_stopping and not self._owner.is_draining
        if is_over:
            self._available.notify_all()
        if self._is_blocked(now):
            # The batch must not wait all over again at this worker's next turn.
            self._since = min(self._since, self._buffered[self.buffer[0]].arrived_at)
        elif not (is_over or self._owner.is_paused):
            return []
        return self.remove_last(len(self.buffer))

    def _is_blocked(self, now: float) -> bool:
        """Returns whether a batch is due and has found no shared slot."""
        if not (self.share and self.count_ready()) or self.count_free():
            return False
        return now - self._buffered[self.buffer[0]].arrived_at > SHARED_WAITING_SECONDS_MAX

    def _count_useful_calls(self) -> int:
        free = self.count_free()
        size = self._limits.max_size
        if self._owner.prefetch is not None:
            return max(free, self._owner.prefetch // size)
        return free + min(self.prefetch_size.estimate(monotonic()), MESSAGES_PER_CALL_MAX // size)

    def _forget(self, delivery: Delivery) -> Delivery:
        self._bytes -= self._buffered.pop(delivery).size
        return delivery

    def _list_ended(self, now: float) -> set[Delivery]:
        return {
            each for each, state in self._buffered.items() if each.is_interrupted or state.expires_at <= now
        }

    def _remove_ended(self, now: float) -> None:
        ended = self._list_ended(now)
        for _ in range(len(self.buffer) if ended else 0):
            delivery = self.buffer.popleft()
            if delivery in ended:
                self._owner.discard(self._forget(delivery))
            else:
                self.buffer.append(delivery)

    def _measure(self) -> tuple[int, float]:
        """Returns the number of jobs in the next batch, and when that batch is due."""
        due_at = min(self._since, self._buffered[self.buffer[0]].arrived_at) + self._limits.max_wait
        count = size = 0
        for delivery in self.buffer:
            if self._owner.runs_alone(delivery):
                return max(count, 1), -math.inf
            buffered = self._buffered[delivery]
            count += 1
            size += buffered.size
            if count == self._limits.max_size or size >= BATCH_BYTES_MAX:
                return count, -math.inf
            due_at = min(due_at, buffered.due_at)
        return count, due_at

    def _take_due(self) -> Batch | None:
        if self._is_confirming or not self.buffer or not self.count_free():
            return None
        now = monotonic()
        self._since = min(self._since, self._buffered[self.buffer[0]].arrived_at)
        self._remove_ended(now)
        count, due_at = self._measure() if self.buffer else (0, math.inf)
        if not count or (now < due_at and not self._owner.is_stopping):
            self._has_waited = True
            self._confirmations = 0
            # This batch needs more jobs, whatever came before it.
            self._has_lone_jobs = False
            self._owner.offer_at(due_at)
            return None
        if self._needs_confirmation(count, now):
            self._has_waited = False
            self._is_confirming = True
            self._confirmations += 1
            startable = min(self.count_free() * self._limits.max_size, MESSAGES_PER_CALL_MAX)
            self._owner.confirm_soon(list(islice(self.buffer, startable)))
            return None
        return self._start(count, now)

    def _needs_confirmation(self, count: int, now: float) -> bool:
        # A job may have been canceled during the wait, however short that was.
        if self._has_waited:
            return True
        checked_at = min(self._buffered[each].checked_at for each in islice(self.buffer, count))
        return now - checked_at > self._fresh_seconds and self._confirmations < CONFIRMATIONS_MAX

    def _start(self, count: int, now: float) -> Batch:
        members = [self._forget(self.buffer.popleft()) for _ in range(count)]
        first = members[0]
        batch = Batch(first.fields, first.position, None, False, None, now, now, members=members)
        batch.since = self._since
        for each in (batch, *members):
            each.started_at = now
        self._since = math.inf
        self._confirmations = 0
        self._occupy(batch)
        self.prefetch_size.note_running(len(self.running), self._owner.concurrency, now)
        self.fill()
        return batch


class KeyedSlots(BatchSlots):
    """With `by_key`, the leader forms the batches and waits for their jobs. Each response is one batch."""

    def __init__(self, controls: BatchControls, limits: BatchLimits) -> None:
        super().__init__(controls, limits)
        self.receive_fields = {
            "byKey": True,
            **({"fillMs": to_ms(limits.max_wait)} if limits.max_wait else {}),
        }
        # The first job of the response that each buffered job came with.
        self._responses: dict[Delivery, Delivery] = {}

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        size = self._limits.max_size
        return size if self.count_free() > len(set(self._responses.values())) + requested // size else 0

    def count_seconds_left(self) -> float:
        return math.inf

    def collect(self, deliveries: list[Delivery], size: int, lease: float) -> None:
        self._responses |= dict.fromkeys(deliveries, deliveries[0])
        super().collect(deliveries, size, lease)

    def _count_useful_calls(self) -> int:
        return self.count_free()

    def _forget(self, delivery: Delivery) -> Delivery:
        del self._responses[delivery]
        return super()._forget(delivery)

    def _list_ended(self, now: float) -> set[Delivery]:
        """Includes the later jobs of a response, which must not overtake one that has ended."""
        ended = super()._list_ended(now)
        broken = set()
        for delivery in self.buffer if ended else ():
            if delivery in ended or self._responses[delivery] in broken:
                ended.add(delivery)
                broken.add(self._responses[delivery])
        return ended

    def _list_first_response(self) -> list[Delivery]:
        first = self._responses[self.buffer[0]]
        return list(takewhile(lambda each: self._responses[each] is first, self.buffer))

    def _measure(self) -> tuple[int, float]:
        jobs = self._list_first_response()
        lone = (at for at, each in enumerate(jobs) if self._owner.runs_alone(each))
        return max(next(lone, len(jobs)), 1), -math.inf

    def _start(self, count: int, now: float) -> Batch:
        rest_count = len(self._list_first_response()) - count
        batch = super()._start(count, now)
        for _ in range(rest_count):
            self._owner.discard(self._forget(self.buffer.popleft()))
        return batch


def _note_expiry(buffered: _Buffered, delivery: Delivery, lease: float) -> None:
    """Uses the leader's clock, because the local one may be wrong."""
    expires_at, published_at, lease_ends_at = (
        parse_timestamp(delivery.fields[name]).timestamp()
        for name in ("expiresAt", "publishedAt", "leaseExpiresAt")
    )
    buffered.expires_at = buffered.arrived_at + expires_at - (lease_ends_at - lease)
    # A job with a short TTL may wait for half of it.
    buffered.due_at = buffered.expires_at - min(EXPIRY_MARGIN_SECONDS, (expires_at - published_at) / 2)
