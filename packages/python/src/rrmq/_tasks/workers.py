"""Starts the workers for the tasks that `topic.task` has declared."""

import os
from collections.abc import Iterable
from functools import partial
from typing import Any, cast

from typing_extensions import Unpack

from .._admin.topics import create_if_missing, encode_settings
from .._consuming.options import WorkerOptions
from .._consuming.sync_worker import Worker
from .._messages.codec import TopicCodec
from .._platform.network import run_blocking
from .._publishing.producer import BaseTopic
from .calls import TOPIC_DEFAULTS
from .loops import TaskLoop, find_running_loop
from .runner import Runner, find_task
from .running import outlast_outage
from .schedules import Schedulable, TopicSchedules
from .task import declared, interceptors


def _prepare(topic: BaseTopic[Any, Any]) -> None:
    sender = topic._transport.to_blocking()
    tasks = [Schedulable(each._declaration, each._to_message) for each in declared[topic.name].values()]

    def find_function(name: str) -> object:
        return getattr(find_task(topic.name, name), "func", None)

    try:
        run_blocking(create_if_missing(sender, topic.name, encode_settings(TOPIC_DEFAULTS)))
        TopicSchedules(sender, topic.name, find_function).apply(tasks, None)
    finally:
        run_blocking(sender.network.close())


def _start(topic: BaseTopic[Any, Any], options: WorkerOptions) -> Worker:
    # The topic's schemas do not describe the calls of tasks.
    plain: BaseTopic = BaseTopic(topic._transport, topic._sender, TopicCodec(topic.name))
    runner = Runner(topic.name, TaskLoop(find_running_loop()), options)
    return Worker(plain, runner.handle, runner.options)


def start_tasks(topics: Iterable[str] = (), **options: Unpack[WorkerOptions]) -> list[Worker]:
    """Starts one worker for each of `topics`, or for every topic with a task in the imported modules.

    It first creates the missing topics, and stores the schedules of the periodic tasks.

    Async tasks, middleware and hooks run on the event loop that is running now. If there is none, or once it
    has closed, they share a loop in a background thread. Regular functions run in the worker's threads.
    All middleware gets a synchronous `Job`, so leave durable calls to the task.

    On the event loop, stop a worker with `await asyncio.to_thread(worker.stop)`, or close its asyncio client.
    A call that blocks the loop cannot wait for async tasks, so it releases their jobs.
    """
    names = sorted({topics} if isinstance(topics, str) else set(topics) or declared)
    if not names:
        raise LookupError("No imported module declares a task. Decorate a function with @topic.task.")
    if unknown := set(names) - declared.keys():
        raise LookupError(f"No imported module declares a task in the topic {min(unknown)!r}.")
    handles = [[*declared[name].values()][-1]._topic for name in names]
    interceptor = interceptors[-1]
    if interceptor is None:
        for topic in handles:
            outlast_outage(partial(_prepare, topic))
    workers = []
    for topic in handles:
        workers.append(interceptor.start(topic, options) if interceptor else _start(topic, options))
        cast(Any, topic)._workers[workers[-1]] = os.getpid()
    return workers
