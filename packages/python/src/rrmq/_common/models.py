"""Inspects Pydantic models and dataclasses, to tell whether a value survives its conversion to JSON."""

import dataclasses
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, time
from enum import Enum
from typing import Any

_SCALARS = (str, int, float, bool, type(None))
_SEQUENCES = (list, tuple, deque)
_MASK = "**********"
_MISSING = object()


def get_field_infos(value: object) -> Mapping[str, Any] | None:
    """Returns the declared fields of a Pydantic model or a Pydantic dataclass."""
    kind: Any = type(value)
    if not hasattr(kind, "__pydantic_validator__"):
        return None
    infos: Mapping[str, Any] = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
    return infos


def get_fields(value: Any) -> dict[str, Any] | None:
    """Returns the field values of a model or a dataclass."""
    if hasattr(value, "__pydantic_fields_set__") and (infos := get_field_infos(value)) is not None:
        fields = {name: each for name, each in value.__dict__.items() if name in infos}
        return {**fields, **(value.__pydantic_extra__ or {})}
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}
    return None


def list_missing_fields(value: object) -> list[str]:
    """Returns the declared fields for which a model has no value, as in the expired row of an ORM."""
    if not hasattr(value, "__pydantic_fields_set__"):
        return []
    return [name for name in get_field_infos(value) or () if name not in vars(value)]


def is_expired_row(model: object) -> bool:
    """Returns whether SQLAlchemy has expired a whole row, which may have been assigned values since."""
    state = getattr(model, "_sa_instance_state", None)
    # The flag stays false if the columns were expired by name.
    return state is not None and (not get_fields(model) or state.expired)


