"""Records the calls of tasks instead of publishing them."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from typing import Any

from .._common.receipt import Receipt
from .._consuming.options import WorkerOptions
from .._consuming.sync_worker import WAITING_DEFAULT, Worker
from .._errors import RrmqError
from .._messages.validation import check_message
from .._publishing.local_jobs import finders
from .._publishing.producer import BaseTopic
from .._tasks.arguments import TYPES_ATTRIBUTE, load_arguments, parse_shape
from .._tasks.task import AnyTask, declared, interceptors
from .._transport.write_guard import refusing_writes
from ._calls import RecordedJob, TaskCall
from ._cluster import to_published
from ._execution import IdleConsumer

# The ID of a real job never starts with this.
ID_PREFIX = "test-"

_numbers = count(1)


class _IdleWorker(Worker):
    """Lets an application start and stop in a test, without taking the jobs of its real cluster."""

    def __init__(self, topic: BaseTopic[Any, Any], options: WorkerOptions) -> None:
        self._consumer = IdleConsumer(topic._transport, topic._codec, options, WAITING_DEFAULT, lambda: None)


class Recorder:
    runs_calls = False

    def __init__(self) -> None:
        self._calls: list[TaskCall] = []
        # A test may clear the list of calls.
        self.jobs: list[RecordedJob] = []
        self._workers: list[Worker] = []

    @contextmanager
    def intercepting(self) -> Iterator[list[TaskCall]]:
        interceptors.append(self)
        try:
            with refusing_writes():
                yield self._calls
        finally:
            interceptors.remove(self)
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
        for name in ("name", TYPES_ATTRIBUTE):
            fields["attributes"].pop(name, None)
        options = to_published({**fields, "topic": task._topic.name}).options
        id = f"{ID_PREFIX}{next(_numbers)}"
        call = TaskCall(id, task._topic.name, task.name, tuple(args), kwargs, options)
        self._calls.append(call)
        self.jobs.append(RecordedJob(call, json.loads(message), self.runs_calls))
        return call


def _find_job(topic: str, id: str) -> RecordedJob | None:
    # A real job may have the same deduplication ID as a call that the test has enqueued or expects.
    may_mean_call = id.startswith("dedup:") and topic in declared and interceptors[-1] is not None
    if not (may_mean_call or id.startswith(ID_PREFIX)):
        return None
    for recorder in reversed(interceptors):
        for job in reversed(recorder.jobs if isinstance(recorder, Recorder) else []):
            if job.matches(topic, id):
                return job
    text = f'Topic "{topic}" has no job {id} among the calls of an open eager() or capture() block.'
    raise RrmqError(text, "unknown-message")


finders.append(_find_job)


@contextmanager
def capture() -> Iterator[list[TaskCall]]:
    """Yields a list of the calls that any thread enqueues inside the block. They are not published or run.

    Inside the block, `start_tasks` returns idle workers, and a request that would change a real cluster
    raises an `RrmqError`.
    """
    with Recorder().intercepting() as calls:
        yield calls
