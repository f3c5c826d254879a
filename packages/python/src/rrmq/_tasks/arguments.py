"""Converts the arguments of a task to JSON, and restores those values in the worker.

The body has only JSON forms. An attribute has the shape of the converted values, such as
`{"at":{"args":{"at":{"0":{"type":"UUID"}}}}}`. A type's name selects a standard type or a class that the
task's annotations mention, so a message can never cause an import. Workers ignore the keys of a shape
that they do not know, so they can run the calls of a later release.
"""

import dataclasses
import json
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any, NamedTuple
from uuid import UUID

from .._common.annotations import (
    CACHED_MAX,
    Classes,
    list_argument_classes,
    list_field_classes,
    name_argument,
)
from .._common.json import JSON_SCALARS, Json, is_plain
from .._common.models import find_change, get_fields
from .._common.schema import ValueChanged, check_payload, get_schema, to_json
from .calls import Declaration
from .fields_set import apply_corrections, find_corrections, pack_corrections, unpack_corrections
from .mismatches import ShapeMismatch, UnknownValue, construct, load_model

TYPES_ATTRIBUTE = "rrmq-types"
# This leaves a quarter of the space for attributes to the application and to tracing.
SHAPE_BYTES_MAX = 12_288
# The items of a larger collection share one shape if they can.
LISTED_ITEMS_MAX = 8
# A float resolves microseconds up to this duration, which is 272 years.
EXACT_SECONDS_MAX = 2**33

_JSON_CLASSES = JSON_SCALARS | {list, dict}
_COLLECTIONS: dict[str, type] = {"tuple": tuple, "set": set, "frozenset": frozenset}

# `json.dumps` would create an encoder for each call.
_encode_strictly = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


def _to_seconds(duration: timedelta) -> float:
    seconds = duration.total_seconds()
    if duration.microseconds and abs(seconds) >= EXACT_SECONDS_MAX:
        raise ValueChanged("The timedelta is too long to keep its microseconds. Round it to seconds.")
    return seconds


# Each type has its conversions to JSON and back. A `datetime` is also a `date`, so it comes first.
_STANDARD: dict[str, tuple[type, Callable[[Any], object], Callable[[Any], object]]] = {
    "UUID": (UUID, str, UUID),
    "Decimal": (Decimal, str, Decimal),
    "datetime": (datetime, datetime.isoformat, datetime.fromisoformat),
    "date": (date, date.isoformat, date.fromisoformat),
    "time": (time, time.isoformat, time.fromisoformat),
    "timedelta": (timedelta, _to_seconds, lambda seconds: timedelta(seconds=seconds)),
}


class _Node(NamedTuple):
    """A value's JSON form, with the names of its type and of its keys' type if they were converted."""

    form: Any
    type: str = ""
    children: Mapping[str, Any] = {}
    keys: str = ""
    # The zone of a time, whose JSON form has no UTC offset if that depends on the date.
    zone: str = ""


class _MixedTypes(Exception):
    """The values have no common shape."""


def _is_model(kind: type) -> bool:
    return hasattr(kind, "__pydantic_validator__")


def _is_named_tuple(kind: type) -> bool:
    return issubclass(kind, tuple) and hasattr(kind, "_fields")


@lru_cache(maxsize=CACHED_MAX)
def _is_custom(kind: type) -> bool:
    return (
        issubclass(kind, Enum) or _is_model(kind) or dataclasses.is_dataclass(kind) or _is_named_tuple(kind)
    )


def _enter_field(kind: type, field: str, outer: Classes) -> Classes:
    # The outer annotation has the type arguments of a generic class.
    classes = list_field_classes(kind, field)
    return classes | outer if object in classes else classes


def _to_array(nodes: Iterable[_Node], name: str = "") -> _Node:
    children = {str(at): each for at, each in enumerate(nodes)}
    return _Node([each.form for each in children.values()], name, children)


def _to_object(children: Mapping[str, _Node], name: str = "", keys: str = "") -> _Node:
    return _Node({key: each.form for key, each in children.items()}, name, children, keys)


