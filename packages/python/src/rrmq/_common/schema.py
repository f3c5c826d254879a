"""Converts values to JSON and back, and refuses a value that its reader would receive changed."""

import dataclasses
import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache, partial
from numbers import Number
from typing import Any, cast
from uuid import UUID

from .models import (
    find_change,
    find_ignored_field,
    get_field_infos,
    get_fields,
    is_expired_row,
    list_missing_fields,
    restore_input,
    walk_models,
)

# Types that hold data although JSON lacks them. The arrays of NumPy and pandas do too.
_DATA_TYPES = (bytes, bytearray, memoryview, Set, Mapping, Sequence, Number, timedelta)
_SCALARS = (str, int, float, type(None))


class NotData(TypeError):
    """A value contains an object that is not data, such as a logger or an HTTP response."""


class ValueChanged(ValueError):
    """A value would not arrive as it was sent. The message has no field values, which may be secret."""


def _to_display(value: Any) -> object:
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    if dataclasses.is_dataclass(value):
        return get_fields(value)
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, UUID | Decimal):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    is_data = isinstance(value, _DATA_TYPES) or hasattr(type(value), "__array__")
    raise (TypeError if is_data else NotData)(
        f"A value of type {type(value).__name__} cannot be converted to JSON."
    )


def _to_plain(value: Any) -> object:
    return _to_display(value) if get_field_infos(value) is None else get_schema(type(value)).dump_model(value)


_create_encoder = partial(json.JSONEncoder, separators=(",", ":"), ensure_ascii=False, allow_nan=False)
_encoder, _display_encoder = _create_encoder(default=_to_plain), _create_encoder(default=_to_display)


def to_json(value: object, *, is_for_display: bool = False) -> bytes:
    """Encodes a value. In a value for display, models are not checked and secrets stay masked."""
    # The backslash form of a lone surrogate is also its JSON escape.
    return (_display_encoder if is_for_display else _encoder).encode(value).encode(errors="backslashreplace")


def _check_complete(model: object) -> None:
    if missing := list_missing_fields(model):
        raise ValueChanged(
            f"{type(model).__name__} has no value for {', '.join(missing)}. A database row can lose values "
            "when its session commits. Pass the row's ID instead, and load the row in the worker."
        )


def check_payload(value: Any) -> None:
    """Refuses expired rows, and keys that JSON would turn into strings.

    Call it after `to_json`, which detects cycles.
    """
    if isinstance(value, dict):
        for key in value:
            if not isinstance(key, str):
                raise ValueChanged(
                    f"A dictionary key of type {type(key).__name__} would arrive as a string. "
                    "Use string keys, or declare the key's type in a schema."
                )
        value = value.values()
    elif dataclasses.is_dataclass(value) and get_field_infos(value) is None:
        value = (get_fields(value) or {}).values()
    elif not isinstance(value, list | tuple):
        for _, model in walk_models(value):
            # Without a schema, a model may be partial, as a row is whose `updated_at` is not loaded.
            if is_expired_row(model):
                _check_complete(model)
        return
    for item in value:
        if not isinstance(item, _SCALARS):
            check_payload(item)


def _validate(validate: Callable[[Any], Any], value: object) -> Any:
    """Raises a `ValidationError` whose text omits the input, which may be secret."""
    from pydantic_core import PydanticCustomError, ValidationError

    try:
        return validate(value)
    except ValidationError as error:
        title = error.title
        errors: list[Any] = error.errors()
    for each in errors:
        each["type"] = PydanticCustomError(each["type"], each["msg"], each.get("ctx"))
    raise ValidationError.from_exception_data(title, errors, hide_input=True)


