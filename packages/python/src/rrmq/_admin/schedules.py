"""Manages schedules. The cluster publishes a schedule's message once at each run time."""

import builtins
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta, tzinfo
from typing import Any, Literal

from typing_extensions import Never, Unpack

from .._common.call_shapes import check_options, refuse_extra
from .._common.durations import Duration, to_ms, to_timestamp
from .._common.json import Json
from .._errors import RrmqError
from .._messages.codec import Fields, Message, RepeatableOptions, encode, to_request, with_field
from .._platform.loop import await_on
from .._platform.network import run_blocking
from .._publishing.producer import TopicRef, to_codec
from .._publishing.task_ref import TaskRef
from .._transport.transport import Transport, api_path

PUT_USAGE = 'put(name, topic, body, cron="0 9 * * *")'


class ScheduleOptions(RepeatableOptions, total=False):
    """Set exactly one of `cron`, `every` and `at`. The inherited options apply to the message."""

    cron: str | None
    time_zone: str | tzinfo | None
    every: Duration | None
    at: datetime | None
    catch_up: bool | None
    overlap: Literal["allow", "skip"] | None
    dry_run: bool | None
    args: Sequence[Any]
    """With `kwargs`, the arguments of a task that is passed in place of the topic."""
    kwargs: Mapping[str, Any]


@dataclass(frozen=True)
class Schedule:
    name: str
    topic: str
    cron: str | None
    time_zone: str | None
    every: timedelta | None
    at: datetime | None
    catch_up: bool
    overlap: Literal["allow", "skip"]
    paused: bool
    next_at: datetime | None
    """The time of the next run, or `None` if the schedule is paused or has no more runs."""


_FIELDS: Fields = {
    "cron": ("cron", None),
    "time_zone": ("timeZone", str),
    "every": ("everyMs", to_ms),
    "at": ("at", lambda moment: to_timestamp(moment, "at")),
    "catch_up": ("catchUp", None),
    "overlap": ("overlap", None),
}
_TOPIC_OPTIONS = {
    name: each for name, each in ScheduleOptions.__annotations__.items() if name not in ("args", "kwargs")
}


def _parse_time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text.replace("Z", "+00:00")) if text else None


def _parse_schedule(fields: Json) -> Schedule:
    return Schedule(
        name=fields["name"],
        topic=fields["topic"],
        cron=fields.get("cron"),
        time_zone=fields.get("timeZone"),
        every=timedelta(milliseconds=fields["everyMs"]) if "everyMs" in fields else None,
        at=_parse_time(fields.get("at")),
        catch_up=fields["catchUp"],
        overlap=fields.get("overlap", "allow"),
        paused=fields["paused"],
        next_at=_parse_time(fields["nextAt"]),
    )


def _to_path(name: str, *segments: str) -> str:
    if not isinstance(name, str) or not name:
        raise ValueError(f"A schedule name must be a non-empty string, but it is {name!r}.")
    return api_path("schedules", name, *segments)


def to_schedule_options(call: Message[Any], timing: Mapping[str, Any]) -> Json:
    """Returns the options with which `put` repeats a task's call. A unique call skips overlapping runs."""
    overlap = timing.get("overlap") or (None if call.options.get("dedup_id") is None else "skip")
    repeatable = {name: call.options.get(name) for name in RepeatableOptions.__annotations__}
    return {**timing, **repeatable, "overlap": overlap}


def _encode_task_schedule(task: TaskRef[...], body: object, options: Json) -> bytes:
    args = options.pop("args", ())
    if body is not None or not isinstance(args, list | tuple):
        raise TypeError("Pass the arguments of a task as in put(name, task, args=[42], every=60).")
    own = {name: options[name] for name in RepeatableOptions.__annotations__ if options.get(name) is not None}
    call = task.using(**own)._to_call(args, options.pop("kwargs", {}))
    message = Message(call.body, name=call.options["name"])
    return encode_schedule(task._topic.name, message, to_schedule_options(call, options))


def encode_schedule(topic: TopicRef | TaskRef[...], body: object, options: Mapping[str, object]) -> bytes:
    if isinstance(topic, TaskRef):
        return _encode_task_schedule(topic, body, dict(options))
    check_options(options, _TOPIC_OPTIONS)
    if sum(options.get(name) is not None for name in ("cron", "every", "at")) != 1:
        raise TypeError(f"A schedule needs exactly one of the options cron, every and at, as in {PUT_USAGE}.")
    codec = to_codec(topic)
    timing = to_request({name: options.get(name) for name in _FIELDS}, _FIELDS)
    message = codec.encode(body, {name: options.get(name) for name in RepeatableOptions.__annotations__})
    return with_field(encode({"topic": codec.name, **timing}), b"message", message)


