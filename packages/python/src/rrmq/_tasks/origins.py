"""Tells two tasks that share a name from one task that is declared again, as by a reload or a factory."""

import dataclasses
import inspect
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from enum import Enum
from functools import partial
from itertools import islice
from pathlib import Path
from types import BuiltinFunctionType, FrameType, FunctionType, MethodType, NoneType
from typing import Any, NamedTuple

# Names the function under a decorator that lacks `functools.wraps`.
FUNCTION_ATTRIBUTE = "rrmq-function"
NAMING_ADVICE = (
    'Give each task its own name, as in @topic.task(name="welcome"), and use functools.wraps in decorators.'
)
# A closure can hold large or circular data, so only its start is compared.
COMPARED_DEPTH_MAX = 3
COMPARED_ITEMS_MAX = 32


def _to_module_name(module: str) -> str:
    if module not in ("__main__", "__mp_main__"):
        return module
    # A worker imports the script under its own name.
    main = sys.modules[module]
    return main.__spec__.name if main.__spec__ else Path(getattr(main, "__file__", module)).stem


def to_path(function: Callable[..., Any]) -> str:
    return f"{_to_module_name(function.__module__)}.{function.__qualname__}"


class _Place(NamedTuple):
    module: str
    file: str
    line: int
    # A new import replaces the module's variables, and a reload replaces its spec.
    variables: object
    spec: object

    def is_same_load(self, other: "_Place") -> bool:
        return self.variables is other.variables and self.spec is other.spec and self.file == other.file

    def differs_from(self, other: "_Place") -> bool:
        if self.is_same_load(other):
            return self.line != other.line
        return self.module != other.module and self.file != other.file


def _to_place(variables: dict[str, Any], file: str, line: int) -> _Place:
    return _Place(variables.get("__name__", ""), file, line, variables, variables.get("__spec__"))


def _find_caller() -> FrameType:
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith("rrmq."):
        frame = frame.f_back
    return frame


def _list_captured(function: object) -> list[object]:
    """Returns a function with the values of its closure and its defaults, and so on for any functions."""
    found, seen = [function], set()
    for each in found:
        if type(each) is FunctionType and each not in seen:
            seen.add(each)
            found += [*(each.__defaults__ or ()), *(each.__kwdefaults__ or {}).values()]
            for cell in each.__closure__ or ():
                found.append(None)
                with suppress(ValueError):  # The variable is not assigned yet.
                    found[-1] = cell.cell_contents
    return found


def _is_being_decorated(function: FunctionType) -> bool:
    """Returns whether a top-level function has not been bound to its name."""
    name = function.__qualname__
    bound = function.__globals__.get(name)
    # During a reload, the name still has the earlier task.
    return name.isidentifier() and (bound is None or hasattr(type(bound), "aenqueue"))


def _summarize(value: Any, depth: int = 0) -> object:
    """Returns a comparable form of data or of code, and only the type of any other object."""
    # `isinstance` would evaluate a lazy object.
    kind = type(value)
    if issubclass(kind, str | bytes | int | float | NoneType | Enum | type):
        return repr(value)
    if kind in (FunctionType, MethodType, BuiltinFunctionType):
        return getattr(value, "__code__", None) or getattr(value, "__qualname__", None)
    if kind is partial:
        items: Iterable[object] = (value.func, value.args, value.keywords)
    elif kind in (tuple, list, dict):
        items = value.items() if kind is dict else value
    else:
        items = getattr(value, "__dict__", {}).values() if dataclasses.is_dataclass(kind) else ()
    compared = list(islice(items, COMPARED_ITEMS_MAX if depth < COMPARED_DEPTH_MAX else 0))
    return [kind.__qualname__, *(_summarize(each, depth + 1) for each in compared)]


class Origin:
    """Where a task is declared. Create it during the declaration."""

    def __init__(self, function: Callable[..., Any]) -> None:
        inner, caller = inspect.unwrap(function), _find_caller()
        functions = [each for each in _list_captured(inner) if type(each) is FunctionType]
        is_local = "<locals>" in function.__qualname__
        hidden = [each for each in functions[1:] if is_local and _is_being_decorated(each)]
        self.hidden_name = hidden[-1].__name__ if hidden else ""
        # The copies from `Task.using` share this flag.
        self.has_warned = False
        self._path = to_path(function)
        self._captured = _list_captured(function)
        self._summaries = list(map(_summarize, self._captured))
        self._places = [
            _to_place(each.__globals__, each.__code__.co_filename, each.__code__.co_firstlineno)
            for each in (*hidden[-1:], *functions[:1])
        ]
        self._places.append(_to_place(caller.f_globals, caller.f_code.co_filename, caller.f_lineno))

    def describe_conflict(self, earlier: "Origin") -> str | None:
        """Returns the earlier function and both places, unless this declaration repeats the earlier one."""
        for old, new in zip(earlier._places, self._places, strict=False):
            if self._path != earlier._path or new.differs_from(old):
                name = earlier.hidden_name or earlier._path
                return f"{name} at {old.file}:{old.line}, and is declared again at {new.file}:{new.line}"
        return None

    def is_reload_of(self, earlier: "Origin") -> bool:
        return not all(map(_Place.is_same_load, self._places, earlier._places))

    def has_same_constants(self, other: "Origin") -> bool:
        rows = zip(self._captured, other._captured, self._summaries, other._summaries, strict=False)
        return all(ours is theirs or left == right for ours, theirs, left, right in rows)

    def has_same_objects(self, other: "Origin") -> bool:
        pairs = zip(self._captured, other._captured, strict=False)
        return all(ours is theirs or type(ours) is FunctionType for ours, theirs in pairs)
