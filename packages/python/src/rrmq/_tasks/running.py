"""Finds and runs the function of a job. A name comes from a message, so it never causes an import."""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from datetime import datetime, timezone
from functools import partial
from inspect import getattr_static
from threading import current_thread, main_thread
from typing import Any, TypeVar

from .._common.durations import parse_timestamp
from .._common.log import log
from .._consuming.async_worker import AsyncJob
from .._consuming.job import BaseJob
from .._consuming.sync_worker import Job
from .._errors import Reject, RrmqError, Snooze
from .._messages.delivery import Delivery
from .._messages.handler_call import Signal
from .._steps.transactions import find_transaction
from .._transport.transport import is_temporary
from .loops import post
from .mismatches import find_mismatch

T = TypeVar("T")

# A rolling deploy has this long to start a worker that knows a new task.
UNKNOWN_TASK_SECONDS = 900
UNKNOWN_TASK_TEXT = "This worker has no task"
# An unknown task returns soon at first, because a newer worker may already be running.
SNOOZE_SECONDS_MIN = 1
SNOOZE_SECONDS_MAX = 30


def find_attribute(name: str) -> object:
    """Returns what a loaded module has under a dotted name, which may be a task that has moved."""
    module, _, attribute = name.rpartition(".")
    return getattr_static(sys.modules.get(module), attribute, None)


def snooze_during_deploy(delivery: Delivery, seconds: float, warning: str) -> None:
    """Leaves a job to a worker with other code, until the job is `seconds` old."""
    age = (datetime.now(timezone.utc) - parse_timestamp(delivery.fields["publishedAt"])).total_seconds()
    # The clock of the cluster may be ahead.
    if max(age, 0) < seconds:
        log.warning("%s", warning)
        raise Snooze(min(max(age / 4, SNOOZE_SECONDS_MIN), SNOOZE_SECONDS_MAX))


def require_task(job: BaseJob[Any], find: Callable[[str], T | None], seconds: float, place: str) -> T:
    """Returns the job's task. An unknown task waits for a newer worker until it is `seconds` old."""
    if job.name is None:
        raise Reject("The job has no name, so it is not a task.")
    if task := find(job.name):
        return task
    text = f"{UNKNOWN_TASK_TEXT} {job.name!r}. Declare it in, or import it from, {place}."
    warning = f"Job {job.id} in {job.topic!r} waits for a worker with newer code. {text}"
    snooze_during_deploy(job._delivery, seconds, warning)
    raise LookupError(text)


def snooze_unfit_call(job: BaseJob[Any], seconds: float, mismatch: str) -> None:
    """Leaves a call to a worker whose task has the parameters and the classes that its arguments need."""
    text = f"Job {job.id} in {job.topic!r} waits for a worker whose task {job.name!r} accepts its arguments."
    snooze_during_deploy(job._delivery, seconds, f"{text} The difference is: {mismatch}")


def call_task(
    job: BaseJob[Any],
    seconds: float,
    function: Callable[..., T],
    args: Sequence[Any],
    kwargs: Mapping[str, Any],
) -> T:
    """Calls a task's function. A call that does not fit its parameters waits until it is `seconds` old."""
    try:
        return function(*args, **kwargs)
    except TypeError:
        if mismatch := find_mismatch(function, args, kwargs):
            snooze_unfit_call(job, seconds, mismatch)
        raise


def outlast_outage(prepare: Callable[[], T]) -> T:
    """Repeats a worker's setup during an outage, which a running worker outlasts too."""
    while True:
        try:
            return prepare()
        except RrmqError as error:
            if not is_temporary(error):
                raise
            log.warning("Cannot check the topics of the tasks, and will keep trying: %s", error)
            time.sleep(1)


def cancel_on_interrupt(signal: Signal) -> None:
    """Makes an interruption of the job or the batch cancel the calling task."""
    task = asyncio.current_task()
    assert task is not None
    signal.on_interrupt = partial(post, task.get_loop(), partial(signal.cancel_task, task))
    if signal.reveal_interruption():
        raise asyncio.CancelledError


def call_async(
    job: Job[Any],
    invoke: Callable[[AsyncJob[Any]], Awaitable[object]],
    run_on_loop: Callable[[Callable[[], Coroutine[Any, Any, object]]], object],
) -> object:
    """Runs an async task for a thread's job. `run_on_loop` must block until its function has returned."""
    delivery = job._delivery
    delivery.thread_transaction = find_transaction(delivery)
    # A traceback refers to these frames, so they hand the outcome on without keeping it.
    values: list[object] = []
    errors: list[BaseException] = []

    async def run() -> None:
        twin: AsyncJob[Any] = AsyncJob(job._host, delivery)
        twin._describe, twin._follow_ups = job._describe, job._follow_ups
        value, error = None, None
        try:
            cancel_on_interrupt(delivery)
            value = await invoke(twin)
        except GeneratorExit:
            raise
        except BaseException as raised:
            # `SystemExit` would stop the loop before the steps are recorded.
            error = raised
        if twin._caller:
            verdict = await twin._durable().close(error)
            # The thread's own job has made none of these calls.
            delivery.may_return = True
            # As with a regular function, the middleware sees the task's own exception.
            job._verdict = (error, verdict) if error is not None and verdict is not None else None
            del verdict
        if isinstance(error, KeyboardInterrupt) and current_thread() is main_thread():
            raise error
        if error is None:
            values.append(value)
        else:
            errors.append(error)
        del value, error

    run_on_loop(run)
    if errors:
        raise errors.pop()
    return values.pop()
