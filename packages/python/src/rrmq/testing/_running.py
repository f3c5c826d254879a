"""Runs the job of a test, and its children, to the end."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from typing_extensions import Unpack

from .._consuming.middleware import Handler
from .._handlers.returned import resolve
from ._cluster import Cluster
from ._execution import Execution
from ._outcome import Outcome
from ._setup import RunOptions, create_cluster


def run_handler(handler: Handler, body: Any = None, **options: Unpack[RunOptions]) -> Outcome:
    """Runs a job in the calling thread until it is completed or dead.

    Raises `AssertionError` if the job can never end, for example because the test provides no signal or child
    for one of its waits. As in a new topic, a failing job gets 10 attempts.

    The handler can be an `async def` function or a mapping by job name. To pass extra arguments to an async
    handler, use `functools.partial` instead of a lambda. If other threads or tasks of the handler are working
    during a wait, they get up to five seconds before the wait is skipped.
    """
    __tracebackhide__ = True
    return run_cluster(create_cluster(handler, body, options))


def run_cluster(cluster: Cluster) -> Outcome:
    __tracebackhide__ = True
    with _own_loop() as loop:
        while job := cluster.receive():
            with Execution(cluster, job) as execution:
                if job.topic.is_async:
                    _check_no_running_loop()
                    loop.run_until_complete(execution.run_async())
                else:
                    execution.run()
            for hook in execution.hooks:
                if job.topic.is_async:
                    loop.run_until_complete(_call_async(hook))
                else:
                    hook()
    return cluster.describe()


async def run_handler_async(handler: Handler, body: Any = None, **options: Unpack[RunOptions]) -> Outcome:
    """Works like `run_handler`, but runs async handlers on the running event loop."""
    __tracebackhide__ = True
    cluster = create_cluster(handler, body, options)
    while job := cluster.receive():
        with Execution(cluster, job) as execution:
            if job.topic.is_async:
                await execution.run_async()
            else:
                execution.run()
        for hook in execution.hooks:
            await _call_async(hook)
    return cluster.describe()


async def _call_async(hook: Callable[[], object]) -> None:
    await resolve(hook(), "The hook")


def _check_no_running_loop() -> None:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError("An event loop is running. Use `await run_handler_async(...)` for an async handler.")


@contextmanager
def _own_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Provides one loop for all runs. Unlike `asyncio.run`, it leaves the thread's current loop in place."""
    loop = asyncio.new_event_loop()
    try:
        yield loop
    finally:
        if tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.wait(tasks))
        loop.close()
