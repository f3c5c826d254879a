"""Describes a job as a `TaskResult`."""

import pickle
import re
from datetime import datetime
from typing import Any, NamedTuple, TypeAlias

from django.conf import settings
from django.tasks import TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.utils import timezone

from ..._common.contract import FAILURE_REASON_BYTES_MAX
from ..._common.durations import parse_timestamp, to_timestamp
from ..._common.json import Json, require_parsed
from ..._errors import Reject, RetryLater
from ..._handlers.failures import describe
from ..._handlers.tracebacks import shorten
from ..._messages.codec import encode
from ..._messages.stored import StoredMessage
from ._calls import Call

AnyResult: TypeAlias = "TaskResult[..., Any]"

READY, RUNNING, FAILED, SUCCESSFUL = map(TaskResultStatus, ("READY", "RUNNING", "FAILED", "SUCCESSFUL"))

# The cluster records only the worker that completes a job.
UNKNOWN_WORKER = "unknown"
# The class of a failure without an exception, such as a crash or an expiry.
FALLBACK_CLASS = "rrmq.JobFailed"
# The cluster cuts earlier reasons to 512 bytes, and the line after the title must survive that.
TITLE_BYTES_MAX = 200

_DEFAULT_REASONS = {
    "lease-expired": "The worker crashed or lost its lease.",
    "nack": "The attempt failed.",
    "rejected": "The task was rejected.",
}
_ATTEMPT = re.compile(r"\n    at worker (.*), which started at (\S+) and raised (\S+)\n")
# A title never contains a line like the one above, so an exception's message cannot forge it.
_TITLE_END = re.compile(r"\n(?:Caused by: |Traceback \(|  \+ Exception Group |    at )")
_HEADING = re.compile(
    r"\n(?:(?P<first>Traceback \(most recent call last\):)|During handling of the above|The above exception)"
)


class _Attempt(NamedTuple):
    worker: str = UNKNOWN_WORKER
    started_at: datetime | None = None


# Changes a frozen result, as Django's own backends do.
set_field = object.__setattr__


def to_local(moment: datetime) -> datetime:
    return moment if settings.USE_TZ else timezone.make_naive(moment, timezone.get_default_timezone())


def update(result: AnyResult, **values: object) -> None:
    for name, value in values.items():
        set_field(result, name, to_local(value) if isinstance(value, datetime) else value)


def read_enqueued_at(fields: Json) -> datetime:
    return parse_timestamp(fields.get("originalPublishedAt") or fields["publishedAt"])


def create_result(call: Call, id: str, enqueued_at: datetime | None) -> AnyResult:
    result: AnyResult = TaskResult(
        task=call.task,
        id=id,
        status=READY,
        enqueued_at=enqueued_at and to_local(enqueued_at),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=[],
        kwargs={},
        backend=call.task.backend,
        errors=[],
        worker_ids=[],
    )
    # The arguments are already JSON values. Django's way to copy them would take a quarter of a job's time.
    args, kwargs = pickle.loads(pickle.dumps((call.args, call.kwargs)))
    set_field(result, "args", args)
    set_field(result, "kwargs", kwargs)
    return result


def describe_attempt(worker: str, started_at: datetime, error: BaseException) -> str:
    """Returns a failure reason with one more line, for the details that the cluster does not record."""
    kind = type(error.__cause__ or error if isinstance(error, Reject | RetryLater) else error)
    # The line has the form of a stack frame, which the cluster ignores when it groups dead letters.
    line = (
        f"\n    at worker {worker}, which started at {to_timestamp(started_at)} "
        f"and raised {kind.__module__}.{kind.__qualname__}\n"
    )
    text = describe(error, FAILURE_REASON_BYTES_MAX - len(encode(line)))
    title = shorten(_TITLE_END.split(text, maxsplit=1)[0], TITLE_BYTES_MAX)
    return title + line + text[len(title) :].removeprefix("\n")


def parse_failure(reason: str) -> tuple[_Attempt, TaskError]:
    if not (match := _ATTEMPT.search(reason)):
        return _Attempt(), TaskError(exception_class_path=FALLBACK_CLASS, traceback=reason)
    worker, started_at, path = match.groups()
    text = f"{reason[: match.start()]}\n{reason[match.end() :]}"
    # A complete traceback ends with the exception's message, so it needs no title. The title stays if the
    # first error has no ordinary heading, because it is a group or was never raised.
    heading = _HEADING.search(text)
    start = heading.start() + 1 if heading and heading["first"] and text.endswith("\n") else 0
    error = TaskError(exception_class_path=path, traceback=text[start:])
    return _Attempt(worker, parse_timestamp(started_at)), error


def _get_status(message: StoredMessage[Any, Any]) -> TaskResultStatus:
    if message.state == "completed":
        return SUCCESSFUL
    if message.state == "dead":
        return FAILED
    # A task that waits in a durable call is in the middle of its attempt.
    is_running = message.state == "leased" or (message.state == "waiting" and message.deliveries > 0)
    return RUNNING if is_running else READY


def to_result(call: Call, id: str, message: StoredMessage[Any, Any]) -> AnyResult:
    enqueued_at, status = read_enqueued_at(message._fields), _get_status(message)
    failures = [parse_failure(each.reason or _DEFAULT_REASONS[each.kind]) for each in message.history]
    errors = [error for _, error in failures]
    if message.reason and message.reason not in (each.reason for each in message.history):
        errors.append(parse_failure(message.reason)[1])

    # The history lacks the oldest failures, and an operator can reject a job that has never run.
    forgotten = message.failures + message.crashes - sum(each.kind != "rejected" for each in message.history)
    attempts = ([_Attempt()] * forgotten + [attempt for attempt, _ in failures])[: message.deliveries]
    if status in (RUNNING, SUCCESSFUL):
        attempts.append(_Attempt(message.worker or UNKNOWN_WORKER, message.started_at))
    # An attempt with durable steps records only the start of its last run.
    is_first_known = bool(attempts and attempts[0].started_at) and "ownFlow" not in message._fields
    if attempts and not is_first_known and (first := message._fields.get("firstDeliveredAt")):
        attempts[0] = attempts[0]._replace(started_at=parse_timestamp(first))

    # The clocks of the workers differ from the cluster's, but the times must stay in order.
    end = message.finished_at
    known = [each.started_at for each in attempts if each.started_at]
    starts = sorted(max(min(each, end or each), enqueued_at) for each in known)
    result = create_result(call, id, enqueued_at)
    update(
        result,
        status=status,
        started_at=starts[0] if starts else None,
        last_attempted_at=starts[-1] if starts else None,
        finished_at=end,
        errors=errors,
        worker_ids=[each.worker for each in attempts],
        # Django specifies JSON for this value.
        _return_value=require_parsed(message._fields.get("result")),
    )
    return result
