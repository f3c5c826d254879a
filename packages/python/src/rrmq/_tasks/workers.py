"""Runs the tasks that `topic.task` has declared."""

import inspect
import os
from collections.abc import Iterable
from functools import partial
from typing import Any, cast

from typing_extensions import Unpack

from .._admin.topics import create_if_missing, encode_settings
from .._consuming.async_worker import AsyncJob
from .._consuming.options import WorkerOptions
from .._consuming.sync_worker import Job, Worker
from .._errors import Reject
from .._messages.codec import TopicCodec
from .._platform.network import run_blocking
from .._publishing.producer import BaseTopic
from .arguments import load_arguments
from .async_options import adapt_options
from .calls import TOPIC_DEFAULTS, parse_body
from .loops import TaskLoop, find_running_loop
from .origins import FUNCTION_ATTRIBUTE, NAMING_ADVICE
from .running import UNKNOWN_TASK_SECONDS, call_async, find_attribute, outlast_outage, require_task
from .schedules import Schedulable, TopicSchedules
from .task import BaseTask, current_job, declared


def _find_task(topic: str, name: str) -> BaseTask[..., Any] | None:
    found: Any = declared[topic].get(name) or find_attribute(name)
    # A token that may publish to one topic must not start the tasks of another.
    return found if issubclass(type(found), BaseTask) and found._topic.name == topic else None


def _handle(loop: TaskLoop, job: Job[Any]) -> object:
    place = "a module that the worker loads"
    task = require_task(job, partial(_find_task, job.topic), UNKNOWN_TASK_SECONDS, place)
    if task._hidden_name and (name := job.attributes.get(FUNCTION_ATTRIBUTE)) not in (
        None,
        task._hidden_name,
    ):
        raise Reject(f"The call is for {name}, but {job.name} is {task._hidden_name} here. {NAMING_ADVICE}")
    try:
        args, kwargs = load_arguments(task._declaration, parse_body(job.body), job.attributes)
    except Exception as error:
        raise Reject(f"The job is not a valid call of {job.name}.") from error
    current_job.set(job)
    value = task.func(*args, **kwargs)
    if not inspect.isawaitable(value):
        return value

    async def finish(twin: AsyncJob[Any]) -> object:
        current_job.set(twin)
        return await value

    return call_async(job, finish, loop.run)


def _prepare(topic: BaseTopic[Any, Any]) -> None:
    sender = topic._transport.to_blocking()
    tasks = [Schedulable(each._declaration, each._to_message) for each in declared[topic.name].values()]

    def find_function(name: str) -> object:
        return getattr(_find_task(topic.name, name), "func", None)

    try:
        run_blocking(create_if_missing(sender, topic.name, encode_settings(TOPIC_DEFAULTS)))
        TopicSchedules(sender, topic.name, find_function).apply(tasks, None)
    finally:
        run_blocking(sender.network.close())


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
    for topic in handles:
        outlast_outage(partial(_prepare, topic))
    loop = TaskLoop(find_running_loop())
    workers = []
    for topic in handles:
        # The topic's schemas do not describe the calls of tasks.
        plain: BaseTopic = BaseTopic(topic._transport, topic._sender, TopicCodec(topic.name))
        workers.append(Worker(plain, partial(_handle, loop), adapt_options(options, loop)))
        cast(Any, topic)._workers[workers[-1]] = os.getpid()
    return workers
