"""Decides what the value or the exception of a batch handler means for its unsettled jobs."""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future
from typing import Any

from ..._errors import Reject
from ..._handlers.failures import find_decider, summarize
from ..._handlers.returned import UnfinishedWork, require_finished
from ..middleware import unwrap
from .job import BaseBatchJob

_COLLECTIONS = (list, tuple, set, dict)


def _list_entries(value: Iterable[object]) -> Iterator[object]:
    """Includes the entries of nested collections, such as one for each chunk of jobs."""
    collections = [value]
    seen = {id(value)}
    for collection in collections:
        for entry in collection.values() if isinstance(collection, dict) else collection:
            if not isinstance(entry, _COLLECTIONS):
                yield entry
            elif id(entry) not in seen:
                seen.add(id(entry))
                collections.append(entry)


def _find_failure(entry: object) -> BaseException | None:
    if isinstance(entry, Future | asyncio.Future) and entry.done():
        return asyncio.CancelledError() if entry.cancelled() else entry.exception()
    return entry if isinstance(entry, BaseException) else None


def check_returned(value: object, jobs: Sequence[BaseBatchJob[Any]]) -> None:
    """Raises if the value does not mean that the unsettled jobs are done.

    The entries of a list are not matched to jobs, because the handler may have sorted or grouped its jobs.
    """
    if not isinstance(value, _COLLECTIONS):
        unwrap(require_finished(value))
        return
    entries = [(each, _find_failure(each)) for each in _list_entries(value)]
    require_finished([each for each, failure in entries if failure is None])
    cause = next((failure for _, failure in entries if failure is not None), None)
    if cause is not None and any(job._is_open or job._may_ack_late for job in jobs):
        raise RuntimeError(
            f"{summarize(cause).removesuffix('.') or type(cause).__name__}. The batch handler returned a "
            f"{type(value).__name__} that contains this failure, so all of its unsettled jobs failed. "
            "To fail only some jobs, call job.nack() on them and return nothing."
        ) from cause


def to_shared_failure(error: BaseException) -> BaseException:
    """Turns a `Reject` into an ordinary failure, because it does not say which job is at fault.

    Unfinished work stays final, because it is the handler's mistake and a retry would repeat the work.
    """
    decider = find_decider(error)
    if not isinstance(decider, Reject) or isinstance(decider, UnfinishedWork):
        return decider
    failure = RuntimeError(
        f"{summarize(decider).removesuffix('.')}. The handler raised Reject for a batch of several jobs, "
        "which counts as an ordinary failure. To reject one job, call job.reject()."
    )
    failure.__cause__ = decider
    return failure
