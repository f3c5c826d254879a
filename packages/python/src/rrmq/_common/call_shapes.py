"""Explains calls in the form of Celery or another queue."""

import inspect
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from .log import log

# The default body of a job, which handlers receive as `None`.
NO_BODY: Any = None

PUBLISH_USAGE = 'publish(data, name="welcome", delay=60)'
START_USAGE = 'start(handler, concurrency=5) or start({"welcome": handler})'

BATCH_USAGE = "start_batch(handler, max_size=500, max_wait=1)"

_BATCHES = "batch batch_size by_key flush_every flush_interval max_size max_wait"
_RETRIES = "autoretry_for max_retries retries retry_limit"
_TIME_LIMITS = "expire_in job_timeout soft_time_limit time_limit timeout"
# Without the worker command, a handler that ignores `job_timeout` would run beside its own retries.
_TIME_ADVICE = (
    "Use job_timeout on the worker. A synchronous handler must check job.cancelled to stop, unless it runs "
    "under rrmq-worker."
)
_TASK_TIME_ADVICE = (
    "Use timeout. A synchronous task must check job.cancelled to stop, unless it runs under rrmq-worker."
)

# The names of other queues, an option that the method must have, and the advice. The first match applies.
_ADVICE = (
    ("batch batch_size flush_every", "max_size", "Use max_size."),
    ("flush_interval", "max_size", "Use max_wait."),
    ("middleware", "max_size", "Wrap the batch handler instead."),
    ("drain idle max_waiting step_policy strict_steps", "max_size", "Durable steps do not work in a batch."),
    (_BATCHES, "middleware", "For batches, use consume_batch or start_batch."),
    (_BATCHES, "retry_on", "For batches, use @topic.batch_task."),
    ("autoretry_for", "retry_on", "Use retry_on."),
    ("on_failure", "retry_on", "Use on_dead."),
    ("bind", "retry_on", "Read the job from the task, as in send_receipt.job."),
    (_TIME_LIMITS, "retry_on", _TASK_TIME_ADVICE),
    ("args data kwargs", "key", 'Pass the job\'s data as its body, such as {"user_id": 7}.'),
    (
        "job_id jobId task_id",
        "dedup_until",
        'Use dedup_id with dedup_until="finished". '
        "A dedup_id alone also drops new jobs after the first one has ended.",
    ),
    (_RETRIES, "max_failures", "Use max_failures and add 1, because it also counts the first attempt."),
    (
        f"{_RETRIES} max_failures max_crashes",
        "job_timeout",
        "Set max_failures, which also counts the first attempt, and max_crashes "
        "on the topic or on each message.",
    ),
    ("default_retry_delay retry_backoff retry_delay", "backoff_max", "Use backoff_initial and backoff_max."),
    ("countdown", "delay", "Use delay, in seconds."),
    ("eta", "deliver_at", "Use deliver_at."),
    ("expires", "ttl", "Use ttl, which is a duration."),
    ("result_expires result_ttl", "retention", "Use retention."),
    ("headers", "attributes", "Use attributes."),
    ("queue routing_key", "key", "Choose the queue with client.topic(name)."),
    (_TIME_LIMITS, "key", _TIME_ADVICE),
    (_TIME_LIMITS, "job_timeout", _TIME_ADVICE),
    ("rate_limit", "job_timeout", "Set rate on the topic. It applies to all workers together."),
    ("crontab schedule", "cron", "Use cron or every."),
    ("timezone tz", "time_zone", "Use time_zone."),
)


def check_options(options: Iterable[str], known: Mapping[str, object]) -> None:
    for name in options:
        if name not in known:
            rows = (
                f" {text}" for names, needed, text in _ADVICE if needed in known and name in names.split()
            )
            raise TypeError(f"Unknown option {name!r}.{next(rows, '')} The options are: {', '.join(known)}.")


def refuse_extra(extra: tuple[object, ...], usage: str) -> None:
    """Refuses surplus positional arguments, and shows the right call."""
    if extra:
        raise TypeError(f"The call has too many positional arguments. Write it as {usage}.")


def check_id(id: object, usage: str) -> str:
    """Returns a job's ID as a string. A store such as Redis returns it as bytes."""
    if not isinstance(id, str | bytes) or not id:
        raise TypeError(f"Expected a job's ID, as in {usage}, but got {id!r}.")
    return id if isinstance(id, str) else id.decode()


def read_signature(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Works like `inspect.signature`, but accepts annotations that only a type checker can resolve."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)
    return inspect.signature(function, follow_wrapped=follow_wrapped)


def _find_problem(function: object) -> str | None:
    # A decorator can supply arguments, so the function that it wraps does not count.
    if inspect.isfunction(function) and "__signature__" not in vars(function):
        try:
            read_signature(function, follow_wrapped=False).bind(None)
        except TypeError:
            return (
                f"A handler takes the job as its only argument, as in def {function.__name__}(job). "
                "Read the data from job.body."
            )
    return None


def check_takes_jobs(handler: object) -> None:
    if not callable(handler) or _find_problem(handler):
        raise TypeError(
            "A batch handler is one function that takes a list of jobs as its only argument, "
            f"as in def insert(jobs), but got {handler!r}."
        )


def check_takes_job(handler: object) -> None:
    """Refuses a worker if no job could call any of its functions, and warns if that is true of only some."""
    functions = (
        list(handler.values()) if isinstance(handler, Mapping) and not callable(handler) else [handler]
    )
    for function in functions:
        if isinstance(function, str):
            raise TypeError(f"Expected a function, as in {START_USAGE}, but got {function!r}.")
    problems = [problem for function in functions if (problem := _find_problem(function))]
    if problems and len(problems) == len(functions):
        raise TypeError(problems[0])
    if problems:
        log.warning("Jobs for %d of the worker's handlers will fail. %s", len(problems), problems[0])
