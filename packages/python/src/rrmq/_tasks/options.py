"""The options of a task, and their values for one call."""

import hashlib
import re
from collections.abc import Callable, Mapping
from inspect import BoundArguments
from string import Formatter
from typing import Any, Literal, TypedDict

from .._common.call_shapes import read_signature
from .._common.contract import KEY_BYTES_MAX
from .._common.durations import Duration
from .._common.json import Json
from .._errors import RrmqError
from .._messages.codec import TopicCodec
from .._messages.cost import Cost
from .._messages.validation import check_message
from .calls import Declaration, recall_signature

# A format string with the names of the task's parameters, or a function that takes the task's arguments.
Identifier = str | Callable[..., object]


class TaskOptions(TypedDict, total=False):
    """They mean the same as the options of `topic.publish`. `None` selects the default."""

    max_failures: int | Literal["unlimited"] | None
    max_crashes: int | None
    backoff_initial: Duration | None
    backoff_max: Duration | None
    backoff_jitter: float | None
    delay: Duration | None
    ttl: Duration | None
    key: Identifier | None
    """A format string with the task's parameters, or a function that returns a value or `None`.

    The function takes the task's arguments without the context. A value above 256 bytes becomes its hash.
    """
    dedup_id: Identifier | None
    """It has the same forms as `key`, and applies only to the calls of this task.

    The job stores it as "TASK_NAME:VALUE". For a Django task, a text of more than 40 characters becomes the
    first 40 hexadecimal digits of its SHA-256 hash, because the ID of a result contains it.
    """
    dedup_until: Literal["finished", "started"] | None
    """The default is "finished" if the task has a `dedup_id`."""
    on_duplicate: Literal["drop", "replace"] | None
    cost: Cost | Callable[..., Cost | None] | None
    """The estimated cost of each call, or a function that computes it from the task's arguments."""


_IDENTIFIERS = ("key", "dedup_id")


def parse_options(given: Mapping[str, Any]) -> Json:
    """Returns the options with their defaults. Raises `ValueError` if the cluster would refuse them."""
    # Without this default, a dead letter would refuse every later call with its ID.
    declared: Json = {"dedup_until": "finished", **given} if given.get("dedup_id") is not None else {**given}
    try:
        samples = {name: name for name in _IDENTIFIERS if declared.get(name) is not None}
        computed = {"cost": None} if callable(declared.get("cost")) else {}
        check_message(TopicCodec("unused").encode(None, {**declared, **samples, **computed}))
    except RrmqError as error:
        raise ValueError(str(error)) from None
    return declared


def check_identifiers(options: Json, function: Callable[..., Any]) -> None:
    for name in _IDENTIFIERS:
        if options.get(name) is not None:
            _check_identifier(name, options[name], function)


def _check_identifier(name: str, value: object, function: Callable[..., Any]) -> None:
    if callable(value):
        return
    if not isinstance(value, str):
        raise TypeError(f'{name} must be a function or a string such as "order-{{id}}", but it is {value!r}.')
    for _, field, _, _ in Formatter().parse(value):
        if field is not None and re.split(r"[.[]", field)[0] not in read_signature(function).parameters:
            raise ValueError(
                f"{name} refers to {{{field}}}, which is not a parameter of {function.__name__}."
            )


def has_computed_options(task: Declaration) -> bool:
    """Returns whether the options of a call can depend on its arguments."""
    return callable(task.options.get("cost")) or any(
        task.options.get(name) is not None for name in _IDENTIFIERS
    )


def resolve_options(
    task: Declaration, args: list[Any], kwargs: Json, dedup_length_max: int = KEY_BYTES_MAX
) -> Json:
    """Returns the message options for one call of a task. `dedup_length_max` counts characters."""
    resolved: Json = dict(task.options)
    bound = None
    for name in _IDENTIFIERS:
        if resolved.get(name) is not None:
            bound = bound or _bind(task, args, kwargs)
            value = _evaluate(resolved[name], task, bound)
            # Tasks may share a key, but one task must never be dropped as the duplicate of another.
            prefix, length_max = (f"{task.name}:", dedup_length_max) if name == "dedup_id" else ("", None)
            resolved[name] = None if value is None else shorten_id(f"{prefix}{value}", length_max=length_max)
    if callable(cost := resolved.get("cost")):
        resolved["cost"] = _evaluate(cost, task, bound or _bind(task, args, kwargs))
    if resolved.get("dedup_id") is None:
        resolved |= {"dedup_until": None, "on_duplicate": None}
    return resolved


def _bind(task: Declaration, args: list[Any], kwargs: Json) -> BoundArguments:
    # Binding gives the same value whether an argument is positional, named or left to its default.
    context = [None] if task.takes_context else []
    bound = recall_signature(task.target).bind(*context, *args, **kwargs)
    bound.apply_defaults()
    return bound


def _evaluate(identifier: Identifier, task: Declaration, bound: BoundArguments) -> object:
    if isinstance(identifier, str):
        return identifier.format_map(bound.arguments)
    return identifier(*bound.args[1 if task.takes_context else 0 :], **bound.kwargs)


def shorten_id(text: str, bytes_max: int = KEY_BYTES_MAX, *, length_max: int | None = None) -> str:
    data = text.encode(errors="backslashreplace")
    text = data.decode()
    fits = len(data) <= bytes_max and (length_max is None or len(text) <= length_max)
    return text if fits else hashlib.sha256(data).hexdigest()[:length_max]
