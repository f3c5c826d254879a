"""Runs each enqueued call at once, with the handler of a real worker."""

import asyncio
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from contextvars import Context, ContextVar
from dataclasses import dataclass, field, replace
from functools import partial
from inspect import iscoroutinefunction
from itertools import count
from threading import Thread, current_thread
from typing import Any

from typing_extensions import Unpack

from .._common.call_shapes import check_options
from .._common.receipt import Receipt
from .._consuming.context import copy_for_threads
from .._consuming.options import WorkerOptions
from .._consuming.sync_worker import Worker
from .._errors import JobFailed
from .._messages.codec import TopicCodec, encode
from .._messages.delivery import current_call
from .._platform.loop import has_loop
from .._platform.process import can_start_loop
from .._platform.threads import call_in_new_thread
from .._publishing.producer import BaseTopic
from .._tasks.loops import Loop, find_running_loop, get_shared_loop
from .._tasks.runner import Runner, find_batch_limits, find_task
from .._tasks.task import AnyTask, declared
from ._caller_thread import CallerLoop, find_calling_thread, find_executor, find_waiting_executor
from ._calls import TaskCall
from ._capture import Recorder
from ._cluster import Topic
from ._running import run_cluster
from ._setup import Surroundings, fill_cluster

# Each nested call takes about 15 frames, and Python allows 1,000.
DEPTH_MAX = 32


class EndlessCalls(BaseException):
    """Ends the test as `pytest.fail` does, so that the enclosing tasks do not retry or continue."""


class EagerOptions(WorkerOptions, Surroundings, total=False):
    """The options of the worker, and those that describe the surroundings of each call."""


@dataclass(frozen=True)
class _Chain:
    """What a call inherits from the task that has enqueued it."""

    depth: int = 0
    # The loops that await a call, and those whose threads are blocked in one.
    awaiting: tuple[Loop, ...] = ()
    blocked: tuple[Loop, ...] = ()
    # Whether the latest call came from async code, and where that caller's `sync_to_async` calls run.
    is_async: bool = False
    executor: Executor | None = None
    # The thread in which the latest call runs if its task is a regular function.
    thread: Thread | None = None
    # As in a cluster, a failed call does not fail the task that has enqueued it.
    errors: list[BaseException] = field(default_factory=list)


_current_chain: ContextVar[_Chain] = ContextVar("current_chain")


def _extend_chain(*, is_async: bool) -> _Chain:
    """Returns the chain for a new call, with the place where its `sync_to_async` calls run."""
    chain = _current_chain.get(_Chain())
    # A regular task that async code has called runs outside the test's thread, so it passes on its executor.
    if chain.is_async and chain.thread is find_calling_thread(find_executor() if is_async else None):
        return chain
    executor = find_waiting_executor()
    return replace(chain, is_async=is_async or executor is not None, executor=executor)


class _Runner(Runner):
    @property
    def _deploy_seconds(self) -> float:
        return 0  # No other worker can come in a test.


def _call_hook_in(context: Context, hook: Callable[..., object], *args: object) -> object:
    context = context.copy()
    context.run(_current_chain.set, _current_chain.get())
    return context.run(hook, *args)


def _require_event_loops() -> None:
    """Raises if a call would wait forever for the SDK's event loops, which cannot start under gevent."""
    if not has_loop() and not can_start_loop():
        raise RuntimeError(
            "eager() cannot run a task in a process that gevent or eventlet has patched. "
            "Run this test without the patches, or use capture() and call the task directly."
        )


