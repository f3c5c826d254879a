"""Jobs and workers of the asyncio API, whose handlers run as tasks on the caller's event loop."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextvars import Context, copy_context
from functools import partial
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, cast, overload

from typing_extensions import Never, Self, Unpack

from .._common.call_shapes import NO_BODY
from .._common.durations import Duration
from .._common.schema import Schema
from .._errors import JobFailed
from .._handlers.reports import observing
from .._messages.codec import Body, ChildOptions, Message, Result
from .._messages.delivery import Delivery, current_call
from .._platform.loop import await_awake, await_on
from .._platform.process import refuse_main_import, require_real_threads
from .._platform.signals import stop_on_signals
from .._publishing.producer import BaseTopic
from .._publishing.task_ref import TaskRef
from .._steps.children import describe_child, describe_children
from .._steps.host import StepHost, parse_settings
from .._steps.policy import StepPolicy
from .._steps.signal_loops import AsyncSignalLoop
from .._steps.tasks import RaceResult, TaskCaller
from .batches.batch_handler import handle_batch_async
from .batches.limits import BatchLimits
from .consumer import Consumer
from .context import isolate
from .dead_hook import DeadHook
from .handler_run import HandlerRun
from .hook_calls import HookTasks, combine_hooks
from .job import (
    UNCHANGED,
    BaseJob,
    StepContext,
    current_consumer,
)
from .middleware import Handler, call_handler_async, check_handler, check_middleware
from .options import Middleware, WorkerOptions
from .shutdown import stop_all, wait_for_any

P = ParamSpec("P")
T = TypeVar("T")

# Each handler that waits for a durable call keeps its task, its body and its steps in memory.
WAITING_DEFAULT = 2000


class AsyncPolicySteps:
    """Runs steps with a retry policy. Get one from `AsyncJob.with_policy`."""

    def __init__(self, job: "AsyncJob[Any]", policy: StepPolicy) -> None:
        self._job = job
        self._policy = policy

    async def step(
        self, name: str, function: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs
    ) -> Any:
        """Works like `AsyncJob.step`, but retries `function` according to the policy."""
        return await self._job._durable().step(
            name, self._policy, function, lambda _: function(*args, **kwargs)
        )

    async def step_with_context(
        self,
        name: str,
        function: Callable[Concatenate[StepContext, P], object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Any:
        """Works like `step`, but passes a `StepContext` to `function` before the other arguments."""
        return await self._job._durable().step(
            name,
            self._policy,
            function,
            lambda attempt: function(StepContext(self._job, attempt), *args, **kwargs),
        )


class AsyncJob(BaseJob[Body]):
    """A message, as a handler sees it."""

    def __init__(self, host: StepHost[Consumer], delivery: Delivery) -> None:
        super().__init__(host, delivery)
        self._loop = asyncio.get_running_loop()

    async def step(
        self, name: str, function: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs
    ) -> Any:
        """Works like `Job.step`. Canceling the calling task, or the step's timeout, cancels `function`."""
        return await self._durable().step(name, None, function, lambda _: function(*args, **kwargs))

    async def step_with_context(
        self,
        name: str,
        function: Callable[Concatenate[StepContext, P], object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Any:
        """Works like `step`, but passes a `StepContext` to `function` before the other arguments."""
        return await self._durable().step(
            name, None, function, lambda attempt: function(StepContext(self, attempt), *args, **kwargs)
        )

    def with_policy(self, policy: StepPolicy) -> AsyncPolicySteps:
        """Returns an object whose steps retry their functions according to `policy`."""
        return AsyncPolicySteps(self, policy)

    async def guard(self, name: str, *, before: str | Sequence[str] = (), removed: bool = False) -> bool:
        """Works like `Job.guard`. Await it, because a coroutine object counts as true."""
        return await self._durable().guard(name, before, removed)

    @overload
    async def call(self, name: str, task: TaskRef[P], /, *args: P.args, **kwargs: P.kwargs) -> Any: ...
    @overload
    async def call(
        self, name: str, task: TaskRef[...], /, *args: Any, inherit: bool, **kwargs: Any
    ) -> Any: ...
    @overload
    async def call(
        self,
        /,
        name: str,
        topic: str | BaseTopic[T, Result],
        body: T | Message[T] = NO_BODY,
        *extra: Never,
        inherit: bool = False,
        **options: Unpack[ChildOptions],
    ) -> Result: ...
    async def call(self, /, *args: Any, **kwargs: Any) -> Any:
        """Runs a child job and returns its result. Raises `JobFailed` if the child fails permanently.

        Pass a topic and a body, or a task and its arguments. The child has the task's options, except for a
        declared `dedup_id`, and its result is restored like that of a step.

        With `inherit=True`, the child takes this job's key, priority and attributes, unless it has its own.
        A task that declares a parameter named `inherit` gets that keyword instead.

        Canceling the calling task does not cancel the child.
        """
        child = describe_child(args, kwargs)
        return await self._durable().call(child)

    @overload
    async def call_many(
        self,
        name: str,
        topic: TaskRef[...],
        bodies: Iterable[Any],
        *more: Iterable[Any],
        return_exceptions: bool = False,
        inherit: bool = False,
        identity: Callable[..., object] | None = None,
        **options: Unpack[ChildOptions],
    ) -> list[Any]: ...
    @overload
    async def call_many(
        self,
        name: str,
        topic: str | BaseTopic[T, Result],
        bodies: Iterable[T | Message[T]],
        *,
        return_exceptions: Literal[False] = False,
        inherit: bool = False,
        identity: Callable[[T], object] | None = None,
        **options: Unpack[ChildOptions],
    ) -> list[Result]: ...
    @overload
    async def call_many(
        self,
        name: str,
        topic: str | BaseTopic[T, Result],
        bodies: Iterable[T | Message[T]],
        *,
        return_exceptions: bool,
        inherit: bool = False,
        identity: Callable[[T], object] | None = None,
        **options: Unpack[ChildOptions],
    ) -> list[Result | JobFailed]: ...
    async def call_many(
        self,
        name: str,
        topic: Any,
        bodies: Any,
        *more: Any,
        return_exceptions: bool = False,
        inherit: bool = False,
        identity: Callable[..., object] | None = None,
        **options: Unpack[ChildOptions],
    ) -> list[Any]:
        """Works like `Job.call_many`. Canceling the calling task does not cancel the children."""
        children = describe_children(
            name,
            topic,
            (bodies, *more),
            options,
            inherit=inherit,
            return_exceptions=return_exceptions,
            identity=identity,
        )
        return await self._durable().call_many(children)

    async def sleep(self, name: str, duration: Duration) -> None:
        """Waits for `duration` without occupying a worker."""
        await self._durable().sleep(name, duration)

    async def wait_for_signal(
        self, name: str, timeout: Duration | None = None, *, schema: object = None, description: object = None
    ) -> Any:
        """Waits for a signal, and returns its payload or raises `SignalTimeout`.

        Pydantic validates the payload against `schema`, if given. The wait ignores an invalid signal.
        `description` says what the job asks for, as a string or an object of at most 16 KiB as JSON. Reads of
        the job show it, and a resumed handler does not change it.
        """
        return await self._durable().wait_for_signal(name, timeout, Schema(schema), description)

    async def race(
        self, name: str, branches: Mapping[str, Awaitable[Any]], *, cancel_losers: bool = False
    ) -> RaceResult:
        """Returns the key and the value of the first branch to end, or raises that branch's error.

        The key is recorded in a step with this name, so no delay and no deploy can change the winner. If the
        branch's error escapes the handler, a retry or a redrive decides the race again.

        The other branches keep running. With `cancel_losers`, those that are calls of `wait_for_signal` or
        `sleep` are closed once the winner is final. They raise `RrmqError`, and a late signal is refused.
        A `call_many` that has yet to publish some children is closed too, and leaves them out.
        """
        waits = (AsyncJob.sleep.__code__, AsyncJob.wait_for_signal.__code__, AsyncJob.call_many.__code__)
        closable = waits if cancel_losers else ()
        return await self._durable().race(name, branches, closable)

    def signals(
        self, name: str, timeout: Duration | None = None, *, schema: object = None, description: object = None
    ) -> AsyncIterator[Any]:
        """Yields the payloads of the signals that are sent with `append=True`, in order.

        The loop ends when no signal arrives within `timeout`. It skips signals that do not match `schema`.
        If you cancel the task, its wait stays open, and the next loop gets that wait's signal or timeout.
        """
        return AsyncSignalLoop(
            partial(self._durable().take_signal, name, timeout, Schema(schema), description)
        )

    async def update(
        self, *, body: Body = UNCHANGED, priority: int | None = None, content_type: str | None = None
    ) -> None:
        """Changes the stored body or priority for later attempts. This attempt keeps its `body`."""
        await await_on(self._update(self._encode_update(body, priority, content_type)))

    async def dependencies(self) -> dict[str, Any]:
        """Returns the results of the completed flow steps that this job depends on, by name."""
        return await await_on(self._fetch_dependencies())

    def _create_caller(self) -> TaskCaller:
        return TaskCaller(self._host, self._delivery, self._settle_error, self._loop)

    def _durable(self) -> TaskCaller:
        return cast(TaskCaller, self._open())


async def handle(
    host: StepHost[Consumer],
    handler: Handler,
    run: HandlerRun,
    middleware: Sequence[Middleware],
    is_loop_ending: Callable[[], bool],
) -> None:
    """Runs one job in the calling task, and decides its outcome."""
    delivery = run.deliveries[0]
    host.note_delivery(delivery)
    if run.needs_announcement():
        await await_on(run.announce())
    if delivery.interruption:
        return
    host.consumer.observer.note_started(host.consumer, delivery, run.limit, is_new=True)
    job: AsyncJob = AsyncJob(host, delivery)
    if host.consumer.options.get("on_failed"):
        delivery.job = job
    with isolate(), observing(delivery, job.topic):
        current_consumer.set(host.consumer.parent or host.consumer)
        current_call.set(run)
        try:
            value = await call_handler_async(middleware, handler, job)
        except BaseException as raised:
            if isinstance(raised, KeyboardInterrupt | GeneratorExit):
                raise
            if isinstance(raised, asyncio.CancelledError):
                # If the loop is shutting down, the job is released instead of failed.
                await asyncio.sleep(0)
                if is_loop_ending() and not delivery.interruption:
                    delivery.interruption = "final"
            value = raised
        error = value if isinstance(value, BaseException) else None
        if job._needs_run(error):
            error = await job._durable().close(error)
        job._settle(value, error)
        # The traceback refers to this frame, so these names would keep the handler's variables in a cycle.
        del value, error


class AsyncWorker:
    """Calls a handler for each job or batch, in a task of its own."""

    def __init__(
        self,
        topic: BaseTopic,
        handler: Handler,
        options: WorkerOptions,
        parent: Consumer | None = None,
        owner: "AsyncWorker | None" = None,
        *,
        batch: BatchLimits | None = None,
    ) -> None:
        require_real_threads()
        self._handler = check_handler(handler, options, is_async=True)
        self._middleware = check_middleware(options.get("middleware"), is_async=True)
        # A companion is created on the background loop, and runs on the loop of its owner.
        self._owner: AsyncWorker = owner or self
        self._loop: asyncio.AbstractEventLoop = owner._loop if owner else asyncio.get_running_loop()
        self._tasks: dict[asyncio.Task[None], HandlerRun] = {}
        self._context: Context = owner._context if owner else copy_context()
        settings, dispatch = parse_settings(options), partial(self._schedule, self._dispatch)
        hook, on_dead = combine_hooks(options), options.get("on_dead")
        self._handle = handle_batch_async if batch else handle
        self._consumer = Consumer(
            topic._transport,
            topic._codec,
            options,
            WAITING_DEFAULT,
            dispatch,
            batch=batch,
            start_hook=HookTasks(hook, self._schedule).start if hook else None,
            run_companions=DeadHook(topic.name, on_dead, self._start_companion).run if on_dead else None,
            parent=parent,
        )
        self._host = StepHost(self._consumer, settings)
        if owner is None:
            # `asyncio.run` cancels this task when it ends, so the worker cannot outlive its loop.
            self._lifetime = self._loop.create_task(await_on(wait_for_any([self._consumer])))
            self._lifetime.add_done_callback(lambda _: self._consumer.stop())

    @property
    def is_paused(self) -> bool:
        return self._consumer.is_paused

    async def pause(self, *, wait: bool = True) -> None:
        """Stops starting jobs in this worker, releases its prefetched jobs, and waits for running handlers.

        In one of this worker's handlers or hooks, the call returns at once. In a thread that a handler
        waits for, pass `wait=False`, or the two would wait for each other.
        """
        self._consumer.set_paused(True)
        if wait and current_consumer.get() is not self._consumer and not self._consumer.is_inherited:
            await await_on(self._consumer.wait_until_paused())

    def resume(self) -> None:
        """Starts taking jobs again after `pause`."""
        self._consumer.set_paused(False)

    def set_concurrency(self, concurrency: int) -> None:
        """Changes the number of handlers that run at once. Lowering it interrupts no handler."""
        self._consumer.set_concurrency(concurrency)

    async def wait(self) -> None:
        """Waits until the worker has stopped. Raises the permanent error that stopped it, if any."""
        if not self._consumer.is_inherited:
            await asyncio.shield(asyncio.wrap_future(self._consumer.done))

    async def stop(self, timeout: Duration | None = None, *, wait: bool = True) -> None:
        """Stops receiving and waits for running handlers. Their jobs are released after `timeout`.

        In one of this worker's handlers or hooks, the call returns at once. In a thread that a handler
        waits for, pass `wait=False`, or the two would wait for each other.
        """
        self._consumer.stop(timeout)
        if wait and current_consumer.get() is not self._consumer:
            await self.wait()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    def _start_companion(
        self, topic: BaseTopic, handler: Handler, options: WorkerOptions, parent: Consumer
    ) -> Consumer:
        return AsyncWorker(topic, handler, options, parent, self)._consumer

    def _schedule(self, callback: Callable[[], object]) -> None:
        try:
            self._loop.call_soon_threadsafe(callback, context=self._context)
        except RuntimeError:  # The loop is closed.
            self._consumer.stop(0)

    def _dispatch(self) -> None:
        while run := self._consumer.dispatcher.take(block=False):
            work = self._handle(self._host, self._handler, run, self._middleware, self._owner._lifetime.done)
            task = run.task = self._loop.create_task(work)
            self._tasks[task] = run
            run.signal.on_interrupt = partial(self._schedule, partial(run.signal.cancel_task, task))
            task.add_done_callback(self._end_run)

    def _end_run(self, task: asyncio.Task[None]) -> None:
        run = self._tasks.pop(task)
        run.task = None
        if not task.cancelled() and isinstance(error := task.exception(), Exception):
            run.fail_unexpectedly(error)
        run.end()
        self._dispatch()


async def run_async(*workers: AsyncWorker) -> None:
    """Waits for SIGTERM, SIGINT or the end of any worker, and then stops all the workers gracefully."""
    consumers = [worker._consumer for worker in workers]
    with stop_on_signals(consumers):
        try:
            refuse_main_import()
            await await_awake(wait_for_any(consumers))
        finally:
            await await_awake(stop_all(consumers))
    for worker in workers:
        await worker.wait()
