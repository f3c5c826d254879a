"""Encodes a result as JSON, and records the types that JSON loses.

The keys and values of the JSON are numbered in the order of the text. For each type, `resultTypes.python`
lists the gaps between its numbers, so `{"python": {"Decimal": [2, 2]}}` marks the numbers 2 and 4. An enum,
a model or a key that is not a string takes a number of its own, before that of its JSON form. So does each
of these notes, which precede the value that they describe:

- `unset:NAME`: The field is not in the model's `model_fields_set`.
- `partial`: The JSON is not the whole object. A dataclass has an attribute that is not a field, or a model
  has no value for a field. Building its class would lose or invent a value.
"""

import base64
import dataclasses
import json
import re
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cached_property
from typing import Any, NamedTuple
from uuid import UUID

from .._common.contract import (
    JSON_DEPTH_MAX,
    LARGE_RESULT_BYTES_MAX,
    REASON_BYTES_MAX,
    TYPED_RESULT_BYTES_MAX,
)
from .._common.json import JSON_SCALARS, Json, check_depth, is_plain
from .._common.missing import ContainsMissing, Missing
from .._common.models import get_field_infos, get_fields, get_output_key, list_missing_fields
from .._common.schema import to_json
from .codec import with_field

# A request puts up to four levels around a result.
DEPTH_MAX = JSON_DEPTH_MAX - 4

# Stands for the origin of a part of a JSON form that has no counterpart in the value.
_UNKNOWN = object()

_DURATION = re.compile(r"(-?)P(?:(\d+)Y)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.(\d{1,6}))?S)?)?")


def _parse_duration(text: str) -> timedelta:
    """Parses the ISO 8601 form that Pydantic writes, in which a year has 365 days."""
    if not (match := _DURATION.fullmatch(text)):
        raise ValueError(f"{text!r} is not a duration")
    sign, *parts, fraction = match.groups("")
    years, days, hours, minutes, seconds = (int(each or 0) for each in parts)
    duration = timedelta(years * 365 + days, seconds, int(fraction.ljust(6, "0")), 0, minutes, hours)
    return -duration if sign else duration


# The types whose JSON form is a string, with their parsers. A `datetime` is also a `date`, so it comes first.
TEXT_TYPES: dict[str, tuple[type, Callable[[str], Any]]] = {
    "Decimal": (Decimal, Decimal),
    "UUID": (UUID, UUID),
    # Python 3.10 does not accept the "Z" that Pydantic writes.
    "datetime": (datetime, lambda text: datetime.fromisoformat(text.replace("Z", "+00:00"))),
    "date": (date, date.fromisoformat),
    "time": (time, lambda text: time.fromisoformat(text.replace("Z", "+00:00"))),
    "duration": (timedelta, _parse_duration),
    "utf8": (bytes, str.encode),
}

# The text of these exact classes always restores its value, so it needs no trial. That of a subclass may not.
# The names are spelled out, because freezegun replaces classes with ones that have other names.
_TEXT_FORMS: dict[type, tuple[str, Callable[[Any], str]]] = {
    Decimal: ("Decimal", str),
    UUID: ("UUID", str),
    datetime: ("datetime", datetime.isoformat),
    date: ("date", date.isoformat),
    time: ("time", time.isoformat),
}


