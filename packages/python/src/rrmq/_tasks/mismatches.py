"""Tells a call from another release of the application from a call with an invalid value.

Only the first kind waits for another worker. A waiting call blocks its key, and its deduplication ID drops
the call that would correct it, so a value that a validator refuses must fail at once.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any, TypeVar, get_args

from .._common.call_shapes import read_signature
from .._common.schema import get_schema

T = TypeVar("T")
# The location and the type of one of Pydantic's errors.
Problem = tuple[tuple[int | str, ...], str]


class ShapeMismatch(TypeError):
    """A call has a class, a parameter, a field, a type or an enum member that this process does not know."""


def construct(kind: type[T], args: Sequence[Any], kwargs: Mapping[str, Any]) -> T:
    """Creates an instance. Raises `ShapeMismatch` if the fields do not fit the constructor's parameters."""
    try:
        return kind(*args, **kwargs)
    except TypeError:
        if mismatch := find_mismatch(kind, args, kwargs):
            raise ShapeMismatch(f"{kind.__name__} cannot take these fields: {mismatch}") from None
        raise


def find_mismatch(function: Callable[..., object], args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
    """Returns why the arguments do not fit the parameters, if they do not.

    Call it only after a `TypeError`, because reading a signature costs more than a quick task.
    """
    try:
        read_signature(function, follow_wrapped=False).bind(*args, **kwargs)
    except TypeError as error:
        return str(error)
    return ""


def load_model(kind: type, form: object) -> object:
    """Validates a Pydantic model. Raises `ShapeMismatch` if its fields or their types do not fit."""
    from pydantic_core import ValidationError

    try:
        return get_schema(kind).load(form)
    except ValidationError as error:
        # The location of a missing field ends with a name that the form does not have.
        problems = [
            (each["loc"][:-1] if each["type"].startswith("missing") else each["loc"], each["type"])
            for each in error.errors()
        ]
        if _has_other_shape(form, problems):
            raise ShapeMismatch(str(error)) from None
        raise


@cache
def _list_shape_errors() -> frozenset[str]:
    """Returns the built-in errors about fields, members and types. The others come from constraints."""
    from pydantic_core.core_schema import ErrorType

    prefixes = ("missing", "unexpected_", "union_tag_")
    suffixes = ("_type", "_parsing")
    names = ("enum", "literal_error", "extra_forbidden", "none_required")
    narrowed = ("int_from_float", "date_from_datetime_inexact")
    families = (each for each in get_args(ErrorType) if each.startswith(prefixes) or each.endswith(suffixes))
    return frozenset((*names, *narrowed, *families))


def _has_other_shape(form: Any, problems: list[Problem]) -> bool:
    """Returns whether any part of a value has the wrong shape.

    Pydantic reports the errors of every member of a union, so a union has the wrong shape only if all of its
    members do. In a location, a name that the form does not have is that of such a member.
    """
    parts = dict(enumerate(form)) if isinstance(form, list) else form if isinstance(form, dict) else {}
    by_name: dict[int | str, list[Problem]] = defaultdict(list)
    for location, kind in problems:
        if location:
            by_name[location[0]].append((location[1:], kind))
        elif kind in _list_shape_errors():
            return True
    in_parts = [_has_other_shape(parts[name], each) for name, each in by_name.items() if name in parts]
    in_members = [_has_other_shape(form, each) for name, each in by_name.items() if name not in parts]
    return any(in_parts) or (bool(in_members) and all(in_members))
