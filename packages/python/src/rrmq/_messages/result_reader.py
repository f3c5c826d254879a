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
from functools import cached_property
from itertools import accumulate
from typing import Any

from .._common.annotations import Classes, list_return_classes
from .._common.json import require_parsed
from .._common.schema import Schema, get_schema
from .result_classes import build_dataclass, load_with_schema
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
_NOTES = ("unset", "partial")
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
        # Pydantic converts the fields of a dictionary, but accepts an instance as it is.
        self._builds_models = self._builds_dataclasses = schema is None
        self._partial_count = 0

    @cached_property
    def _classes(self) -> Classes:
        return list_return_classes(self._functions, self._annotation)

    def restore(self, form: Any) -> Any:
        notes = []
        while (mark := self._marks.get(self._position)) and mark[0] in _NOTES:
            notes.append((mark[0], mark[2]))
            self._position += 1
        self._position += 1
        name, _, detail = mark or ("", "", "")
        is_partial = ("partial", "") in notes
        self._partial_count += is_partial
        if name == "key":
            return self.restore(json.loads(form))
        if name == "model":
            kind = self._find_class(name, detail) if self._builds_models and not is_partial else None
            return self._restore_model(kind, form, [field for note, field in notes if note == "unset"])
        count = len(self._placeholders)
        value = self.restore(form) if name in ("enum", "mixed-enum") else self._restore_parts(form)
        if not mark:
            return value
        # Hashing a placeholder would count as its use.
        if len(self._placeholders) > count and name in ("set", "frozenset", "dict"):
            return self._placeholders[-1]
        if name == "dataclass":
            if self._builds_dataclasses and not is_partial and (kind := self._find_class(name, detail)):
                with suppress(Exception):  # The class may no longer fit the value.
                    return build_dataclass(kind, value)
            return value
        try:
            return self._build(name, detail, value)
        except Exception as error:
            return self._give_up(name, detail, error)

    def _restore_parts(self, form: Any) -> Any:
        if isinstance(form, list):
            return [self.restore(each) for each in form]
        if not isinstance(form, dict):
            return form
        restored, is_complete = {}, True
        for text, each in form.items():
            count = len(self._placeholders)
            key = self.restore(text)
            is_complete &= len(self._placeholders) == count
            restored[key if is_complete else text] = self.restore(each)
        return restored if is_complete else self._placeholders[-1]

    def _restore_model(self, kind: Any, form: object, unset: list[str]) -> object:
        """Returns the validated model, or else its dictionary, in which the models are dictionaries too."""
        start, partial_count = self._position, self._partial_count
        if kind:
            with suppress(Exception):
                # Validation would use a placeholder, so an unknown enum is read as its value.
                values = self._restore_fields(form, None, builds_models=True)
                # Validation would invent what a partial object lacks.
                if self._partial_count == partial_count:
                    model = load_with_schema(get_schema(kind), form, values)
                    getattr(model, "model_fields_set", set()).difference_update(unset)
                    return model
        self._position = start
        return self._restore_fields(form, self._substitute, builds_models=False)

    def _restore_fields(self, form: object, substitute: Substitute | None, *, builds_models: bool) -> object:
        outer = self._substitute, self._builds_models, self._builds_dataclasses
        self._substitute, self._builds_models, self._builds_dataclasses = substitute, builds_models, False
        try:
            return self.restore(form)
        finally:
            self._substitute, self._builds_models, self._builds_dataclasses = outer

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
