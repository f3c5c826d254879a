"""Counts the concurrency slots of a consumer. Only `HandlerRun` takes and returns them."""

import threading
from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import Any, Generic, Protocol

from typing_extensions import TypeVar

from .._messages.delivery import Delivery
from .._messages.handler_call import HandlerCall
from .prefetch_size import PrefetchSize
from .shared_slots import Share

R = TypeVar("R", bound=HandlerCall[Delivery], default=Any)


class Controls(Protocol):
    """The settings that can change while a worker runs."""

    concurrency: int
    prefetch: int | None
    reserved_slots: int
    waiting_max: int
    is_paused: bool
    is_stopping: bool
    # Exists if each run also needs one of the shared slots.
    share: Share | None


class Slots(Generic[R]):
    """Callers must hold `lock`, which guards the state of the whole consumer."""

    def __init__(self, controls: Controls, on_available: Callable[[], object]) -> None:
        self.share = controls.share
        self.lock = self.share.lock if self.share else threading.RLock()
        # Makes the worker look for work, with new threads if necessary. Call it without the lock.
        self.on_available = on_available
        # The jobs that wait for a slot. Only `PrefetchBuffer` changes them.
        self.prefetched: deque[Delivery] = deque()
        # The runs with a slot, those in the states `idle` and `hung`, and the idle ones that need a slot.
        self.running: set[R] = set()
        self.idle: set[R] = set()
        self.hung: set[R] = set()
        self.returning: dict[R, None] = {}
        # The idle runs that have given up only their shared slot.
        self.keeping: set[R] = set()
        # When a run last gave up its slot.
        self.left_at = 0.0
        self.available = threading.Condition(self.lock)
        # The number of threads that wait for a job. Notifying none of them would cost time after every job.
        self.blocked_count = 0
        self.prefetch_size = PrefetchSize()
        self._controls = controls

    @property
    def is_closed(self) -> bool:
        return self._controls.is_paused or self.count_waiting() >= self._controls.waiting_max

    @property
    def _taken(self) -> int:
        return len(self.running) + len(self.keeping)

    def count_waiting(self) -> int:
        """Returns how many idle runs count toward `waiting_max`."""
        return len(self.idle) - len(self.keeping)

    def count_free(self) -> int:
        """Returns how many new runs may start."""
        if self.is_closed:
            return 0
        free = self._controls.concurrency - self._controls.reserved_slots - self._taken
        return max(min(free, self.share.count_available()) if self.share else free, 0)

    def count_offered(self) -> int:
        """Returns for how many new runs the worker may request jobs."""
        return min(self.count_free(), self.share.reserved) if self.share else self.count_free()

    def count_allowed(self) -> int:
        """Returns how many runs could start or continue if there were enough shared slots."""
        unused = self._controls.concurrency - self._taken
        return max(unused - self._controls.reserved_slots, min(unused, len(self.returning)))

    def take(self, run: R) -> None:
        self.running.add(run)
        if self.share:
            self.share.note_taken()
        self.prefetch_size.note_running(len(self.running), self._controls.concurrency, run.started_at)

    def give_back(self, run: R) -> None:
        self.running.remove(run)
        self.left_at = monotonic()
        self.prefetch_size.note_running(len(self.running), self._controls.concurrency, self.left_at)
        if self.share:
            self.share.note_freed()

    def fill(self) -> None:
        """Gives the free slots to returning runs first, and then to the threads that wait for a job."""
        while self.returning and self._taken < self._controls.concurrency:
            if self.share and self.share.count_available() <= 0:
                break
            next(iter(self.returning)).move_to("running")
        if self.prefetched and self.blocked_count:
            self.available.notify(self.count_free())

    def offer(self) -> None:
        """Starts the jobs that may start now. Call it without the lock."""
        with self.lock:
            self.fill()
        self.on_available()
