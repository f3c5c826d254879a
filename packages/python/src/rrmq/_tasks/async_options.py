"""Adapts async middleware and hooks to the synchronous worker that runs tasks."""

import inspect
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from .._consuming.dead_hook import DeadJob
from .._consuming.options import Middleware, WorkerOptions
from .._consuming.sync_worker import Job
from .._handlers.returned import resolve
from .._messages.delivery import find_current_delivery
from .loops import TaskLoop, call_in_job_thread
from .running import cancel_on_interrupt


def _is_async(function: object) -> bool:
    return any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))


def _adapt_middleware(middleware: Middleware, loop: TaskLoop) -> Middleware:
    async def run(job: Job[Any], call_next: Callable[[], object]) -> object:
        async def call_next_async() -> object:
            # A synchronous task unwinds in its own way, which a cancellation must not replace.
            job._delivery.on_interrupt = None
            value = await call_in_job_thread(call_next)
            cancel_on_interrupt(job._delivery)
            return value

        cancel_on_interrupt(job._delivery)
        return await middleware(job, call_next_async)

    def adapted(job: Job[Any], call_next: Callable[[], object]) -> object:
        return loop.run(partial(run, job, call_next))

    adapted.__name__ = getattr(middleware, "__name__", type(middleware).__name__)
    return adapted


def call_hook(hook: Callable[..., object], loop: TaskLoop, job: object, *rest: object) -> object:
    """Calls a hook in this thread. If it returns an awaitable, that runs on the loop."""
    value = hook(job, *rest)

    async def finish() -> object:
        # Only `on_dead` has a job of its own, which can time out.
        if isinstance(job, DeadJob) and (delivery := find_current_delivery()):
            cancel_on_interrupt(delivery)
        return await resolve(value, "The hook")

    return loop.run(finish) if inspect.isawaitable(value) else value


def adapt_options(options: WorkerOptions, loop: TaskLoop) -> WorkerOptions:
    """Leaves invalid values in place for the worker to refuse."""
    adapted = options.copy()
    if isinstance(items := options.get("middleware"), Sequence) and any(map(_is_async, items)):
        adapted["middleware"] = [_adapt_middleware(each, loop) if _is_async(each) else each for each in items]
    for name in ("on_completed", "on_failed", "on_dead"):
        if callable(hook := options.get(name)):
            adapted[name] = partial(call_hook, hook, loop)
    return adapted
