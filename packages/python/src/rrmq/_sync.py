"""Clients and topics of the synchronous API."""

import os
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, ParamSpec, TypeVar, overload
from weakref import WeakKeyDictionary

from typing_extensions import Never, Self, Unpack

from ._admin.jobs import JobFilter, Selection, StoredJobs, to_query
from ._admin.schedules import Schedules
from ._admin.topics import Topics
from ._admin.workers import WorkerInfo, list_workers
from ._common.call_shapes import (
    BATCH_USAGE,
    NO_BODY,
    PUBLISH_USAGE,
    START_USAGE,
    check_id,
    check_takes_job,
    check_takes_jobs,
    refuse_extra,
)
from ._common.durations import Duration
from ._common.receipt import Receipt
from ._consuming.batches.job import BatchJob
from ._consuming.batches.limits import split_batch_options
from ._consuming.job import current_consumer
from ._consuming.options import BatchOptions, WorkerOptions
from ._consuming.shutdown import blocking_for, stop_all
from ._consuming.sync_worker import Job, Worker, run
from ._messages.codec import Body, Message, MessageOptions, Result, TopicCodec, encode_signal
from ._messages.stored import StoredMessage
from ._platform.loop import block_on, has_loop
from ._platform.network import run_blocking
from ._platform.process import refuse_main_import
from ._publishing.producer import BaseTopic, TopicRef
from ._tasks.batches import Call
from ._tasks.task import BatchTaskOptions, Task, TopicTaskOptions, declare_batch_task
from ._transport.transport import ClientOptions, Transport
from ._waiting.output_reader import OutputEvent, OutputOptions, OutputReader
from ._waiting.status_reader import JobStatus, StatusReader, WatchOptions

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")

Handler = Callable[[Job[Body]], Result | Exception]


