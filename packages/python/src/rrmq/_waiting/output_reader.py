"""The iterators of `topic.output`. Values are parsed, and callbacks run, in the caller's thread or task."""

import inspect
from collections.abc import AsyncGenerator, Callable, Generator, Iterator
from contextlib import aclosing, closing
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypedDict

from .._common.call_shapes import check_options
from .._common.durations import Duration
from .._common.json import parse_value
from .._common.log import log
from .._errors import RrmqError
from .._publishing.local_jobs import refuse_local_job
from .._transport.transport import Transport
from .output_stream import Events, OutputStream
from .stream_reader import StreamReader


@dataclass(frozen=True)
class OutputEvent:
    """A value that a job has emitted."""

    value: Any
    step: str | None
    attempt: int
    section: int
    at: datetime
    cursor: str
    """Pass it as `after` to continue after this event."""


@dataclass(frozen=True)
class Superseded:
    """A later attempt replaces the values of `section`."""

    step: str | None
    attempt: int
    section: int
    cursor: str


@dataclass(frozen=True)
class Truncated:
    """Values are missing at this point of the output."""

    cursor: str


class OutputOptions(TypedDict, total=False):
    """Options of `topic.output`. Callbacks run in order with the loop, and can be async with asyncio."""

    after: str | None
    """The `cursor` of the last event that you have seen. By default, the loop reads from the start."""
    follow: bool
    """With `False`, the loop ends at the current end of the output."""
    timeout: Duration | None
    """The time after which the loop raises `RrmqError`. Without it, the loop outlasts any outage."""
    on_superseded: Callable[[Superseded], object] | None
    """Called when a retry replaces earlier values. Discard the events with the notice's `section`.

    Without it, the loop skips replaced values. If you may already have one, it raises `RrmqError` with the
    code "output-superseded".
    """
    on_truncated: Callable[[Truncated], object] | None
    """Called where values were dropped. By default, the SDK logs a warning."""


class OutputReader:
    def __init__(self, transport: Transport, topic: str, id: str, options: OutputOptions) -> None:
        check_options(options, OutputOptions.__annotations__)
        refuse_local_job(topic, id, "output()", "Read the call's outcome.output")
        self._subject = f'The output of job {id} in topic "{topic}"'
        self._reader = StreamReader(transport, topic, id, options.get("timeout"), self._subject)
        self._options = options
        self._skips = options.get("on_superseded") is None
        self._yielded: set[int] = set()
        self._stream = OutputStream(
            topic,
            id,
            after=options.get("after"),
            follow=options.get("follow", True),
            holds_stored=self._skips,
        )

    def read(self) -> Generator[OutputEvent, None, None]:
        with closing(self._reader.read(self._stream)) as items:
            for events in items:
                for event in self._select(events):
                    if isinstance(event, OutputEvent):
                        yield event
                    else:
                        self._notify(*event)

    async def read_async(self) -> AsyncGenerator[OutputEvent, None]:
        async with aclosing(self._reader.read_async(self._stream)) as items:
            async for events in items:
                for event in self._select(events):
                    if isinstance(event, OutputEvent):
                        yield event
                    elif inspect.isawaitable(result := self._notify(*event)):
                        await result

    def _select(self, events: Events) -> Iterator[OutputEvent | tuple[bytes, bytes]]:
        """Yields the notices, and the values that the caller should get."""
        notices = (data for kind, data in events if self._skips and kind == b"superseded")
        skipped = {parse_value(data)["section"] for data in notices}
        for kind, data in events:
            if kind != b"output":
                yield kind, data
            elif (event := _parse_event(data)).section not in skipped:
                self._yielded.add(event.section)
                yield event

    def _notify(self, kind: bytes, data: bytes) -> object:
        fields = parse_value(data)
        if kind == b"truncated":
            return (self._options.get("on_truncated") or self._warn)(Truncated(fields["cursor"]))
        notice = Superseded(fields.get("step"), fields["attempt"], fields["section"], fields["cursor"])
        if (on_superseded := self._options.get("on_superseded")) is not None:
            return on_superseded(notice)
        # A section can have values before the cursor.
        if self._options.get("after") or notice.section in self._yielded:
            raise RrmqError(
                f"{self._subject} has been replaced by a retry. Discard the values that you have and read "
                "the output again from the start, or pass on_superseded.",
                "output-superseded",
            )
        return None

    def _warn(self, _: Truncated) -> object:
        log.warning("%s is truncated. Pass on_truncated to handle missing values.", self._subject)
        return None


def _parse_event(data: bytes) -> OutputEvent:
    fields = parse_value(data)
    at = datetime.fromisoformat(fields["at"].replace("Z", "+00:00"))
    return OutputEvent(
        fields["value"], fields.get("step"), fields["attempt"], fields["section"], at, fields["cursor"]
    )
