"""The iterators of `topic.watch`. Statuses are parsed in the caller's thread or task."""

from collections.abc import AsyncGenerator, Generator
from contextlib import aclosing, closing
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypedDict

from .._common.call_shapes import check_options
from .._common.durations import Duration
from .._common.failure_details import FailureDetails, read_details
from .._common.json import Json, parse_response, require_parsed
from .._messages.codec import Result, TopicCodec
from .._messages.result_reader import list_task_functions, read_result
from .._messages.stored import ChildCounts, State, describe_death, parse_child_counts
from .._publishing.local_jobs import find_local_job, refuse_local_job
from .._publishing.producer import FINAL_STATES
from .._transport.transport import Transport
from .status_stream import StatusStream
from .stream_reader import StreamReader


@dataclass(frozen=True, kw_only=True)
class JobStatus(Generic[Result]):
    """The state, progress and steps of a watched job."""

    id: str
    """The ID that `publish` returned."""
    topic: str
    """The topic that holds the job now."""
    state: State | Literal["removed"]
    """The state "removed" means that the job was canceled or discarded before it completed."""
    failures: int
    reason: str | None
    """Why the job is dead or removed."""
    failure: FailureDetails | None
    """The reason, split into a message that you can show to a user and a stack trace."""
    progress: Any
    """The latest value that the handler passed to `job.progress`."""
    children: ChildCounts | None
    """The counts of the job's children, or `None` if it has not called any."""
    steps: list[dict[str, Any]]
    """The durable steps, as `topic.steps` returns them, but without their results."""
    result: Result | None
    """The result of a completed job, with the types that `wait_for` would return."""
    dropped_result: str | None
    """Why the worker could not store the result of a completed job."""
    truncated: bool
    """Whether the steps exceed 1 MiB. Their reasons are then shortened, and the last steps may be missing."""
    partial: bool
    """Whether the job is gone, and the cluster knows only how it ended, but not its result or its steps."""

    @property
    def is_finished(self) -> bool:
        """Whether this is the last status, because the job is completed, dead or removed."""
        return self.state in (*FINAL_STATES, "removed")


class WatchOptions(TypedDict, total=False):
    """Options of `topic.watch`."""

    steps: bool
    """With `False`, each status has an empty list of steps, which makes a job with many cheap to watch."""
    timeout: Duration | None
    """The time after which the loop raises `RrmqError`. Without it, the loop outlasts any outage."""


class StatusReader:
    def __init__(self, transport: Transport, codec: TopicCodec, id: str, options: WatchOptions) -> None:
        check_options(options, WatchOptions.__annotations__)
        with_steps = options.get("steps", True)
        if not isinstance(with_steps, bool):
            raise TypeError(f"steps must be True or False, but it is {with_steps!r}.")
        subject = f'The watch of job {id} in topic "{codec.name}"'
        self._reader = StreamReader(transport, codec.name, id, options.get("timeout"), subject)
        self._stream = StatusStream(codec.name, id, with_steps=with_steps)
        self._codec = codec
        self._local = _describe_local_job(codec.name, id, with_steps=with_steps)
        self._last = b""

    def read(self) -> Generator[JobStatus[Any], None, None]:
        if self._local:
            yield _parse_status(self._local, self._codec)
            return
        with closing(self._reader.read(self._stream)) as wakeups:
            for _ in wakeups:
                if status := self._take():
                    yield status
                    if status.is_finished:
                        return

    async def read_async(self) -> AsyncGenerator[JobStatus[Any], None]:
        if self._local:
            yield _parse_status(self._local, self._codec)
            return
        async with aclosing(self._reader.read_async(self._stream)) as wakeups:
            async for _ in wakeups:
                if status := self._take():
                    yield status
                    if status.is_finished:
                        return

    def _take(self) -> JobStatus[Any] | None:
        """Returns the newest status, unless the caller already has it."""
        data, previous = self._stream.take()
        if data == self._last:
            return None
        self._last = data
        fields = parse_response(data)
        if fields.get("partial") and previous:
            known = parse_response(previous)
            fields = {**known, **fields, "failures": known["failures"]}
        return _parse_status(fields, self._codec)


def _describe_local_job(topic: str, id: str, *, with_steps: bool) -> Json | None:
    """Returns the only status of a job that `eager` has run, in the form of the HTTP API."""
    if not (local := find_local_job(topic, id)):
        return None
    fields = local.describe()
    if fields["state"] not in FINAL_STATES:
        refuse_local_job(topic, id, "watch()", "Watch it after eager() has run it")
    reason = describe_death(fields) if fields["state"] == "dead" else None
    return {**fields, "topic": topic, "reason": reason, "steps": local.list_steps() if with_steps else []}


def _parse_status(fields: Json, codec: TopicCodec) -> JobStatus[Any]:
    has_result = "result" in fields
    reason = fields.get("reason")
    return JobStatus(
        id=fields["id"],
        topic=fields["topic"],
        state=fields["state"],
        failures=fields["failures"],
        reason=reason,
        failure=None if reason is None else read_details(fields.get("failure"), reason),
        progress=require_parsed(fields.get("progress")),
        children=parse_child_counts(fields),
        steps=fields["steps"],
        result=read_result(fields, codec.result, list_task_functions(codec.name)) if has_result else None,
        # A node of release 0.2.0 can send a meaningless `droppedResult` beside a result.
        dropped_result=None if has_result else fields.get("droppedResult", {}).get("reason"),
        truncated=fields.get("truncated", False),
        partial=fields.get("partial", False),
    )
