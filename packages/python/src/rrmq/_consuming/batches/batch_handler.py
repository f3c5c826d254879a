"""Calls a batch handler with the valid jobs of a batch, and settles the jobs that it leaves."""

import asyncio
import inspect
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ..._common.log import log_safely
from ..._errors import Snooze
from ..._handlers.failures import describe, is_rejection
from ..._handlers.reports import observing_batch, report_batch_failure
from ..._handlers.returned import UnfinishedWork
from ..._messages.delivery import current_call
from ..._platform.loop import await_on, block_on
from ..._platform.service_stop import service_stop
from ..._steps.host import StepHost
from ..consumer import Consumer
from ..context import isolate
from ..handler_run import HandlerRun
from ..job import current_consumer
from ..middleware import call_handler, call_handler_async
from ..options import Middleware
from .batch_results import check_returned, to_shared_failure
from .job import AsyncBatchJob, BaseBatchJob, BatchJob

Jobs = list[BaseBatchJob[Any]]


@contextmanager
def _running(host: StepHost[Consumer], run: HandlerRun, kind: type[BaseBatchJob[Any]]) -> Iterator[Jobs]:
    """Yields the jobs that may reach the handler."""
    consumer = host.consumer
    starting = [each for each in run.deliveries if not each.interruption]
    consumer.observer.note_batch(starting, is_ordered=run.order is not None)
    for each in starting:
        consumer.observer.note_started(consumer, each, run.limit, is_new=True)
    with isolate(), observing_batch(starting, consumer.codec.name):
        current_consumer.set(consumer)
        current_call.set(run)
        jobs = [kind(host, each) for each in starting]
        for job in jobs:
            try:
                job._load_body()
            except Exception as error:
                job._settle_error(error)
        run.release_behind_break()
        yield [job for job in jobs if job._is_open]


def _settle_rest(run: HandlerRun, jobs: Jobs, error: BaseException | None) -> None:
    if run.signal.interruption == "final":
        # The handler may have returned without doing its work.
        for each in run.deliveries:
            each.interrupt()
    elif error is None:
        for job in jobs:
            job._settle(None, None)
    else:
        _fail_rest(run, jobs, error if len(jobs) == 1 else to_shared_failure(error))


def _fail_rest(run: HandlerRun, jobs: Jobs, error: BaseException) -> None:
    first = jobs[0]
    unsettled = [job for job in jobs if job._is_open]
    if run.order and not isinstance(error, UnfinishedWork):
        failing = run.order.find_failing()
        unsettled = [job for job in unsettled if job._delivery is failing]
    is_failure = not isinstance(error, Snooze)
    if is_failure and len(unsettled) > 1 and not service_stop.has_hit_subprocess:
        deliveries = [job._delivery for job in unsettled]
        report_batch_failure(deliveries, first.topic, error, is_final=is_rejection(error, None))
        reason = describe(error)
        for job in unsettled:
            job._describe = lambda _: reason
    elif is_failure and not (unsettled or any(job._delivery.interruption for job in jobs)):
        text = f"The batch of job {first.id} in {first.topic!r} failed after its outcome was decided."
        log_safely(text, error)
    for job in unsettled:
        job._settle_error(error)


def handle_batch(
    host: StepHost[Consumer], handler: Any, run: HandlerRun, middleware: Sequence[Middleware]
) -> None:
    """Runs one batch in the calling thread. Only a framework's `middleware` can surround a batch."""
    if run.needs_announcement():
        block_on(run.announce())
    with _running(host, run, BatchJob) as jobs:
        if not jobs:
            return
        try:
            # The handler gets a copy of the list, which it may change.
            call_handler(middleware, lambda _: check_returned(handler(jobs.copy()), jobs), jobs[0])
        except BaseException as error:
            _settle_rest(run, jobs, error)
        else:
            _settle_rest(run, jobs, None)


async def handle_batch_async(
    host: StepHost[Consumer],
    handler: Any,
    run: HandlerRun,
    middleware: Sequence[Middleware],
    is_loop_ending: Callable[[], bool],
) -> None:
    """Runs one batch in the calling task."""

    async def call(_: object) -> None:
        check_returned(await finish(handler(jobs.copy())), jobs)

    if run.needs_announcement():
        await await_on(run.announce())
    with _running(host, run, AsyncBatchJob) as jobs:
        if not jobs:
            return
        try:
            await call_handler_async(middleware, call, jobs[0])
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt | GeneratorExit):
                raise
            if isinstance(error, asyncio.CancelledError):
                # If the loop is shutting down, the jobs are released instead of failed.
                await asyncio.sleep(0)
                if is_loop_ending() and not run.signal.interruption:
                    run.signal.interruption = "final"
            _settle_rest(run, jobs, error)
        else:
            _settle_rest(run, jobs, None)


async def finish(value: object) -> object:
    """Awaits a value, and any awaitable that it returns, such as that of `asyncio.gather`."""
    while inspect.isawaitable(value):
        awaited, value = value, await value
        # Some connections are awaitable and return themselves.
        if value is awaited:
            return None
    return value
