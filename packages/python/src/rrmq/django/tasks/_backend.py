"""The backend, which stores each task as a named job in the topic of its queue."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import fields
from datetime import datetime, timedelta, timezone
from functools import lru_cache, partial
from itertools import takewhile
from types import SimpleNamespace
from typing import Any, ParamSpec, TypeVar, cast
from weakref import WeakValueDictionary

from django.apps import apps
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.base import BaseDatabaseWrapper
from django.tasks import DEFAULT_TASK_QUEUE_NAME, Task, TaskResult
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils.module_loading import import_string
from typing_extensions import Unpack

from ..._admin.topics import TopicSettings, encode_settings
from ..._common.call_shapes import check_options
from ..._common.durations import parse_timestamp, to_ms
from ..._common.json import Json
from ..._common.schema import to_json
from ..._consuming.middleware import check_handler, check_middleware
from ..._consuming.options import WorkerOptions, with_concurrency
from ..._consuming.sync_worker import Worker
from ..._errors import RrmqError
from ..._messages.codec import Message, TopicCodec, with_body, with_field
from ..._messages.delivery import find_predecessor
from ..._messages.validation import check_body, check_message
from ..._platform.network import run_blocking
from ..._publishing.producer import BaseTopic
from ..._sync import Client, Topic
from ..._tasks.calls import TOPIC_DEFAULTS, check_arguments
from ..._tasks.running import UNKNOWN_TASK_SECONDS
from ..._tasks.schedules import Schedulable, TopicSchedules
from ..._transport.transport import BLOCKED_CODES, api_path
from .._clients import get_client
from .._commit import (
    check_database,
    check_topic,
    list_transactions,
    on_commits,
    publish_or_log,
    select_databases,
    skip_cost_check,
    warn_of_manual_transactions,
    will_commit,
)
from ._batches import BatchedHook
from ._calls import Call, find_shared_options, parse_call, round_trip
from ._ids import (
    ID_LENGTH_MAX,
    QueueTopic,
    add_secret,
    assign_early_id,
    create_commit_id,
    parse_result_id,
    read_result_id,
)
from ._options import to_declaration
from ._registry import AnyTask, find_task, import_tasks, list_tasks, register
from ._results import AnyResult, create_result, to_result, update
from ._runner import Runner

P = ParamSpec("P")
T = TypeVar("T")

_KEYS = dict.fromkeys(
    ["TOPIC_PREFIX", "TOPIC", "WORKER", "UNKNOWN_TASK_TIMEOUT", "ENQUEUE_ON_COMMIT", "DATABASE"]
)

# The calls that wait for a commit, by the IDs of their results. After a rollback, Django drops the callback
# that refers to a call.
_uncommitted: WeakValueDictionary[str, Call] = WeakValueDictionary()


# A topic has no state of its own, so all instances of the backend can share it.
@lru_cache(maxsize=256)
def _recall_topic(client: Client, name: str) -> Topic:
    return QueueTopic(client, TopicCodec(name, has_tasks=True))


class _Outgoing:
    """A call on its way to the cluster. If it waits for a commit, its caller may already have `result`."""

    def __init__(
        self, call: Call, options: Mapping[str, Any], encoded: bytes, result: "AnyResult | None" = None
    ) -> None:
        self.call = call
        self.result = result
        # Any call may follow a commit, because Django advises `transaction.on_commit(task.enqueue)`.
        self.encoded = skip_cost_check(encoded)
        self.reply: Json | None = None
        # The error of a batch whose first unpublished call this is.
        self.error: RrmqError | None = None
        self._options = options

    def confirm(self, reply: Json) -> None:
        """Takes the cluster's reply, and creates or updates the result."""
        published_at, options = reply.get("publishedAt"), self._options
        enqueued_at = parse_timestamp(published_at) if published_at else datetime.now(timezone.utc)
        id = read_result_id(reply["id"], options.get("dedup_id"), options.get("attributes") or {})
        _uncommitted.pop(self.result.id if self.result else "", None)
        self.reply, self.result = reply, self.result or create_result(self.call, id, None)
        update(self.result, id=id, enqueued_at=enqueued_at)