def walk_models(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the Pydantic models in a value, each with a path of field names, such as ".lines.product".

    The models with one path have the same order in every process.
    """
    if type(value) in _SCALARS:
        return
    items: Iterable[object] = ()
    if (fields := get_fields(value)) is not None:
        if hasattr(value, "__pydantic_fields_set__"):
            yield path, value
        for name, each in fields.items():
            yield from walk_models(each, f"{path}.{name}")
    elif isinstance(value, Mapping):
        items = (value[key] for key in sorted(value, key=_to_sort_key))
    elif isinstance(value, set | frozenset):
        items = sorted(value, key=_to_sort_key)
    elif isinstance(value, _SEQUENCES):
        items = value
    for item in items:
        yield from walk_models(item, path)


def _to_sort_key(value: object) -> str:
    """Returns a text that stays the same on the way to a worker, unlike a `repr` or the order of a set."""
    if isinstance(value, Enum):
        return _to_sort_key(value.value)
    if (fields := get_fields(value)) is not None:
        value = list(fields.values())
    if isinstance(value, frozenset):
        value = sorted(map(_to_sort_key, value))
    return ",".join(map(_to_sort_key, value)) if isinstance(value, _SEQUENCES) else str(value)


def _get_private(value: object) -> dict[str, Any]:
    return getattr(value, "__pydantic_private__", None) or {}


def _get_private_data(value: Any) -> dict[str, Any]:
    """Returns the private attributes, except for each instance's own resources, such as a lock or a cache."""
    return {
        name: each
        for name, each in _get_private(value).items()
        if isinstance(each, (*_SCALARS, list, dict))
        and not getattr(value.__private_attributes__.get(name), "default_factory", None)
    }


def _get_class(value: object) -> object:
    return getattr(value, "__pydantic_generic_metadata__", {}).get("origin") or type(value)


def get_output_key(value: object, name: str) -> str:
    return getattr((get_field_infos(value) or {}).get(name), "serialization_alias", None) or name


def find_change(sent: Any, received: Any, to_json: Callable[[Any], Any] | None = None) -> str | None:
    """Returns the path of the first difference, such as ".items[0].price". A list may replace a tuple.

    With `to_json`, a value may also be replaced by its JSON form. Models are compared by field, because their
    `==` may skip fields or include resources.
    """
    if type(sent) in _SCALARS:
        return None if sent == received else ""

    def find_in(pattern: str, pairs: Iterable[tuple[object, Any, Any]]) -> str | None:
        for key, left, right in pairs:
            if (path := find_change(left, right, to_json)) is not None:
                return pattern.format(key) + path
        return None

    if isinstance(sent, _SEQUENCES) and isinstance(received, _SEQUENCES) and len(sent) == len(received):
        return find_in("[{}]", zip(range(len(sent)), sent, received, strict=True))
    if isinstance(sent, Mapping) and isinstance(received, Mapping) and len(sent) == len(received):
        keys = list(to_json(dict.fromkeys(sent))) if to_json and sent.keys() != received.keys() else sent
        pairs = zip(sent.items(), keys, strict=False)
        return find_in("[{!r}]", ((key, each, received.get(at, _MISSING)) for (key, each), at in pairs))
    if (fields := get_fields(sent)) is not None:
        if type(sent) is type(received) or _get_class(sent) is _get_class(received):
            if not to_json and (missing := list_missing_fields(sent)):
                return f".{missing[0]}"
            fields.update(_get_private_data(sent))
            others = {**_get_private(received), **(get_fields(received) or {})}
        elif to_json and getattr(sent, "__pydantic_root_model__", False):
            return find_change(sent.root, received, to_json)
        elif to_json and isinstance(received, dict):
            others = {name: received.get(get_output_key(sent, name), _MISSING) for name in fields}
        else:
            return ""
        return find_in(".{}", ((name, each, others.get(name, _MISSING)) for name, each in fields.items()))
    if _is_equal(sent, received):
        return None
    return None if to_json and restore_input(sent, to_json(sent)) == received else ""


def _is_equal(sent: Any, received: Any) -> bool:
    if type(sent) is type(received):
        if isinstance(sent, datetime):  # In the hour in which clocks change, `==` is false across time zones.
            return bool(sent == received or sent.isoformat() == received.isoformat())
        if isinstance(sent, time):  # `==` ignores a zone whose offset depends on the date.
            return bool(sent == received) and (sent.tzinfo is None) == (received.tzinfo is None)
        if hasattr(sent, "tolist"):  # The `==` of an array returns an array.
            return bool(sent.tolist() == received.tolist())
        if sent.__class__.__eq__ is object.__eq__ and hasattr(sent, "__dict__"):
            return sent is received or find_change(vars(sent), vars(received)) is None
    return bool(sent == received)


def find_ignored_field(given: Any, valid: Any) -> str | None:
    """Returns the path of a field that a dictionary sets by name, although the model reads only its alias."""
    children: Iterable[tuple[str, Any, Any]] = ()
    if given is valid:
        return None
    if isinstance(given, list | tuple) and isinstance(valid, list | tuple):
        children = ((f"[{at}]", *pair) for at, pair in enumerate(zip(given, valid, strict=False)))
    elif isinstance(given, Mapping) and isinstance(valid, Mapping):
        children = ((f"[{key!r}]", each, valid.get(key)) for key, each in given.items())
    elif isinstance(given, Mapping) and hasattr(valid, "model_fields_set"):
        infos = get_field_infos(valid) or {}
        aliases = [_get_input_path(name, info)[0] for name, info in infos.items()]
        for name in infos:
            is_ignored = name in given and name not in aliases and name not in valid.model_fields_set
            if is_ignored and given[name] != getattr(valid, name):
                return f".{name}"
        children = (
            (f".{name}", given.get(alias, given.get(name)), getattr(valid, name))
            for name, alias in zip(infos, aliases, strict=True)
        )
    return next((at + path for at, *pair in children if (path := find_ignored_field(*pair))), None)


def _get_input_path(name: str, info: Any) -> list[Any]:
    alias = info.validation_alias or name
    alias = alias.choices[0] if hasattr(alias, "choices") else alias
    return list(getattr(alias, "path", [alias]))


def _place(parent: Any, path: list[Any], value: object) -> object:
    """Returns a copy of `parent` that has `value` at an alias path."""
    if not path:
        return value
    key, *rest = path
    if isinstance(key, str):
        fields = parent if isinstance(parent, dict) else {}
        return {**fields, key: _place(fields.get(key), rest, value)}
    items = list(parent) if isinstance(parent, list) else []
    items += [None] * (max(key + 1, -key) - len(items))
    items[key] = _place(items[key], rest, value)
    return items


def restore_input(value: Any, dumped: Any) -> Any:
    """Turns Pydantic's output into input: it unmasks secrets, and adds the keys that validation reads.

    It never overrides a custom serializer or `exclude`, which may exist to keep data out of the output.
    """
    if hasattr(value, "get_secret_value") and dumped in (_MASK, str(value)):
        from pydantic_core import to_jsonable_python

        return to_jsonable_python(value.get_secret_value())
    if getattr(value, "__pydantic_root_model__", False):
        return restore_input(value.root, dumped)
    if isinstance(dumped, list) and isinstance(value, (*_SEQUENCES, set, frozenset)):
        return list(map(restore_input, value, dumped)) if len(value) == len(dumped) else dumped
    if not isinstance(dumped, dict):
        return dumped
    if isinstance(value, Mapping) and len(value) == len(dumped):
        # Pydantic converts keys to strings, and may reorder those of a TypedDict.
        items = [value[key] for key in dumped] if value.keys() == dumped.keys() else value.values()
        return dict(zip(dumped, map(restore_input, items, dumped.values()), strict=True))
    infos, restored, moved = get_field_infos(value) or {}, dict(dumped), []
    config = getattr(value, "model_config", None) or getattr(value, "__pydantic_config__", {})
    for name, each in (get_fields(value) or {}).items():
        if (key := get_output_key(value, name)) in dumped:
            restored[key] = restore_input(each, dumped[key])
            reads_alias = name in infos and config.get("validate_by_alias", True)
            moved.append((_get_input_path(name, infos[name]) if reads_alias else [name], restored[key]))
            # The output key stays if it can, because a worker in another language may read it.
            if config.get("extra") in ("forbid", "allow"):
                del restored[key]
    result: object = restored
    for path, each in moved:
        result = _place(result, path, each)
    return result
