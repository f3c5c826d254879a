"""Decides when a run takes its next turn."""

import asyncio
import math
from collections.abc import Callable
from time import monotonic


class Turns:
    """Merges the events that arrive together into one turn, and keeps one timer for all deadlines."""

    def __init__(self, loop: asyncio.AbstractEventLoop, take_turn: Callable[[], None]) -> None:
        self._loop = loop
        self._take_turn = take_turn
        self._timer: asyncio.TimerHandle | None = None
        self._is_scheduled = False

    def schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self._on_turn)

    def schedule_threadsafe(self) -> None:
        self._loop.call_soon_threadsafe(self.schedule)

    def has_passed(self, moment: float) -> bool:
        """Returns whether `moment` has passed. Otherwise, makes sure that a turn follows by then."""
        if moment <= monotonic():
            return True
        if moment < (self._timer.when() if self._timer else math.inf):
            self.cancel_timer()
            self._timer = self._loop.call_at(moment, self._on_timer)
        return False

    def cancel_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
            self._timer = None

    def _on_timer(self) -> None:
        self._timer = None
        self.schedule()

    def _on_turn(self) -> None:
        self._is_scheduled = False
        self._take_turn()