class Backend(BaseTaskBackend):
    """Runs tasks as jobs that are named after their functions, such as `shop.tasks.send_receipt`.

    `OPTIONS` can have these keys:

    - `TOPIC_PREFIX` starts each topic's name. By default, it is empty for the default backend, and `ALIAS.`
      for any other.
    - `TOPIC` has the settings of a new topic. A worker logs a warning if an existing topic differs.
    - `WORKER` has the options of each queue's worker. A hook or a middleware can be a dotted path.
    - `ENQUEUE_ON_COMMIT` is true by default, so `enqueue` waits for the open transactions to commit. The
      result's ID is valid at once. For a task with a `dedup_id`, that ID contains the unique ID or its hash,
      and finds the newest call in its queue, until the commit replaces it with an ID that finds only this
      call's job. In a topic with `dedup_strict`, an ID from before the commit works only during the
      deduplication window. With `False`, `enqueue` publishes at once, even if the transaction is later rolled
      back.
    - `DATABASE` is the alias of the only database whose commit `enqueue` and `enqueue_on_commit` wait for.
      By default, they wait for every open transaction.
    - `UNKNOWN_TASK_TIMEOUT` is how long after its enqueue a task waits for a worker that knows it, without
      counting an attempt. The default is 900 seconds.

    If `QUEUES` is empty, a worker runs "default" and the queues that `@task` names.

    Django's priorities share ten levels, which start at -100, -50, -10, -1, 0, 1, 2, 6, 11 and 51. Tasks of
    one level run in the order of their arrival. `run_after` can be up to a year ahead.

    A worker sends `task_started` for each attempt and each resumption of a durable task. It sends
    `task_finished` when the task returns, or raises for the last time.
    """

    # Django creates an instance for each thread and request, so an instance holds no connection or cache.
    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def validate_task(self, task: AnyTask) -> None:
        checked: Any = task
        if isinstance(task.run_after, timedelta):
            # Django documents this type, but its validation fails on it.
            values = {each.name: getattr(task, each.name) for each in fields(task)}
            checked = SimpleNamespace(**{**values, "run_after": None})
        super().validate_task(checked)
        if task.name == "<lambda>":
            raise InvalidTask("A task cannot be a lambda, because a worker finds it by its name.")
        register(task)

    def enqueue(
        self, task: "Task[P, T]", args: Sequence[Any], kwargs: Mapping[str, Any]
    ) -> "TaskResult[P, T]":
        self.validate_task(task)
        call = Call(task, round_trip(args), round_trip(kwargs))
        if self.options.get("ENQUEUE_ON_COMMIT", True):
            database = self.options.get("DATABASE")
            if database is not None:
                check_database(database)
            transactions = list_transactions()
            if any(database in (None, each.alias) for each in transactions):
                return cast("TaskResult[P, T]", self._enqueue_on_commit(call, database, transactions))
            warn_of_manual_transactions(task.module_path, database)
        message = call.to_message()
        add_secret(message)
        outgoing = _Outgoing(call, message.options, self._encode(call, message))
        return cast("TaskResult[P, T]", self._publish(outgoing))

    def get_result(self, result_id: str) -> AnyResult:
        """Returns a result, or raises `TaskResultDoesNotExist` if it has expired or its task was canceled.

        A result's ID cannot be guessed, and a job's ID does not work in its place. If the task has a
        `dedup_id`, or `enqueue` has not created the job, the ID is signed with `SECRET_KEY`.

        A redrive keeps the result's ID, and resets its errors and attempts. A task that waits in a durable
        call is `RUNNING`. The fields have these limits:

        - A `return_value` that is not JSON or exceeds 8 MiB fails the task without a retry.
        - `errors` has the last 16 failures, and only the last long traceback is complete. A crash, a timeout
          or an expiry has the class `rrmq.JobFailed`.
        - After a success, `started_at` ignores crashed attempts and the earlier runs of a durable task.
        - `worker_ids` has "unknown" for an attempt that crashed or timed out, and for a running one right
          after a failover.
        """
        if not (parsed := parse_result_id(result_id)):
            raise TaskResultDoesNotExist(result_id)
        reference = parsed.reference
        if call := _uncommitted.get(result_id):
            return create_result(call, result_id, None)
        refusal = None
        for queue in sorted(self.queues) or self._find_queues(reference):
            try:
                message = self.get_topic(queue).message(reference)
            except RrmqError as error:
                if error.code not in ("unknown-message", "unknown-topic", "forbidden"):
                    raise
                refusal = error if error.code == "forbidden" else refusal
                continue
            own_id = read_result_id(message.original_id, message.dedup_id, message.attributes)
            if not (parsed.matches(own_id) or parsed.is_signed(self._prefix + queue)):
                continue
            if not (task := find_task(message.name or "")):
                raise TaskResultDoesNotExist(f"Job {result_id} is for the unknown task {message.name!r}.")
            # A unique ID can pass to a newer job, so a refresh must not follow it.
            id = own_id if parsed.location.startswith("dedup:") else result_id[:ID_LENGTH_MAX]
            try:
                return to_result(parse_call(task, message.body, self.alias, queue), id, message)
            except (ValueError, InvalidTask) as error:
                raise TaskResultDoesNotExist(f"Job {result_id} is not a valid call of a task.") from error
        raise refusal or TaskResultDoesNotExist(result_id)

    def check(self, **kwargs: Any) -> list[checks.CheckMessage]:
        if not apps.is_installed("rrmq.django"):
            hint = 'Add "rrmq.django" to INSTALLED_APPS.'
            return [checks.Error("The RRMQ task backend needs its app.", hint=hint, id="rrmq.E001")]
        try:
            get_client()
            self._check_options()
        except ImproperlyConfigured as error:
            return [checks.Error(str(error), id="rrmq.E002")]
        return []

    def get_topic(self, queue_name: str = DEFAULT_TASK_QUEUE_NAME) -> Topic:
        """Returns the topic of a queue. Its methods, such as `cancel`, also take the ID of a result.

        They do not check the secret part of that ID, so call `get_result` first if a user has sent it.
        """
        return _recall_topic(get_client(), self._prefix + queue_name)

    def start_workers(self, queues: Iterable[str] = (), **options: Unpack[WorkerOptions]) -> list[Worker]:
        """Starts one worker for each of `queues`, or for every queue.

        It first creates the missing topics, and stores the schedules of the periodic tasks.
        """
        names = self._list_queues(queues)
        self._prepare_queues(names)
        return self._start_queues(names, options, {})

    def _prepare_queues(self, names: list[str]) -> None:
        tasks = list_tasks(self.alias)
        topics = {name: self.get_topic(name) for name in names}
        for topic in topics.values():
            self._ensure_topic(topic)
        for name, topic in topics.items():
            own = [_to_schedulable(each) for each in tasks if each.queue_name == name]
            TopicSchedules(topic._sender, topic.name, _find_function).apply(own, settings.TIME_ZONE)

    def _ensure_topic(self, topic: Topic) -> None:
        # A topic that does not set `max_failures` gives these limits to its tasks by itself.
        implied = {"maxFailures": "max_failures", "maxCrashes": "max_crashes"}
        names = [name for name, option in implied.items() if option not in self.options.get("TOPIC", {})]
        run_blocking(
            get_client().topics._ensure_one(topic.name, encode_settings(self._topic_settings), names)
        )

    def _start_queues(
        self, names: list[str], options: WorkerOptions, concurrency: Mapping[str, int]
    ) -> list[Worker]:
        topics = {name: self.get_topic(name) for name in names}
        options = cast(WorkerOptions, {**self._load_worker_options(), **options})
        return [
            topic.start(
                Runner(type(self), self.alias, name, topic, self._unknown_seconds),
                **with_concurrency(options, concurrency.get(name)),
            )
            for name, topic in topics.items()
        ]

    def _list_queues(self, queues: Iterable[str]) -> list[str]:
        """Imports the tasks, and returns the given queues or else all of them."""
        self._check_options()
        import_tasks()
        declared = {DEFAULT_TASK_QUEUE_NAME, *(each.queue_name for each in list_tasks(self.alias))}
        names = sorted(set(queues) or self.queues or declared)
        if self.queues and (unknown := set(names) - self.queues):
            raise ValueError(f"The backend {self.alias!r} has no queue {min(unknown)!r}. Add it to QUEUES.")
        return names

    @property
    def _prefix(self) -> str:
        prefix: str = self.options.get("TOPIC_PREFIX", "" if self.alias == "default" else f"{self.alias}.")
        return prefix

    @property
    def _topic_settings(self) -> TopicSettings:
        return cast(TopicSettings, {**TOPIC_DEFAULTS, **self.options.get("TOPIC", {})})

    @property
    def _unknown_seconds(self) -> float:
        return to_ms(self.options.get("UNKNOWN_TASK_TIMEOUT", UNKNOWN_TASK_SECONDS)) / 1000

    def _load_worker_options(self) -> WorkerOptions:
        """Imports the functions that the settings name, because a settings module cannot import models."""

        def load(value: object) -> object:
            return import_string(value) if isinstance(value, str) else value

        check_options(self.options.get("WORKER", {}), WorkerOptions.__annotations__)
        options: Any = {**self.options.get("WORKER", {})}
        options |= {name: load(value) for name, value in options.items() if name.startswith("on_")}
        if isinstance(options.get("middleware"), list | tuple):
            options["middleware"] = list(map(load, options["middleware"]))
        check_handler(load, options, is_async=False)
        check_middleware(options.get("middleware"), is_async=False)
        return cast(WorkerOptions, options)

    def _check_options(self) -> None:
        try:
            check_options(self.options, _KEYS)
            self._load_worker_options()
            encode_settings(self._topic_settings)
            if not isinstance(self._prefix, str):
                raise TypeError("TOPIC_PREFIX must be a string.")
            if not isinstance(self.options.get("ENQUEUE_ON_COMMIT", True), bool):
                raise TypeError("ENQUEUE_ON_COMMIT must be True or False. Name a database in DATABASE.")
            if self.options.get("DATABASE") is not None:
                check_database(self.options["DATABASE"])
            _ = self._unknown_seconds
        except (ImportError, TypeError, ValueError) as error:
            text = f"The OPTIONS of the task backend {self.alias!r} are invalid. {error}"
            raise ImproperlyConfigured(text) from error

    def _find_queues(self, reference: str) -> list[str]:
        """Finds a job's queue if QUEUES allows any name. A job's ID starts with the number of its topic."""
        number = None if reference.startswith("dedup:") else int(reference.partition("-")[0])
        pages = run_blocking(get_client()._sender.get_pages(api_path("topics"), limit=1000))
        names = [
            each["name"] for page in pages for each in page["topics"] if number in (None, each["number"])
        ]
        return [name.removeprefix(self._prefix) for name in names if name.startswith(self._prefix)]

    def _encode(self, call: Call, message: Message[Json]) -> bytes:
        return self.get_topic(call.task.queue_name)._codec.encode(message, {})

    def _with_topic(self, call: Call, use: Callable[[Topic], T]) -> T:
        """Creates the topic only if it is missing, which saves a request and needs no `manage` scope."""
        topic = self.get_topic(call.task.queue_name)
        try:
            return use(topic)
        except RrmqError as error:
            if error.code != "unknown-topic":
                raise
        self._check_options()
        self._ensure_topic(topic)
        return use(topic)

    def _publish(self, outgoing: _Outgoing) -> AnyResult:
        """Publishes a call, unless its batch has done so, and sends the signal."""
        if outgoing.error:
            raise outgoing.error
        if outgoing.reply is None:
            replies: list[Json] = []
            encoded, predecessor = outgoing.encoded, find_predecessor(outgoing.encoded)
            self._with_topic(
                outgoing.call, lambda topic: run_blocking(topic._publish([encoded], replies, predecessor))
            )
            outgoing.confirm(replies[0])
        assert outgoing.reply and outgoing.result
        if outgoing.reply.get("replaced") or not outgoing.reply["duplicate"]:
            task_enqueued.send(type(self), task_result=outgoing.result)
        return outgoing.result

    def _publish_batch(self, batch: list[_Outgoing]) -> None:
        """Publishes calls of one topic together. Those that the cluster refuses are left to `_publish`."""
        # A request has only one predecessor.
        messages = [*takewhile(lambda each: not find_predecessor(each), (each.encoded for each in batch))]
        replies: list[Json] = []

        def send(topic: Topic) -> None:
            # A topic may have room for single calls, but never for all of them.
            sender = topic._sender.to_impatient()
            impatient: BaseTopic = BaseTopic(sender, sender, topic._codec)
            run_blocking(impatient._publish(messages[len(replies) :], replies, skips_dead=True))

        try:
            self._with_topic(batch[0].call, send)
        except RrmqError as error:
            if error.outcome != "none" or (error.retryable and error.code not in BLOCKED_CODES):
                # The request has used up its retries, so the first call in it fails as it would alone.
                error.published = []
                batch[len(replies)].error = error
        finally:
            for outgoing, reply in zip(batch, replies, strict=False):
                if "deadLetter" not in reply:
                    outgoing.confirm(reply)

    def _enqueue_on_commit(
        self, call: Call, database: str | None, transactions: list[BaseDatabaseWrapper]
    ) -> AnyResult:
        declaration = to_declaration(call.task)
        check_arguments(declaration, call.args, call.kwargs)
        options: Mapping[str, Any]
        if shared := find_shared_options(call.task, declaration):
            id, body = create_commit_id(), to_json(call.to_body())
            options, size = {"dedup_id": id}, check_body(body)
            encoded = with_field(with_body(shared, body), b"dedupId", b'"%b"' % id.encode())
        else:
            message = call.to_message()
            id = assign_early_id(message, self._prefix + call.task.queue_name)
            options, encoded = message.options, self._encode(call, message)
            size = check_message(encoded)
        result = create_result(call, id, None)
        self._publish_on_commit(_Outgoing(call, options, encoded, result), size, database, transactions)
        _uncommitted[id] = call
        return result

    def _publish_on_commit(
        self, outgoing: _Outgoing, size: int, database: str | None, transactions: list[BaseDatabaseWrapper]
    ) -> None:
        task = outgoing.call.task
        databases = select_databases(task.module_path, database, transactions)
        first = next((each for each in transactions if each.alias == databases[0]), None)
        is_deferred = first is not None and will_commit(first)
        if is_deferred:
            self._with_topic(outgoing.call, partial(check_topic, size=size))
        publish = partial(self._publish_committed, outgoing)
        if is_deferred and len(databases) == 1:
            finish = partial(publish_or_log, publish)
            BatchedHook((self, task.queue_name), outgoing, self._publish_batch, finish).register(first)
        else:
            on_commits(databases, publish)

    def _publish_committed(self, outgoing: _Outgoing) -> None:
        if outgoing.result and outgoing.reply is None:
            _uncommitted.pop(outgoing.result.id, None)
        self._publish(outgoing)


