"""A job as the cluster stores it, with its state and its failures."""

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Generic, Literal

from .._common.durations import parse_timestamp
from .._common.failure_details import FailureDetails, read_details
from .._common.json import Json, require_parsed
from .codec import Body, Result, TopicCodec
from .result_reader import list_task_functions, read_result

State = Literal["ready", "delayed", "waiting", "leased", "completed", "dead"]

_DEATHS = {
    "failures": "The message reached its maximum number of failures.",
    "rejected": "The message was rejected.",
    "expired": "The message expired.",
    "overflow": "The message was evicted because the topic was full.",
}


@dataclass(frozen=True)
class Failure:
    """A failed attempt of a job."""

    at: datetime
    kind: Literal["nack", "lease-expired", "rejected"]
    reason: str
    message: str = ""
    """The part of the reason that you can show to a user."""
    stack: str | None = None
    """The rest of the reason. `topic.peek` omits it."""


@dataclass(frozen=True)
class OpenStep:
    """A step or a signal that a job waits for."""

    name: str
    kind: Literal["run", "call", "calls", "signal", "sleep", "dependency"]
    until: datetime | None
    """The end of the backoff, the sleep or the timeout."""
    error: str | None
    """The last error of the step, or the reason why the last signal was invalid."""
    description: Any = None
    """What the wait for a signal asks for."""


@dataclass(frozen=True)
class ChildCounts:
    """The progress of the children of a job, over all of its calls so far."""

    total: int
    completed: int
    failed: int
    left_out: int = 0
    """The children that were not published, because their call lost a race with `cancel_losers`."""


@dataclass(frozen=True, kw_only=True)
class StoredMessage(Generic[Body, Result]):
    """A job at the time of a call to `topic.message` or `topic.peek`."""

    id: str
    """The ID that `publish` returned. It stays the same through redrives and moves."""
    original_id: str
    """The same as `id`."""
    redrives: int
    """The number of times that the job has been redriven or moved, except by `dead_letter_to`."""
    name: str | None
    state: State
    key: str | None
    dedup_id: str | None
    priority: int
    cost: Mapping[str, int] | None = None
    """The estimated cost that the job was published with."""
    attributes: Mapping[str, str]
    deliveries: int
    failures: int
    crashes: int
    history: list[Failure]
    """The last 16 failures, oldest first."""
    reason: str | None
    """Why the job is a dead letter."""
    failure: FailureDetails | None = None
    """The reason, split into a message that you can show to a user and a stack trace."""
    worker: str | None
    """The name of the worker that completed the job or is running it."""
    published_at: datetime
    until: datetime | None
    """The end of the current lease or delay."""
    started_at: datetime | None
    """The start of the latest attempt, if the node knows it."""
    finished_at: datetime | None
    """The time at which the job was completed or became a dead letter."""
    waits_for: list[OpenStep] = field(default_factory=list)
    """Up to 20 of the open steps of a waiting job."""
    children: ChildCounts | None = None
    """The counts of the job's children, or `None` if it has not called any."""
    _fields: Json = field(repr=False)
    _codec: TopicCodec = field(repr=False, compare=False)

    # These values are decoded on access, so that one invalid job does not end a listing.
    @property
    def body(self) -> Body:
        """The parsed JSON body, or `bytes` for other content. Raises `ValueError` if it is invalid."""
        encoded = self._fields.get("bodyBase64")
        value = require_parsed(self._fields.get("body")) if encoded is None else base64.b64decode(encoded)
        body: Body = self._codec.body.load(value)
        return body

    @property
    def result(self) -> Result | None:
        """The result of a completed job, or `None` if the cluster has none."""
        if "result" not in self._fields:
            return None
        result: Result = read_result(self._fields, self._codec.result, list_task_functions(self._codec.name))
        return result

    @property
    def progress(self) -> Any:
        """The latest value that the handler passed to `job.progress`."""
        return require_parsed(self._fields.get("progress"))


def describe_death(message: Json) -> str:
    cause = message.get("death", {}).get("reason", "failures")
    if cause == "overflow" and message["history"] and message["history"][-1]["kind"] == "rejected":
        return f"The topic could not accept this copy ({message['history'][-1]['reason']})."
    last = message["history"][-1] if message["history"] and cause in ("failures", "rejected") else {}
    if last.get("kind") == "lease-expired":
        return str(last.get("reason") or "The lease of the last attempt expired.")
    return str(last.get("reason") or _DEATHS.get(cause, cause))


def _parse_failure(fields: Json) -> Failure:
    details = read_details(fields, fields["reason"])
    at = parse_timestamp(fields["at"])
    return Failure(at, fields["kind"], fields["reason"], details.message, details.stack)


def parse_child_counts(fields: Json) -> ChildCounts | None:
    if not (counts := fields.get("children")):
        return None
    return ChildCounts(counts["total"], counts["completed"], counts["failed"], counts.get("leftOut", 0))


def parse_stored(fields: Json, codec: TopicCodec) -> StoredMessage[Any, Any]:
    def parse_time(text: str | None) -> datetime | None:
        return parse_timestamp(text) if text else None

    reason = describe_death(fields) if fields["state"] == "dead" else None
    return StoredMessage(
        id=fields["id"],
        original_id=fields.get("originalId") or fields["id"],
        redrives=fields.get("redrives", 0),
        name=fields["attributes"].get("name"),
        state=fields["state"],
        key=fields.get("key"),
        dedup_id=fields.get("dedupId"),
        priority=fields["priority"],
        cost=fields.get("cost"),
        attributes=fields["attributes"],
        deliveries=fields["deliveries"],
        failures=fields["failures"],
        crashes=fields.get("crashes", 0),
        history=[_parse_failure(each) for each in fields["history"]],
        reason=reason,
        failure=None if reason is None else read_details(fields.get("failure"), reason),
        worker=fields.get("worker"),
        published_at=parse_timestamp(fields["publishedAt"]),
        until=parse_time(fields.get("until")),
        started_at=parse_time(fields.get("startedAt")),
        finished_at=parse_time(fields.get("completedAt") or fields.get("death", {}).get("at")),
        waits_for=[
            OpenStep(
                each["name"],
                each["kind"],
                parse_time(each.get("until")),
                each.get("error"),
                each.get("description"),
            )
            for each in fields.get("waitsFor", ())
        ],
        children=parse_child_counts(fields),
        _fields=fields,
        _codec=codec,
    )
