"""Finds the classes that an annotation mentions. An annotation that allows anything mentions `object`."""

import builtins
import dataclasses
import inspect
import sys
from collections import ChainMap, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from typing import Annotated, Any, ForwardRef, Literal, TypeVar, get_args, get_origin

import typing_extensions
from typing_extensions import Self, is_typeddict

from .call_shapes import read_signature

Classes = frozenset[type]

# The bound keeps functions and classes that a program creates dynamically from piling up.
CACHED_MAX = 4096


def _evaluate(source: str, names: Mapping[str, Any]) -> object:
    """Evaluates an annotation from the application's source. Unlike `get_type_hints`, it skips bad names."""
    try:
        return eval(source, {}, ChainMap(dict(names), vars(builtins), defaultdict(lambda: object)))
    except Exception:
        return object


def _get_names(owner: object) -> Mapping[str, Any]:
    return getattr(sys.modules.get(owner.__module__), "__dict__", {})


def _read_annotations(owner: type) -> Mapping[str, object]:
    if sys.version_info >= (3, 14):
        from annotationlib import Format, get_annotations

        return get_annotations(owner, format=Format.FORWARDREF)
    return inspect.get_annotations(owner)


def _walk(hint: Any, names: Mapping[str, Any], seen: list[object]) -> Iterator[type]:
    if hint is None or hint is Ellipsis or hint in seen:
        return
    seen.append(hint)
    origin, parts = get_origin(hint), list(get_args(hint))
    if isinstance(hint, str):
        parts = [_evaluate(hint, names)]
    elif isinstance(hint, ForwardRef):
        # Python 3.14 replaces the known part of `Plan | Missing` with a placeholder.
        parts = [hint.__forward_arg__, *(getattr(hint, "__extra_names__", None) or {}).values()]
    elif origin is Annotated:
        parts = parts[:1]
    elif origin in (Literal, typing_extensions.Literal):
        parts = list(map(type, parts))
    elif origin is not None:
        if is_typeddict(origin) or _is_alias(origin) or not parts:
            parts.append(origin)
        elif isinstance(origin, type) and origin.__module__ not in ("types", "typing"):
            yield origin
    elif isinstance(hint, TypeVar):
        parts = [object, hint.__bound__, *hint.__constraints__]
    elif _is_alias(hint):
        names, parts = _get_names(hint), [_evaluate("alias.__value__", {"alias": hint})]
    elif hasattr(hint, "__supertype__"):
        parts = [hint.__supertype__]
    elif is_typeddict(hint):
        names, parts = _get_names(hint), list(_read_annotations(hint).values())
    elif isinstance(hint, type) and hint not in (Any, inspect.Parameter.empty, list, dict):
        yield hint
    else:
        yield object
    for part in parts:
        yield from _walk(part, names, seen)


def _is_alias(hint: object) -> bool:
    # `typing` and `typing_extensions` each have this class.
    return type(hint).__name__ == "TypeAliasType"


@lru_cache(maxsize=CACHED_MAX)
def list_field_classes(owner: type, field: str) -> Classes:
    for base in owner.__mro__:
        if field in (hints := _read_annotations(base)):
            nested = {name: each for name, each in vars(base).items() if isinstance(each, type)}
            return frozenset(_walk(hints[field], {**_get_names(base), base.__name__: base, **nested}, []))
    return frozenset({object})


@lru_cache(maxsize=CACHED_MAX)
def list_argument_classes(function: Callable[..., Any], argument: int | str) -> Classes:
    """Returns the classes of the parameter that takes the argument with this position or keyword."""
    inner = inspect.unwrap(function)
    parameters = list(read_signature(function).parameters.values())
    if isinstance(argument, str):
        named = [each for each in parameters if each.name == argument]
        matches = named or [each for each in parameters if each.kind is each.VAR_KEYWORD]
    elif inner is not function:
        # A decorator can supply arguments, which shifts the positions.
        matches = parameters
    else:
        matches = [each for each in parameters if each.kind <= each.VAR_POSITIONAL][: argument + 1][-1:]
    names = _get_names(inner) if isinstance(inner, type) else getattr(inner, "__globals__", {})
    return frozenset(found for each in matches for found in _walk(each.annotation, names, []))


def _walk_return(function: Any) -> Iterator[type]:
    inner = inspect.unwrap(function)
    if isinstance(inner, partial):
        yield from _walk_return(inner.func)
    elif isinstance(inner, type):
        yield inner
    elif inspect.isfunction(inner) or inspect.ismethod(inner):
        hint, owner = read_signature(inner).return_annotation, getattr(function, "__self__", None)
        if hint in (Self, "Self"):
            hint = owner if isinstance(owner, type) else type(owner)
        yield from _walk(hint, getattr(inner, "__globals__", {}), [])
    elif callable(inner) and inspect.ismethod(inner.__call__):
        yield from _walk_return(inner.__call__)


@lru_cache(maxsize=CACHED_MAX)
def _list_model_classes(model: Any) -> Classes:
    hints = (info.annotation for info in model.model_fields.values())
    return frozenset(each for hint in hints for each in _walk(hint, _get_names(model), []))


def list_return_classes(functions: Iterable[object], schema: object = None) -> Classes:
    """Returns the classes that the return annotations, the schema and the fields of those classes mention."""
    pending = [each for function in functions for each in _walk_return(function)]
    pending += _walk(schema, {}, [])
    found: set[type] = set()
    while pending:
        if (kind := pending.pop()) not in found:
            found.add(kind)
            fields = getattr(kind, "_fields", ()) if issubclass(kind, tuple) else ()
            if dataclasses.is_dataclass(kind):
                fields = [each.name for each in dataclasses.fields(kind)]
            elif hasattr(kind, "__pydantic_validator__"):
                pending += _list_model_classes(kind)
            pending += (each for field in fields for each in list_field_classes(kind, field))
    return frozenset(found)


def name_argument(function: Callable[..., Any], argument: int | str) -> str:
    """Describes the argument with this position or keyword, for an error message."""
    if isinstance(argument, int):
        # A decorator can supply arguments, so the names of the function that it wraps may not match.
        parameters = read_signature(function, follow_wrapped=False).parameters.values()
        names = [each.name for each in parameters if each.kind < each.VAR_POSITIONAL]
        if argument >= len(names):
            return f"argument {argument + 1}"
        argument = names[argument]
    return f"the argument {argument!r}"
