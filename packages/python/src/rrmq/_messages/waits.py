"""Records which jobs the code of a process waits for, if the process belongs to the worker command.

A hung job fails only when its process is killed, and that kill waits for the other jobs of the process.
Without this record, a job that waits for the hung one would never end.
"""

import math
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from time import monotonic

from .delivery import Delivery, current_call
from .handler_call import HandlerCall

# The process remembers this many of the unfinished jobs that it has read.
POLLS_MAX = 1000
# A polling loop has ended if its next read is overdue by its own interval, and by this much more.
POLL_SLACK_SECONDS = 1.0

_keys = count()


class Wait:
    def __init__(self, call: HandlerCall[Delivery] | None, target: tuple[str, str] | None) -> None:
        # The record of a read outlives its handler, and must not keep the job's body in memory.
        self._call = weakref.ref(call) if call else None
        # The topic and the ID of the awaited job. Without it, the handler waits for its own children.
        self.target = target
        self.ends_at = math.inf
        self.key = next(_keys)
        # Whether the supervisor has found that the wait depends on a hung job.
        self.is_blocked = False

    @property
    def call(self) -> HandlerCall[Delivery] | None:
        """The waiting handler, which is unknown in a thread that has not inherited its context."""
        return self._call() if self._call else None


class Waits:
    """Any thread may call the methods, which do nothing until the worker command sets `on_change`."""

    def __init__(self) -> None:
        self.on_change: Callable[[Wait], None] | None = None
        self._all: dict[int, Wait] = {}
        self._lock = threading.Lock()
        # The wait of each polling loop and the time of its latest read, oldest first.
        self._polls: dict[tuple[str | None, str, str], tuple[Wait, float]] = {}

    def begin(self, call: HandlerCall[Delivery] | None, target: tuple[str, str] | None) -> Wait:
        wait = Wait(call, target)
        self._announce(wait)
        return wait

    def end(self, wait: Wait) -> None:
        if self._all.pop(wait.key, None) and self.on_change:
            wait.ends_at = 0
            self.on_change(wait)

    @contextmanager
    def waiting_for(self, topic: str, id: str) -> Iterator[None]:
        wait = self.begin(current_call.get(), (topic, id))
        try:
            yield
        finally:
            self.end(wait)

    def note_read(self, topic: str, id: str, *, is_finished: bool) -> None:
        """Counts repeated reads of an unfinished job as a wait, such as a loop around Django's `refresh`."""
        if self.on_change is None:
            return
        call, now = current_call.get(), monotonic()
        subject = (call.deliveries[0].token if call else None, topic, id)
        with self._lock:
            wait, read_at = self._polls.pop(subject, None) or (Wait(call, (topic, id)), None)
            if is_finished:
                return self.end(wait)
            self._polls[subject] = (wait, now)
            if read_at is None:
                wait.ends_at = now
            else:
                # A loop can read several times before each pause, so a quick read never shortens the wait.
                wait.ends_at = max(wait.ends_at, now + 2 * (now - read_at) + POLL_SLACK_SECONDS)
                self._announce(wait)
            if len(self._polls) > POLLS_MAX:
                self.end(self._polls.pop(next(iter(self._polls)))[0])

    def list_open(self) -> list[Wait]:
        now = monotonic()
        return [each for each in self._all.copy().values() if each.ends_at > now]

    def set_blocked(self, keys: set[int]) -> None:
        for key, wait in self._all.copy().items():
            wait.is_blocked = key in keys

    def _announce(self, wait: Wait) -> None:
        if self.on_change:
            self._all[wait.key] = wait
            self.on_change(wait)


waits = Waits()