def _convert(value: Any, classes: Classes) -> _Node:
    kind: Any = type(value)
    if kind in JSON_SCALARS:
        return _Node(value)
    if _is_custom(kind) and (declared := _find_declared(kind, classes)):
        return _convert_custom(value, declared, classes)
    if isinstance(value, dict):
        return _convert_dict(value, classes)
    if isinstance(value, list | tuple):
        name = "tuple" if isinstance(value, tuple) and tuple in classes else ""
        return _to_array((_convert(each, classes) for each in value), name)
    if isinstance(value, str | int | float):
        return _Node(value)
    if not classes <= _JSON_CLASSES:
        if kind in (set, frozenset):
            # A set cannot hold the list that an undeclared tuple would become.
            items = (_convert(each, classes | {tuple}) for each in value)
            # The order of a set differs between processes, which would change a schedule at each start.
            return _to_array(sorted(items, key=repr), kind.__name__)
        for name, (standard, dump, _) in _STANDARD.items():
            if isinstance(value, standard):
                return _Node(dump(value), name, zone=_get_zone(value))
    if _is_custom(kind):
        raise TypeError(
            f"The annotation does not name {kind.__name__}. Add that exact class, and define or import it "
            "at the top level of the module, outside of `if TYPE_CHECKING`"
        )
    raise TypeError(f"This parameter cannot take a value of type {kind.__name__}")


def _get_zone(value: object) -> str:
    if not isinstance(value, time) or value.tzinfo is None or value.utcoffset() is not None:
        return ""
    # This import reads the configuration of the system, which few programs need.
    from zoneinfo import ZoneInfo

    if not (isinstance(value.tzinfo, ZoneInfo) and value.tzinfo.key):
        raise ValueChanged("The time would arrive without its zone. Use a zone from zoneinfo.ZoneInfo.")
    return value.tzinfo.key


def _find_declared(kind: type, classes: Classes) -> type | None:
    if kind in classes:
        return kind
    # `Page(items=...)` is a valid value for the generic model `Page[Item]`.
    origins = {getattr(each, "__pydantic_generic_metadata__", {}).get("origin"): each for each in classes}
    return origins.get(kind)


def _convert_custom(value: Any, kind: Any, classes: Classes) -> _Node:
    has_namesake = any(each is not kind and each.__name__ == kind.__name__ for each in classes)
    name = _to_full_name(kind) if has_namesake else kind.__name__
    if isinstance(value, Enum):
        return _Node(_dump_member(value), name)
    if _is_model(kind):
        if (form := get_schema(kind).dump(value)) is None:
            raise ValueChanged(f"{name} would arrive as None. Pass None instead.")
        return _Node(form, name)
    fields = value._asdict() if _is_named_tuple(kind) else get_fields(value) or {}
    children = {key: _convert(each, _enter_field(kind, key, classes)) for key, each in fields.items()}
    return _to_array(children.values(), name) if _is_named_tuple(kind) else _to_object(children, name)


def _to_full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def _dump_member(member: Enum) -> object:
    return member.value if isinstance(member.value, str | int | float) else member.name


def _convert_dict(value: dict[Any, Any], classes: Classes) -> _Node:
    keys = [_convert(key, classes) for key in value]
    names = {key.type for key in keys}
    items = [_convert(each, classes) for each in value.values()]
    if len(names) == 1 and all(isinstance(key.form, str) and not key.zone for key in keys):
        return _to_object({key.form: each for key, each in zip(keys, items, strict=True)}, keys=names.pop())
    for key in value:
        if not isinstance(key, str):
            raise ValueChanged(
                f"A dictionary key of type {type(key).__name__} would arrive as a string. "
                "Use string keys, or pass a list of pairs."
            )
    return _to_object(dict(zip(value, items, strict=True)))


def _describe(nodes: list[_Node]) -> Json:
    """Returns the shape that all the nodes have. It is empty if nothing in them was converted."""
    if len(nodes) == 1 and len(nodes[0].children) <= LISTED_ITEMS_MAX:
        return _describe_small(nodes[0])
    names = {(each.type, each.keys, each.zone) for each in nodes if each.form is not None}
    if len(names) > 1:
        raise _MixedTypes
    shape: Json = dict(zip(("type", "keys", "zone"), names.pop(), strict=True)) if names else {}
    columns: dict[str, list[_Node]] = defaultdict(list)
    for node in nodes:
        for key, child in node.children.items():
            columns[key].append(child)
    if len(columns) > LISTED_ITEMS_MAX:
        with suppress(_MixedTypes):
            shape["each"] = _describe([each for column in columns.values() for each in column])
    if "each" not in shape:
        shape["at"] = {key: found for key, column in columns.items() if (found := _describe(column))}
    return {key: each for key, each in shape.items() if each}


