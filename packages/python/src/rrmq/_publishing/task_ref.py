"""What schedules and child jobs need from a task."""

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from operator import length_hint
from typing import Any, Generic, ParamSpec

from typing_extensions import Self, Unpack

from .._common.json import Json
from .._messages.codec import ChildOptions, Message
from .._transport.transport import Transport
from .producer import BaseTopic

P = ParamSpec("P")

# These iterators may outlast the other arguments of many calls.
_ENDLESS = (itertools.repeat, itertools.cycle, itertools.count)
_END = object()


class ChildTask:
    """A task that a job can call."""

    _topic_name: str
    # Its return annotation names the classes of the result.
    _function: object
    # The options from `using`.
    _overrides: Json

    def using(self, **options: Unpack[ChildOptions]) -> Self:
        raise NotImplementedError

    def _has_parameter(self, name: str) -> bool:
        raise NotImplementedError

    def _has_computed_options(self) -> bool:
        """Returns whether the options of a call can depend on its arguments."""
        raise NotImplementedError

    def _to_call(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Any]:
        """Checks the arguments, and returns the message that `enqueue` would publish."""
        raise NotImplementedError

    def _to_child(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Any]:
        message = self._to_call(args, kwargs)
        # A child cannot share the result of its duplicate, so a declared ID would fail the parent.
        message.options["dedup_id"] = self._overrides.get("dedup_id")
        message.options.pop("dedup_until", None)
        message.options.pop("on_duplicate", None)
        return message


class TaskRef(ChildTask, Generic[P]):
    _topic: BaseTopic[Any, Any]

    async def _create_topic(self, sender: Transport) -> None:
        raise NotImplementedError


# Each function recognizes the tasks of a framework, such as Django.
task_adapters: list[Callable[[object], ChildTask | None]] = []


def to_child_task(target: object) -> ChildTask | None:
    if isinstance(target, ChildTask):
        return target
    return next((task for adapt in task_adapters if (task := adapt(target))), None)


def zip_arguments(columns: Sequence[Iterable[object]], method: str) -> Iterator[tuple[object, ...]]:
    """Works like `zip`, but raises instead of leaving out the rest of a longer iterable."""
    finite = [at for at, each in enumerate(columns) if not isinstance(each, _ENDLESS)]
    for row in itertools.zip_longest(*columns, fillvalue=_END):
        if id(_END) not in map(id, row):
            yield row
        elif all(row[at] is _END for at in finite):
            return
        else:
            raise ValueError(
                f"The iterables of {method} must have the same length. "
                "To pass one value to every call, use itertools.repeat(value)."
            )


def is_endless(column: Iterable[object]) -> bool:
    # Only a `repeat` with a count has a length hint.
    return isinstance(column, _ENDLESS) and length_hint(column, -1) < 0


def merge_overrides(earlier: Json, options: Mapping[str, object]) -> Json:
    # A message cannot have both a delay and a time.
    replaced = {"delay": None, "deliver_at": None} if options.keys() & {"delay", "deliver_at"} else {}
    return {**earlier, **replaced, **options}
