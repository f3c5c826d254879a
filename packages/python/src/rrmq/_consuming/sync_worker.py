"""Jobs and workers of the synchronous API, whose handlers run in threads."""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import Context
from functools import partial
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, cast, overload

from typing_extensions import Never, Self, Unpack

from .._common.call_shapes import NO_BODY
from .._common.durations import Duration
from .._common.log import log
from .._common.schema import Schema
from .._errors import JobFailed
from .._handlers.reports import observing
from .._messages.codec import Body, ChildOptions, Message, Result
from .._messages.delivery import Delivery, current_call
from .._platform.loop import block_on, submit, wait_for_result
from .._platform.process import refuse_main_import, require_real_threads
from .._platform.signals import stop_on_signals
from .._publishing.producer import BaseTopic
from .._publishing.task_ref import TaskRef
from .._steps.children import describe_child, describe_children
from .._steps.host import StepHost, parse_settings
from .._steps.policy import StepPolicy
from .._steps.signal_loops import SignalLoop
from .._steps.threaded import ThreadCaller
from .batches.batch_handler import handle_batch
from .batches.limits import BatchLimits
from .consumer import Consumer
from .context import copy_for_threads, isolate
from .dead_hook import DeadHook
from .handler_run import HandlerRun
from .hook_calls import HookThreads, combine_hooks
from .job import (
    UNCHANGED,
    BaseJob,
    StepContext,
    current_consumer,
)
from .middleware import THREAD_CLEANUPS, Handler, call_handler, check_handler, check_middleware
from .options import Middleware, WorkerOptions
from .shutdown import blocking_for, stop_all, wait_for_any

P = ParamSpec("P")
T = TypeVar("T")
SetUp = Callable[[], Awaitable[None]]

# A waiting handler that cannot be ended keeps its thread, and with it any thread-local database connection.
WAITING_DEFAULT = 64
# After this long, a thread that waits for the handlers is warned that one of them may be waiting for it.
DEADLOCK_HINT_SECONDS = 30