def _describe_small(node: _Node) -> Json:
    """Works like `_describe` for one node whose children are listed, in a fraction of the time."""
    shape: Json = {"type": node.type} if node.type else {}
    if node.keys:
        shape["keys"] = node.keys
    if node.zone:
        shape["zone"] = node.zone
    if node.children and (
        at := {key: found for key, each in node.children.items() if (found := _describe([each]))}
    ):
        shape["at"] = at
    return shape


def _select(shape: Json, key: int | str) -> Json:
    found: Json = shape.get("each") or shape.get("at", {}).get(key if isinstance(key, str) else str(key), {})
    return found


def _restore(form: Any, shape: Json, classes: Classes) -> Any:
    if form is None or not shape or classes <= _JSON_CLASSES:
        return form
    name = shape.get("type")
    if "zone" in shape:
        return _restore_time(form, shape["zone"])
    if name in _STANDARD:
        return _STANDARD[name][2](form)
    if name and name not in _COLLECTIONS:
        return _restore_custom(form, shape, classes)
    if isinstance(form, list):
        items = [_restore(each, _select(shape, at), classes) for at, each in enumerate(form)]
        return _COLLECTIONS[name](items) if name else items
    if isinstance(form, dict):
        keys = {"type": shape.get("keys")}
        return {
            _restore(key, keys, classes): _restore(each, _select(shape, key), classes)
            for key, each in form.items()
        }
    return form


def _restore_time(form: str, zone: str) -> time:
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    try:
        return time.fromisoformat(form).replace(tzinfo=ZoneInfo(zone))
    except ZoneInfoNotFoundError as error:
        raise ShapeMismatch(f"The time zone database has no zone {zone!r}") from error


def _restore_custom(form: Any, shape: Json, classes: Classes) -> object:
    custom = [each for each in classes if _is_custom(each)]
    matches = [each for each in custom if shape["type"] in (each.__name__, _to_full_name(each))]
    if len(matches) == 1:
        return _restore_instance(matches[0], form, shape, classes)
    text = f"The annotation does not name the class {shape['type']}"
    if len(custom) != 1:
        raise ShapeMismatch(text)
    # If the annotation leaves no choice, a deploy may have renamed the class.
    try:
        return _restore_instance(custom[0], form, shape, classes)
    except Exception as error:
        raise ShapeMismatch(text) from error


def _restore_member(kind: type[Enum], form: object) -> Enum:
    members = [each for each in kind if _dump_member(each) == form]
    try:
        return members[0] if members else kind(form)
    except Exception as error:  # An enum's `_missing_` method can raise any exception.
        raise ShapeMismatch(f"{kind.__name__} has no member {form!r}") from error


def _restore_instance(kind: Any, form: Any, shape: Json, classes: Classes) -> object:
    if issubclass(kind, Enum):
        return _restore_member(kind, form)
    if _is_model(kind):
        return load_model(kind, form)
    if not issubclass(type(form), list if _is_named_tuple(kind) else dict):
        raise ShapeMismatch(f"The call has another kind of class under the name {kind.__name__}")

    def restore_field(key: int | str, field: str) -> object:
        return _restore(form[key], _select(shape, key), _enter_field(kind, field, classes))

    if _is_named_tuple(kind):
        items = [restore_field(at, field) for at, field in enumerate(kind._fields[: len(form)])]
        return construct(kind, [*items, *form[len(items) :]], {})
    fields = {key: restore_field(key, key) for key in form}
    late = {each.name for each in dataclasses.fields(kind) if not each.init} & fields.keys()
    value = construct(kind, (), {key: each for key, each in fields.items() if key not in late})
    for key in late:
        object.__setattr__(value, key, fields[key])
    return value


@lru_cache(maxsize=CACHED_MAX)
def _has_constructors(classes: Classes) -> bool:
    return any(_is_custom(each) and not issubclass(each, Enum) for each in classes)


