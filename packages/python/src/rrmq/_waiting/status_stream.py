"""Downloads the changes of a job. It keeps only the newest, so that a slow reader cannot fill the memory."""

from typing import NamedTuple

from .._common.json import parse_response
from .._transport.transport import topic_path
from .event_stream import Event, EventStream


class Change(NamedTuple):
    """The data of the newest event, and that of the one before it, which completes a partial event."""

    data: bytes = b""
    previous: bytes = b""


class StatusStream(EventStream[bool]):
    """Its items only wake the reader, which then calls `take`."""

    def __init__(self, topic: str, id: str, *, with_steps: bool) -> None:
        super().__init__()
        self._topic = topic
        self._id = id
        self._query = "" if with_steps else "?steps=false"
        self._newest = Change()
        self._is_announced = False

    def take(self) -> Change:
        # In this order, the reader either gets a concurrent change or is woken again.
        self._is_announced = False
        return self._newest

    def _to_path(self) -> str:
        return topic_path(self._topic, "messages", self._id, "watch") + self._query

    def _handle(self, events: list[Event]) -> None:
        for event in events:
            kind = event.get(b"event")
            if kind == b"done":
                self.is_closed = True
            # A new connection starts with the current status.
            elif kind == b"change" and event[b"data"] != self._newest.data:
                self._note_change(event[b"data"])

    def _note_change(self, data: bytes) -> None:
        # A later connection must not find a newer job with the same dedup ID.
        if self._id.startswith("dedup:"):
            self._id = parse_response(data)["id"]
        self._reset_backoff()
        self._newest = Change(data, self._newest.data)
        if not self._is_announced:
            self._is_announced = True
            self._deliver(True)
