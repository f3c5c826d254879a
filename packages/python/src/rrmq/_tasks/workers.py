"""Starts the workers for the tasks that `topic.task` has declared."""

import asyncio
import math
import os
import threading
from collections.abc import Iterable, Mapping
from concurrent.futures import Future
from functools import partial
from typing import Any, cast

from typing_extensions import Unpack

from .._admin.topics import create_if_missing, encode_settings
from .._common.log import log
from .._consuming.consumer import Consumer
from .._consuming.middleware import Handler
from .._consuming.options import WorkerOptions, with_concurrency
from .._consuming.sync_worker import Worker
from .._errors import RrmqError
from .._messages.codec import TopicCodec
from .._platform.network import run_blocking
from .._publishing.producer import BaseTopic
from .._transport.setups import Setup, pending_setups
from .._transport.transport import is_temporary, topic_path
from .calls import TOPIC_DEFAULTS
from .loops import TaskLoop, find_running_loop
from .runner import Runner, find_batch_limits, find_task
from .running import outlast_outage
from .schedules import Schedulable, TopicSchedules
from .task import declared, interceptors

# A request may block an application's event loop this long, which is enough for a failover.
BLOCKING_SECONDS_MAX = 4


def _prepare(topic: BaseTopic[Any, Any], timeout: float = math.inf) -> None:
    sender = topic._transport.to_blocking()
    sender.timeout = min(sender.timeout, timeout)
    sender.waits_for_setups = False
    tasks = [Schedulable(each._declaration, each._to_message) for each in declared[topic.name].values()]

    def find_function(name: str) -> object:
        return getattr(find_task(topic.name, name), "func", None)

    try:
        run_blocking(create_if_missing(sender, topic.name, encode_settings(TOPIC_DEFAULTS)))
        TopicSchedules(sender, topic.name, find_function).apply(tasks, None)
    finally:
        run_blocking(sender.network.close())


def _prepare_now(topics: list[BaseTopic[Any, Any]]) -> list[BaseTopic[Any, Any]]:
    """Returns the topics that an outage has left unprepared, because the application must not hang."""
    may_block = Consumer.observer.owns_process or not find_running_loop()
    for at, topic in enumerate(topics):
        try:
            if may_block:
                outlast_outage(partial(_prepare, topic))
            else:
                _prepare(topic, BLOCKING_SECONDS_MAX)
        except RrmqError as error:
            if not is_temporary(error):
                raise
            log.warning("Cannot start the tasks yet, and will keep trying in the background: %s", error)
            return topics[at:]
    return []


def _prepare_later(topic: BaseTopic[Any, Any], consumer: Consumer, outcome: Future[None]) -> None:
    """Finishes the setup in the background. Until then, the requests that could overtake it wait."""
    setup = Setup(topic_path(topic.name), topic._transport.urls)

    def attempt() -> None:
        if not consumer.is_stopping:
            _prepare(topic)

    def run() -> None:
        try:
            outcome.set_result(outlast_outage(attempt))
        except Exception as error:
            outcome.set_exception(error)
        finally:
            pending_setups.remove(setup)

    pending_setups.add(setup)
    # Python would wait for the thread of an executor at exit.
    threading.Thread(target=run, name="rrmq-setup", daemon=True).start()


def _start(topic: BaseTopic[Any, Any], options: WorkerOptions, *, is_prepared: bool) -> Worker:
    # The topic's schemas do not describe the calls of tasks.
    plain: BaseTopic = BaseTopic(topic._transport, topic._sender, TopicCodec(topic.name, has_tasks=True))
    runner = Runner(topic.name, TaskLoop(find_running_loop()), options)
    handler: Handler = runner.handle
    if batch := find_batch_limits(topic.name):
        handler = runner.handle_batch
        # The option is meant for all topics, and each slot of this one holds many jobs.
        if isinstance(concurrency := options.get("concurrency"), int):
            runner.options["concurrency"] = min(concurrency, batch.concurrency_max)
    if is_prepared:
        return Worker(plain, handler, runner.options, batch=batch)
    outcome: Future[None] = Future()
    outcome.set_running_or_notify_cancel()
    worker = Worker(plain, handler, runner.options, set_up=lambda: asyncio.wrap_future(outcome), batch=batch)
    _prepare_later(topic, worker._consumer, outcome)
    return worker


def start_tasks(topics: Iterable[str] = (), **options: Unpack[WorkerOptions]) -> list[Worker]:
    """Starts one worker for each of `topics`, or for every topic with a task in the imported modules.

    It first creates the missing topics, and stores the schedules of the periodic tasks. During an outage, it
    waits for the cluster. On an application's event loop, it returns after a few seconds instead, and the
    workers finish that setup later. Meanwhile, the requests of this process that may need it wait, for
    most of their timeout. If the setup then fails, the worker logs the error and stops.

    Async tasks, middleware and hooks run on the event loop that is running now. If there is none, or once it
    has closed, they share a loop in a background thread. Regular functions run in the worker's threads.
    All middleware gets a synchronous `Job`, so leave durable calls to the task.

    On the event loop, stop a worker with `await asyncio.to_thread(worker.stop)`, or close its asyncio client.
    A call that blocks the loop cannot wait for async tasks, so it releases their jobs. Starting the tasks
    again reopens a closed client.
    """
    return start_topics(topics, options, {})


def start_topics(
    topics: Iterable[str], options: WorkerOptions, concurrency: Mapping[str, int]
) -> list[Worker]:
    """Prepares all topics before any worker starts, because a task may publish to another one."""
    names = sorted({topics} if isinstance(topics, str) else set(topics) or declared)
    if not names:
        raise LookupError("No imported module declares a task. Decorate a function with @topic.task.")
    if unknown := set(names) - declared.keys():
        raise LookupError(f"No imported module declares a task in the topic {min(unknown)!r}.")
    if options.get("middleware") and (batched := list(filter(find_batch_limits, names))):
        raise TypeError(
            f"Middleware runs around single jobs, but the topic {batched[0]!r} has a batch task. Start that "
            f"topic by itself with start_tasks([{batched[0]!r}]), and name the other topics in this call."
        )
    handles = [[*declared[name].values()][-1]._topic for name in names]
    # A client outlives the lifespan that closes it, and each test of an application runs that lifespan again.
    for name in names:
        for task in declared[name].values():
            task._topic._transport.reopen()
    interceptor = interceptors[-1]
    unprepared = [] if interceptor else _prepare_now(handles)
    workers = []
    for topic in handles:
        own = with_concurrency(options, concurrency.get(topic.name))
        if interceptor:
            workers.append(interceptor.start(topic, own))
        else:
            workers.append(_start(topic, own, is_prepared=topic not in unprepared))
        cast(Any, topic)._workers[workers[-1]] = os.getpid()
    return workers
