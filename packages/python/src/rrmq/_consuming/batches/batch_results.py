"""Decides what the value or the exception of a batch handler means for its unsettled jobs."""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future
from typing import Any

from ..._errors import Reject
from ..._handlers.failures import find_decider, summarize
from ..._handlers.returned import UnfinishedWork, require_finished
from ..middleware import unwrap
from .dropped_values import reject_dropped
from .job import BaseBatchJob

_COLLECTIONS = (list, tuple, set, dict)


def _list_entries(value: Iterable[object]) -> Iterator[object]:
    """Yields a collection and everything in it, including nested ones, such as one for each chunk of jobs."""
    collections = [value]
    yield value
    seen = {id(value)}
    for collection in collections:
        for entry in collection.values() if isinstance(collection, dict) else collection:
            yield entry
            if isinstance(entry, _COLLECTIONS) and id(entry) not in seen:
                seen.add(id(entry))
                collections.append(entry)


def _find_failure(entry: object) -> BaseException | None:
    if isinstance(entry, Future | asyncio.Future) and entry.done():
        return asyncio.CancelledError() if entry.cancelled() else entry.exception()
    return entry if isinstance(entry, BaseException) else None


def _find_failed_job(entry: object, unsettled: set[str], settled: set[str]) -> Exception | None:
    """Finds a failure that is reported in the form of AWS Lambda or pg-boss, unless its job is settled.

    The application's own rows can have a status too, so a status counts only beside the ID of a job.
    """
    if not isinstance(entry, dict):
        return None
    items = entry.get("batchItemFailures")
    if isinstance(items, list) and any(_read_text(item, "itemIdentifier") not in settled for item in items):
        return RuntimeError("A job is listed in batchItemFailures.")
    status = _read_text(entry, "status")
    if status in ("failed", "deadletter") and _read_text(entry, "id") in unsettled:
        return RuntimeError(f'Job {entry["id"]} has the status "{status}".')
    return None


def _read_text(entry: object, name: str) -> str | None:
    value = entry.get(name) if isinstance(entry, dict) else None
    return value if isinstance(value, str) else None


def check_returned(value: object, jobs: Sequence[BaseBatchJob[Any]], calls: Sequence[object] = ()) -> None:
    """Raises if the unsettled jobs have failed, and rejects those whose acks would drop the value.

    `jobs` are those that the handler has received. For a batch task, `calls` has the call of each one.
    """
    _raise_failure(value, jobs)
    reject_dropped(value, jobs, calls)


def _raise_failure(value: object, jobs: Sequence[BaseBatchJob[Any]]) -> None:
    """Does not match the entries of a list to jobs, because the handler may have sorted or grouped them."""
    if not isinstance(value, _COLLECTIONS):
        unwrap(require_finished(value))
        return
    entries = [(each, _find_failure(each)) for each in _list_entries(value)]
    require_finished(
        [each for each, failure in entries if failure is None and not isinstance(each, _COLLECTIONS)]
    )
    unsettled = {job.id for job in jobs if job._is_open or job._may_ack_late}
    settled = {job.id for job in jobs} - unsettled
    failures = [failure for _, failure in entries]
    failures += [_find_failed_job(each, unsettled, settled) for each, _ in entries]
    cause = next((failure for failure in failures if failure is not None), None)
    if cause is not None and unsettled:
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
