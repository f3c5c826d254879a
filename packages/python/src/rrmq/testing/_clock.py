"""The time of a test, which passes only from one timer to the next."""

import heapq
import itertools
from collections.abc import Callable
from time import monotonic


class Clock:
    def __init__(self) -> None:
        self.now_ms = 0
        # Each timer has its time, its position among equal times, and its deadline in real time.
        self._timers: list[tuple[int, int, float, Callable[[], object]]] = []
        self._positions = itertools.count()

    @property
    def next_in_ms(self) -> int | None:
        return self._timers[0][0] - self.now_ms if self._timers else None

    def add(self, delay_ms: int, action: Callable[[], object]) -> None:
        timer = (self.now_ms + delay_ms, next(self._positions), monotonic() + delay_ms / 1000, action)
        heapq.heappush(self._timers, timer)

    def skip(self) -> None:
        """Moves to the next timer, and fires all timers of that moment."""
        self.now_ms = self._timers[0][0]
        while self.next_in_ms == 0:
            heapq.heappop(self._timers)[-1]()

    def fire_due(self) -> None:
        """Fires the timers that have run out in real time, so that a short deadline can beat slow work."""
        while self._timers and (self.next_in_ms == 0 or self._timers[0][2] <= monotonic()):
            self.skip()
