"""Records the calls of tasks instead of publishing them."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from typing import Any

from .._common.json import Json
from .._common.receipt import Receipt
from .._consuming.options import WorkerOptions
from .._consuming.sync_worker import WAITING_DEFAULT, Worker
from .._errors import JobFailed
from .._messages.codec import MessageOptions
from .._messages.validation import check_message
from .._publishing.producer import BaseTopic, local_results
from .._tasks.arguments import TYPES_ATTRIBUTE, load_arguments, parse_shape
from .._tasks.origins import FUNCTION_ATTRIBUTE
from .._tasks.task import AnyTask, interceptors
from ._cluster import to_published
from ._execution import IdleConsumer
from ._outcome import Outcome

_numbers = count(1)


@dataclass
class TaskCall:
    """An enqueued call. Its arguments are those that a worker would pass to the function."""

    id: str
    topic: str
    name: str
    args: tuple[Any, ...]
    kwargs: Json
    options: MessageOptions
    """The options of the job. Durations are in seconds."""
    outcome: Outcome | None = field(default=None, repr=False)
    """How the job ended, if `eager` has run it."""

    def _read_result(self) -> object:
        if self.outcome is None:
            raise AssertionError(f"The call of {self.name} has not run. Use eager() instead of capture().")
        if self.outcome.state == "dead":
            raise JobFailed(self.topic, self.id, self.outcome.reason or "")
        return self.outcome.result


class _IdleWorker(Worker):
    """Lets an application start and stop in a test, without taking the jobs of its real cluster."""

    def __init__(self, topic: BaseTopic[Any, Any], options: WorkerOptions) -> None:
        self._consumer = IdleConsumer(topic._transport, topic._codec, options, WAITING_DEFAULT, lambda: None)


class Recorder:
    def __init__(self) -> None:
        self._calls: list[TaskCall] = []
        # A test may clear the list of calls.
        self._ids: list[str] = []
        self._workers: list[Worker] = []

    @contextmanager
    def intercepting(self) -> Iterator[list[TaskCall]]:
        interceptors.append(self)
        try:
            yield self._calls
        finally:
            interceptors.remove(self)
            for id in self._ids:
                del local_results[id]
            for worker in self._workers:
                worker.stop()

    def enqueue(self, task: AnyTask, message: bytes) -> Receipt:
        return Receipt(self._record(task, message).id, duplicate=False)

    async def aenqueue(self, task: AnyTask, message: bytes) -> Receipt:
        return self.enqueue(task, message)

    def start(self, topic: BaseTopic[Any, Any], options: WorkerOptions) -> Worker:
        self._workers.append(worker := _IdleWorker(topic, options))
        return worker

    def _record(self, task: AnyTask, message: bytes) -> TaskCall:
        check_message(message)
        fields = json.loads(message)
        args, kwargs = load_arguments(task._declaration, fields["body"], parse_shape(fields["attributes"]))
        for name in ("name", TYPES_ATTRIBUTE, FUNCTION_ATTRIBUTE):
            fields["attributes"].pop(name, None)
        options = to_published({**fields, "topic": task._topic.name}).options
        # No real job has such an ID, so a call such as `topic.cancel` cannot affect one.
        call = TaskCall(f"test-{next(_numbers)}", task._topic.name, task.name, tuple(args), kwargs, options)
        self._calls.append(call)
        self._ids.append(call.id)
        local_results[call.id] = call._read_result
        return call


@contextmanager
def capture() -> Iterator[list[TaskCall]]:
    """Yields a list of the calls that any thread enqueues inside the block. They are not published or run.

    Inside the block, `start_tasks` returns idle workers.
    """
    with Recorder().intercepting() as calls:
        yield calls
