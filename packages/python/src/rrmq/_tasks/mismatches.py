"""Tells a call from another release of the application from a call with an invalid value.

Only the first kind waits for another worker. A waiting call blocks its key, and its deduplication ID drops
the call that would correct it, so a value that a validator refuses must fail at once. An `AttributeError`
or a `KeyError` is not a refusal: the producer's code has accepted the value, and this code does not know it.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple, TypeVar, get_args

from .._common.call_shapes import read_signature
from .._common.schema import get_schema

T = TypeVar("T")


class _Problem(NamedTuple):
    """One of Pydantic's errors. The location of a missing field is that of the object that lacks it."""

    location: tuple[int | str, ...]
    value: object
    is_about_shape: bool


class ShapeMismatch(TypeError):
    """A call has a class, a parameter, a field, a type or an enum member that this process does not know."""


class UnknownValue(ShapeMismatch):
    """A validator or a constructor has failed on a value that it does not expect."""

    def __init__(self, kind: type, error: AttributeError | KeyError) -> None:
        super().__init__(f"{kind.__name__} raised {type(error).__name__}: {error}")
        self.error = error


def construct(kind: type[T], args: Sequence[Any], kwargs: Mapping[str, Any]) -> T:
    """Creates an instance. Raises `ShapeMismatch` if the fields do not fit the constructor's parameters."""
    try:
        return kind(*args, **kwargs)
    except TypeError:
        if mismatch := find_mismatch(kind, args, kwargs):
            raise ShapeMismatch(f"{kind.__name__} cannot take these fields: {mismatch}") from None
        raise
    except (AttributeError, KeyError) as error:
        raise UnknownValue(kind, error) from error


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
        if _has_other_shape(form, list(map(_parse_problem, error.errors()))):
            raise ShapeMismatch(str(error)) from None
        raise
    except (AttributeError, KeyError) as error:
        raise UnknownValue(kind, error) from error


def _parse_problem(error: Mapping[str, Any]) -> _Problem:
    kind = error["type"]
    # Pydantic reports a new field of a tuple as an item too many.
    has_new_field = kind == "too_long" and error.get("ctx", {}).get("field_type") in ("NamedTuple", "Tuple")
    location = error["loc"][:-1] if kind.startswith("missing") else error["loc"]
    return _Problem(location, error["input"], has_new_field or kind in _list_shape_errors())


@cache
def _list_shape_errors() -> frozenset[str]:
    """Returns the built-in errors about fields, members and types. The others come from constraints."""
    from pydantic_core.core_schema import ErrorType

    prefixes = ("missing", "unexpected_", "union_tag_")
    suffixes = ("_type", "_parsing")
    names = ("enum", "literal_error", "extra_forbidden", "none_required")
    narrowed = ("int_from_float", "date_from_datetime_inexact")
    # These errors come from Pydantic's own validators for paths, time zones and imported classes.
    unlisted = ("path_type", "zoneinfo_str", "import_error")
    families = (each for each in get_args(ErrorType) if each.startswith(prefixes) or each.endswith(suffixes))
    return frozenset((*names, *narrowed, *unlisted, *families))


def _has_other_shape(form: Any, problems: list[_Problem]) -> bool:
    """Returns whether any part of a value has the wrong shape.

    Pydantic reports the errors of every member of a union, so a union has the wrong shape only if all of its
    members do. A location has the names of such members among those of the parts.
    """
    parts = dict(enumerate(form)) if isinstance(form, list) else form if isinstance(form, dict) else {}
    by_part: dict[int | str, list[_Problem]] = defaultdict(list)
    by_member: dict[int | str, list[_Problem]] = defaultdict(list)
    for problem in problems:
        if problem.location:
            name, inner = problem.location[0], problem._replace(location=problem.location[1:])
            # In `Slot | date`, a field of the model can have the name of the other member.
            is_part = name in parts and (inner.location or problem.value != form)
            (by_part if is_part else by_member)[name].append(inner)
        elif problem.is_about_shape:
            return True
    in_parts = [_has_other_shape(parts[name], each) for name, each in by_part.items()]
    in_members = [_has_other_shape(form, each) for each in by_member.values()]
    return any(in_parts) or (bool(in_members) and all(in_members))
