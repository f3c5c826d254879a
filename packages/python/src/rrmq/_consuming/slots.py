"""Decides when each received job may run, and how many jobs are worth prefetching."""

import math
import threading
from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import Protocol

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._messages.delivery import Delivery

# The worker prefetches this much work, and returns messages that no handler has started in time.
PREFETCH_SECONDS = 0.2
BUFFERED_SECONDS_MAX = 0.5
PREFETCH_GROWTH = 8
# After the worker has returned messages, each finished job lets it prefetch only this much more.
PREFETCH_REGROWTH = 0.25


class Controls(Protocol):
    """The settings that can change while a worker runs."""

    concurrency: int
    reserved_slots: int
    waiting_max: int
    is_paused: bool
    is_stopping: bool


class Slots:
    """Callers must hold `lock`, which guards the state of the whole consumer."""

    def __init__(self, controls: Controls, on_return: Callable[[Delivery], None]) -> None:
        """`on_return` is called when a waiting job has a slot again."""
        self.lock = threading.RLock()
        self.buffer: deque[Delivery] = deque()
        self.running: set[Delivery] = set()
        # The jobs whose handlers wait for a durable call without a slot, and those that need a slot again.
        self.waiting: set[Delivery] = set()
        self._returning: dict[Delivery, None] = {}
        # The timed-out jobs whose handlers have lost their slots and are still running.
        self.hung: set[Delivery] = set()
        self._controls = controls
        self._on_return = on_return
        self._available = threading.Condition(self.lock)
        self._mean_seconds = 0.0
        # The number of jobs in the mean. It starts again from 0 when the worker has prefetched too much.
        self._samples = 0
        # Without this limit, a worker that stalls between bursts would fetch the same messages repeatedly.
        self._ahead_max = math.inf

    @property
    def is_closed(self) -> bool:
        return self._controls.is_paused or len(self.waiting) >= self._controls.waiting_max

    def count_free(self) -> int:
        """Returns how many new jobs may start."""
        if self.is_closed:
            return 0
        return max(self._controls.concurrency - self._controls.reserved_slots - len(self.running), 0)

    def count_wanted(self, *, may_prefetch: bool) -> int:
        """Returns how many jobs the worker should receive now."""
        useful = int(self._controls.concurrency * PREFETCH_SECONDS / max(self._mean_seconds, 1e-6))
        allowed = int(min(self._samples * PREFETCH_GROWTH, self._ahead_max, MESSAGES_PER_CALL_MAX))
        ahead = min(useful, allowed) if may_prefetch else 0
        surplus = len(self.buffer) - self.count_free()
        return 0 if self.is_closed or surplus > ahead // 2 else min(ahead - surplus, MESSAGES_PER_CALL_MAX)

    def add(self, deliveries: list[Delivery]) -> None:
        self.buffer += deliveries
        self._available.notify(len(deliveries))

    def take(self, *, block: bool) -> Delivery | None:
        controls = self._controls
        while block and not (self.buffer and self.count_free() > 0) and not controls.is_stopping:
            self._available.wait()
        if controls.is_stopping or not self.buffer or self.count_free() <= 0:
            return None
        delivery = self.buffer.popleft()
        delivery.started_at = monotonic()
        self.running.add(delivery)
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
            seconds = monotonic() - delivery.started_at
            self._samples = min(self._samples + 1, MESSAGES_PER_CALL_MAX)
            self._ahead_max += PREFETCH_REGROWTH
            self._mean_seconds += (seconds - self._mean_seconds) / self._samples
        self.fill()

    def fill(self) -> None:
        """Gives the free slots to returning jobs first, and then to new ones."""
        while self._returning and len(self.running) < self._controls.concurrency:
            delivery = next(iter(self._returning))
            del self._returning[delivery]
            self.waiting.remove(delivery)
            self.running.add(delivery)
            # The job timeout starts again.
            delivery.started_at = monotonic()
            self._on_return(delivery)
            delivery.note_change()
        if self.buffer:
            self._available.notify(self.count_free())

    def shed(self, now: float) -> list[Delivery]:
        """Removes and returns the prefetched jobs that another worker should get."""
        controls, shed = self._controls, []
        idle = 0 if controls.is_stopping else self.count_free()
        is_stale = self.buffer and now - self.buffer[0].confirmed_at > BUFFERED_SECONDS_MAX
        while len(self.buffer) > idle and (is_stale or controls.is_stopping or controls.is_paused):
            shed.append(self.buffer.pop())
            self._samples, self._ahead_max = 0, controls.concurrency
        if controls.is_stopping:
            self._available.notify_all()
        return shed