class Topic(BaseTopic[Body, Result]):
    """A named queue. Get one from `Client.topic`."""

    def __init__(self, client: "Client", codec: TopicCodec) -> None:
        super().__init__(client._transport, client._sender, codec)
        self._workers = client._workers
        self._jobs = StoredJobs(self._sender, codec)

    def _send(self, messages: list[bytes]) -> list[Receipt]:
        return run_blocking(self._publish(messages))

    def _to_reference(self, id: str, usage: str) -> str:
        return check_id(id, usage)

    def publish(self, body: Body = NO_BODY, *extra: Never, **options: Unpack[MessageOptions]) -> Receipt:
        """Publishes a message. The client's retries never add it twice.

        The client retries through a failover, and while the topic is paused or full. If the call raises an
        `RrmqError` whose `outcome` is "unknown", only a `dedup_id` makes it safe to repeat.
        """
        refuse_extra(extra, PUBLISH_USAGE)
        [receipt] = self._send([self._codec.encode(body, options)])
        return receipt

    def publish_many(
        self, bodies: Iterable[Body | Message[Body]], *extra: Never, **options: Unpack[MessageOptions]
    ) -> list[Receipt]:
        """Publishes messages in order, in batches of up to 1,000.

        Each batch is atomic and has up to 1 MB. If one fails, the error's `published` attribute has the
        receipts of the earlier batches. If a dead letter has the `dedup_id` of a message, the call skips that
        message and logs a warning, and the receipt names the job in `dead_letter`.
        """
        refuse_extra(extra, 'publish_many([data, data], name="welcome")')
        return run_blocking(self._publish_many(self._codec.encode_many(bodies, options)))

    def publish_and_wait(
        self,
        body: Body = NO_BODY,
        *extra: Never,
        timeout: Duration | None = None,
        **options: Unpack[MessageOptions],
    ) -> Result:
        """Publishes a job, and then waits up to `timeout` for its result. The topic needs retention."""
        refuse_extra(extra, 'publish_and_wait(data, name="welcome", timeout=60)')
        return self._load_result(
            run_blocking(self._publish_and_wait(self._codec.encode(body, options), timeout))
        )

    def wait_for(self, id: str, *extra: Never, timeout: Duration | None = None) -> Result:
        """Waits for a job's result. Raises `JobFailed` if the job becomes a dead letter.

        Only `timeout` ends the wait during an outage, and `timeout=0` polls. The call then raises `RrmqError`
        with the code "timeout", and the job keeps running. If the worker could not store the result, the
        code is "result-dropped". A client waits for up to 128 results at once, and further waits take turns.
        """
        refuse_extra(extra, "wait_for(receipt.id, timeout=60)")
        id = self._to_reference(id, "wait_for(receipt.id)")
        return self._load_result(run_blocking(self._wait_for(id, timeout)))

    def message(self, id: str) -> StoredMessage[Body, Result]:
        """Returns a job in any state, or raises `RrmqError` with the code "unknown-message"."""
        id = self._to_reference(id, "message(receipt.id)")
        return run_blocking(self._jobs.get(id))

    def steps(self, id: str) -> list[dict[str, Any]]:
        """Returns the durable steps of a job, with the fields of the HTTP API."""
        id = self._to_reference(id, "steps(receipt.id)")
        return run_blocking(self._jobs.list_steps(id))

    def peek(
        self, state: Selection | None = None, **filters: Unpack[JobFilter]
    ) -> Generator[StoredMessage[Body, Result], None, None]:
        """Yields jobs in publish order, without leasing them. Completed jobs come newest first.

        The default state is "ready", or "waiting" with `waits_for`.
        """
        return self._jobs.peek(to_query(state, filters))

    def count(self, state: Selection | None = None, **filters: Unpack[JobFilter]) -> int:
        """Returns the number of jobs that `peek` would yield. With a filter, it scans the topic."""
        return run_blocking(self._jobs.count(to_query(state, filters)))

    def cancel(self, id: str, *, free_dedup_id: bool | None = None) -> None:
        """Deletes a job that has not completed, or raises `RrmqError` with the code "unknown-message".

        Its `dedup_id` can then be published again, unless `free_dedup_id` is false.
        """
        id = self._to_reference(id, "cancel(receipt.id)")
        run_blocking(self._jobs.cancel(id, free_dedup_id))

    def signal(
        self, id: str, name: str, payload: object = None, *, append: bool = False, dedup_id: str | None = None
    ) -> bool:
        """Sends a signal to a job. Returns `False` if the job already had a signal of that name.

        With `append`, the signal is queued for `job.signals`, and only a repeated `dedup_id` is a duplicate.
        Raises an `RrmqError` with the code "signal-too-late" if the wait is over or the job has completed,
        unless the signal repeats the payload that won.
        """
        id = self._to_reference(id, "signal(receipt.id, name, payload)")
        return run_blocking(self._signal(id, encode_signal(name, payload, append, dedup_id)))

    def watch(self, id: str, **options: Unpack[WatchOptions]) -> Generator[JobStatus[Result], None, None]:
        """Yields the status of a job now and after each change, until it is completed, dead or removed.

        The watch follows the job through failovers, retries and moves. A job that moves to a dead-letter
        topic counts as dead. Changes that occur while the loop is busy are combined into the newest status.

        Each watch uses one connection and one thread, which leaving the loop releases within two seconds.
        If you keep the iterator, call its `close` method.
        """
        id = self._to_reference(id, "watch(receipt.id)")
        return StatusReader(self._transport, self._codec, id, options).read()

    def output(self, id: str, **options: Unpack[OutputOptions]) -> Generator[OutputEvent, None, None]:
        """Yields the values that a job emits, until the job has finished. It reconnects after a failover.

        The reader reads ahead, so a slow loop loses nothing. It uses one connection and one thread, which
        leaving the loop releases within two seconds. If you keep the iterator, call its `close` method.
        """
        id = self._to_reference(id, "output(receipt.id)")
        return OutputReader(self._transport, self.name, id, options).read()

    @overload
    def task(self, function: Callable[P, T], /, **options: Unpack[TopicTaskOptions]) -> Task[P, T]: ...
    @overload
    def task(self, /, **options: Unpack[TopicTaskOptions]) -> Callable[[Callable[P, T]], Task[P, T]]: ...
    def task(self, function: Any = None, /, **options: Unpack[TopicTaskOptions]) -> object:
        """Declares a function as a task of this topic. `rrmq-worker MODULE` runs the tasks of a module."""
        declare: Callable[[Any], object] = partial(Task, self, given=options)
        return declare if function is None else declare(function)

    def batch_task(
        self, arguments: Callable[P, T], /, **options: Unpack[BatchTaskOptions]
    ) -> Callable[[Callable[[list[Call[T]]], R]], Task[P, R]]:
        """Declares a function that takes a list of calls as the only task of this topic.

        `arguments` is a dataclass, a named tuple or a Pydantic model. Callers pass its fields to `enqueue`,
        and the function gets an instance of it in each `call.args`.
        """
        return declare_batch_task(Task, self, arguments, options)

    def start(
        self,
        handler: Handler[Body, Result] | Mapping[str, Handler[Body, Result]],
        *extra: Never,
        **options: Unpack[WorkerOptions],
    ) -> Worker:
        """Starts a worker in the background, without handling process signals."""
        refuse_extra(extra, START_USAGE)
        check_takes_job(handler)
        worker = Worker(self, handler, options)
        self._workers[worker] = os.getpid()
        return worker

    def consume(
        self,
        handler: Handler[Body, Result] | Mapping[str, Handler[Body, Result]],
        *extra: Never,
        **options: Unpack[WorkerOptions],
    ) -> None:
        """Runs a worker until SIGTERM or SIGINT, and then lets the running handlers finish.

        A second signal releases the running jobs. The worker outlasts an outage, but raises a permanent
        error such as "unknown-topic". To consume several topics, pass their workers to `rrmq.run`.
        """
        refuse_main_import()
        refuse_extra(extra, START_USAGE.replace("start", "consume"))
        run(self.start(handler, **options))

    def start_batch(
        self,
        handler: Callable[[list[BatchJob[Body]]], object],
        *extra: Never,
        **options: Unpack[BatchOptions],
    ) -> Worker:
        """Works like `start`, but passes a list of jobs to each call of the handler.

        The handler may settle single jobs. The others complete if it returns. They fail if it raises, or if
        it returns an exception or a collection that contains one. The return value is not a result.
        """
        refuse_extra(extra, BATCH_USAGE)
        check_takes_jobs(handler)
        limits, others = split_batch_options(options)
        worker = Worker(self, handler, others, batch=limits)
        self._workers[worker] = os.getpid()
        return worker

    def consume_batch(
        self,
        handler: Callable[[list[BatchJob[Body]]], object],
        *extra: Never,
        **options: Unpack[BatchOptions],
    ) -> None:
        """Works like `consume`, but with the batches of `start_batch`."""
        refuse_main_import()
        refuse_extra(extra, BATCH_USAGE.replace("start", "consume"))
        run(self.start_batch(handler, **options))


