"""The tasks that `topic.task` declares."""

import copy
import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from functools import update_wrapper
from pathlib import Path
from typing import Any, Generic, ParamSpec, TypeVar

from typing_extensions import Self, Unpack

from .._admin.topics import create_if_missing, encode_settings
from .._common.call_shapes import check_options
from .._common.json import Json
from .._common.receipt import Receipt
from .._errors import RrmqError
from .._messages.codec import ChildOptions, Message, TopicCodec
from .._platform.loop import await_on
from .._platform.network import run_blocking
from .._publishing.producer import BaseTopic
from .._transport.transport import Transport
from .arguments import TYPES_ATTRIBUTE, dump_arguments
from .calls import TOPIC_DEFAULTS, Declaration, check_arguments
from .options import TaskOptions, check_identifiers, parse_options, resolve_options

P = ParamSpec("P")
R = TypeVar("R", covariant=True)

# The tasks of this process, by the name of their topic and then by their own.
declared: dict[str, dict[str, "BaseTask[..., Any]"]] = {}
current_job: ContextVar[Any] = ContextVar("current_job", default=None)


class TopicTaskOptions(TaskOptions, total=False):
    """The options of `topic.task`."""

    name: str
    """The name of the task's jobs. The default is the function's path, such as "app.tasks.send_receipt"."""
    priority: int | None


def _to_path(function: Callable[..., Any]) -> str:
    module = function.__module__
    if module in ("__main__", "__mp_main__"):
        # A worker imports the script under its own name.
        main = sys.modules[module]
        module = main.__spec__.name if main.__spec__ else Path(getattr(main, "__file__", module)).stem
    return f"{module}.{function.__qualname__}"


class BaseTask(Generic[P, R]):
    """The logic that `Task` and `AsyncTask` share."""

    def __init__(self, topic: BaseTopic[Any, Any], function: Callable[P, R], given: TopicTaskOptions) -> None:
        if not inspect.isfunction(function) or function.__name__ == "<lambda>":
            raise TypeError(f'Expected a function, as in @topic.task(name="welcome"), but got {function!r}.')
        check_options(given, TopicTaskOptions.__annotations__)
        options = parse_options({"name": _to_path(function), **given})
        check_identifiers(options, function)
        update_wrapper(self, function, updated=())
        self.func: Callable[P, R] = function
        self.name: str = options.pop("name")
        self._topic = topic
        self._declaration = Declaration(self.name, function, options)
        self._overrides: Json = {}
        tasks = declared.setdefault(topic.name, {})
        # A module that is loaded again replaces its tasks.
        if self.name in tasks and (other := _to_path(tasks[self.name].func)) != _to_path(function):
            raise ValueError(f"The task name {self.name!r} already belongs to {other}. Choose another name.")
        tasks[self.name] = self

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self.func(*args, **kwargs)

    @property
    def job(self) -> Any:
        """The job of the running task. It is an `rrmq.Job`, or an `rrmq.AsyncJob` in an async task."""
        if (job := current_job.get()) is None:
            raise RuntimeError(f"The task {self.name} has a job only while a worker runs it.")
        return job

    def using(self, **options: Unpack[ChildOptions]) -> Self:
        """Returns a copy whose calls have these options of `topic.publish`, such as `delay`."""
        check_options(options, ChildOptions.__annotations__)
        task = copy.copy(self)
        # A message cannot have both a delay and a time.
        replaced = {"delay": None, "deliver_at": None} if options.keys() & {"delay", "deliver_at"} else {}
        task._overrides = {**self._overrides, **replaced, **options}
        return task

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Receipt:
        """Works like `Task.enqueue`, without blocking the event loop."""
        return await await_on(self._publish(self._topic._transport, self._encode(args, kwargs)))

    def _to_message(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Json]:
        body, types = dump_arguments(self._declaration, args, kwargs)
        options = resolve_options(self._declaration, list(args), dict(kwargs)) | self._overrides
        own = {TYPES_ATTRIBUTE: types}
        # A task may pass on the attributes of its own job, which describe another call.
        given = {name: each for name, each in (options.get("attributes") or {}).items() if name not in own}
        options["attributes"] = given | {name: each for name, each in own.items() if each}
        if options.get("dedup_id") is None:
            options |= {"dedup_until": None, "on_duplicate": None}
        elif options.get("dedup_until") is None:
            options["dedup_until"] = "finished"
        return Message(body, name=self.name, **options)

    def _encode(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        check_arguments(self._declaration, args, kwargs)
        return TopicCodec(self._topic.name).encode(self._to_message(args, kwargs), {})

    async def _publish(self, sender: Transport, message: bytes) -> Receipt:
        """Creates the topic only if it is missing, which saves a request and needs no `manage` scope."""
        topic: BaseTopic = BaseTopic(sender, sender, self._topic._codec)
        try:
            return (await topic._publish([message]))[0]
        except RrmqError as error:
            if error.code != "unknown-topic":
                raise
        await create_if_missing(sender, topic.name, encode_settings(TOPIC_DEFAULTS))
        return (await topic._publish([message]))[0]


class Task(BaseTask[P, R]):
    """A function that a worker can run. Declare one with `Topic.task`. Calling it runs the function here."""

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Receipt:
        """Publishes a call. Raises `TypeError` if the arguments do not fit or cannot be sent."""
        return run_blocking(self._publish(self._topic._sender, self._encode(args, kwargs)))


class AsyncTask(BaseTask[P, R]):
    """Works like `Task`, but `enqueue` must be awaited. Declare one with `AsyncTopic.task`."""

    async def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Receipt:
        return await self.aenqueue(*args, **kwargs)
