"""The options of a task that its worker applies. The other options travel with each call."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from .._common.durations import to_ms
from .._common.json import Json
from .._common.retry_on import RETRY_ON_FAILURES_DEFAULT, RetryOn, parse_retry_on
from .._consuming.dead_hook import DeadJob
from .._steps.host import check_strict_steps


@dataclass(frozen=True)
class DeadCall(DeadJob):
    """A call of a task that has become a dead letter.

    Arguments that cannot be restored are in their JSON form. If the body is not a call, they are empty.
    """

    args: tuple[Any, ...]
    kwargs: Json
    arguments: Json = field(default_factory=dict)
    """The arguments by name, whether they were passed by position, by keyword or left to their defaults.

    An invalid call can lack some, so read them with `get` unless the hook may fail for such a call.
    """


class Rules(NamedTuple):
    timeout: float | None
    retry_on: RetryOn | None
    on_dead: Callable[[DeadCall], object] | None
    strict_steps: bool | None


def split_options(given: Json) -> tuple[Rules, Json]:
    """Returns the rules, and the options of the task's jobs."""
    options = dict(given)
    timeout, retry_on, on_dead, strict_steps = (options.pop(name, None) for name in Rules._fields)
    if timeout is not None and not (timeout := to_ms(timeout) / 1000):
        raise ValueError("timeout must be more than 0 seconds.")
    if retry_on is not None:
        retry_on = parse_retry_on(retry_on)
        options.setdefault("max_failures", RETRY_ON_FAILURES_DEFAULT)
    if on_dead is not None and not callable(on_dead):
        raise TypeError(f"on_dead must be a function, but it is {on_dead!r}.")
    return Rules(timeout, retry_on, on_dead, check_strict_steps(strict_steps)), options
