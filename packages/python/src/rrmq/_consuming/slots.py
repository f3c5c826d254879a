"""Decides when each received job may run, and how many jobs are worth prefetching."""

import math
import threading
from collections import deque
from collections.abc import Callable, Container, Mapping
from time import monotonic
from typing import Protocol

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._messages.delivery import Delivery
from .prefetch_size import WAITING_SECONDS_MAX, PrefetchSize
from .shared_slots import SHARED_WAITING_SECONDS_MAX, Share


class Controls(Protocol):
    """The settings that can change while a worker runs."""

    concurrency: int
    prefetch: int | None
    reserved_slots: int
    waiting_max: int
    is_paused: bool
    is_stopping: bool
    share: Share | None


class Slots:
    """Callers must hold `lock`, which guards the state of the whole consumer."""

    # The fields that each receive request has in addition to its size and its wait.
    receive_fields: Mapping[str, object] = {}

    def __init__(self, controls: Controls, on_return: Callable[[Delivery], None]) -> None:
        """`on_return` is called when a waiting job has a slot again."""
        # Exists if each job also needs one of the shared slots.
        self.share = controls.share
        self.lock = self.share.lock if self.share else threading.RLock()
        self.buffer: deque[Delivery] = deque()
        self.running: set[Delivery] = set()
        # The jobs whose handlers wait for a durable call without a slot, and those that need a slot again.
        self.waiting: set[Delivery] = set()
        self._returning: dict[Delivery, None] = {}
        # The timed-out jobs whose handlers have lost their slots and are still running.
        self.hung: set[Delivery] = set()
        # When a job last gave up its slot.
        self.left_at = 0.0
        self._controls = controls
        self._on_return = on_return
        self._available = threading.Condition(self.lock)
        # The number of threads that wait for a job. Notifying none of them would cost time after every job.
        self._blocked_count = 0
        self.prefetch_size = PrefetchSize()

    @property
    def is_closed(self) -> bool:
        return self._controls.is_paused or len(self.waiting) >= self._controls.waiting_max

    def count_free(self) -> int:
        """Returns how many new jobs may start."""
        if self.is_closed:
            return 0
        free = self._controls.concurrency - self._controls.reserved_slots - len(self.running)
        return max(min(free, self.share.count_available()) if self.share else free, 0)

    def count_allowed(self) -> int:
        """Returns how many jobs could start or continue if there were enough shared slots."""
        unused = self._controls.concurrency - len(self.running)
        return max(unused - self._controls.reserved_slots, min(unused, len(self._returning)))

    def count_ready(self) -> int:
        """Returns how many jobs only lack a slot."""
        is_open = not (self.is_closed or self._controls.is_stopping)
        return len(self._returning) + (len(self.buffer) if is_open else 0)

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        """Returns how many jobs the worker should receive now, besides those that it has `requested`."""
        free = self.count_free()
        size = free
        fixed = self._controls.prefetch
        if may_prefetch and not self.is_closed:
            size = free + self.prefetch_size.estimate(monotonic()) if fixed is None else fixed or free
        size = min(size, free + MESSAGES_PER_CALL_MAX)
        reserved = len(self.buffer) + requested
        is_worthwhile = reserved < free or 2 * reserved <= size
        return min(max(size - reserved, 0), MESSAGES_PER_CALL_MAX) if is_worthwhile else 0

    def count_seconds_left(self) -> float:
        """Returns how long the buffered jobs may still wait for others, which only those of a batch do."""
        return math.inf

    def add(self, deliveries: list[Delivery]) -> None:
        self.buffer += deliveries
        self._available.notify(len(deliveries))

    def take(self, *, block: bool) -> Delivery | None:
        controls = self._controls
        while not (controls.is_stopping or (self.buffer and self.count_free() > 0)):
            if not block:
                return None
            self._blocked_count += 1
            self._available.wait()
            self._blocked_count -= 1
        if controls.is_stopping:
            return None
        delivery = self.buffer.popleft()
        delivery.started_at = monotonic()
        self._occupy(delivery)
        self.prefetch_size.note_running(len(self.running), controls.concurrency, delivery.started_at)
        return delivery

    def request(self, delivery: Delivery) -> bool:
        if delivery in self.waiting:
            self._returning[delivery] = None
            self.fill()
        return delivery in self.running

    def leave(self, delivery: Delivery) -> None:
        self._returning.pop(delivery, None)
        if delivery in self.running:
            self.running.remove(delivery)
            self.left_at = monotonic()
            self.prefetch_size.note_running(len(self.running), self._controls.concurrency, self.left_at)
            if self.share:
                self.share.note_freed()
        self.fill()

    def fill(self) -> None:
        """Gives the free slots to returning jobs first, and then to new ones."""
        while self._returning and len(self.running) < self._controls.concurrency:
            if self.share and self.share.count_available() <= 0:
                break
            delivery = next(iter(self._returning))
            del self._returning[delivery]
            self.waiting.remove(delivery)
            self._occupy(delivery)
            # The job timeout starts again.
            delivery.started_at = monotonic()
            self.prefetch_size.note_running(len(self.running), self._controls.concurrency, monotonic())
            self._on_return(delivery)
            delivery.note_change()
        if self.buffer and self._blocked_count:
            self._available.notify(self.count_free())

    def shed_keys(self, keys: Container[str | None]) -> list[Delivery]:
        """Removes and returns the prefetched jobs that have one of these keys."""
        shed = [each for each in self.buffer if each.fields.get("key") in keys]
        if shed:
            self.buffer = deque(each for each in self.buffer if each.fields.get("key") not in keys)
        return shed

    def shed(self, now: float, lease: float) -> list[Delivery]:
        """Removes and returns the prefetched jobs that another worker should get."""
        controls, shed = self._controls, []
        idle = 0 if controls.is_stopping else self.count_free()
        # A fixed buffer stays as long as its leases are safe, because the worker does not extend them.
        limit = lease / 2 if controls.prefetch else WAITING_SECONDS_MAX
        if self.share:
            limit = SHARED_WAITING_SECONDS_MAX
        is_stale = self.buffer and now - self.buffer[0].confirmed_at > limit
        while len(self.buffer) > idle and (is_stale or controls.is_stopping or controls.is_paused):
            shed.append(self.buffer.pop())
        if shed and is_stale:
            self.prefetch_size.note_surplus(controls.concurrency, now)
        if controls.is_stopping:
            self._available.notify_all()
        return shed

    def _occupy(self, delivery: Delivery) -> None:
        self.running.add(delivery)
        if self.share:
            self.share.note_taken()
