"""The backend, which stores each task as a named job in the topic of its queue."""

import inspect
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import fields
from datetime import datetime, timedelta, timezone
from functools import partial
from types import SimpleNamespace
from typing import Any, ParamSpec, TypeVar, cast

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, transaction
from django.tasks import DEFAULT_TASK_QUEUE_NAME, Task, TaskResult
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from typing_extensions import Unpack

from ..._admin.topics import TopicSettings, encode_settings
from ..._common.call_shapes import check_options
from ..._common.durations import parse_timestamp, to_ms
from ..._common.json import Json
from ..._consuming.options import WorkerOptions
from ..._consuming.sync_worker import Worker
from ..._errors import RrmqError
from ..._messages.validation import check_message
from ..._platform.network import run_blocking
from ..._sync import Topic
from ..._transport.transport import api_path
from .._clients import get_client
from .._commit import check_topic, list_transactions, will_commit
from ._calls import Call, parse_call, round_trip
from ._registry import AnyTask, find_task, import_tasks, list_queues, register
from ._results import AnyResult, create_result, to_result
from ._runner import Runner

P = ParamSpec("P")
T = TypeVar("T")

# Django does not retry a task that raises, so a task may not be safe to repeat. A crash is not its fault.
TOPIC_DEFAULTS: TopicSettings = {"max_failures": 1, "max_crashes": 3, "retention": timedelta(days=1)}
# A rolling deploy has this long to start a worker that knows a new task.
UNKNOWN_TASK_SECONDS = 900

_KEYS = dict.fromkeys(["TOPIC_PREFIX", "TOPIC", "WORKER", "UNKNOWN_TASK_TIMEOUT"])


