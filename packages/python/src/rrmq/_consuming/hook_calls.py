"""Calls the hooks `on_completed` and `on_failed` beside the handlers, so that no slot waits for an ack."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import Context
from dataclasses import replace
from functools import partial
from typing import Any

from .._common.log import log, log_safely
from .._handlers.reports import capture, identify, tag_events
from .._handlers.returned import require_finished, resolve
from .._messages.delivery import NO_RUN, current_call
from .._messages.handler_call import HandlerCall
from .._platform.process import ending_forks
from .._platform.threads import SimpleQueue
from .consumer import Consumer
from .context import isolate
from .job import BaseJob, current_consumer
from .middleware import ASYNC_HOST_MIDDLEWARE, HOST_MIDDLEWARE
from .options import WorkerOptions

Hook = Callable[[Any, Any], object]


def combine_hooks(options: WorkerOptions) -> Hook | None:
    """Returns one hook for both outcomes. A result is never an exception, because returning one raises it."""
    on_completed, on_failed = options.get("on_completed"), options.get("on_failed")
    if on_completed and on_failed:
        return lambda job, end: (on_failed if isinstance(end, BaseException) else on_completed)(job, end)
    return on_completed or on_failed


def _name_hook(outcome: object) -> str:
    return f"The hook {'on_failed' if isinstance(outcome, BaseException) else 'on_completed'}"


@contextmanager
def _running(job: BaseJob[Any], outcome: object) -> Iterator[None]:
    consumer = job._consumer
    # The observer tracks this copy apart from the handler, which may not have left its slot yet.
    delivery = replace(job._delivery, error=None, run=NO_RUN)
    consumer.observer.note_started(consumer, delivery, None, is_new=False)
    with isolate():
        tag_events(delivery, job.topic)
        current_consumer.set(consumer)
        current_call.set(HandlerCall([delivery], delivery))
        try:
            with ending_forks():
                yield
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt | GeneratorExit):
                raise
            capture(error)
            effect = "changes nothing" if isinstance(outcome, BaseException) else "stays completed"
            log.exception(
                "%s failed for job %s, which %s.", _name_hook(outcome), identify(delivery, job.topic), effect
            )
        finally:
            consumer.observer.note_ended(delivery)


def _call(hook: Hook, job: BaseJob[Any], result: object) -> None:
    call: Callable[[], object] = partial(hook, job, result)
    for item in reversed(HOST_MIDDLEWARE):
        call = partial(item, job, call)
    with _running(job, result):
        require_finished(call(), _name_hook(result))


async def _call_async(hook: Hook, job: BaseJob[Any], result: object) -> None:
    async def call_hook() -> object:
        return await resolve(hook(job, result), _name_hook(result))

    call: Callable[[], Any] = call_hook
    for item in reversed(ASYNC_HOST_MIDDLEWARE):
        call = partial(item, job, call)
    with _running(job, result):
        await call()


class HookThreads:
    """Runs each call in a thread. The threads stay, and with them their database connections."""

    def __init__(self, hook: Hook, context: Context) -> None:
        self._hook = hook
        self._context = context
        self._calls: SimpleQueue[tuple[BaseJob[Any], object] | None] = SimpleQueue()
        self._threads = 0

    def start(self, job: BaseJob[Any], result: object) -> None:
        consumer = job._consumer
        self._calls.put((job, result))
        if self._threads < consumer.hooks.running:
            threading.Thread(target=self._work, name=f"rrmq-hook-{self._threads}", daemon=True).start()
            self._threads += 1
            consumer.done.add_done_callback(lambda _: self._calls.put(None))

    def _work(self) -> None:
        while call := self._calls.get():
            try:
                self._context.copy().run(_call, self._hook, *call)
            except BaseException as error:
                log_safely(f"{_name_hook(call[1])} failed for job {call[0].id}.", error)
            finally:
                call[0]._consumer.hooks.note_ended()
                del call  # An idle thread must not keep the last exception.


class HookTasks:
    """Runs each call in a task. `schedule` passes a callback to the worker's event loop."""

    def __init__(self, hook: Hook, schedule: Callable[[Callable[[], object]], None]) -> None:
        self._hook = hook
        self._schedule = schedule
        self._tasks: dict[asyncio.Task[None], Consumer] = {}

    def start(self, job: BaseJob[Any], result: object) -> None:
        self._schedule(partial(self._create_task, job, result))

    def _create_task(self, job: BaseJob[Any], result: object) -> None:
        task = asyncio.create_task(_call_async(self._hook, job, result))
        self._tasks[task] = job._consumer
        task.add_done_callback(lambda _: self._tasks.pop(task).hooks.note_ended())
