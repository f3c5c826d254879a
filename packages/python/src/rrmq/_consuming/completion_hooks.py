"""Queues the calls of `on_completed` and `on_failed`, and limits how many of them run at once."""

from collections import deque
from collections.abc import Callable
from typing import Any

from .slots import Controls
from .ticker import Ticker

StartHook = Callable[[Any, object], None]


class CompletionHooks:
    """Any thread may call `note_ended`. Everything else runs on the background loop."""

    def __init__(self, controls: Controls, ticker: Ticker, start_hook: StartHook | None) -> None:
        """`start_hook` starts a call, which must end with `note_ended`."""
        self.running = 0
        self.queued: deque[tuple[Any, object]] = deque()
        self._controls = controls
        self._ticker = ticker
        self._start_hook = start_hook

    def add(self, job: object, outcome: object) -> None:
        self.queued.append((job, outcome))
        self.start_queued()

    def start_queued(self) -> None:
        while self._start_hook and self.queued and self.running < self._controls.concurrency:
            self.running += 1
            self._start_hook(*self.queued.popleft())

    def note_ended(self) -> None:
        self._ticker.loop.call_soon_threadsafe(self._start_next)

    def _start_next(self) -> None:
        self.running -= 1
        self.start_queued()
        self._ticker.changed.set()
