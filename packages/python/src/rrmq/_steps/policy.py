"""Retry policies of steps."""

import dataclasses
import random
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeGuard

from .._common.durations import Duration, inherit_backoff_cap, to_ms
from .._common.retry_on import RETRY_ON_FAILURES_DEFAULT, RetryOn, RetryOnOption, parse_retry_on
from .._errors import RetryLater
from .._handlers.failures import find_decider
from .._messages.delivery import Delivery, current_call

FAILURES_DEFAULT = 3
BACKOFF_INITIAL_MS = 1000
BACKOFF_MAX_MS = 60_000
# After this many doublings, even one millisecond exceeds the longest duration.
DOUBLINGS_MAX = 40


@dataclass(frozen=True, kw_only=True)
class StepPolicy:
    """The retries and the timeout of a step. `None` selects the value in the worker's `step_policy`.

    If neither policy sets `max_failures` or a backoff, the step takes both from its job, and obeys a task's
    `retry_on`. Otherwise, the defaults below apply.
    """

    max_failures: int | Literal["unlimited"] | None = None
    """The number of failed attempts after which the error is final. The default is 3."""
    backoff_initial: Duration | None = None
    """The delay after the first failure, which doubles with each failure. The default is 1 second."""
    backoff_max: Duration | None = None
    """The longest delay. The default is 60 seconds, or no limit if `backoff_initial` is 60 or more."""
    backoff_jitter: float | None = None
    """The fraction by which a delay may be shortened at random, from 0 to 1. The default is 0."""
    retry_on: RetryOnOption | None = None
    """The exception classes to retry, or a function that says whether an exception is worth retrying.

    Any other exception, including `TimeoutError`, is final at once. Without `max_failures`, the step gets at
    least 4 attempts. `raise RetryLater(delay) from error` is always retried, and if the attempts run out, the
    handler gets `error`. If the function raises, that is logged, and the step is retried.
    """
    timeout: Duration | None = None
    """The time after which an attempt fails with `TimeoutError`. By default, there is no limit."""

    def __post_init__(self) -> None:
        # In a handler, the step checks its policy, so that an `except` block cannot mistake it for a failure.
        if current_call.get() is None:
            self._check()

    def _check(self) -> None:
        count = self.max_failures
        if count not in (None, "unlimited") and (type(count) is not int or count < 1):
            raise ValueError(f'max_failures must be a positive integer or "unlimited", but it is {count!r}.')
        if not 0 <= (self.backoff_jitter or 0) <= 1:
            raise ValueError(f"backoff_jitter must be from 0 to 1, but it is {self.backoff_jitter!r}.")
        if self.timeout is not None and to_ms(self.timeout) == 0:
            raise ValueError(f"timeout must be more than 0, but it is {self.timeout!r}.")
        for duration in (self.backoff_initial, self.backoff_max):
            to_ms(duration or 0)
        if self.retry_on is not None:
            parse_retry_on(self.retry_on)


def check_policy(policy: object) -> StepPolicy:
    if not isinstance(policy, StepPolicy):
        raise TypeError(f"A step policy must be an rrmq.StepPolicy, but it is {policy!r}.")
    policy._check()
    return policy


def merge_policies(default: StepPolicy | None, own: StepPolicy | None) -> StepPolicy | None:
    if default is None or own is None:
        return own or default
    given = {name: value for name, value in vars(own).items() if value is not None}
    return dataclasses.replace(default, **given)


def sets_retries(policy: StepPolicy | None) -> TypeGuard[StepPolicy]:
    """Returns whether a policy replaces the attempts and the backoff that a step takes from its job."""
    if policy is None:
        return False
    fields = (policy.max_failures, policy.backoff_initial, policy.backoff_max, policy.backoff_jitter)
    return any(each is not None for each in fields)


class Retries(NamedTuple):
    """The limits of a step's own policy, or else those of its job."""

    max_failures: int | None
    initial_ms: int
    max_ms: int
    jitter: float
    retry_on: RetryOn | None

    def is_last(self, attempt: int) -> bool:
        return self.max_failures is not None and attempt >= self.max_failures

    def choose_delay_ms(self, attempt: int, raised: Exception) -> int:
        if isinstance(decider := find_decider(raised), RetryLater):
            return decider.delay_ms
        delay_ms = min(self.initial_ms << min(attempt - 1, DOUBLINGS_MAX), self.max_ms)
        return round(delay_ms * (1 - self.jitter * random.random()))


def expects_failures(policy: StepPolicy | None) -> bool:
    """Returns whether a policy shows that the application expects its step to fail at times."""
    return policy is not None and (policy.retry_on is not None or sets_retries(policy))


def find_original_error(policy: StepPolicy | None, raised: Exception) -> Exception:
    """Returns the exception to record. With `retry_on`, a `RetryLater` only adds a delay to its cause."""
    if policy is None or policy.retry_on is None:
        return raised
    decider = find_decider(raised)
    cause = decider.__cause__
    return cause if isinstance(decider, RetryLater) and isinstance(cause, Exception) else raised


def resolve_retries(policy: StepPolicy | None, delivery: Delivery) -> Retries:
    retries = _read_retries(policy) if sets_retries(policy) else _inherit_retries(delivery)
    if policy is None or policy.retry_on is None:
        return retries
    limit = retries.max_failures
    if limit is not None and policy.max_failures is None:
        limit = max(limit, RETRY_ON_FAILURES_DEFAULT)
    return retries._replace(max_failures=limit, retry_on=parse_retry_on(policy.retry_on))


def _read_retries(policy: StepPolicy) -> Retries:
    limit = policy.max_failures or FAILURES_DEFAULT
    initial_ms = BACKOFF_INITIAL_MS if policy.backoff_initial is None else to_ms(policy.backoff_initial)
    inherited_ms = inherit_backoff_cap(initial_ms, BACKOFF_MAX_MS)
    max_ms = inherited_ms if policy.backoff_max is None else to_ms(policy.backoff_max)
    return Retries(
        None if limit == "unlimited" else limit, initial_ms, max_ms, policy.backoff_jitter or 0, None
    )


def _inherit_retries(delivery: Delivery) -> Retries:
    own = delivery.fields.get("backoff", {})
    defaults = {"initialMs": BACKOFF_INITIAL_MS, "maxMs": BACKOFF_MAX_MS, "jitter": 0}
    backoff = {**defaults, **(delivery.origin.backoff or {}), **own}
    initial_ms, max_ms = backoff["initialMs"], backoff["maxMs"]
    if "maxMs" not in own:
        max_ms = inherit_backoff_cap(initial_ms, max_ms) if "initialMs" in own else max(max_ms, initial_ms)
    return Retries(delivery.max_failures, initial_ms, max_ms, backoff["jitter"], delivery.retry_on)