def _find_function(name: str) -> object:
    return getattr(find_task(name), "func", None)


def _to_schedulable(task: AnyTask) -> Schedulable:
    def to_message(args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Json]:
        return Call(task, round_trip(args), round_trip(kwargs)).to_message()

    return Schedulable(to_declaration(task), to_message)


def enqueue_on_commit(task: AnyTask, /, *args: Any, **kwargs: Any) -> None:
    """Validates a call of a task now, and enqueues it after the current transaction commits.

    Outside a transaction, it enqueues the task at once. If several databases have a transaction open, it
    waits for all of them, unless the backend has the option `DATABASE`. About once a minute, it checks the
    topic and the token for up to a second.
    """
    _defer(None, task, args, kwargs)


def enqueue_on_commit_of(database: str, task: AnyTask, /, *args: Any, **kwargs: Any) -> None:
    """Works like `enqueue_on_commit`, but waits only for the database with this alias."""
    check_database(database)
    _defer(database, task, args, kwargs)


def _defer(database: str | None, task: AnyTask, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
    if not isinstance(task, Task):
        raise TypeError(f"Expected a task, as in enqueue_on_commit(send_receipt, 42), but got {task!r}.")
    backend = task.get_backend()
    backend.validate_task(task)
    call = Call(task, round_trip(args), round_trip(kwargs))
    check_arguments(to_declaration(task), call.args, call.kwargs)
    if isinstance(backend, Backend):
        message = call.to_message()
        add_secret(message)
        encoded = backend._encode(call, message)
        size, database = check_message(encoded), database or backend.options.get("DATABASE")
        backend._publish_on_commit(
            _Outgoing(call, message.options, encoded), size, database, list_transactions()
        )
    else:
        databases = select_databases(task.module_path, database, list_transactions())
        on_commits(databases, lambda: backend.enqueue(task, call.args, call.kwargs))
