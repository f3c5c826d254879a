"""Decides how many jobs to request, and which of them start next or go to another worker."""

import math
from collections.abc import Container, Mapping, Sequence
from time import monotonic

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._messages.delivery import Delivery
from .prefetch_size import WAITING_SECONDS_MAX
from .shared_slots import SHARED_WAITING_SECONDS_MAX
from .slots import Controls, Slots


class PrefetchBuffer:
    """Passes on one job at a time. `BatchCollector` has the same interface. Callers must hold the lock."""

    is_batched = False
    # When the wait of the latest batch began.
    taken_since = math.inf
    # The fields that each receive request has in addition to its size and its wait.
    receive_fields: Mapping[str, object] = {}

    def __init__(self, controls: Controls, slots: Slots) -> None:
        self._controls = controls
        self._slots = slots
        self._jobs = slots.prefetched

    @property
    def is_draining(self) -> bool:
        """Whether a stopping worker still starts the jobs that arrive."""
        return False

    def count_ready_calls(self) -> int:
        """Returns how many calls of the handler only lack a slot."""
        return 0 if self._slots.is_closed or self._controls.is_stopping else len(self._jobs)

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        """Returns how many jobs the worker should receive now, besides those that it has `requested`."""
        free = self._slots.count_offered()
        size = free
        fixed = self._controls.prefetch
        if may_prefetch and not self._slots.is_closed:
            size = free + self._slots.prefetch_size.estimate(monotonic()) if fixed is None else fixed or free
        size = min(size, free + MESSAGES_PER_CALL_MAX)
        reserved = len(self._jobs) + requested
        is_worthwhile = reserved < free or 2 * reserved <= size
        return min(max(size - reserved, 0), MESSAGES_PER_CALL_MAX) if is_worthwhile else 0

    def count_seconds_left(self) -> float:
        """Returns how long the buffered jobs may still wait for others."""
        return math.inf

    def push(self, deliveries: list[Delivery]) -> None:
        """Adds the jobs of one response."""
        self._jobs += deliveries
        self._slots.available.notify(len(deliveries))

    def take(self) -> Sequence[Delivery]:
        """Removes and returns the jobs for the next call of the handler, if a slot is free."""
        return (self._jobs.popleft(),) if self._jobs and self._slots.count_free() else ()

    def note_announced(self, deliveries: Sequence[Delivery], since: float) -> None:
        """Learns that taken jobs start, except for the interrupted ones. `since` is their `taken_since`."""

    def shed_keys(self, keys: Container[str | None]) -> list[Delivery]:
        """Removes and returns the jobs that have one of these keys."""
        shed = [each for each in self._jobs if each.fields.get("key") in keys]
        if shed:
            kept = [each for each in self._jobs if each.fields.get("key") not in keys]
            self._jobs.clear()
            self._jobs += kept
        return shed

    def shed(self, now: float, lease: float) -> list[Delivery]:
        """Removes the jobs that another worker should get, and returns them with the earliest one last."""
        controls, shed = self._controls, []
        idle = 0 if controls.is_stopping else self._slots.count_free()
        # A fixed buffer stays as long as its leases are safe, because the worker does not extend them.
        limit = lease / 2 if controls.prefetch else WAITING_SECONDS_MAX
        if controls.share:
            limit = SHARED_WAITING_SECONDS_MAX
        is_stale = self._jobs and now - self._jobs[0].confirmed_at > limit
        while len(self._jobs) > idle and (is_stale or controls.is_stopping or controls.is_paused):
            shed.append(self._jobs.pop())
        if shed and is_stale:
            self._slots.prefetch_size.note_surplus(controls.concurrency, now)
        return shed

    async def drain(self) -> None:
        """Returns when a stopping worker starts no more jobs. Call it after the last receive request."""
