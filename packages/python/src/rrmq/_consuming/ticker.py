"""Wakes a consumer's coroutines after a change, and on a timer that an idle consumer turns off."""

import asyncio
from collections.abc import Callable, Sized

from .._platform.loop import io_loop

TICK_SECONDS = 0.1
# While jobs are buffered, waking the background loop after each one would cost more than a quick handler.
LINGER_SECONDS = 0.003


class Ticker:
    """Any thread may call `wake`. Everything else runs on the background loop."""

    def __init__(self, prefetched: Sized, is_idle: Callable[[], bool]) -> None:
        self.loop = io_loop()
        self.changed = asyncio.Event()
        # The events that `notify` sets.
        self.listeners = [self.changed]
        # Each tick sets and clears this event.
        self.ticked = asyncio.Event()
        self._prefetched = prefetched
        self._is_idle = is_idle
        self._is_wake_pending = False
        self._timer: asyncio.TimerHandle | None = None

    def wake(self) -> None:
        if not self._is_wake_pending:
            self._is_wake_pending = True
            if self._prefetched:
                self.loop.call_soon_threadsafe(self.loop.call_later, LINGER_SECONDS, self.notify)
            else:
                self.loop.call_soon_threadsafe(self.notify)

    def notify(self) -> None:
        self._is_wake_pending = False
        for each in self.listeners:
            each.set()
        self.plan_tick()

    async def wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self.changed.clear()
            await self.changed.wait()

    def plan_tick(self) -> None:
        is_idle = self._is_idle()
        if self._timer and is_idle:
            self._timer.cancel()
            self._timer = None
        elif not (self._timer or is_idle):
            self._timer = self.loop.call_later(TICK_SECONDS, self._tick)

    def _tick(self) -> None:
        self._timer = None
        self.ticked.set()
        self.ticked.clear()
