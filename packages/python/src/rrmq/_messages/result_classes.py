"""Builds the dataclasses and models of a result from the values that they were stored with."""

import dataclasses
from contextlib import suppress
from typing import Any

from .._common.schema import Schema, to_json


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
    with suppress(Exception):  # A validator may expect the JSON form.
        typed = schema.validate(restored)
        if to_json(schema.dump_loosely(typed)) == to_json(schema.dump_loosely(loaded)):
            return typed
    return loaded