class Backend(BaseTaskBackend):
    """Runs tasks as jobs that are named after their functions, such as `shop.tasks.send_receipt`.

    `OPTIONS` can have these keys:

    - `TOPIC_PREFIX` starts each topic's name. By default, it is empty for the default backend, and `ALIAS.`
      for any other.
    - `TOPIC` has the settings of a new topic. A worker logs a warning if an existing topic differs.
    - `WORKER` has the options of each queue's worker.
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
        return cast("TaskResult[P, T]", self._publish(call, self._encode(call)))

    def get_result(self, result_id: str) -> AnyResult:
        """Returns a result, or raises `TaskResultDoesNotExist` if it has expired or its task was canceled.

        A redrive keeps the result's ID, and resets its errors and attempts. A task that waits in a durable
        call is `RUNNING`. The fields have these limits:

        - A `return_value` that is not JSON or exceeds 1 MiB fails the task without a retry.
        - `errors` has the last 16 failures, and only the last long traceback is complete. A crash, a timeout
          or an expiry has the class `rrmq.JobFailed`.
        - After a success, `started_at` ignores crashed attempts and the earlier runs of a durable task.
        - `worker_ids` has "unknown" for an attempt that crashed or timed out, and for a running one right
          after a failover.
        """
        is_valid = isinstance(result_id, str) and re.fullmatch("[0-9]{1,20}-[0-9]{1,20}", result_id)
        refusal = None
        for queue in (sorted(self.queues) or self._find_queue(result_id)) if is_valid else ():
            try:
                message = self.get_topic(queue).message(result_id)
            except RrmqError as error:
                if error.code not in ("unknown-message", "unknown-topic", "forbidden"):
                    raise
                refusal = error if error.code == "forbidden" else refusal
                continue
            if not (task := find_task(message.name or "")):
                raise TaskResultDoesNotExist(f"Job {result_id} is for the unknown task {message.name!r}.")
            try:
                return to_result(parse_call(task, message.body, self.alias, queue), message)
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
        """Returns the topic of a queue. The ID of a result is the ID of its job in that topic."""
        return get_client().topic(self._prefix + queue_name)

    def start_workers(self, queues: Iterable[str] = (), **options: Unpack[WorkerOptions]) -> list[Worker]:
        """Starts one worker for each of `queues`, or for every queue, and creates the missing topics."""
        self._check_options()
        import_tasks()
        names = sorted(set(queues) or self.queues or {DEFAULT_TASK_QUEUE_NAME, *list_queues(self.alias)})
        if self.queues and (unknown := set(names) - self.queues):
            raise ValueError(f"The backend {self.alias!r} has no queue {min(unknown)!r}. Add it to QUEUES.")
        topics = {name: self.get_topic(name) for name in names}
        get_client().topics.ensure(list(topics.values()), **self._topic_settings)
        options = cast(WorkerOptions, {**self.options.get("WORKER", {}), **options})
        return [
            topic.start(Runner(type(self), self.alias, name, topic, self._unknown_seconds), **options)
            for name, topic in topics.items()
        ]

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

    def _check_options(self) -> None:
        try:
            check_options(self.options, _KEYS)
            check_options(self.options.get("WORKER", {}), WorkerOptions.__annotations__)
            encode_settings(self._topic_settings)
            if not isinstance(self._prefix, str):
                raise TypeError("TOPIC_PREFIX must be a string.")
            _ = self._unknown_seconds
        except (TypeError, ValueError) as error:
            text = f"The OPTIONS of the task backend {self.alias!r} are invalid. {error}"
            raise ImproperlyConfigured(text) from error

    def _find_queue(self, result_id: str) -> list[str]:
        """Finds a job's queue if QUEUES allows any name. An ID starts with the number of its topic."""
        number = int(result_id.partition("-")[0])
        pages = run_blocking(get_client()._sender.get_pages(api_path("topics"), limit=1000))
        names = [topic["name"] for page in pages for topic in page["topics"] if topic["number"] == number]
        return [name.removeprefix(self._prefix) for name in names if name.startswith(self._prefix)]

    def _encode(self, call: Call) -> bytes:
        return self.get_topic(call.task.queue_name)._codec.encode(call.to_message(), {})

    def _with_topic(self, call: Call, use: Callable[[Topic], T]) -> T:
        """Creates the topic only if it is missing, which saves a request and needs no `manage` scope."""
        topic = self.get_topic(call.task.queue_name)
        try:
            return use(topic)
        except RrmqError as error:
            if error.code != "unknown-topic":
                raise
        self._check_options()
        get_client().topics.ensure(topic, **self._topic_settings)
        return use(topic)

    def _publish(self, call: Call, message: bytes) -> AnyResult:
        replies: list[Json] = []
        [receipt] = self._with_topic(call, lambda topic: run_blocking(topic._publish([message], replies)))
        published_at = replies[0].get("publishedAt")
        enqueued_at = parse_timestamp(published_at) if published_at else datetime.now(timezone.utc)
        result = create_result(call, receipt.id, enqueued_at)
        if receipt.replaced or not receipt.duplicate:
            task_enqueued.send(type(self), task_result=result)
        return result


def enqueue_on_commit(task: AnyTask, /, *args: Any, **kwargs: Any) -> None:
    """Validates a call of a task now, and enqueues it after the current transaction commits.

    Outside a transaction, it enqueues the task at once. If several databases have a transaction open, it
    waits for the default one. About once a minute, it checks the topic and the token for up to a second.
    """
    if not isinstance(task, Task):
        raise TypeError(f"Expected a task, as in enqueue_on_commit(send_receipt, 42), but got {task!r}.")
    backend = task.get_backend()
    backend.validate_task(task)
    call = Call(task, round_trip(args), round_trip(kwargs))
    _check_arguments(call)
    active = list_transactions()
    using = active[0] if active and DEFAULT_DB_ALIAS not in active else None
    if not isinstance(backend, Backend):
        return transaction.on_commit(lambda: backend.enqueue(task, call.args, call.kwargs), using)
    message = backend._encode(call)
    size = check_message(message)
    if will_commit(using):
        backend._with_topic(call, lambda topic: check_topic(topic, size))
    transaction.on_commit(partial(backend._publish, call, message), using)


def _check_arguments(call: Call) -> None:
    # A decorator can supply arguments, so the function that it wraps does not count.
    signature = inspect.signature(call.task.func, follow_wrapped=False)
    try:
        signature.bind(*([None] if call.task.takes_context else []), *call.args, **call.kwargs)
    except TypeError as error:
        raise TypeError(f"The task {call.task.module_path} cannot take these arguments: {error}.") from None
