"""The calls that a test has enqueued, and how the methods of a topic see them."""

from dataclasses import dataclass, field
from typing import Any

from .._common.contract import PRIORITY_DEFAULT
from .._common.json import Json
from .._errors import JobFailed, RrmqError
from .._messages.codec import MessageOptions
from ._cluster import read_delay_ms
from ._outcome import Outcome
from ._store import format_now

# The `state` of a step summarizes its phase. Every other phase is "failed".
_STATES = {"pending": "pending", "kept": "completed", "completed": "completed", "timed-out": "completed"}


@dataclass
class TaskCall:
    """An enqueued call. Its arguments are those that a worker would pass to the function."""

    id: str
    topic: str
    name: str
    args: tuple[Any, ...]
    kwargs: Json
    options: MessageOptions
    """The options of the job. Durations are in seconds."""
    outcome: Outcome | None = field(default=None, repr=False)
    """How the job ended, if `eager` has run it."""
    cancelled: bool = field(default=False, repr=False)
    """Whether `topic.cancel` has deleted the job."""


@dataclass
class RecordedJob:
    call: TaskCall
    message: Json
    is_started: bool
    published_at: str = field(default_factory=format_now)

    def matches(self, topic: str, id: str) -> bool:
        if self.call.cancelled:
            return False
        if id.startswith("dedup:"):
            return (self.call.topic, self.message.get("dedupId")) == (topic, id.removeprefix("dedup:"))
        return self.call.id == id

    def read_result(self) -> Json:
        call = self.call
        if call.outcome is None:
            raise AssertionError(f"The call of {call.name} has not run. Use eager() instead of capture().")
        if call.outcome.state == "dead":
            raise JobFailed(call.topic, call.id, call.outcome.reason or "")
        return call.outcome._stored_result

    def describe(self) -> Json:
        queued = "delayed" if read_delay_ms(self.message) else "ready"
        fields: Json = {
            "priority": PRIORITY_DEFAULT,
            **self.message,
            "id": self.call.id,
            "state": "leased" if self.is_started else queued,
            "publishedAt": self.published_at,
            "deliveries": int(self.is_started),
            "failures": 0,
            "history": [],
        }
        return fields | self._describe_end(self.call.outcome) if self.call.outcome else fields

    def list_steps(self) -> list[Json]:
        assert self.call.outcome
        return [
            {"name": name, "kind": step.kind, "phase": step.phase, "state": _STATES.get(step.phase, "failed")}
            for name, step in [*self.call.outcome.steps.items(), *self.call.outcome.signals.items()]
        ]

    def cancel(self) -> None:
        if self.call.outcome and self.call.outcome.state == "completed":
            raise RrmqError(f"Job {self.call.id} has already completed.", "unknown-message")
        self.call.cancelled = True

    def _describe_end(self, outcome: Outcome) -> Json:
        """Describes a job that took no time. Its history has only the final failure."""
        at = self.published_at
        fields: Json = {"state": outcome.state, "deliveries": outcome.runs, "failures": outcome.failures}
        fields |= {"startedAt": at, "progress": outcome.progress[-1] if outcome.progress else None}
        if outcome._child_counts["total"]:
            fields["children"] = outcome._child_counts
        if outcome.state == "completed":
            return fields | {"completedAt": at, **outcome._stored_result}
        return fields | {
            "death": {"at": at},
            "history": [{"at": at, "kind": "nack", "reason": outcome.reason}],
        }