class Schema:
    """Validates values with Pydantic. Without a type, it passes them through."""

    def __init__(self, annotation: Any = None) -> None:
        self.annotation = annotation
        self._adapter: Any = None
        if annotation is not None and annotation is not bytes:
            try:
                from pydantic import TypeAdapter
            except ImportError as error:
                raise ImportError("Validation needs Pydantic. Run `pip install pydantic`.") from error
            self._adapter = TypeAdapter(annotation)

    @property
    def is_empty(self) -> bool:
        return self._adapter is None

    def validate(self, value: object) -> Any:
        return value if self._adapter is None else _validate(self._adapter.validate_python, value)

    def load(self, value: object) -> Any:
        # Strict models accept dates and UUIDs as strings only in JSON mode.
        return value if self._adapter is None else _validate(self._adapter.validate_json, to_json(value))

    def dump(self, value: object) -> object:
        """Validates `value`, and returns a JSON form from which `load` restores the validated value."""
        if self._adapter is None:
            return value
        valid = self.validate(value)
        if path := find_ignored_field(value, valid):
            raise ValueChanged(f"The schema would ignore {path.lstrip('.')}. Use the field's alias.")

        def list_forms() -> Iterator[object]:
            yield (dumped := self._dump(valid, round_trip=True))
            yield restore_input(valid, dumped)
            # Pydantic does not validate a default, so it may be invalid as input.
            yield restore_input(valid, self._dump(valid, round_trip=True, exclude_defaults=True))
            # If a validator converts its input, only the original input leads to the same value.
            with suppress(ValueError):
                yield restore_input(value, _to_jsonable(value))

        return self._choose(valid, list_forms(), None)

    def dump_loosely(self, value: object) -> object:
        """Returns the JSON form of a valid value, without checking that it loads as that value."""
        return self._dump(value, round_trip=False)

    def dump_model(self, model: object) -> object:
        """Works like `dump` for a model without a schema, whose reader may use the model or its JSON form."""

        def list_forms() -> Iterator[object]:
            if dataclasses.is_dataclass(model):
                with suppress(TypeError, ValueError):
                    yield json.loads(to_json(get_fields(model)))
                dumped = self._dump(model, round_trip=False)
            else:
                # A model may override this method.
                yield (dumped := cast(Any, model).model_dump(mode="json", by_alias=True))
            yield restore_input(model, dumped)
            yield restore_input(model, self._dump(model, round_trip=True))

        try:
            return self._choose(model, list_forms(), _to_jsonable)
        except ValueChanged:
            # API clients build models without validation. No reader can load such a model, changed or not.
            form = restore_input(model, self._dump(model, round_trip=False))
            try:
                self.load(form)
            except ValueError:
                if find_change(model, form, _to_jsonable) is None:
                    return form
            raise

    def _dump(self, value: object, **options: bool) -> object:
        # Pydantic's warnings quote values.
        return self._adapter.dump_python(value, mode="json", by_alias=True, warnings=False, **options)

    def _choose(self, value: object, forms: Iterable[object], loosen: Callable[[Any], Any] | None) -> object:
        """Returns the first JSON form that loads as `value`."""
        name, problems = type(value).__name__, []
        for form in forms:
            try:
                received = self.load(form)
            except Exception as error:
                problems.append(_describe_failure(name, error))
                continue
            if (path := find_change(value, received, loosen)) is None:
                return form
            problems.append(f"{name}{path} would arrive with a different value or type")
        for _, model in walk_models(value):
            _check_complete(model)
        # The second form has no masked secrets or mismatched aliases, which would hide the real problem.
        raise ValueChanged(
            f"{problems[1]}. A value must be the same after it is converted to JSON and validated again. "
            "Check for a validator that changes valid values, a custom serializer, an excluded field, "
            "or a subclass or other type that the schema does not declare."
        )


def _describe_failure(name: str, error: Exception) -> str:
    if hasattr(error, "errors"):
        first = error.errors()[0]
        return f"{'.'.join(map(str, (name, *first['loc'])))} would be invalid on arrival ({first['type']})"
    if str(error).startswith("Out of range float"):
        return f"{name} contains NaN or infinity, which JSON cannot represent"
    return f"{name} would raise {type(error).__name__} on arrival"


def _to_jsonable(value: object) -> Any:
    from pydantic_core import to_jsonable_python

    return to_jsonable_python(value, by_alias=True, serialize_unknown=True)


# The bound keeps classes that a program creates dynamically from piling up.
get_schema: Callable[[Any], Schema] = lru_cache(maxsize=256)(Schema)
