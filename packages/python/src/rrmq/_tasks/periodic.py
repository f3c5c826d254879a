"""The decorator that declares a periodic task."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, TypedDict, TypeVar

from typing_extensions import Unpack

from .._common.call_shapes import check_options
from .._common.durations import Duration, to_ms
from .._common.json import Json

T = TypeVar("T")

_ATTRIBUTE = "_rrmq_schedules"


class PeriodicOptions(TypedDict, total=False):
    """Set either `cron` or `every`. The options mean the same as those of `schedules.put`."""

    cron: str | None
    time_zone: str | None
    """The default is Django's `TIME_ZONE`. Without Django, it is the variable `TZ`, or else UTC."""
    every: Duration | None
    catch_up: bool | None
    overlap: Literal["allow", "skip"] | None
    """The default is "skip" if the task has a `dedup_id`, and "allow" otherwise."""
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    name: str
    """Distinguishes the schedules of a task that has several."""


def periodic(**given: Unpack[PeriodicOptions]) -> Callable[[T], T]:
    """Runs a task on a schedule, which each worker of the task creates or updates when it starts."""
    check_options(given, PeriodicOptions.__annotations__)
    if (given.get("cron") is None) == (given.get("every") is None):
        raise TypeError('@periodic needs either cron or every, as in @periodic(cron="0 7 * * *").')
    if not isinstance(given.get("args", ()), list | tuple):
        raise TypeError("The args of @periodic must be a list, as in args=[42].")
    to_ms(given.get("every") or 0)

    def decorate(task: T) -> T:
        function = getattr(task, "func", task)
        if not inspect.isfunction(function):
            raise TypeError(f"@periodic needs a task or its function, but got {task!r}.")
        known = getattr(function, _ATTRIBUTE, {})
        if (name := given.get("name", "")) in known:
            raise ValueError(f"Give each @periodic of {function.__name__} a name of its own.")
        vars(function)[_ATTRIBUTE] = {**known, name: given}
        return task

    return decorate


def list_periods(function: Callable[..., Any]) -> Mapping[str, Json]:
    """Returns the options of each `@periodic` of a function, by its label."""
    return getattr(function, _ATTRIBUTE, {})
