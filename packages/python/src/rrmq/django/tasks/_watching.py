"""Watches the job behind a `TaskResult`."""

from collections.abc import AsyncGenerator, Generator
from typing import Any

from django.tasks import TaskResult
from typing_extensions import Unpack

from ..._waiting.status_reader import JobStatus, StatusReader, WatchOptions
from ._backend import Backend
from ._results import AnyResult


def watch(result: AnyResult, **options: Unpack[WatchOptions]) -> Generator[JobStatus[Any], None, None]:
    """Works like `Topic.watch` for the result of `enqueue` or `get_result`, without changing that result.

    A call that still waits for a commit has no job, so the loop raises `RrmqError`.
    """
    return _create_reader(result, options).read()


def awatch(result: AnyResult, **options: Unpack[WatchOptions]) -> AsyncGenerator[JobStatus[Any], None]:
    """Works like `watch`, for `async for`."""
    return _create_reader(result, options).read_async()


def _create_reader(result: AnyResult, options: WatchOptions) -> StatusReader:
    if not isinstance(result, TaskResult):
        raise TypeError(f"Expected a result, as in watch(send_receipt.get_result(id)), but got {result!r}.")
    backend = result.task.get_backend()
    if not isinstance(backend, Backend):
        raise TypeError(f"The task backend {backend.alias!r} is not RRMQ's, so it has no job to watch.")
    topic = backend.get_topic(result.task.queue_name)
    return StatusReader(
        topic._transport, topic._codec, topic._to_reference(result.id, "watch(result)"), options
    )
