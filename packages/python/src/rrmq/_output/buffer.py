"""The output of one delivery that the cluster has not stored yet. It lives on the background loop."""

import asyncio
import math
from collections import Counter, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from zlib import crc32

from .._common.contract import (
    JSON_DEPTH_MAX,
    OUTPUT_BYTES_MAX,
    OUTPUT_EVENT_OVERHEAD_BYTES,
    OUTPUT_VALUE_BYTES_MAX,
)
from .._errors import RrmqError
from .._messages.codec import encode, with_field
from .._messages.delivery import Delivery

# The request around a value takes five of the levels of nesting that a node accepts.
VALUE_DEPTH_MAX = JSON_DEPTH_MAX - 5
# This exceeds the job's limit, so that the cluster sees the limit being passed.
UNSENT_BYTES_MAX = OUTPUT_BYTES_MAX + OUTPUT_VALUE_BYTES_MAX


@dataclass(slots=True)
class Event:
    """Without a value, an event restarts its step. Without a step too, it stands for dropped values."""

    value: bytes | None = None
    step: str | None = None
    is_replaying: bool = False
    # The number of durable calls between the first event and this one.
    calls: int = 0

    @property
    def size_bytes(self) -> int:
        return len(self.value or b"") + len((self.step or "").encode()) + OUTPUT_EVENT_OVERHEAD_BYTES

    def encode(self) -> bytes:
        if self.value is None:
            return encode({"restart": True, "step": self.step} if self.step else {"dropped": True})
        encoded = b'{"value":%b}' % self.value
        return with_field(encoded, b"step", encode(self.step)) if self.step else encoded


DROPPED = Event()


class ReplayFilter:
    """Keeps a resumed handler from repeating the values that it has emitted outside step functions."""

    def __init__(self, checksums: Iterable[int]) -> None:
        self._stored = Counter(checksums)
        self._count = self._stored.total()
        # Each of these probably stands for a stored value that differs only by a timestamp.
        self._held: deque[Event] = deque()

    def choose(self, event: Event) -> Event | None:
        """Returns the event to send in place of `event`, if any."""
        if self._count and self._stored[checksum := crc32(event.value or b"")]:
            self._stored[checksum] -= 1
            self._count -= 1
            return self._held.popleft() if len(self._held) > self._count else None
        if event.is_replaying and len(self._held) < self._count:
            self._held.append(event)
            return None
        return event

    def release(self, calls: int) -> list[Event]:
        """Stops holding events, and returns those that were emitted after this number of durable calls."""
        held, self._held = self._held, deque()
        return [event for event in held if event.calls == calls]


class OutputBuffer:
    def __init__(self, delivery: Delivery, on_due: Callable[["OutputBuffer"], None]) -> None:
        self.delivery = delivery
        # A resumed job has no filter until the writer has fetched its checksums.
        self.filter = None if "hasSteps" in delivery.fields else ReplayFilter(())
        # The events of the current request, and the number of earlier events with this lease token.
        self.sending: list[Event] = []
        self.offset = 0
        self.size_bytes = 0
        self.is_full = False
        self.calls = 0
        # Whether the job's settlement does not depend on its output.
        self.is_optional = False
        self._on_due = on_due
        self._queue: deque[Event] = deque()
        self._steps: set[str] = set()
        # These positions count every event that has been queued.
        self._added = self._taken = self._confirmed = 0
        self._held_from = math.inf
        self._error: RrmqError | None = None
        self._changed = asyncio.Event()

    @property
    def is_due(self) -> bool:
        return not self._error and self._confirmed < min(self._added, self._held_from)

    @property
    def needs_filter(self) -> bool:
        return self.filter is None and bool(self._queue) and _is_own_value(self._queue[0])

    def add(self, value: bytes, step: str | None = None, *, is_replaying: bool = False) -> None:
        if self.is_full:
            return
        if len(value) <= OUTPUT_VALUE_BYTES_MAX and self.size_bytes <= UNSENT_BYTES_MAX:
            self._append(Event(value, step, is_replaying, self.calls))
            if step:
                self._steps.add(step)
        elif not self._queue or self._queue[-1] is not DROPPED:
            self._append(DROPPED)

    def end_early(self, later_calls: int = 0) -> None:
        """Treats the latest values as new, because the handler has ended early or has left out a sleep."""
        calls = self.calls - later_calls
        if self._error:
            return
        held = self.filter.release(calls) if self.filter else []
        self._queue.extendleft(reversed(held))
        self._added += len(held)
        self.size_bytes += sum(event.size_bytes for event in held)
        for event in self._queue:
            if event.is_replaying and event.calls == calls:
                event.is_replaying = False
        self._on_due(self)

    def restart(self, step: str) -> None:
        """Supersedes the values that an earlier attempt of a function has emitted in this run, if any."""
        if step in self._steps:
            self._steps.remove(step)
            self._append(Event(step=step))

    def hold(self) -> None:
        """Keeps later events from being sent, because the lease is about to end."""
        self._held_from = min(self._held_from, self._added)

    def release(self, *, has_new_token: bool) -> None:
        self._held_from = math.inf
        if has_new_token:
            self.offset = 0
        self._on_due(self)

    async def flush(self) -> None:
        """Returns when the cluster has the events so far, apart from held ones. Raises if it never will."""
        target = min(self._added, self._held_from)
        while self._confirmed < target and not self._error:
            self._changed.clear()
            await self._changed.wait()
        if self._error:
            raise self._error

    def take(self, count_max: int, bytes_max: int) -> None:
        """Moves events to `sending`. The last one may exceed `bytes_max`."""
        end = min(self._added, self._held_from, self._taken + count_max)
        while self._taken < end and bytes_max > 0 and not self.needs_filter:
            event = self._queue.popleft()
            self._taken += 1
            self.size_bytes -= event.size_bytes
            chosen = self.filter.choose(event) if self.filter and _is_own_value(event) else event
            if chosen and not (self.is_full and chosen.value):
                self.sending.append(chosen)
                bytes_max -= chosen.size_bytes

    def confirm(self) -> None:
        self.offset += len(self.sending)
        self.sending, self._confirmed = [], self._taken
        self._changed.set()
        self._on_due(self)

    def close(self, error: RrmqError) -> None:
        """Discards the remaining and all later events, and makes every flush fail."""
        self._error, self.sending, self.size_bytes = error, [], 0
        self._queue.clear()
        self._changed.set()

    def _append(self, event: Event) -> None:
        if not self._error:
            self._queue.append(event)
            self._added += 1
            self.size_bytes += event.size_bytes
            self._on_due(self)


def _is_own_value(event: Event) -> bool:
    return event.value is not None and event.step is None
