"""Restores the types that `result_writer.py` has recorded.

A recorded name only selects among the loaded enums and the classes of a return annotation, so a result can
never make its reader import a module or build another class.
"""

import base64
import dataclasses
import json
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from datetime import datetime, time, timedelta
from enum import Enum
from functools import cached_property, partial
from itertools import accumulate
from typing import Any, NoReturn

from .._common.annotations import Classes, list_return_classes
from .._common.json import require_parsed
from .._common.missing import Missing
from .._common.schema import Schema
from .result_classes import build_dataclass, build_model, load_with_schema
from .result_writer import TEXT_TYPES, name_class

# The functions of this process's tasks, by the name of their topic and then by their own.
task_functions: dict[str, dict[str, object]] = {}

# Takes the reason why a value cannot be restored, and returns its placeholder.
Substitute = Callable[[str], object]

_ZONE = re.compile(r"[\w+-]+(/[\w+-]+)*")
_BUILDERS: dict[str, Callable[[Any], object]] = {
    "tuple": tuple,
    "namedtuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "dict": dict,
    "bytes": base64.b64decode,
    "bytearray": lambda text: bytearray(base64.b64decode(text)),
    "octets": bytearray,
    "seconds": lambda seconds: timedelta(seconds=seconds),
    "timedelta": lambda text: timedelta(microseconds=int(text.replace(".", ""))),
    **{name: parse for name, (_, parse) in TEXT_TYPES.items()},
}
_NOTES = ("unset", "attribute", "inexact")
_IS_OF_KIND: dict[str, Callable[[type], bool]] = {
    "enum": lambda kind: issubclass(kind, Enum),
    "mixed-enum": lambda kind: issubclass(kind, Enum),
    "namedtuple": lambda kind: issubclass(kind, tuple) and hasattr(kind, "_fields"),
    "dataclass": dataclasses.is_dataclass,
    "model": lambda kind: hasattr(kind, "__pydantic_validator__"),
}


def list_task_functions(topic: str) -> Collection[object]:
    return tuple(task_functions.get(topic, {}).values())


def _add_zone(value: Any, key: str) -> object:
    # This import reads the configuration of the system, which few programs need.
    from zoneinfo import ZoneInfo

    if not _ZONE.fullmatch(key):
        raise ValueError(f"{key!r} is not the name of a time zone")
    zone = ZoneInfo(key)
    if isinstance(value, time):
        return value.replace(tzinfo=zone)
    candidates: Iterable[datetime] = (value.replace(tzinfo=zone, fold=fold) for fold in (0, 1))
    fitting = next((each for each in candidates if each.utcoffset() == value.utcoffset()), None)
    return fitting or value.astimezone(zone)


def _refuse(reason: str) -> NoReturn:
    raise ValueError(f"The result is incomplete. {reason}")


