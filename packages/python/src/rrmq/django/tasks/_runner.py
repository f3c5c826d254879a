"""Runs the task of one job, and sends Django's signals."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import datetime, timezone
from functools import partial
from inspect import iscoroutinefunction
from typing import Any
from urllib.parse import unquote

from asgiref.sync import async_to_sync
from django.tasks import TaskResultStatus
from django.tasks.exceptions import InvalidTask
from django.tasks.signals import task_finished, task_started

from ..._common.contract import JSON_DEPTH_MAX, LARGE_RESULT_BYTES_MAX
from ..._common.json import check_depth
from ..._common.log import log
from ..._consuming.async_worker import AsyncJob
from ..._consuming.job import BaseJob
from ..._consuming.sync_worker import Job
from ..._errors import Reject, RetryLater, RrmqError, Snooze
from ..._handlers.failures import flatten
from ..._messages.codec import encode_value
from ..._steps.caller import Suspended
from ..._sync import Topic
from ._calls import Call, parse_call, round_trip
from ._context import JobContext
from ._registry import AnyTask, find_task
from ._results import (
    FAILED,
    RUNNING,
    SUCCESSFUL,
    UNKNOWN_WORKER,
    AnyResult,
    create_result,
    describe_attempt,
    parse_failure,
    read_enqueued_at,
    to_result,
    update,
)

# An unknown task returns soon at first, because a newer worker may already be running.
SNOOZE_SECONDS_MIN = 1
SNOOZE_SECONDS_MAX = 30


class Runner:
    """The handler of one queue."""

    def __init__(self, sender: type, alias: str, queue: str, topic: Topic, unknown_seconds: float) -> None:
        self._sender = sender
        self._alias = alias
        self._queue = queue
        self._topic = topic
        self._unknown_seconds = unknown_seconds

    def __call__(self, job: Job[Any]) -> object:
        now = datetime.now(timezone.utc)
        worker = unquote(self._topic._transport.worker_header["RRMQ-Worker"])
        job._describe = partial(describe_attempt, worker, now)
        task = self._find_task(job, now)
        try:
            call = parse_call(task, job.body, self._alias, self._queue)
        except (ValueError, InvalidTask) as error:
            raise Reject(f"The job is not a valid call of {job.name}.") from error
        result = self._load_result(job, call)
        result.worker_ids[-1] = worker
        update(result, status=RUNNING, last_attempted_at=now)
        update(result, started_at=result.started_at or now)
        return self._run(job, call, result)

    def _find_task(self, job: Job[Any], now: datetime) -> AnyTask:
        if job.name is None:
            raise Reject("The job has no name, so it is not a task.")
        if task := find_task(job.name):
            return task
        text = f"This worker has no task {job.name!r}. Declare it in, or import it from, an app's tasks.py."
        age = (now - job.published_at).total_seconds()
        if age >= self._unknown_seconds:
            raise LookupError(text)
        log.warning("Job %s in %r waits for a worker with newer code. %s", job.id, job.topic, text)
        raise Snooze(min(max(age / 4, SNOOZE_SECONDS_MIN), SNOOZE_SECONDS_MAX))

    def _load_result(self, job: Job[Any], call: Call) -> AnyResult:
        """Returns a result whose last worker ID stands for this attempt."""
        fields = job._delivery.fields
        if fields.get("deliveries", 1) > 1:
            # The earlier errors are not worth an attempt, which may be the task's only one.
            with suppress(RrmqError):
                if (message := self._topic.message(job.id)).state == "leased":
                    return to_result(call, message)
        result = create_result(call, job.original_id, read_enqueued_at(fields))
        update(result, worker_ids=[UNKNOWN_WORKER] * (job.attempt + job.crashes))
        return result

    def _run(self, job: Job[Any], call: Call, result: AnyResult) -> object:
        # An async task replaces the job, whose steps decide whether a failure is final.
        current: BaseJob[Any] = job

        def invoke(given: BaseJob[Any]) -> Any:
            nonlocal current
            current = given
            context = [JobContext(task_result=result, job=given)] if call.task.takes_context else []
            return call.task.func(*context, *call.args, **call.kwargs)

        try:
            task_started.send(self._sender, task_result=result)
            is_async = iscoroutinefunction(call.task.func)
            value = _to_return_value(_call_async(job, invoke) if is_async else invoke(job))
        except BaseException as error:
            if _is_final(current, error):
                result.errors.append(parse_failure(job._describe(error))[1])
                self._finish(job, result, FAILED)
            raise
        update(result, _return_value=value)
        self._finish(job, result, SUCCESSFUL)
        return value

    def _finish(self, job: Job[Any], result: AnyResult, status: TaskResultStatus) -> None:
        # The outcome of a handler that has lost its job does not count.
        if not job._delivery.is_interrupted:
            update(result, status=status, finished_at=datetime.now(timezone.utc))
            # A receiver must not fail a task whose work is done.
            task_finished.send_robust(self._sender, task_result=result)


def _is_final(job: BaseJob[Any], error: BaseException) -> bool:
    decider = next((each for each in flatten(error) if isinstance(each, Snooze | Reject | RetryLater)), error)
    if isinstance(decider, Snooze | Suspended):
        return False
    return isinstance(decider, Reject) or job.is_last_attempt


def _to_return_value(value: object) -> object:
    try:
        value = round_trip(value)
        check_depth(encode_value(value, LARGE_RESULT_BYTES_MAX), JSON_DEPTH_MAX)
    except (TypeError, ValueError, RecursionError) as error:
        # A retry would repeat the task's work, only to fail in the same way.
        raise Reject("The task has finished, but its return value cannot be stored.") from error
    return value


def _call_async(job: Job[Any], invoke: Callable[[AsyncJob[Any]], Awaitable[object]]) -> object:
    """Runs an async task on its own event loop. Its queries use this thread and its database connections."""
    delivery, errors = job._delivery, list[BaseException]()

    async def run() -> object:
        twin: AsyncJob[Any] = AsyncJob(job._host, delivery)
        twin._describe, twin._follow_ups = job._describe, job._follow_ups
        task, loop = asyncio.current_task(), asyncio.get_running_loop()
        assert task is not None

        def cancel() -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(task.cancel)

        delivery.on_interrupt = cancel
        value, error = None, None
        try:
            value = await invoke(twin)
        except BaseException as raised:
            # `SystemExit` would stop the loop before the steps are recorded.
            error = raised
        if twin._caller:
            error = await twin._durable().close(error)
        if error is not None:
            errors.append(error)
        return value

    value = async_to_sync(run)()
    if errors:
        raise errors.pop()
    return value