class Client:
    """A connection to a cluster. Create one with `connect`, and share it within the process."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._sender = transport.to_blocking()
        self.topics = Topics(self._sender)
        self.schedules = Schedules(self._sender)
        # The value is the process ID, because a forked child must not stop its parent's workers.
        self._workers: WeakKeyDictionary[Worker, int] = WeakKeyDictionary()

    def topic(
        self, name: str, *, schema: type[Body] | None = None, result: type[Result] | None = None
    ) -> Topic[Body, Result]:
        """Returns a handle to an existing topic. Pydantic validates `schema` and `result`, if given.

        The SDK validates a value's JSON before it sends it, so validators run more than once. It raises a
        `ValueError` that names the field if the value would arrive changed, as in these cases:

        - A validator converts valid values. With a schema, publish the input as a dictionary instead.
        - Validation does not reverse a serializer.
        - An excluded field or a private attribute has been changed.
        - A subclass or a union member would arrive as another type. Use a discriminated union instead.
        - A field has no value, as in a SQLModel row after its commit. Without a schema, the columns that are
          not loaded are omitted instead, unless the whole row has expired.
        - A number is NaN or infinite.

        This check also covers child jobs, follow-up messages, and every model in a signal or in a body
        without a schema. A job is rejected if its result, or a model that a step returns, would change.

        A field with different aliases for validation and serialization is sent under both, unless `extra` is
        "forbid" or "allow". Where no type is declared, a tuple arrives as a list, and dictionary keys must
        be strings.
        """
        return Topic(self, TopicCodec(name, schema, result))

    def workers(self, topic: TopicRef | None = None) -> list[WorkerInfo]:
        """Returns up to 1,000 workers that the leader has seen recently, in all topics or in one."""
        return run_blocking(list_workers(self._sender, topic))

    def close(self) -> None:
        """Stops the client's workers gracefully and closes its connections."""
        consumers = [worker._consumer for worker, pid in list(self._workers.items()) if pid == os.getpid()]
        if current_consumer.get() in consumers:
            raise RuntimeError("A handler cannot close its own client. Call worker.stop() instead.")
        if has_loop():
            with blocking_for(consumers):
                block_on(stop_all(consumers))
            block_on(self._transport.close())
        run_blocking(self._sender.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def connect(urls: str | Sequence[str], **options: Unpack[ClientOptions]) -> Client:
    """Creates a client from a list or a comma-separated string of node URLs. It connects on first use.

    The client publishes from the calling thread, without an event loop or a background thread. You can share
    it between threads or gevent greenlets, and use it after a fork and in `atexit` handlers.

    If a node does not respond within 1.5 seconds, the client continues with the next one, and later returns
    to the leader. That time grows on slow links, and starts at 3 seconds for requests of 64 KiB or more.
    """
    return Client(Transport(urls, options))