class PolicySteps:
    """Runs steps with a retry policy. Get one from `Job.with_policy`."""

    def __init__(self, job: "Job[Any]", policy: StepPolicy) -> None:
        self._job = job
        self._policy = policy

    def step(self, name: str, function: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Works like `Job.step`, but retries `function` according to the policy."""
        return self._job._durable().step(name, self._policy, function, lambda _: function(*args, **kwargs))

    def step_with_context(
        self,
        name: str,
        function: Callable[Concatenate[StepContext, P], object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Any:
        """Works like `step`, but passes a `StepContext` to `function` before the other arguments."""
        return self._job._durable().step(
            name,
            self._policy,
            function,
            lambda attempt: function(StepContext(self._job, attempt), *args, **kwargs),
        )


class Job(BaseJob[Body]):
    """A message, as a handler sees it.

    Returning an exception from the handler has the same effect as raising it. `sys.exit` fails the job
    instead of ending the process. A child of `os.fork` inherits neither the workers nor their signal
    handlers. It can publish, but cannot make the job's durable calls.
    """

    def __init__(self, host: StepHost[Consumer], delivery: Delivery) -> None:
        super().__init__(host, delivery)
        self._thread = threading.get_ident()

    def step(self, name: str, function: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Calls `function` unless the step is already recorded, and returns its result.

        Standard types such as `Decimal`, dates, enums, sets and tuples are restored. So are the dataclasses
        and models that the function's return annotation names. If the result cannot be stored, the step still
        completes, but returns a placeholder whose use makes the job a dead letter.

        A failing function is retried with the attempts and the backoff of its job, and obeys a task's
        `retry_on`. The call then raises a copy of the last exception, which is the same on every run. The
        copy has the class, the causes, and the JSON arguments and attributes, but no objects such as an HTTP
        response. If the class is no longer loaded, the call raises a base class or `StepFailed`.
        """
        return self._durable().step(name, None, function, lambda _: function(*args, **kwargs))

    def step_with_context(
        self,
        name: str,
        function: Callable[Concatenate[StepContext, P], object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Any:
        """Works like `step`, but passes a `StepContext` to `function` before the other arguments."""
        return self._durable().step(
            name, None, function, lambda attempt: function(StepContext(self, attempt), *args, **kwargs)
        )

    def with_policy(self, policy: StepPolicy) -> PolicySteps:
        """Returns an object whose steps retry their functions according to `policy`."""
        return PolicySteps(self, policy)

    def guard(self, name: str, *, before: str | Sequence[str] = (), removed: bool = False) -> bool:
        """Returns whether to make the call `name`, which a deploy has added or removed.

        For an added call, `before` names the calls that follow it in the older code. Omit it at the end of
        the handler. A job that has passed that place skips the new call. With `removed`, only a job that has
        already recorded the call makes it. The code without the guard can still continue every job.
        """
        return self._durable().guard(name, before, removed)

    @overload
    def call(self, name: str, task: TaskRef[P], /, *args: P.args, **kwargs: P.kwargs) -> Any: ...
    @overload
    def call(self, name: str, task: TaskRef[...], /, *args: Any, inherit: bool, **kwargs: Any) -> Any: ...
    @overload
    def call(
        self,
        /,
        name: str,
        topic: str | BaseTopic[T, Result],
        body: T | Message[T] = NO_BODY,
        *extra: Never,
        inherit: bool = False,
        **options: Unpack[ChildOptions],
    ) -> Result: ...
    def call(self, /, *args: Any, **kwargs: Any) -> Any:
        """Runs a child job and returns its result. Raises `JobFailed` if the child fails permanently.

        Pass a topic and a body, or a task and its arguments. The child has the task's options, except for a
        declared `dedup_id`, and its result is restored like that of a step.

        With `inherit=True`, the child takes this job's key, priority and attributes, unless it has its own.
        A task that declares a parameter named `inherit` gets that keyword instead.
        """
        child = describe_child(args, kwargs)
        return self._durable().call(child)

    @overload
    def call_many(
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
    def call_many(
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
    def call_many(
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
    def call_many(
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
        """Runs up to 100,000 child jobs in parallel, as one step, and returns their results in order.

        With a task in place of the topic, it works like `map`, and takes one iterable for each parameter.
        They must have the same length, except for `itertools.repeat`, `cycle` and `count`.

        A resumed handler must pass the same bodies, in any order, so compute them from the job's body or in
        a step. If they contain a timestamp or a signed URL, pass `identity`. That function takes a body, or
        the arguments of a task, and returns the JSON value that identifies the child, such as an ID.

        The first child that fails permanently raises `JobFailed`. With `return_exceptions`, the call waits
        for every child, and returns a `JobFailed` in place of each missing result. `inherit` works as in
        `call`.
        """
        children = describe_children(
            name,
            topic,
            (bodies, *more),
            options,
            inherit=inherit,
            return_exceptions=return_exceptions,
            identity=identity,
        )
        return self._durable().call_many(children)

    def sleep(self, name: str, duration: Duration) -> None:
        """Waits for `duration` without occupying a worker.

        Do not leave work to a background thread outside a step during a wait. A stopping worker does not wake
        a job whose handler is blocked in its only wait, so that work would be repeated only after the wait.
        """
        self._durable().sleep(name, duration)

    def wait_for_signal(
        self, name: str, timeout: Duration | None = None, *, schema: object = None, description: object = None
    ) -> Any:
        """Waits for a signal, and returns its payload or raises `SignalTimeout`.

        Pydantic validates the payload against `schema`, if given. The wait ignores an invalid signal.
        `description` says what the job asks for, as a string or an object of at most 16 KiB as JSON. Reads of
        the job show it, and a resumed handler does not change it.
        """
        return self._durable().wait_for_signal(name, timeout, Schema(schema), description)

    def signals(
        self, name: str, timeout: Duration | None = None, *, schema: object = None, description: object = None
    ) -> Iterator[Any]:
        """Yields the payloads of the signals that are sent with `append=True`, in order.

        The loop ends when no signal arrives within `timeout`. It skips signals that do not match `schema`.
        """
        return SignalLoop(partial(self._durable().take_signal, name, timeout, Schema(schema), description))

    def update(
        self, *, body: Body = UNCHANGED, priority: int | None = None, content_type: str | None = None
    ) -> None:
        """Changes the stored body or priority for later attempts. This attempt keeps its `body`."""
        block_on(self._update(self._encode_update(body, priority, content_type)))

    def dependencies(self) -> dict[str, Any]:
        """Returns the results of the completed flow steps that this job depends on, by name."""
        return block_on(self._fetch_dependencies())

    def _create_caller(self) -> ThreadCaller:
        return ThreadCaller(self._host, self._delivery, self._settle_error, self._thread)

    def _durable(self) -> ThreadCaller:
        return cast(ThreadCaller, self._open())


def handle(
    host: StepHost[Consumer], handler: Handler, run: HandlerRun, middleware: Sequence[Middleware]
) -> None:
    """Runs one job in the calling thread, and decides its outcome."""
    delivery = run.deliveries[0]
    host.note_delivery(delivery)
    if run.needs_announcement():
        block_on(run.announce())
    if delivery.interruption:
        return
    host.consumer.observer.note_started(host.consumer, delivery, run.limit, is_new=True)
    job: Job = Job(host, delivery)
    if host.consumer.options.get("on_failed"):
        delivery.job = job
    with isolate(), observing(delivery, job.topic):
        current_consumer.set(host.consumer.parent or host.consumer)
        current_call.set(run)
        try:
            value = call_handler(middleware, handler, job)
        except BaseException as raised:
            value = raised
        error = value if isinstance(value, BaseException) else None
        if job._needs_run(error):
            error = job._durable().close(error)
        job._settle(value, error)
        # The traceback refers to this frame, so these names would keep the handler's variables in a cycle.
        del value, error


async def _prepare(set_up: SetUp | None, dead_hook: DeadHook | None, consumer: Consumer) -> None:
    """Lets a consumer receive jobs. It never returns, because that would stop the consumer."""
    if set_up:
        await set_up()
    if dead_hook:
        await dead_hook.run(consumer)
    else:
        consumer.set_companions(())
        await asyncio.Future()


class Worker:
    """Calls a handler for each job or batch, in one thread per slot and one per waiting handler."""

    def __init__(
        self,
        topic: BaseTopic,
        handler: Handler,
        options: WorkerOptions,
        parent: Consumer | None = None,
        context: Context | None = None,
        set_up: SetUp | None = None,
        *,
        batch: BatchLimits | None = None,
    ) -> None:
        """With `set_up`, the worker receives no job until that has finished, and stops if it raises."""
        require_real_threads()
        self._handler = check_handler(handler, options, is_async=False)
        self._middleware = check_middleware(options.get("middleware"), is_async=False)
        self._context = copy_for_threads() if context is None else context
        self._threads = 0
        self._lock = threading.Lock()
        settings = parse_settings(options)
        hook, on_dead = combine_hooks(options), options.get("on_dead")
        dead_hook = DeadHook(topic.name, on_dead, self._start_companion) if on_dead else None
        self._handle = handle_batch if batch else handle
        with self._lock:
            self._consumer = Consumer(
                topic._transport,
                topic._codec,
                options,
                WAITING_DEFAULT,
                self._add_threads,
                batch=batch,
                start_hook=HookThreads(hook, self._context).start if hook else None,
                run_companions=partial(_prepare, set_up, dead_hook) if set_up or dead_hook else None,
                parent=parent,
            )
            self._host = StepHost(self._consumer, settings)
        self._add_threads()

    @property
    def is_paused(self) -> bool:
        return self._consumer.is_paused

    def pause(self, *, wait: bool = True) -> None:
        """Stops starting jobs in this worker, releases its prefetched jobs, and waits for running handlers.

        In one of this worker's handlers or hooks, the call returns at once. In a thread that a handler
        waits for, pass `wait=False`, or the two would wait for each other.
        """
        self._consumer.set_paused(True)
        if wait and current_consumer.get() is not self._consumer and not self._consumer.is_inherited:
            with self._explaining_wait("pause"), blocking_for([self._consumer]):
                block_on(self._consumer.wait_until_paused())

    def resume(self) -> None:
        """Starts taking jobs again after `pause`."""
        self._consumer.set_paused(False)

    def set_concurrency(self, concurrency: int) -> None:
        """Changes the number of handlers that run at once. Lowering it interrupts no handler."""
        self._consumer.set_concurrency(concurrency)

    def wait(self) -> None:
        """Waits until the worker has stopped. Raises the permanent error that stopped it, if any."""
        if not self._consumer.is_inherited:
            with blocking_for([self._consumer]):
                wait_for_result(self._consumer.done)

    def stop(self, timeout: Duration | None = None, *, wait: bool = True) -> None:
        """Stops receiving and waits for running handlers. Their jobs are released after `timeout`.

        In one of this worker's handlers or hooks, the call returns at once. In a thread that a handler
        waits for, pass `wait=False`, or the two would wait for each other.
        """
        self._consumer.stop(timeout)
        if wait and current_consumer.get() is not self._consumer and not self._consumer.is_inherited:
            with self._explaining_wait("stop"):
                self.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @contextmanager
    def _explaining_wait(self, method: str) -> Iterator[None]:
        """Warns of a possible deadlock, because Python cannot tell whether a thread works for a handler."""
        thread = threading.current_thread()

        async def warn() -> None:
            await asyncio.sleep(DEADLOCK_HINT_SECONDS)
            if thread is not threading.main_thread():
                text = "worker.%s() in thread %r is still waiting for the handlers in %r. %s"
                fix = "If a handler waits for that thread, pass wait=False to avoid a deadlock."
                log.warning(text, method, thread.name, self._consumer.codec.name, fix)

        warning = submit(warn())
        try:
            yield
        finally:
            warning.cancel()

    def _start_companion(
        self, topic: BaseTopic, handler: Handler, options: WorkerOptions, parent: Consumer
    ) -> Consumer:
        return Worker(topic, handler, options, parent, self._context)._consumer

    def _count_missing_threads(self) -> int:
        consumer = self._consumer
        slotless = min(len(consumer.slots.idle), consumer.waiting_max) + len(consumer.slots.hung)
        return consumer.concurrency + slotless - self._threads

    def _add_threads(self) -> None:
        with self._lock:
            while self._count_missing_threads() > 0 and not self._consumer.is_stopping:
                threading.Thread(target=self._work, name=f"rrmq-handler-{self._threads}", daemon=True).start()
                self._threads += 1

    def _work(self) -> None:
        while run := self._consumer.dispatcher.take(block=True):
            try:
                self._context.copy().run(self._handle, self._host, self._handler, run, self._middleware)
            except BaseException as error:
                run.fail_unexpectedly(error)
            finally:
                run.end()
            with self._lock:
                # Some spare threads stay, so that not every short wait starts a thread.
                if self._count_missing_threads() < -self._consumer.concurrency:
                    self._threads -= 1
                    break
        for clean_up in THREAD_CLEANUPS:
            clean_up()


def run(*workers: Worker) -> None:
    """Waits for SIGTERM, SIGINT or the end of any worker, and then stops all the workers gracefully.

    It then calls the application's own handler for that signal. An ignored signal stays ignored.
    """
    consumers = [worker._consumer for worker in workers]
    with stop_on_signals(consumers), blocking_for(consumers):
        try:
            refuse_main_import()
            block_on(wait_for_any(consumers))
        finally:
            block_on(stop_all(consumers))
    for worker in workers:
        worker.wait()