class EncodedResult(NamedTuple):
    data: bytes = b"null"
    # The fields that accompany `result` in a request, or that replace it.
    fields: Mapping[str, Any] = {}

    @staticmethod
    def drop(error: Exception) -> "EncodedResult":
        """Returns what a step records in place of a result that cannot be stored."""
        return EncodedResult(fields={"droppedResult": {"reason": str(error)[: REASON_BYTES_MAX // 4]}})

    def add_to(self, item: bytes) -> bytes:
        """Adds the result to an encoded ack or step update."""
        if "droppedResult" not in self.fields:
            item = with_field(item, b"result", self.data)
        for name, value in self.fields.items():
            item = with_field(item, name.encode(), to_json(value))
        return item

    def to_response(self) -> Json:
        """Returns the fields with which the cluster reports the result."""
        return {"result": json.loads(self.data), **self.fields}


def name_class(kind: type) -> str:
    # `Page(items=...)` is a valid value for the generic model `Page[Item]`.
    kind = getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind
    return f"{kind.__module__}.{kind.__qualname__}"


def _name_text_type(value: object, form: object) -> str | None:
    """Returns the type that restores `value` from its JSON form, if there is one."""
    for name, (kind, parse) in TEXT_TYPES.items():
        if isinstance(value, kind) and isinstance(form, str):
            with suppress(ValueError, ArithmeticError):
                parsed = parse(form)
                # `==` is false for NaN, for a time with a named zone, and in the hour in which clocks change.
                if str(parsed) == str(value) or parsed == value:
                    return _add_zone_name(name, value)
            break
    return None


def _add_zone_name(name: str, value: object) -> str:
    zone = getattr(getattr(value, "tzinfo", None), "key", None)
    return f"{name}:{zone}" if isinstance(zone, str) else name


def _name_sequence(value: object) -> str | None:
    if not isinstance(value, tuple):
        return None
    return f"namedtuple:{name_class(type(value))}" if hasattr(value, "_fields") else "tuple"


def _format_duration(duration: timedelta) -> str:
    """Returns the seconds as text, because a float would round the microseconds of a long duration."""
    # A subclass can override the operators, and can hold nanoseconds or calendar months.
    microseconds = timedelta.__floordiv__(duration, timedelta(microseconds=1))
    has_months = getattr(duration, "years", 0) or getattr(duration, "months", 0)
    # The months of an interval only describe the time since its start.
    if (has_months and not hasattr(duration, "start")) or getattr(duration, "nanoseconds", 0):
        raise ValueError(f"A timedelta cannot hold the months or nanoseconds of a {type(duration).__name__}.")
    seconds, fraction = divmod(abs(microseconds), 1_000_000)
    return f"{'-' if microseconds < 0 else ''}{seconds}.{fraction:06}"


def _has_attributes(instance: object) -> bool:
    """Returns whether a dataclass has attributes that are not fields, and do not come back by themselves."""
    known = {*(get_fields(instance) or ()), "__orig_class__", "_sa_instance_state"}
    return any(
        name not in known and not isinstance(getattr(type(instance), name, None), cached_property)
        for name in getattr(instance, "__dict__", ())
    )


def _is_form_of(value: object, form: object) -> bool:
    try:
        return bool(json.loads(to_json(value)) == form)
    except (TypeError, ValueError):
        return isinstance(value, timedelta | bytes) and _name_text_type(value, form) is not None


class _Writer:
    def __init__(self) -> None:
        self.gaps: dict[str, list[int]] = defaultdict(list)
        # How much longer the JSON of the binary values is than their bytes.
        self.added_bytes = 0
        self._position = 0
        self._latest: dict[str, int] = {}

    def convert(self, value: Any) -> object:
        """Returns the JSON form of a value."""
        kind = type(value)
        if kind in JSON_SCALARS:
            self._position += 1
            return value
        if text_form := _TEXT_FORMS.get(kind):
            name, to_text = text_form
            self._take(_add_zone_name(name, value))
            return to_text(value)
        if kind is Missing:
            raise ContainsMissing(value)
        if isinstance(value, Enum):
            is_mixed = isinstance(value, str | int | float)
            self._take(f"{'mixed-enum' if is_mixed else 'enum'}:{name_class(kind)}")
            return self.convert(json.loads(to_json(value)) if is_mixed else value.value)
        if isinstance(value, dict):
            return self._convert_dict(value)
        if isinstance(value, list | tuple):
            self._take(_name_sequence(value))
            return [self.convert(each) for each in value]
        if isinstance(value, set | frozenset):
            self._take("set" if isinstance(value, set) else "frozenset")
            return [self.convert(each) for each in value]
        if isinstance(value, bytes | bytearray | memoryview):
            self._take("bytearray" if isinstance(value, bytearray) else "bytes")
            data = bytes(value)
            text = base64.b64encode(data).decode()
            self.added_bytes += len(text) + len('""') - len(data)
            return text
        if isinstance(value, timedelta):
            self._take("timedelta")
            return _format_duration(value)
        if (
            dataclasses.is_dataclass(kind)
            and get_field_infos(value) is None
            and not hasattr(value, "model_dump")
        ):
            self._note_attributes(value)
            return self._convert_object(get_fields(value) or {}, f"dataclass:{name_class(kind)}")
        form = json.loads(to_json(value))
        self.follow(value, form)
        return form

    def follow(self, value: Any, form: object) -> None:
        """Marks the types in a JSON form that other code has made of `value`."""
        kind = type(value)
        if kind is Missing:
            raise ContainsMissing(value)
        if kind in JSON_SCALARS and kind is type(form):
            self._take(None)
        elif isinstance(value, Enum) and type(form) in JSON_SCALARS and value == form:
            self._take(f"mixed-enum:{name_class(kind)}")
            self._take(None)
        elif isinstance(value, Enum) and _is_form_of(value.value, form):
            self._take(f"enum:{name_class(kind)}")
            self.follow(value.value, form)
        elif get_field_infos(value) is not None:
            self._follow_model(value, form)
        elif isinstance(form, dict):
            fields = get_fields(value)
            if fields is not None and fields.keys() == form.keys():
                self._note_attributes(value)
                self._follow_object(fields, form, f"dataclass:{name_class(kind)}")
            else:
                items = value if isinstance(value, Mapping) else fields or {}
                self._follow_object(items, form, None)
        elif isinstance(form, list):
            self._follow_list(value, form)
        elif kind is timedelta and isinstance(form, float) and value.total_seconds() == form:
            self._take("seconds")
        else:
            self._take(_name_text_type(value, form))

    def _follow_model(self, model: Any, form: object) -> None:
        fields = get_fields(model) or {}
        if dataclasses.is_dataclass(model):
            self._note_attributes(model)
        elif list_missing_fields(model):
            self._take("partial")
        else:
            for name in fields:
                if name not in model.model_fields_set:
                    self._take(f"unset:{name}")
        self._take(f"model:{name_class(type(model))}")
        if getattr(model, "__pydantic_root_model__", False):
            self.follow(model.root, form)
        elif isinstance(form, dict):
            items = {get_output_key(model, name): each for name, each in fields.items()}
            self._follow_object(items, form, None)
        else:
            self.follow(_UNKNOWN, form)

    def _follow_object(self, items: Mapping[Any, Any], form: Json, name: str | None) -> None:
        self._take(name)
        keys = {_to_key(key): key for key in items}
        for text, each in form.items():
            key = keys.get(text, text)
            plain = _unwrap_key(key)
            if not isinstance(plain, str) and _is_json_key(plain):
                self._take("key")
                self.follow(key, json.loads(text))
            else:
                self.follow(key, text)
            self.follow(items[key] if text in keys else _UNKNOWN, each)

    def _follow_list(self, value: Any, form: list[object]) -> None:
        kind = type(value)
        is_parallel = isinstance(value, list | tuple | set | frozenset | bytearray) and len(value) == len(
            form
        )
        name = _name_sequence(value)
        if is_parallel and kind is bytearray:
            name = "octets"
        elif is_parallel and kind in (set, frozenset) and not any(isinstance(x, list | dict) for x in form):
            name = kind.__name__
        self._take(name)
        for part, each in zip(value if is_parallel else [_UNKNOWN] * len(form), form, strict=True):
            self.follow(part, each)

    def _note_attributes(self, instance: object) -> None:
        if _has_attributes(instance):
            self._take("partial")

    def _convert_dict(self, value: dict[Any, Any]) -> object:
        if all(type(key) is str for key in value):
            return self._convert_object(value, None)
        # JSON would merge keys such as 1 and "1".
        if all(map(_is_json_key, value)) and len(set(map(_to_key, value))) == len(value):
            return self._convert_object(value, None)
        self._take("dict")
        return [self.convert([key, each]) for key, each in value.items()]

    def _convert_object(self, items: Mapping[Any, Any], name: str | None) -> Json:
        self._take(name)
        form = {}
        for key, each in items.items():
            if type(key) is str and type(each) in JSON_SCALARS:
                self._position += 2
                form[key] = each
                continue
            if not isinstance(key, str):
                self._take("key")
            self.convert(key)
            form[key] = self.convert(each)
        return form

    def _take(self, name: str | None) -> None:
        """Takes the next number, and marks it with a type."""
        if name is not None:
            self.gaps[name].append(self._position - self._latest.get(name, 0))
            self._latest[name] = self._position
        self._position += 1


def _is_json_key(key: object) -> bool:
    return type(key) is not Missing and (key is None or isinstance(key, str | int | float))


def _unwrap_key(key: Any) -> object:
    is_plain_enum = isinstance(key, Enum) and not _is_json_key(key)
    return key.value if is_plain_enum and _is_json_key(key.value) else key


def _to_key(key: object) -> object:
    """Returns the text that a dictionary key has in JSON, or the key itself if it has none."""
    key = _unwrap_key(key)
    if isinstance(key, bytes):
        return key.decode(errors="replace")
    if isinstance(key, str):
        return key
    if _is_json_key(key):
        return json.dumps(key)
    return json.loads(to_json(key)) if isinstance(key, UUID | Decimal | date | time) else key


def encode_result(value: object, form: object = ...) -> EncodedResult:
    """Encodes the result of a job or a step. `form` is its JSON form, if a schema or a framework decides it.

    Raises `ValueChanged` if a model in it would arrive changed, and other errors if it cannot be stored.
    """
    writer = _Writer()
    try:
        if is_plain(value):
            data = to_json(value if form is ... else form)
        elif form is ...:
            data = to_json(writer.convert(value))
        else:
            data = to_json(form)
            writer.follow(value, json.loads(data))
    except RecursionError:
        to_json(value)  # This names a circular reference.
        raise ValueError("The value is nested too deeply. Flatten it.") from None
    # As in a body, bytes count with their own size.
    if (size := len(data) - writer.added_bytes) > LARGE_RESULT_BYTES_MAX:
        unit = "bytes" if writer.added_bytes else "bytes as JSON"
        raise ValueError(f"The value has {size} {unit}, but the limit is {LARGE_RESULT_BYTES_MAX}.")
    check_depth(data, DEPTH_MAX)
    if not writer.gaps:
        return EncodedResult(data)
    types = {"python": dict(writer.gaps)}
    if len(data) + len(to_json(types)) > TYPED_RESULT_BYTES_MAX:
        raise ValueError("The value has too many parts whose types must be recorded.")
    return EncodedResult(data, {"resultTypes": types})
