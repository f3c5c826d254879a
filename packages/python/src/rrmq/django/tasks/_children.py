"""Lets `job.call` and `job.call_many` take a Django task, on this backend and on those for tests."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any
from weakref import WeakSet

from django.tasks import Task
from django.tasks.backends.immediate import ImmediateBackend
from typing_extensions import Self, Unpack

from ..._common.call_shapes import check_options, read_signature
from ..._consuming.job import BaseJob
from ..._errors import Reject
from ..._messages.codec import ChildOptions, Message
from ..._publishing.task_ref import ChildTask, merge_overrides, task_adapters
from ..._tasks.calls import check_arguments
from ..._tasks.options import has_computed_options
from ._backend import Backend
from ._calls import Call, parse_call, round_trip, to_storable
from ._options import to_declaration
from ._registry import AnyTask, find_task
from ._results import SUCCESSFUL, AnyResult

# Stands for the topic of a task that has another backend. Only `durable` can run such a child.
OTHER_BACKEND_TOPIC = "another-django-backend"

# The functions that `_keeping_value` has put around tasks.
_keepers: WeakSet[object] = WeakSet()


class _DjangoChild(ChildTask):
    def __init__(self, task: AnyTask) -> None:
        backend = task.get_backend()
        self._topic_name = OTHER_BACKEND_TOPIC
        if isinstance(backend, Backend):
            self._topic_name = backend._prefix + task.queue_name
        self._task = task
        self._function = task.func
        self._declaration = to_declaration(task)
        self._overrides = {}

    def using(self, **options: Unpack[ChildOptions]) -> Self:
        check_options(options, ChildOptions.__annotations__)
        child = copy(self)
        child._overrides = merge_overrides(self._overrides, options)
        return child

    def _has_parameter(self, name: str) -> bool:
        return name in read_signature(self._task.func).parameters

    def _has_computed_options(self) -> bool:
        return has_computed_options(self._declaration)

    def _to_call(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Any]:
        call = Call(self._task, round_trip(args), round_trip(kwargs))
        check_arguments(self._declaration, call.args, call.kwargs)
        message = call.to_message()
        if not self._task.priority:
            # Django's default is also that of a job, and must not replace an inherited priority.
            message.options["priority"] = None
        return Message(message.body, **{**message.options, **self._overrides})


def _adapt(target: object) -> ChildTask | None:
    return _DjangoChild(target) if isinstance(target, Task) else None


task_adapters.append(_adapt)


def _parse(job: BaseJob[Any]) -> tuple[ImmediateBackend, Call]:
    if not (task := find_task(job.name or "")):
        raise Reject(f"The task {job.name} is not an attribute of its module.")
    call = parse_call(task, job.body, task.backend, task.queue_name)
    return ImmediateBackend(task.backend, {"QUEUES": []}), call


@contextmanager
def _keeping_value(task: AnyTask, values: list[object]) -> Iterator[AnyTask]:
    """Yields a copy of a task that appends its return value to `values`, before Django converts it."""

    def keep(value: object) -> object:
        values.append(value)
        return to_storable(value)

    @wraps(task.func)
    def call(*args: Any, **kwargs: Any) -> object:
        return keep(task.func(*args, **kwargs))

    @wraps(task.func)
    async def call_async(*args: Any, **kwargs: Any) -> object:
        return keep(await task.func(*args, **kwargs))

    twin, keeper = copy(task), call_async if iscoroutinefunction(task.func) else call
    _keepers.add(keeper)
    object.__setattr__(twin, "func", keeper)
    try:
        yield twin
    finally:
        # The backend's result refers to the copy, which must equal the task again.
        object.__setattr__(twin, "func", task.func)


def is_child(result: AnyResult) -> bool:
    """Returns whether a parent waits for the value of a task that runs on another backend."""
    return getattr(getattr(result, "task", None), "func", None) in _keepers


def _check_success(result: AnyResult) -> None:
    if result.status != SUCCESSFUL:
        traceback = result.errors[-1].traceback.strip()
        raise Reject(f"{traceback.splitlines()[-1]}\n{traceback}")


def run_child(job: BaseJob[Any]) -> object:
    """Runs a child once, as the immediate backend runs any task."""
    backend, call = _parse(job)
    values: list[object] = []
    with _keeping_value(call.task, values) as task:
        _check_success(backend.enqueue(task, call.args, call.kwargs))
    return values[0]


async def run_child_async(job: BaseJob[Any]) -> object:
    backend, call = _parse(job)
    values: list[object] = []
    with _keeping_value(call.task, values) as task:
        _check_success(await backend.aenqueue(task, call.args, call.kwargs))
    return values[0]