def _convert_argument(task: Declaration, key: int | str, value: object, corrections: Json) -> _Node:
    """Converts one argument, and adds what its models need to `corrections`."""
    classes = list_argument_classes(task.target, key)
    node = _convert(value, classes)
    _encode_strictly(node.form)
    if _has_constructors(classes):
        restored = _restore(node.form, _describe([node]), classes)
        # A constructor can change its input, as a `__post_init__` that converts a unit does.
        path = find_change(value, restored) if any(map(dataclasses.is_dataclass, classes)) else None
        if path is not None:
            raise ValueChanged(f"{type(value).__name__}{path} would reach the task with another value.")
        corrections.update(find_corrections(key, value, restored))
    return node


def _explain_refusal(task: Declaration, key: int | str, error: Exception) -> Exception:
    text = f"Cannot send {name_argument(task.target, key)} of {task.name}. {str(error).removesuffix('.')}."
    if isinstance(error, ValueChanged):
        return ValueChanged(text)
    return TypeError(
        f"{text} The arguments of {task.name} must be JSON values, or UUIDs, dates, decimals, enums, "
        "dataclasses or Pydantic models that its annotations allow."
    )


def dump_arguments(task: Declaration, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[Json, str]:
    """Returns the body of a call and the value of its attribute, which is empty if nothing was converted."""
    body: Json = {"args": list(args), "kwargs": dict(kwargs)}
    with suppress(ValueError, RecursionError):  # The conversion names the invalid argument.
        if is_plain(body):
            _encode_strictly(body)
            return body, ""
    return _convert_arguments(task, args, kwargs)


def encode_arguments(task: Declaration, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[bytes, str]:
    """Works like `dump_arguments`, but returns the encoded body."""
    body: Json = {"args": list(args), "kwargs": dict(kwargs)}
    with suppress(ValueError, RecursionError):  # The conversion names the invalid argument.
        if is_plain(body):
            return to_json(body), ""
    body, types = _convert_arguments(task, args, kwargs)
    encoded = to_json(body)
    check_payload(body)
    return encoded, types


def _convert_arguments(task: Declaration, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[Json, str]:
    corrections: Json = {}

    def convert(key: int | str, value: object) -> _Node:
        try:
            return _convert_argument(task, key, value, corrections)
        except UnknownValue as unknown:
            # The producer restores the value with its own classes, so no other release is involved.
            raise unknown.error from None
        except (TypeError, ValueError, RecursionError) as error:
            raise _explain_refusal(task, key, error) from None

    positional = _to_array(convert(at, each) for at, each in enumerate(args))
    named = _to_object({key: convert(key, each) for key, each in kwargs.items()})
    root = _to_object({"args": positional, "kwargs": named})
    body: Json = root.form
    shape = _describe([root])
    if corrections:
        shape["fieldsSet"] = pack_corrections(corrections)
    attribute = _encode_strictly(shape) if shape else ""
    if len(attribute) <= SHAPE_BYTES_MAX:
        return body, attribute
    with suppress(TypeError):
        # Tuples and string enums are valid JSON values even without a record of their types.
        json.dumps([args, dict(kwargs)])
        return body, ""
    raise TypeError(
        f"The arguments of {task.name} have a large collection whose items differ in type, or in the fields "
        "that are set. Split the call. If only the types differ, you can also use a Pydantic model instead."
    )


def parse_shape(attributes: Mapping[str, str]) -> Json:
    return dict(json.loads(attributes[TYPES_ATTRIBUTE])) if TYPES_ATTRIBUTE in attributes else {}


def load_arguments(task: Declaration, body: Json, shape: Json) -> tuple[list[Any], Json]:
    """Returns the arguments of a parsed body.

    Raises `ShapeMismatch` if they need other classes. The application's validators can raise any exception.
    """
    if not shape:
        return body["args"], body["kwargs"]
    corrections = unpack_corrections(shape.get("fieldsSet", {}))

    def restore(part: str, key: int | str) -> object:
        classes = list_argument_classes(task.target, key)
        value = _restore(body[part][key], _select(_select(shape, part), key), classes)
        if corrections:
            apply_corrections(key, value, corrections)
        return value

    args = [restore("args", at) for at in range(len(body["args"]))]
    return args, {key: restore("kwargs", key) for key in body["kwargs"]}