class _Eager(Recorder):
    runs_calls = True

    def __init__(self, options: EagerOptions, *, propagates: bool) -> None:
        super().__init__()
        self._options = options
        self._propagates = propagates
        self._context = copy_for_threads()
        # The loop, the options and the context with which the application has started each topic.
        self._started: dict[str, tuple[Loop | None, WorkerOptions, Context]] = {}

    def start(self, topic: BaseTopic[Any, Any], options: WorkerOptions) -> Worker:
        self._started[topic.name] = (find_running_loop(), options, copy_for_threads())
        return super().start(topic, options)

    def enqueue(self, task: AnyTask, message: bytes) -> Receipt:
        __tracebackhide__ = True
        _require_event_loops()
        loop = find_running_loop()
        chain = _extend_chain(is_async=loop is not None)
        if loop:
            chain = replace(chain, blocked=(*chain.blocked, loop))
        context, run = copy_for_threads(), partial(self._run, task, message, self._record(task, message))
        is_handed_over = not loop and chain.thread is not current_thread()
        if is_handed_over and chain.executor and not iscoroutinefunction(task.func):
            # Only the executor's thread has the test's transaction. The task then lends it to its own calls.
            return chain.executor.submit(
                context.run, run, replace(chain, is_async=False, executor=None)
            ).result()
        return context.run(run, chain)

    async def aenqueue(self, task: AnyTask, message: bytes) -> Receipt:
        __tracebackhide__ = True
        _require_event_loops()
        loop, call = asyncio.get_running_loop(), self._record(task, message)
        chain = _extend_chain(is_async=True)
        chain = replace(chain, awaiting=(*chain.awaiting, loop))
        # Nested calls could exhaust the loop's own executor.
        run = partial(copy_for_threads().run, self._run, task, message, call, chain)
        return await asyncio.wrap_future(call_in_new_thread(run))

    def _run(self, task: AnyTask, message: bytes, call: TaskCall, chain: _Chain) -> Receipt:
        __tracebackhide__ = True
        _current_chain.set(replace(chain, depth=chain.depth + 1, thread=current_thread()))
        current_call.set(None)
        try:
            self._run_job(task, message, call, chain)
        except Exception as error:
            chain.errors.append(error)
        if chain.errors and chain.depth == 0:
            raise chain.errors[0]
        return Receipt(call.id, duplicate=False)

    def _run_job(self, task: AnyTask, message: bytes, call: TaskCall, chain: _Chain) -> None:
        __tracebackhide__ = True
        if chain.depth == DEPTH_MAX:
            raise EndlessCalls(
                f"Tasks have enqueued each other {DEPTH_MAX} levels deep, most recently {task.name}. "
                "To test a task that enqueues itself, call it directly inside capture()."
            )
        topics = {name: self._create_topic(name, chain) for name in {*declared, call.topic}}
        cluster = fill_cluster(topics[call.topic], message, self._options)
        cluster.topics = topics | cluster.topics
        cluster.root.id = call.id
        cluster.id_prefix = f"{call.id}."
        call.outcome = outcome = run_cluster(cluster)
        if outcome.state == "dead" and self._propagates:
            chain.errors.append(outcome.error or JobFailed(call.topic, call.id, outcome.reason or ""))
        for job in (each for each in cluster.jobs if each.state == "completed"):
            for follow_up in job.ack.get("publish", ()):
                if next_task := find_task(
                    follow_up["topic"], follow_up.get("attributes", {}).get("name", "")
                ):
                    self.enqueue(
                        next_task, encode({name: follow_up[name] for name in follow_up if name != "topic"})
                    )

    def _create_topic(self, name: str, chain: _Chain) -> Topic:
        own, started, context = self._started.get(name, (None, {}, self._context))
        free = (each for each in (own, *chain.awaiting) if each and each not in chain.blocked)
        running = next((each for each in free if each.is_running()), None)
        # asgiref can run a later async test on a shared loop, which that test may then block.
        shared = map(get_shared_loop, count(len(chain.blocked)))
        running = running or next(each for each in shared if each not in chain.blocked)
        loop = CallerLoop(running, chain.executor, is_caller_async=chain.is_async)
        given: Any = {
            key: each for key, each in self._options.items() if key in WorkerOptions.__annotations__
        }
        if find_batch_limits(name):
            # As on a worker, no middleware surrounds a batch.
            given["middleware"] = None
        runner = _Runner(name, loop, started | given)
        # Without the worker's setup, the caller's context stands in for it. With it, a hook must not see
        # the caller's context, such as that of a Flask request, which it would lack on a worker.
        if name in self._started or given.get("middleware"):
            for option in ("on_completed", "on_failed", "on_dead"):
                if callable(hook := runner.options.get(option)):
                    runner.options[option] = partial(_call_hook_in, context, hook)
        return Topic(TopicCodec(name), runner.handle, False, runner.options, max_failures=1, watch=loop.watch)


@contextmanager
def eager(*, propagate: bool = True, **options: Unpack[EagerOptions]) -> Iterator[list[TaskCall]]:
    """Makes `enqueue` run its task to the end, as `run_handler` would. Yields a list of the calls.

    A follow-up that is a call of a task runs too, after the job that has published it.

    It applies to all threads. If a call becomes a dead letter, the outermost `enqueue` raises the task's
    exception, unless `propagate` is false. A topic's `wait_for`, `message` and `cancel` work with the calls
    of the block, by their IDs or by "dedup:" references. A request that would change a real cluster, such as
    a publish or a purge, raises an `RrmqError` with the code "not-simulated".

    `start_tasks` returns idle workers, whose options and event loop apply to the calls. Without that loop, an
    async task runs on the loop that awaits the call, or else on a background loop. A regular task runs in the
    caller's thread, unless the call is awaited. The `sync_to_async` calls of an async task run where those of
    its caller would, so they share the transaction of Django's `TestCase`. So does a regular task that async
    code enqueues through `asyncio.to_thread`.
    """
    check_options(options, EagerOptions.__annotations__)
    with _Eager(options, propagates=propagate).intercepting() as calls:
        yield calls
