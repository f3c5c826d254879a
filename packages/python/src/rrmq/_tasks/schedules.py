"""Stores the schedules of periodic tasks when a worker starts."""

import os
import re
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from .._admin.schedules import Schedules, encode_schedule, to_schedule_options
from .._common.json import Json
from .._common.log import log
from .._consuming.consumer import Consumer
from .._errors import RrmqError
from .._messages.codec import Message
from .._platform.network import run_blocking
from .._transport.transport import Transport, api_path, is_temporary
from .calls import Declaration, check_arguments
from .options import shorten_id
from .periodic import list_periods

# The name of a schedule has two such parts, and at most 256 bytes. A longer part becomes its hash.
NAME_PART_BYTES_MAX = 125
# A schedule that has followed its task keeps its name. This attribute has the name that a new one would get.
SUCCESSOR_ATTRIBUTE = "rrmq-declared-as"
# Records that a periodic task owns the schedule, so that `rrmq export` omits it.
OWNED_ATTRIBUTE = "rrmq-periodic"

_TIMING = ("cron", "timeZone", "everyMs", "catchUp", "overlap")


class Schedulable(NamedTuple):
    task: Declaration
    to_message: Callable[[Sequence[Any], Mapping[str, Any]], Message[Json]]


class TopicSchedules:
    def __init__(self, sender: Transport, topic: str, find_function: Callable[[str], object]) -> None:
        """`find_function` returns the function that the worker runs for a job's name, if any."""
        self._sender = sender
        self._schedules = Schedules(sender)
        self._topic = topic
        self._find_function = find_function
        # Projects that share a cluster can have tasks of the same name, but not in the same topic.
        self._prefix = f"task:{shorten_id(topic, NAME_PART_BYTES_MAX)}:"

    def apply(self, tasks: Iterable[Schedulable], time_zone: str | None) -> None:
        """Stores the declared schedules, and reports those that seem to be left over.

        Without `time_zone`, the variable `TZ` is the default.
        """
        declared = {
            self._to_name(each.task.name, label): (each, label)
            for each in tasks
            for label in list_periods(each.task.function)
        }
        stored = {each.name: self._read(each.name) for each in self._schedules.list(self._topic)}
        left = {name: _get_attributes(each) for name, each in stored.items() if name not in declared}
        for name, (each, label) in declared.items():
            earlier = [old for old in left if self._is_predecessor(old, left[old], each.task, label)]
            # Under a new name, the schedule would lose its pause, and an old worker would add a second one.
            kept, *surplus = earlier if earlier and name not in stored else [name, *earlier]
            try:
                before = stored.get(kept) or self._read(kept)
                self._check_owner(kept, before, each.task)
                self._put(kept, each, label, time_zone, before)
                self._log_change(kept, before)
                for old in surplus:
                    self._remove_duplicate(old, kept, stored)
            except RrmqError as error:
                if is_temporary(error):
                    raise
                if error.code not in ("forbidden", "disk-full"):
                    raise ValueError(
                        f"The cluster refused the schedule of {each.task.name}. {error}"
                    ) from error
                # Another process may have stored the schedule, and the other tasks must run in any case.
                log.error("Cannot store the schedule %r of a periodic task. %s", kept, error)
            left = {old: attributes for old, attributes in left.items() if old not in earlier}
        for name, attributes in left.items():
            self._report_leftover(name, attributes.get("name"), is_readable=bool(stored[name]))

    def _to_name(self, task: str, label: str) -> str:
        return self._prefix + shorten_id(f"{task}:{label}".rstrip(":"), NAME_PART_BYTES_MAX)

    def _read(self, name: str) -> Json:
        try:
            return run_blocking(self._sender.get(api_path("schedules", name)))
        except RrmqError as error:
            if error.retryable:
                raise
            return {}  # Reading a schedule needs the scope `control`, which a worker may lack.

    def _is_predecessor(self, name: str, attributes: Json, task: Declaration, label: str) -> bool:
        """Returns whether a worker stored this schedule for the same task under another path."""
        path = attributes.get("name", "")
        if not name.startswith(self._prefix) or self._find_function(path) is not task.function:
            return False
        return self._to_name(path, label) in (name, attributes.get(SUCCESSOR_ATTRIBUTE))

    def _check_owner(self, name: str, schedule: Json, task: Declaration) -> None:
        """Raises if the schedule belongs to another task or service. A task's name can contain a colon."""
        if not schedule or schedule["message"].get("hidden"):
            return  # A token that cannot read a schedule cannot replace it either.
        attributes = _get_attributes(schedule)
        runs_task = self._find_function(attributes.get("name", "")) is task.function
        if schedule["topic"] != self._topic:
            is_own = runs_task and OWNED_ATTRIBUTE in attributes
        else:
            # A worker of the previous release does not know the new path of a task that has moved.
            is_own = runs_task or SUCCESSOR_ATTRIBUTE in attributes
        if not is_own:
            raise ValueError(
                f"Cannot store the schedule of {task.name}, because the schedule {name!r} in topic "
                f"{schedule['topic']!r} does not belong to this task. Give @periodic another name, "
                f"or run: rrmq schedule delete {shlex.quote(name)}"
            )

    def _put(
        self, name: str, schedulable: Schedulable, label: str, time_zone: str | None, before: Json
    ) -> None:
        # Only a conditional request can move a schedule from another topic.
        etag = before["etag"] if before and before["topic"] != self._topic else None
        task = schedulable.task
        given = list_periods(task.function)[label]
        timing = {key: value for key, value in given.items() if key != "name" and value is not None}
        args, kwargs = timing.pop("args", ()), timing.pop("kwargs", {})
        check_arguments(task, args, kwargs)
        call = schedulable.to_message(args, kwargs)
        options = to_schedule_options(call, timing)
        if "cron" in options and "time_zone" not in options:
            options["time_zone"] = time_zone or self._read_time_zone(name, etag)
        options["attributes"] = {**(options["attributes"] or {}), OWNED_ATTRIBUTE: "true"}
        if (successor := self._to_name(task.name, label)) != name:
            options["attributes"][SUCCESSOR_ATTRIBUTE] = successor
        self._send(name, Message(call.body, name=task.name), options, etag)

    def _send(self, name: str, body: object, options: Json, etag: str | None) -> None:
        definition = encode_schedule(self._topic, body, options)
        try:
            run_blocking(self._schedules._put(name, self._topic, definition, options.get("dry_run"), etag))
        except RrmqError as error:
            if error.code != "version-mismatch":
                raise
            # Another worker has probably moved the schedule first. If not, the cluster refuses this request.
            self._send(name, body, options, None)

    def _read_time_zone(self, name: str, etag: str | None) -> str | None:
        """Returns the zone in `TZ`, which can also hold a file's path or a POSIX rule."""
        zone = os.environ.get("TZ", "").removeprefix(":")
        if zone in ("", "UTC", "UTC0"):
            return None
        if re.fullmatch(r"[A-Za-z]+(/[\w+-]+)+", zone):
            return zone
        if os.path.isabs(zone):
            zone = os.path.realpath(zone).rpartition("/zoneinfo/")[2]
        try:
            # The worker's own system may have no time zone database.
            self._send(name, None, {"cron": "@daily", "time_zone": zone, "dry_run": True}, etag)
        except RrmqError as error:
            if error.retryable or error.code in ("forbidden", "disk-full"):
                raise
            text = "The schedule %r uses UTC, because TZ=%s does not name an IANA time zone. %s"
            log.warning(
                text, name, os.environ["TZ"], 'Pass a zone such as time_zone="Europe/Berlin" to @periodic.'
            )
            return None
        return zone

    def _log_change(self, name: str, before: Json) -> None:
        after = self._read(name)
        if not before:
            timing = ", ".join(f"{key} {after[key]!r}" for key in _TIMING if key in after)
            Consumer.observer.log_setup(f"Created the schedule {name!r} with {timing}.")
            return
        changes = [
            f"{key} from {before.get(key)!r} to {after.get(key)!r}"
            for key in ("topic", *_TIMING)
            if before.get(key) != after.get(key)
        ]
        if _get_job(before) != _get_job(after):
            # The arguments may be secret.
            changes.append("the name, arguments or options of its job")
        if changes:
            text = "Changed the schedule %r: %s. If this worker runs an old release, restart a new worker."
            log.warning(text, name, ", ".join(changes))

    def _remove_duplicate(self, name: str, kept: str, stored: Mapping[str, Json]) -> None:
        # If an operator has paused one of the two, the other must keep running.
        if not stored[kept].get("paused"):
            self._schedules.delete(name, missing_ok=True)
            log.warning("Deleted the schedule %r, because %r runs the same task.", name, kept)

    def _report_leftover(self, name: str, task: str | None, *, is_readable: bool) -> None:
        if name.startswith(self._prefix) and not is_readable:
            text = (
                "The schedule %r has the name of no task of this worker. Its task may have moved or be gone."
            )
            return log.warning(text, name)
        if name.startswith(self._prefix):
            problem = "no task of this worker declares it"
        elif task is not None and not self._find_function(task):
            problem = f"this worker has no task {task!r}"
        else:
            return
        text = "The schedule %r still runs, although %s. If no other release needs it, run: %s"
        log.warning(text, name, problem, f"rrmq schedule delete {shlex.quote(name)}")


def _get_attributes(schedule: Json) -> Json:
    attributes: Json = schedule.get("message", {}).get("attributes", {})
    return attributes


def _get_job(schedule: Json) -> Json:
    """Returns the part of a schedule's message that the task's declaration decides."""
    attributes = {name: each for name, each in _get_attributes(schedule).items() if name != OWNED_ATTRIBUTE}
    return {**schedule.get("message", {}), "attributes": attributes}
