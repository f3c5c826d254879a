"""The exceptions that the SDK raises, and those that a handler raises to settle its job.

Do not move these classes. Recorded steps and pickles refer to them by the name of this module.
"""

from collections.abc import Sequence
from typing import Literal

from ._common.durations import Duration, to_ms
from ._common.failure_details import FailureDetails, read_details
from ._common.json import Json
from ._common.receipt import Receipt


class RrmqError(Exception):
    """A failed request. If `outcome` is "unknown", the request may have taken effect."""

    message_id: str | None = None
    """The job that a failed wait was for. Pass it to `wait_for` instead of publishing again."""
    published: Sequence[Receipt] = ()
    """The leading messages that `publish_many` had published before it failed."""

    def __init__(
        self,
        message: str,
        code: str = "unexpected-reply",
        *,
        retryable: bool = False,
        outcome: Literal["none", "unknown"] = "none",
    ) -> None:
        super().__init__(message)
        self.code = code
        self.retryable = retryable
        self.outcome = outcome


class JobFailed(Exception):
    """An awaited job or a child job has failed permanently."""

    # This is JSON, so that a step can record it. A recorded exception can lack it.
    _failure: Json | None = None

    def __init__(self, topic: str, id: str, reason: str, failure: Json | None = None) -> None:
        super().__init__(topic, id, reason)
        self.topic = topic
        self.id = id
        self.reason = reason
        self._failure = failure

    @property
    def failure(self) -> FailureDetails:
        """The reason, split into a message that you can show to a user and a stack trace."""
        return read_details(self._failure, self.reason)

    def __str__(self) -> str:
        summary = self.reason.partition("\n")[0]
        return f'Job {self.id} in topic "{self.topic}" failed: {summary}'


class StepFailed(Exception):
    """Replaces a recorded exception whose class this process does not have."""


class SignalTimeout(TimeoutError):
    """A signal did not arrive within the timeout of `wait_for_signal`."""


class Reject(Exception):
    """Moves the job to the dead-letter queue without retrying it."""


class RetryLater(Exception):
    """Counts a failure, and retries the job after `delay` instead of the topic's backoff."""

    def __init__(self, delay: Duration, reason: str = "retry later") -> None:
        super().__init__(delay, reason)
        self.delay_ms = to_ms(delay)

    def __str__(self) -> str:
        return str(self.args[-1])


class Snooze(Exception):
    """Runs the job again after `delay`, without counting a failure.

    With `scope="key"`, no job with this job's key starts in that time, on any worker of the topic. With
    `scope="topic"`, no job starts in the topic, or in any topic that shares its rates.
    """

    scope: Literal["job", "key", "topic"] = "job"

    def __init__(self, delay: Duration, *, scope: Literal["job", "key", "topic"] = "job") -> None:
        super().__init__(delay)
        if scope not in ("job", "key", "topic"):
            raise ValueError(f'The scope of Snooze must be "job", "key" or "topic", but it is {scope!r}.')
        self.scope = scope
        self.delay_ms = to_ms(delay)