class BaseSchedules:
    """The logic that `Schedules` and `AsyncSchedules` share."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    async def _put(
        self, name: str, topic: object, definition: bytes, dry_run: bool | None, etag: str | None = None
    ) -> Schedule:
        path = _to_path(name) + ("?dryRun=true" if dry_run else "")
        if isinstance(topic, TaskRef) and not dry_run:
            await topic._create_topic(self._transport)
        headers = {"If-Match": etag} if etag else {}
        response = await self._transport.request(path, definition, method="PUT", headers=headers)
        return _parse_schedule(response.json())

    async def _get(self, name: str) -> Schedule:
        return _parse_schedule(await self._transport.get(_to_path(name)))

    async def _list(self, topic: TopicRef | None) -> list[Schedule]:
        query = {} if topic is None else {"topic": to_codec(topic).name}
        pages = await self._transport.get_pages(api_path("schedules"), **query)
        return [_parse_schedule(each) for page in pages for each in page["schedules"]]

    async def _change(self, name: str, action: Literal["pause", "resume"]) -> Schedule:
        return _parse_schedule((await self._transport.request(_to_path(name, action), method="POST")).json())

    async def _run(self, name: str) -> str:
        return str((await self._transport.request(_to_path(name, "run"), method="POST")).json()["id"])

    async def _delete(self, name: str, missing_ok: bool) -> None:
        try:
            await self._transport.request(_to_path(name), method="DELETE")
        except RrmqError as error:
            if error.code != "unknown-schedule" or not missing_ok:
                raise


class Schedules(BaseSchedules):
    """Available as `client.schedules`."""

    def put(
        self,
        name: str,
        topic: TopicRef | TaskRef[...],
        body: object = None,
        *extra: Never,
        **options: Unpack[ScheduleOptions],
    ) -> Schedule:
        """Creates or replaces a schedule. It is idempotent, so every process can call it when it starts.

        A paused schedule stays paused, and the next run time changes only if the timing does. If the
        name belongs to a schedule of another topic, the call raises `RrmqError` with the code
        "schedule-exists".

        In place of a topic and a body, you can pass a task with `args` or `kwargs`. The schedule then has the
        task's options, and a missing topic is created.
        """
        refuse_extra(extra, PUT_USAGE)
        definition = encode_schedule(topic, body, options)
        return run_blocking(self._put(name, topic, definition, options.get("dry_run")))

    def get(self, name: str) -> Schedule:
        """Returns a schedule, or raises `RrmqError` with the code "unknown-schedule"."""
        return run_blocking(self._get(name))

    def list(self, topic: TopicRef | None = None) -> builtins.list[Schedule]:
        """Returns all schedules, or those that publish to `topic`, in name order."""
        return run_blocking(self._list(topic))

    def pause(self, name: str) -> Schedule:
        """Skips the schedule's runs until `resume` is called."""
        return run_blocking(self._change(name, "pause"))

    def resume(self, name: str) -> Schedule:
        """Resumes a paused schedule, starting with its next future run time."""
        return run_blocking(self._change(name, "resume"))

    def run(self, name: str) -> str:
        """Publishes the schedule's message now, even if the schedule is paused. Returns the message's ID."""
        return run_blocking(self._run(name))

    def delete(self, name: str, *, missing_ok: bool = False) -> None:
        """Deletes a schedule, and keeps the messages that it has published."""
        run_blocking(self._delete(name, missing_ok))


class AsyncSchedules(BaseSchedules):
    """Available as `client.schedules`."""

    async def put(
        self,
        name: str,
        topic: TopicRef | TaskRef[...],
        body: object = None,
        *extra: Never,
        **options: Unpack[ScheduleOptions],
    ) -> Schedule:
        """Creates or replaces a schedule. It is idempotent, so every process can call it when it starts."""
        refuse_extra(extra, PUT_USAGE)
        definition = encode_schedule(topic, body, options)
        return await await_on(self._put(name, topic, definition, options.get("dry_run")))

    async def get(self, name: str) -> Schedule:
        """Returns a schedule, or raises `RrmqError` with the code "unknown-schedule"."""
        return await await_on(self._get(name))

    async def list(self, topic: TopicRef | None = None) -> builtins.list[Schedule]:
        """Returns all schedules, or those that publish to `topic`, in name order."""
        return await await_on(self._list(topic))

    async def pause(self, name: str) -> Schedule:
        """Skips the schedule's runs until `resume` is called."""
        return await await_on(self._change(name, "pause"))

    async def resume(self, name: str) -> Schedule:
        """Resumes a paused schedule, starting with its next future run time."""
        return await await_on(self._change(name, "resume"))

    async def run(self, name: str) -> str:
        """Publishes the schedule's message now, even if the schedule is paused. Returns the message's ID."""
        return await await_on(self._run(name))

    async def delete(self, name: str, *, missing_ok: bool = False) -> None:
        """Deletes a schedule, and keeps the messages that it has published."""
        await await_on(self._delete(name, missing_ok))
