"""Builds the dataclasses and models of a result from the values that they were stored with."""

import dataclasses
import json
from contextlib import suppress
from copy import deepcopy
from typing import Any

from .._common.models import get_fields, get_output_key
from .._common.schema import Schema, to_json

# Each field that is tried alone validates the whole object again.
FIELDS_TRIED_MAX = 100


def build_dataclass(kind: Any, values: dict[str, Any]) -> object:
    """Skips the constructor, whose `__post_init__` could convert a field again or invent a value."""
    mapper = getattr(kind, "__mapper__", None)
    # SQLAlchemy refuses to set a column of an instance that it does not track.
    instance = kind.__new__(kind) if mapper is None else mapper.class_manager.new_instance()
    for each in dataclasses.fields(kind):
        value = values.get(each.name, each.default)
        # A deploy can add a field.
        if value is dataclasses.MISSING:
            if not callable(each.default_factory):
                raise ValueError(f"The field {each.name} has no value")
            value = each.default_factory()
        object.__setattr__(instance, each.name, value)
    return instance


def load_with_schema(schema: Schema, form: object, restored: object) -> Any:
    """Loads a JSON form, but keeps the restored types in the places where the schema allows anything."""
    loaded = schema.load(form)

    def accept(value: object) -> list[Any]:
        with suppress(Exception):  # A validator may expect the JSON form.
            # A validator may change its input in place.
            typed = schema.validate(deepcopy(value))
            texts = [to_json(schema.dump_loosely(each)) for each in (typed, loaded)]
            if texts[0] == texts[1] or _sort_sets(json.loads(texts[0]), typed) == _sort_sets(
                json.loads(texts[1]), typed
            ):
                return [typed]
        return []

    if accepted := accept(restored):
        return accepted[0]
    if type(form) is not dict or type(restored) is not dict or len(form) > FIELDS_TRIED_MAX:
        return loaded
    # One field that needs its JSON form must not cost the others their types.
    result, mixed = loaded, form
    for key in form:
        has_types = key in restored and repr(restored[key]) != repr(form[key])
        if has_types and (accepted := accept(candidate := {**mixed, key: restored[key]})):
            result, mixed = accepted[0], candidate
    return result


def _sort_sets(form: object, value: object) -> object:
    """Sorts the lists of a JSON form that are sets in `value`, because each set has its own order."""
    if getattr(value, "__pydantic_root_model__", False):
        return _sort_sets(form, (get_fields(value) or {}).get("root"))
    if isinstance(form, list) and isinstance(value, set | frozenset):
        return sorted(form, key=repr)
    if isinstance(form, list) and isinstance(value, list | tuple) and len(form) == len(value):
        return list(map(_sort_sets, form, value))
    if not isinstance(form, dict):
        return form
    if isinstance(value, dict) and len(value) == len(form):
        # JSON keeps the order of a dictionary, but not the form of keys such as enums and dates.
        return dict(zip(form, map(_sort_sets, form.values(), value.values()), strict=True))
    fields = value if isinstance(value, dict) else get_fields(value) or {}
    parts = {get_output_key(value, str(name)): each for name, each in fields.items()}
    return {key: _sort_sets(each, parts.get(key)) for key, each in form.items()}