class _Reader:
    def __init__(
        self,
        gaps: Mapping[str, list[int]],
        functions: Iterable[object],
        substitute: Substitute | None,
        schema: Schema | None = None,
    ) -> None:
        self._marks = {at: name.partition(":") for name, each in gaps.items() for at in accumulate(each)}
        self._functions = functions
        self._substitute = substitute
        self._annotation = schema.annotation if schema else None
        self._placeholders: list[object] = []
        self._found: dict[tuple[str, str], Any] = {}
        self._position = 0
        self._model_depth = 0
        # Counts the parts that may differ from their originals.
        self._losses = 0
        # The keys with such parts in the object that was restored last.
        self._inexact_keys: list[str | None] = []

    @cached_property
    def _classes(self) -> Classes:
        return list_return_classes(self._functions, self._annotation)

    def restore(self, form: Any) -> Any:
        notes = []
        while (mark := self._marks.get(self._position)) and mark[0] in _NOTES:
            notes.append((mark[0], mark[2]))
            self._position += 1
        self._position += 1
        count, losses = len(self._placeholders), self._losses
        name, _, detail = mark or ("", "", "")
        if name == "key":
            return self.restore(json.loads(form))
        self._model_depth += name == "model"
        value = self.restore(form) if name in ("enum", "mixed-enum", "model") else self._restore_parts(form)
        self._model_depth -= name == "model"
        if mark:
            is_whole = len(self._placeholders) == count
            # Hashing a placeholder would count as its use.
            if not is_whole and name in ("set", "frozenset", "dict"):
                return self._placeholders[-1]
            if name in ("model", "dataclass"):
                return self._build_instance(name, detail, form, value, notes, losses, is_whole)
            try:
                value = self._build(name, detail, value)
            except Exception as error:
                return self._give_up(name, detail, error)
        self._losses += ("inexact", "") in notes
        return value

    def _restore_parts(self, form: Any) -> Any:
        if isinstance(form, list):
            return [self.restore(each) for each in form]
        if not isinstance(form, dict):
            return form
        restored, is_complete, inexact = {}, True, []
        for text, each in form.items():
            count, losses = len(self._placeholders), self._losses
            key = self.restore(text)
            is_complete &= len(self._placeholders) == count
            restored[key if is_complete else text] = self.restore(each)
            # Validation must not replace a placeholder.
            if self._losses > losses and len(self._placeholders) == count:
                inexact.append(text)
        self._inexact_keys = inexact
        return restored if is_complete else self._placeholders[-1]

    def _build_instance(
        self,
        name: str,
        path: str,
        form: object,
        value: Any,
        notes: list[tuple[str, str]],
        losses: int,
        is_whole: bool,
    ) -> object:
        """Returns the instance, or its dictionary if the class is unknown or no longer fits the value."""
        instance: Any = None
        # Pydantic converts the fields of a dictionary, but accepts an instance of a dataclass as it is.
        needs_validation = self._annotation is not None or (self._model_depth and self._losses > losses)
        if not (name == "dataclass" and needs_validation) and (kind := self._find_class(name, path)):
            inexact: list[str | None] = [None] if self._losses > losses else []
            if inexact and type(value) is dict and self._inexact_keys:
                inexact = self._inexact_keys
            with suppress(Exception):
                if name == "dataclass":
                    instance = build_dataclass(kind, value)
                else:
                    instance = build_model(kind, form, value, inexact, is_whole)
        if instance is None:
            self._losses += 1
            return value
        for note, field in notes:
            if note == "unset":
                getattr(instance, "model_fields_set", set()).discard(field)
            elif note == "attribute" and hasattr(instance, "__dict__"):
                reason = (
                    f"The attribute {kind.__name__}.{field} was not stored, because it is not a field. "
                    "Declare it with field(init=False), or make it a property."
                )
                placeholder = (
                    self._substitute(reason) if self._substitute else Missing(partial(_refuse, reason))
                )
                vars(instance)[field] = placeholder
        return instance

    def _give_up(self, name: str, detail: str, error: Exception) -> object:
        kind = detail.rpartition(".")[2] if name in _IS_OF_KIND else name
        reason = f"Its {kind} cannot be restored ({type(error).__name__}: {error})."
        if name in ("set", "frozenset", "dict"):
            reason += " A return annotation must name each class in it."
        if self._substitute is None:
            raise ValueError(f"The result is invalid. {reason}") from error
        return self._replace(reason)

    def _replace(self, reason: str) -> object:
        assert self._substitute is not None
        self._placeholders.append(self._substitute(reason))
        return self._placeholders[-1]

    def _build(self, name: str, detail: str, value: Any) -> object:
        if name in _IS_OF_KIND and (kind := self._find_class(name, detail)):
            return kind(*value) if name == "namedtuple" else _find_member(kind, value)
        if name == "enum" and self._substitute:
            # Unlike that of a `StrEnum` or an `IntEnum`, the value of this member would not equal the member.
            enum = detail.rpartition(".")[2]
            return self._replace(
                f"It has a member of {enum}. Import that enum, or name it in the return annotation."
            )
        self._losses += name in _IS_OF_KIND
        if name not in _BUILDERS:
            return value
        built = _BUILDERS[name](value)
        return _add_zone(built, detail) if detail and name in ("datetime", "time") else built

    def _find_class(self, name: str, path: str) -> Any:
        if (name, path) not in self._found:
            self._found[name, path] = self._search_class(name, path)
        return self._found[name, path]

    def _search_class(self, name: str, path: str) -> Any:
        fitting = [each for each in self._classes if _IS_OF_KIND[name](each)]
        exact = [each for each in fitting if name_class(each) == path]
        # A deploy can move a class, and a script calls its own module `__main__`.
        matches = exact or [
            each for each in fitting if name_class(each).rpartition(".")[2] == path.rpartition(".")[2]
        ]
        if not matches and name in ("enum", "mixed-enum"):
            matches = [each for each in _list_enums(Enum) if name_class(each) == path]
        return matches[0] if len(matches) == 1 else None


def _list_enums(base: type[Enum]) -> set[type[Enum]]:
    """Returns the enums that the process has already defined, whose members exist without being built."""
    return {each for kind in base.__subclasses__() for each in (kind, *_list_enums(kind))}


def _find_member(kind: type[Enum], value: object) -> Enum:
    # A member of an enum that extends `str` can have a `value` other than its text.
    return next((each for each in kind if each == value), None) or kind(value)


def read_result(
    fields: Mapping[str, Any],
    schema: Schema | None = None,
    functions: Iterable[object] = (),
    substitute: Substitute | None = None,
) -> Any:
    """Returns the value of the `result` in a part of a response.

    The return annotations of `functions` name the classes to restore. Without `substitute`, a value that
    cannot be restored raises `ValueError`, and an unknown enum is read as its value.
    """
    types, form = fields.get("resultTypes"), require_parsed(fields.get("result"))
    if substitute and types is None and "droppedResult" in fields:
        return substitute(fields["droppedResult"]["reason"])
    gaps = types.get("python") if isinstance(types, dict) else None
    if not gaps:
        return form if schema is None else schema.load(form)
    if schema is None or schema.is_empty:
        return _Reader(gaps, functions, substitute).restore(form)
    try:
        restored = _Reader(gaps, functions, None, schema).restore(form)
    except ValueError:
        return schema.load(form)
    # The JSON of bytes, a duration or a list of pairs means something else to Pydantic.
    if gaps.keys() & {"bytes", "bytearray", "timedelta", "dict"}:
        return schema.validate(restored)
    return load_with_schema(schema, form, restored)
