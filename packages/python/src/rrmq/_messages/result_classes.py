"""Builds the dataclasses and models of a result from the values that they were stored with."""

import dataclasses
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from .._common.schema import Schema, get_schema, to_json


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


def build_model(kind: Any, form: Any, values: Any, inexact: Collection[str | None], is_whole: bool) -> object:
    """Gives each field its restored value, except for the `inexact` keys, which need validation.

    The key `None` stands for the value as a whole. `is_whole` is false if it contains a placeholder.
    """
    infos = getattr(kind, "__pydantic_fields__", None) or kind.model_fields
    names = {info.serialization_alias or name: name for name, info in infos.items()}
    if getattr(kind, "__pydantic_root_model__", False):
        exact = {} if inexact else {"root": values}
    else:
        exact = {} if None in inexact else {key: each for key, each in values.items() if key not in inexact}
    fields = {names[key]: each for key, each in exact.items() if key in names}
    extras = {key: each for key, each in exact.items() if key not in names}
    schema = get_schema(kind)
    try:
        # Validation also sets up private attributes.
        model = load_with_schema(schema, form, values) if inexact and is_whole else schema.load(form)
    except Exception:
        # API clients build models without validation, so a model may refuse its own values.
        if inexact or len(fields) < len(infos):
            raise
        is_dataclass = dataclasses.is_dataclass(kind)
        model = build_dataclass(kind, fields) if is_dataclass else _construct(kind, fields, extras)
    for name, each in fields.items():
        if name in getattr(model, "__dict__", ()):
            vars(model)[name] = each  # The descriptor of a deprecated field refuses assignments.
        else:
            object.__setattr__(model, name, each)
    if allowed := getattr(model, "__pydantic_extra__", None):
        allowed.update({key: each for key, each in extras.items() if key in allowed})
    return model


def _construct(kind: Any, fields: dict[str, Any], extras: dict[str, Any]) -> object:
    from pydantic import BaseModel

    # A client's own `model_construct` may convert the values again.
    construct = vars(BaseModel)["model_construct"].__func__
    return construct(kind, **fields, **extras)
