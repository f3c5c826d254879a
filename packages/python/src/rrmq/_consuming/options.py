"""The options of a worker."""

from collections.abc import Callable, Sequence
from typing import Any, TypedDict

from .._common.durations import Duration
from .._steps.policy import StepPolicy

# Takes the job and `call_next`. Their types depend on the kind of worker.
Middleware = Callable[[Any, Callable[[], Any]], Any]


class WorkerOptions(TypedDict, total=False):
    concurrency: int
    lease: Duration | None
    job_timeout: Duration | None
    shutdown_timeout: Duration | None
    step_policy: StepPolicy | None
    strict_steps: bool
    idle: Duration | None
    drain: Duration | None
    max_waiting: int
    middleware: Sequence[Middleware] | None
    on_completed: Callable[[Any, Any], object] | None
    on_failed: Callable[[Any, BaseException], object] | None
    on_dead: Callable[[Any], object] | None
