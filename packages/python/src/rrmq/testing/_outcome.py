"""What a test can assert about a job that has ended."""

from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Literal

from .._common.failure_details import FailureDetails, read_details
from .._messages.codec import MessageOptions
from .._steps.journal import Kind, Phase


@dataclass(frozen=True)
class Step:
    kind: Kind
    phase: Phase
    result: Any = None
    """The result with its standard types, or a signal's payload. A class is in its JSON form.

    `call_many` has a list, with `None` for a failure.
    """
    errors: list[str] = field(default_factory=list)
    """The messages of the function's failed attempts, of the invalid signals, or of the failed children."""


@dataclass(frozen=True)
class Published:
    """A follow-up message or a child job. `body` is its JSON form, and durations are in seconds."""

    topic: str
    body: Any
    options: MessageOptions = field(default_factory=MessageOptions)


@dataclass(frozen=True)
class Emitted:
    """A value in the job's output. `value` is its JSON form."""

    value: Any
    step: str | None = None
    attempt: int = 1
    superseded: bool = False


@dataclass(frozen=True, kw_only=True)
class Outcome:
    state: Literal["completed", "dead"]
    reason: str | None
    """The failure reason of a dead job, as the cluster would store it."""
    error: BaseException | None
    """The exception that the handler of a dead job raised last, if it raised one."""
    failures: int
    """The job's failure count. As in a cluster, a new step resets it."""
    runs: int
    """How often the handler was called."""
    elapsed: timedelta
    """The time that the job has spent in waits and backoffs."""
    steps: dict[str, Step]
    """The functions, children and sleeps by name, in the order in which they were recorded."""
    signals: dict[str, Step]
    progress: list[Any]
    costs: list[dict[str, int]] = field(default_factory=list)
    """The reports of `job.report_cost`, without those that a resumed handler has only repeated."""
    emitted: list[Emitted] = field(default_factory=list)
    """All of the job's output, including that of failed attempts."""
    output_truncated: bool = False
    follow_ups: list[Published]
    """The messages from `job.publish`, which are not run."""
    children: list[Published]
    _child_counts: dict[str, int] = field(repr=False)
    _result: Any = field(repr=False)
    _stored_result: dict[str, Any] = field(repr=False)

    @property
    def failure(self) -> FailureDetails | None:
        """The reason, split into a message and a stack trace. Unlike a cluster, this keeps source paths."""
        return None if self.reason is None else read_details(None, self.reason)

    @property
    def output(self) -> list[Any]:
        """The emitted values that no later attempt has superseded."""
        return [each.value for each in self.emitted if not each.superseded]

    @property
    def result(self) -> Any:
        """The result, as `wait_for` would return it. Raises `AssertionError` if the job is dead."""
        __tracebackhide__ = True
        if self.state == "dead":
            summary = str(self.reason).partition("\n")[0]
            raise AssertionError(f"The job is dead, so it has no result: {summary}") from self.error
        return self._result
