"""Downloads server-sent events about a job, and reconnects after a failover."""

import json
import random
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Generic, TypeVar

from .._errors import RrmqError
from .._transport.transport import Transport, parse_problem

T = TypeVar("T")
# The fields of an event, by name.
Event = dict[bytes, bytes]

RETRY_SECONDS_MIN = 0.05
RETRY_SECONDS_MAX = 1.0


class EventParser:
    """Works on bytes, because `str.splitlines` also splits at characters that JSON does not escape."""

    def __init__(self) -> None:
        # A line with a result has hundreds of chunks, which must be joined only once.
        self._unfinished: list[bytes] = []
        self._fields: dict[bytes, list[bytes]] = {}

    def feed(self, chunk: bytes) -> list[Event]:
        """Returns the events that the chunk completes."""
        *lines, rest = chunk.split(b"\n")
        if lines:
            lines[0] = b"".join([*self._unfinished, lines[0]])
            self._unfinished = []
        self._unfinished.append(rest)
        events = []
        for line in lines:
            if line := line.removesuffix(b"\r"):
                name, _, value = line.partition(b":")
                self._fields.setdefault(name, []).append(value.removeprefix(b" "))
            else:
                events.append({name: b"\n".join(values) for name, values in self._fields.items()})
                self._fields = {}
        return events


class EventStream(ABC, Generic[T]):
    """Turns events into items. It never waits for its reader, which would block the background loop."""

    # Takes an item, the error that has ended the stream, or `None` at its normal end.
    _deliver: Callable[[T | Exception | None], object]

    def __init__(self) -> None:
        self.is_closed = False
        self._parser = EventParser()
        self._pause = RETRY_SECONDS_MIN

    async def run(self, transport: Transport, deliver: Callable[[T | Exception | None], object]) -> None:
        self._deliver = deliver
        try:
            while not self.is_closed:
                await self._connect(transport)
        except Exception as error:
            self._release()
            deliver(error)
        else:
            deliver(None)

    @abstractmethod
    def _to_path(self) -> str:
        """Returns the path and the query of the next connection."""

    @abstractmethod
    def _handle(self, events: list[Event]) -> None:
        """Takes the events of one chunk. After a `done` event, the stream reconnects unless it is closed."""

    def _release(self) -> None:
        """Delivers any items that the stream has held back."""

    def _reset_backoff(self) -> None:
        self._pause = RETRY_SECONDS_MIN

    async def _connect(self, transport: Transport) -> None:
        self._parser = EventParser()
        try:
            await transport.stream(self._to_path(), self._feed)
        except RrmqError as error:
            if not error.retryable:
                raise
            await transport.network.sleep(self._pause * random.uniform(0.5, 1))
            self._pause = min(self._pause * 1.5, RETRY_SECONDS_MAX)

    def _feed(self, chunk: bytes) -> bool:
        events = self._parser.feed(chunk)
        self._handle(events)
        for event in events:
            if event.get(b"event") == b"end":
                raise parse_problem(json.loads(event[b"data"]))
        return self.is_closed or any(event.get(b"event") == b"done" for event in events)
