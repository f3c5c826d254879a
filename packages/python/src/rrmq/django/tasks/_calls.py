"""Converts a call of a task to a named job and back."""

import json
from bisect import bisect_right
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from typing import Any

from django.utils.json import normalize_json

from ..._common.durations import parse_timestamp
from ..._common.json import Json, is_plain
from ..._common.schema import to_json
from ..._messages.codec import Message, encode_options, with_body
from ..._messages.result_writer import encode_result
from ..._messages.validation import check_message
from ..._tasks.calls import Declaration, parse_body
from ..._tasks.options import has_computed_options, resolve_options
from ._ids import DEDUP_ID_LENGTH_MAX
from ._options import to_declaration
from ._registry import AnyTask

# The lowest Django priority of each of the priorities 1 to 9. Most applications use small numbers.
_PRIORITY_BOUNDS = (-50, -10, -1, 0, 1, 2, 6, 11, 51)

_encode_strictly = json.JSONEncoder(allow_nan=False).encode

# For the name and the priority of a task: its declared options, and their encoded form.
_shared_options: dict[tuple[str, int], tuple[Json, bytes]] = {}


def round_trip(value: object) -> Any:
    """Returns a value as it is after its conversion to JSON, which Django specifies for tasks."""
    if type(value) is dict and not value:
        return {}
    value = list(value) if type(value) is tuple else value
    try:
        return json.loads(_encode_strictly(value if is_plain(value) else normalize_json(value)))
    except TypeError as error:
        raise TypeError(f"A task's argument or return value is not JSON serializable. {error}") from None


def _convert_refused(value: object) -> object:
    """Replaces the parts of a value that Django refuses with the JSON form that they have in a step.

    Raises `TypeError` or `ValueError` if a reader could not restore the value from that form.
    """
    if isinstance(value, str | bytes):
        return value
    if isinstance(value, list | tuple | bytearray):
        return list(map(_convert_refused, value))
    if isinstance(value, Mapping):
        if len(round_trip(dict.fromkeys(value))) == len(value):
            return {key: _convert_refused(each) for key, each in value.items()}
    elif to_json(form := json.loads(data := to_json(value))) == data:
        return form
    raise ValueError('JSON would merge keys such as 1 and "1".')


def to_json_form(value: object, *, is_lenient: bool) -> object:
    """Returns the `form` for `encode_result`. With `is_lenient`, it also takes what only a step can store."""
    try:
        return round_trip(value)
    except (TypeError, ValueError):
        if not is_lenient:
            raise
    with suppress(TypeError, ValueError):
        return round_trip(_convert_refused(value))
    return ...


def to_storable(value: object) -> object:
    """Returns a value that Django's own backends accept."""
    with suppress(TypeError, ValueError):
        normalize_json(value)
        return value
    return json.loads(encode_result(value, to_json_form(value, is_lenient=True)).data)


@dataclass
class Call:
    task: AnyTask
    args: list[Any]
    kwargs: Json

    def to_body(self) -> Json:
        return {"args": self.args, "kwargs": self.kwargs, "priority": int(self.task.priority)}

    def to_message(self) -> Message[Json]:
        task, body = self.task, self.to_body()
        options = resolve_options(to_declaration(task), self.args, self.kwargs, DEDUP_ID_LENGTH_MAX)
        if isinstance(run_after := task.run_after, timedelta):
            options["delay"] = run_after
        elif run_after is not None:
            body["run_after"] = run_after.isoformat()
            # Without USE_TZ, a naive time is in the process's time zone, which Django sets to TIME_ZONE.
            options |= {"delay": None, "deliver_at": run_after.astimezone(timezone.utc)}
        priority = bisect_right(_PRIORITY_BOUNDS, task.priority)
        return Message(body, name=task.module_path, priority=priority, **options)


def find_shared_options(task: AnyTask, declaration: Declaration) -> bytes | None:
    """Returns the encoded and validated options of a task's calls, unless they can differ between calls."""
    if task.run_after is not None or has_computed_options(declaration):
        return None
    key = declaration.name, task.priority
    declared, encoded = _shared_options.get(key, (None, b""))
    if declared != declaration.options:
        encoded = encode_options(Call(task, [], {}).to_message().options)
        check_message(with_body(encoded, b"null"))
        _shared_options[key] = declaration.options, encoded
    return encoded


def parse_call(task: AnyTask, body: object, alias: str, queue: str) -> Call:
    """Raises `ValueError` if the body is invalid."""
    fields = parse_body(body)
    run_after: datetime | None = parse_timestamp(fields["run_after"]) if "run_after" in fields else None
    priority = fields.get("priority", task.priority)
    # Django validates each copy of a task again.
    if (task.backend, task.queue_name, task.priority, task.run_after) != (alias, queue, priority, run_after):
        task = replace(task, backend=alias, queue_name=queue, priority=priority, run_after=run_after)
    return Call(task, fields["args"], fields["kwargs"])
