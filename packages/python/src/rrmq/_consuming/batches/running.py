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
from ..._handlers.settlements import Settlement
from ..._messages.delivery import Delivery, current_delivery
from ..._platform.loop import await_on, block_on
from ..._steps.host import StepHost
from ..consumer import Consumer
from ..context import isolate
from ..job import current_consumer
from ..middleware import call_handler, call_handler_async
from ..options import Middleware
from .job import AsyncBatchJob, BaseBatchJob, BatchJob
from .ordering import OrderedOutcomes
from .results import check_returned, to_shared_failure
from .slots import Batch

Jobs = list[BaseBatchJob[Any]]


@contextmanager
def _running(host: StepHost[Consumer], batch: Delivery, kind: type[BaseBatchJob[Any]]) -> Iterator[Jobs]:
    """Yields the jobs that may reach the handler."""
    consumer = host.consumer
    starting = [each for each in batch.jobs if not each.is_interrupted]
    consumer.observer.note_batch(starting, is_ordered=_find_order(batch) is not None)
    for each in starting:
        consumer.observer.note_started(consumer, each, is_new=True)
    with isolate(), observing_batch(starting, consumer.codec.name):
        current_consumer.set(consumer)
        current_delivery.set(batch)
        jobs = [kind(host, each) for each in starting]
        for job in jobs:
            try:
                job._load_body()
            except Exception as error:
                job._settle_error(error)
        release_behind_break(consumer, batch)
        yield [job for job in jobs if job._is_open]


def _find_order(batch: Delivery) -> OrderedOutcomes | None:
    return batch.order if isinstance(batch, Batch) else None


def release_behind_break(consumer: Consumer, batch: Delivery) -> None:
    """Keeps the later jobs of a key from the handler if an earlier one has dropped out and runs again."""
    if order := _find_order(batch):
        for each in order.list_behind_break():
            consumer.decide(Settlement(each, "release"))


def _settle_rest(batch: Delivery, jobs: Jobs, error: BaseException | None) -> None:
    if batch.is_interrupted and not batch.may_ack_late:
        # The handler may have returned without doing its work.
        for each in batch.jobs:
            each.interrupt()
    elif error is None:
        for job in jobs:
            job._settle(None, None)
    else:
        _fail_rest(batch, jobs, error if len(jobs) == 1 else to_shared_failure(error))


def _fail_rest(batch: Delivery, jobs: Jobs, error: BaseException) -> None:
    first = jobs[0]
    unsettled = [job for job in jobs if job._is_open]
    if (order := _find_order(batch)) and not isinstance(error, UnfinishedWork):
        failing = order.find_failing()
        unsettled = [job for job in unsettled if job._delivery is failing]
    is_failure = not isinstance(error, Snooze)
    if is_failure and len(unsettled) > 1:
        deliveries = [job._delivery for job in unsettled]
        report_batch_failure(deliveries, first.topic, error, is_final=is_rejection(error, None))
        reason = describe(error)
        for job in unsettled:
            job._describe = lambda _: reason
    elif is_failure and not (unsettled or any(job._delivery.is_interrupted for job in jobs)):
        text = f"The batch of job {first.id} in {first.topic!r} failed after its outcome was decided."
        log_safely(text, error)
    for job in unsettled:
        job._settle_error(error)


def handle_batch(
    host: StepHost[Consumer], handler: Any, batch: Delivery, middleware: Sequence[Middleware]
) -> None:
    """Runs one batch in the calling thread. Only a framework's `middleware` can surround a batch."""
    if host.consumer.needs_announcement(batch):
        block_on(host.consumer.announce(batch))
    with _running(host, batch, BatchJob) as jobs:
        if not jobs:
            return
        try:
            # The handler gets a copy of the list, which it may change.
            call_handler(middleware, lambda _: check_returned(handler(jobs.copy()), jobs), jobs[0])
        except BaseException as error:
            _settle_rest(batch, jobs, error)
        else:
            _settle_rest(batch, jobs, None)


async def handle_batch_async(
    host: StepHost[Consumer],
    handler: Any,
    batch: Delivery,
    middleware: Sequence[Middleware],
    is_loop_ending: Callable[[], bool],
) -> None:
    """Runs one batch in the calling task."""

    async def call(_: object) -> None:
        check_returned(await finish(handler(jobs.copy())), jobs)

    if host.consumer.needs_announcement(batch):
        await await_on(host.consumer.announce(batch))
    with _running(host, batch, AsyncBatchJob) as jobs:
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
                batch.is_interrupted |= is_loop_ending()
            _settle_rest(batch, jobs, error)
        else:
            _settle_rest(batch, jobs, None)


async def finish(value: object) -> object:
    """Awaits a value, and any awaitable that it returns, such as that of `asyncio.gather`."""
    while inspect.isawaitable(value):
        awaited, value = value, await value
        # Some connections are awaitable and return themselves.
        if value is awaited:
            return None
    return value
