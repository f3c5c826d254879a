"""The format of a task's job, and the checks that a call passes before it is published."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from functools import lru_cache
from typing import Any, NamedTuple

from .._admin.topics import TopicSettings
from .._common.call_shapes import read_signature
from .._common.json import Json

# A task that raises is not retried, because it may not be safe to repeat. A crash is not its fault. The
# cluster also applies these limits to a topic that sets no `maxFailures`, once a worker of tasks receives.
TOPIC_DEFAULTS: TopicSettings = {"max_failures": 1, "max_crashes": 3, "retention": timedelta(days=1)}

_BODY_TYPES = {"args": list, "kwargs": dict, "priority": int, "run_after": str}

# Reading a signature takes longer than the rest of a call, and a fan-out has many calls of one task.
recall_signature = lru_cache(maxsize=1024)(read_signature)


class Declaration(NamedTuple):
    """What both kinds of task have in common."""

    name: str
    function: Callable[..., Any]
    options: Json
    takes_context: bool = False
    # The class that holds the arguments of one call of a batch task.
    arguments: type | None = None

    @property
    def target(self) -> Callable[..., Any]:
        """The function or class that takes the arguments of one call."""
        return self.arguments or self.function


def check_arguments(task: Declaration, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
    try:
        _check_shape(task.target, len(args) + bool(task.takes_context), *kwargs)
    except TypeError as error:
        raise TypeError(f"The task {task.name} cannot take these arguments: {error}.") from None


@lru_cache(maxsize=1024)
def _check_shape(target: Callable[..., Any], count: int, *names: str) -> None:
    """Raises `TypeError` unless the target takes this many positional arguments and these keywords."""
    # A decorator can supply arguments, so the function that it wraps does not count.
    recall_signature(target, follow_wrapped=False).bind(*[None] * count, **dict.fromkeys(names))


def name_arguments(task: Declaration, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Json:
    """Returns the arguments of a call by name, with the defaults. The call may not fit the task."""
    inner = recall_signature(task.target)
    if not hasattr(task.target, "__wrapped__"):
        return {**_name_positions(inner, args), **kwargs}
    outer = recall_signature(task.target, follow_wrapped=False)
    if all(each.kind is not each.VAR_POSITIONAL for each in outer.parameters.values()):
        named = _name_positions(outer, args)
        positional = {name for name, each in outer.parameters.items() if each.kind < each.VAR_POSITIONAL}
        # A positional parameter with another name may replace any default of the function.
        defaults = _name_positions(inner, ()) if positional <= inner.parameters.keys() else {}
        return {**defaults, **named, **kwargs}
    # An argument that a decorator supplies can shift the positions, unless it is keyword-only.
    keywords = {name: None for name, each in inner.parameters.items() if each.kind is each.KEYWORD_ONLY}
    try:
        inner.bind(*args, **{**keywords, **kwargs})
    except TypeError:
        return dict(kwargs)
    return {**_name_positions(inner, args), **kwargs}


def _name_positions(signature: inspect.Signature, args: Sequence[Any]) -> Json:
    """Returns the positional arguments by name, and the defaults of the other parameters."""
    named: Json = {}
    for at, (name, parameter) in enumerate(signature.parameters.items()):
        if parameter.kind is inspect.Parameter.VAR_POSITIONAL:
            named[name] = tuple(args[at:])
        elif parameter.kind < inspect.Parameter.VAR_POSITIONAL and at < len(args):
            named[name] = args[at]
        # A signature has only this placeholder for the `default_factory` of a class.
        elif parameter.default is not parameter.empty and repr(parameter.default) != "<factory>":
            named[name] = parameter.default
    return named


def parse_body(body: object) -> Json:
    """Returns the fields of a body, all of which are optional. Raises `ValueError` if it is invalid."""
    fields = {} if body is None else body
    if not isinstance(fields, dict) or [*map(type, fields.values())] != [*map(_BODY_TYPES.get, fields)]:
        raise ValueError('The body of a task must have the form {"args": [...], "kwargs": {...}}.')
    return {"args": [], "kwargs": {}, **fields}
