"""Converts a call of a task to a named job and back."""

import json
from bisect import bisect_right
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from typing import Any

from django.utils.json import normalize_json

from ..._common.durations import parse_timestamp
from ..._common.json import Json
from ..._messages.codec import Message
from ..._tasks.calls import parse_body
from ..._tasks.options import resolve_options
from ._options import to_declaration
from ._registry import AnyTask

# The lowest Django priority of each of the priorities 1 to 9. Most applications use small numbers.
_PRIORITY_BOUNDS = (-50, -10, -1, 0, 1, 2, 6, 11, 51)


def round_trip(value: object) -> Any:
    """Returns a value as it is after its conversion to JSON, which Django specifies for tasks."""
    try:
        return json.loads(json.dumps(normalize_json(value), allow_nan=False))
    except TypeError as error:
        raise TypeError(f"A task's argument or return value is not JSON serializable. {error}") from None


def to_json_form(value: object, *, is_child: bool) -> object:
    """Returns the `form` for `encode_result`. Only a child or a flow step may return what Django refuses."""
    try:
        return round_trip(value)
    except (TypeError, ValueError):
        if not is_child:
            raise
    return ...


@dataclass(frozen=True)
class Call:
    task: AnyTask
    args: list[Any]
    kwargs: Json

    def to_message(self) -> Message[Json]:
        task = self.task
        body = {"args": self.args, "kwargs": self.kwargs, "priority": int(task.priority)}
        options = resolve_options(to_declaration(task), self.args, self.kwargs)
        if isinstance(run_after := task.run_after, timedelta):
            options["delay"] = run_after
        elif run_after is not None:
            body["run_after"] = run_after.isoformat()
            # Without USE_TZ, a naive time is in the process's time zone, which Django sets to TIME_ZONE.
            options |= {"delay": None, "deliver_at": run_after.astimezone(timezone.utc)}
        priority = bisect_right(_PRIORITY_BOUNDS, task.priority)
        return Message(body, name=task.module_path, priority=priority, **options)


def parse_call(task: AnyTask, body: object, alias: str, queue: str) -> Call:
    """Raises `ValueError` if the body is invalid."""
    fields = parse_body(body)
    run_after: datetime | None = parse_timestamp(fields["run_after"]) if "run_after" in fields else None
    priority = fields.get("priority", task.priority)
    # Django validates each copy of a task again.
    if (task.backend, task.queue_name, task.priority, task.run_after) != (alias, queue, priority, run_after):
        task = replace(task, backend=alias, queue_name=queue, priority=priority, run_after=run_after)
    return Call(task, fields["args"], fields["kwargs"])
