"""Reports how each attempt ends to the log, and to Sentry and OpenTelemetry if the application uses them."""

import logging
import sys
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from contextvars import Context, copy_context
from time import monotonic
from typing import Any

from .._common.log import get_logger, guarding, log
from .._common.tracing import end_span, is_tracing, start_processing
from .._errors import RetryLater
from .._messages.delivery import Delivery, find_current_delivery

# Gets a line for each attempt that does not end with an error in `log`.
job_log = get_logger("rrmq.jobs")


def _find_sentry() -> Any:
    """Returns the integration from `rrmq.sentry`, if the application has enabled it."""
    module = sys.modules.get("rrmq.sentry")
    return getattr(module, "_find_integration", lambda: None)()


def tag_events(delivery: Delivery, topic: str) -> None:
    """Makes the Sentry events of the calling context describe a job."""
    if sentry := _find_sentry():
        with guarding("Sentry"):
            sentry._describe_job(delivery, topic)


@guarding("Sentry")
def capture(error: BaseException, **details: object) -> None:
    if sentry := _find_sentry():
        sentry._capture(error, **details)


def describe_job(id: str, name: str | None, topic: str) -> str:
    return f"{id} in {topic!r}" if name is None else f"{id} named {name!r} in {topic!r}"


def identify(delivery: Delivery, topic: str) -> str:
    return describe_job(delivery.id, delivery.name, topic)


class _Observer:
    """It surrounds every handler, where a generator would cost a measurable share of a short job."""

    def __init__(self, delivery: Delivery, topic: str) -> None:
        self._delivery = delivery
        self._topic = topic

    def __enter__(self) -> None:
        tag_events(self._delivery, self._topic)
        _start_attempt(self._delivery, self._topic)

    def __exit__(self, *_: object) -> None:
        _end_attempt(self._delivery, self._topic)


def observing(delivery: Delivery, topic: str) -> AbstractContextManager[None]:
    """Surrounds an attempt. The caller must have a context of its own."""
    return _Observer(delivery, topic)


@contextmanager
def observing_batch(deliveries: Sequence[Delivery], topic: str) -> Iterator[None]:
    """Surrounds the attempts of a batch. Several jobs belong to several traces, so no span is active."""
    if len(deliveries) == 1:
        with observing(deliveries[0], topic):
            yield
        return
    for delivery in deliveries:
        copy_context().run(_start_attempt, delivery, topic)
    try:
        yield
    finally:
        for delivery in deliveries:
            _end_attempt(delivery, topic)


def _start_attempt(delivery: Delivery, topic: str) -> None:
    if is_tracing():
        with guarding("Tracing"):
            delivery.span = start_processing(topic, delivery.id, delivery.fields.get("attributes") or {})
    # This precedes `current_call.set`, so that no reference cycle keeps the body in memory.
    delivery.context = copy_context()


def _end_attempt(delivery: Delivery, topic: str) -> None:
    report_end(delivery, topic, "was interrupted or suspended")
    if delivery.span:
        end_span(delivery.span)


def report_end(delivery: Delivery, topic: str, outcome: str) -> None:
    """Logs the end of an attempt that has not failed."""
    if delivery.reported:
        return
    delivery.reported = "end"
    if job_log.isEnabledFor(logging.DEBUG):
        seconds = monotonic() - delivery.started_at
        with guarding("Logging"):
            job_log.debug("Job %s %s after %.3f s.", identify(delivery, topic), outcome, seconds)


def report_failure(delivery: Delivery, topic: str, error: BaseException, *, is_final: bool = False) -> None:
    """Reports a failed attempt once. Any thread may call it."""
    if delivery.reported == "failure":
        return
    delivery.reported = "failure"
    if delivery.job is not None:
        delivery.error = error
    is_dead = is_final or delivery.is_last_attempt
    if find_current_delivery() is delivery:
        # Sentry 2 remembers the exception in this context, and then drops later events for it.
        _report_failure(delivery, topic, error, is_dead)
    else:
        # A timeout, for example, is found on the background loop, outside of the job's scopes and span.
        (delivery.context or Context()).copy().run(_report_failure, delivery, topic, error, is_dead)


def report_stopped(delivery: Delivery, topic: str, error: BaseException) -> None:
    """Reports an error that counts as a crash instead of as a failure."""
    delivery.reported = "failure"
    with guarding("Logging"):
        log.warning(
            "Job %s failed while its service was stopping.", identify(delivery, topic), exc_info=error
        )


def report_batch_failure(
    deliveries: Sequence[Delivery], topic: str, error: BaseException, *, is_final: bool
) -> None:
    """Reports the error of several jobs with one traceback."""
    if not deliveries:
        return
    first, *others = deliveries
    report_failure(first, topic, error, is_final=is_final)
    for delivery in others:
        delivery.reported = "failure"
        if delivery.job is not None:
            delivery.error = error
        if delivery.span:
            end_span(delivery.span, error)
    dead_count = sum(is_final or each.is_last_attempt for each in others)
    if others and (dead_count or not isinstance(error, RetryLater)):
        with guarding("Logging"):
            text = "%d other jobs failed in the batch of job %s, and %d of them become dead letters."
            log.warning(text, len(others), identify(first, topic), dead_count)


@guarding("Logging")
def _report_failure(delivery: Delivery, topic: str, error: BaseException, is_dead: bool) -> None:
    is_planned = isinstance(error, RetryLater) and not is_dead
    # Sentry drops the second event of an exception, which its logging integration would create.
    capture(error, level="warning" if is_planned else "error", tags={"rrmq.job.dead": str(is_dead).lower()})
    about = (identify(delivery, topic), delivery.current_attempt)
    if is_planned:
        job_log.debug("Job %s failed on attempt %d, and is retried later: %s", *about, error)
    elif is_dead:
        log.error("Job %s failed on attempt %d, and becomes a dead letter.", *about, exc_info=error)
    else:
        log.error("Job %s failed on attempt %d.", *about, exc_info=error)
    if delivery.span:
        end_span(delivery.span, error)


@guarding("Logging")
def report_step_failure(
    delivery: Delivery, topic: str, step: str, attempt: int, error: Exception, *, is_error: bool
) -> None:
    """Reports a failed attempt of a step function, as an error or as a warning."""
    if is_error:
        capture(error, level="error", tags={"rrmq.job.dead": "false"})
    level, text = (
        logging.ERROR if is_error else logging.WARNING,
        "Step %r of job %s in %r failed on attempt %d.",
    )
    log.log(level, text, step, delivery.id, topic, attempt, exc_info=error)
