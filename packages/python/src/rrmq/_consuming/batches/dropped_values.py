"""Rejects the jobs about which a batch handler has returned something that an ack would drop.

Entries are never matched to jobs, because the handler may have sorted its jobs, and a list of jobs may hold
either the successful or the failed ones. JavaScript has the same rules in `dropped-values.ts`.
"""

import asyncio
from array import array
from collections import deque
from collections.abc import Collection, Container, KeysView, Sequence, ValuesView
from concurrent.futures import Future
from typing import Any, cast

from ..._errors import Reject
from ..._handlers.failures import describe
from ..._handlers.reports import report_batch_failure
from ..handler_run import HandlerRun
from .job import BaseBatchJob

Jobs = Sequence[BaseBatchJob[Any]]

# Other collections may do work when they are read, as a Django `QuerySet` does.
_LISTS = (list, tuple, set, frozenset, deque, array, KeysView, ValuesView)
# Reaches a job in `[future]`, where the future's result is `[{"job": job}]`.
_DEPTH_MAX = 4

_RESULTS_TEXT = (
    "The batch handler returned a value for each job, but a parent or a flow does not get such values. "
    "Call job.ack(result) on each job, and return nothing. "
    "The handler has finished its work, which a redrive would repeat."
)


def reject_dropped(value: object, jobs: Jobs, calls: Sequence[object] = ()) -> None:
    """`jobs` are those that the handler has received. For a batch task, `calls` has the call of each one."""
    if value is None:
        return
    unsettled = _list_unsettled(jobs)
    own = {id(each): job for items in (jobs, calls) for each, job in zip(items, jobs, strict=False)}
    listed = {own[each] for each in _find_ids(value, own)}
    if listed and not listed.issuperset(unsettled):
        _reject([job for job in unsettled if job not in listed], _describe_subset("without"))
        _reject([job for job in unsettled if job in listed], _describe_subset("including"))
    elif steps := [job for job in unsettled if "flow" in job._delivery.fields]:
        values = _list_values(value, jobs, own, len(unsettled))
        if any(each is not None and id(each) not in own for each in values):
            _reject(steps, _RESULTS_TEXT)


def _describe_subset(relation: str) -> str:
    return (
        f"The batch handler returned only some of its jobs, {relation} this one. That does not say which "
        "jobs have failed. Call job.nack() on the failed jobs, and return nothing."
    )


def _list_unsettled(jobs: Jobs) -> Jobs:
    """Returns the jobs that the handler's return would complete."""
    run = cast(HandlerRun, jobs[0]._delivery.run)
    if run.signal.interruption == "final":
        return ()
    spared = set(run.order.list_behind_break() if run.order else ())
    return [job for job in jobs if (job._is_open or job._may_ack_late) and job._delivery not in spared]


def _reject(jobs: Jobs, reason: str) -> None:
    if not jobs:
        return
    error = Reject(reason)
    report_batch_failure([job._delivery for job in jobs if job._is_open], jobs[0].topic, error, is_final=True)
    text = describe(error)
    for job in jobs:
        job._describe = lambda _: text
        job._settle_error(error)


def _unwrap(entry: object) -> object:
    """Returns the result of a future that has succeeded."""
    if isinstance(entry, Future | asyncio.Future) and entry.done() and not entry.cancelled():
        return entry.exception() or entry.result()
    return entry


def _list_members(value: object) -> Collection[object]:
    if isinstance(value, dict):
        return [*value, *value.values()]
    if isinstance(value, _LISTS):
        return value
    return () if (result := _unwrap(value)) is value else [result]


def _find_ids(value: object, wanted: Collection[int]) -> set[int]:
    """Returns the identities of the wanted objects that a value contains."""
    seen = {id(value)}
    level = [value]
    for _ in range(_DEPTH_MAX):
        members = {
            id(each): each
            for parent in level
            for each in _list_members(parent)
            if type(each) not in (int, float, str) and id(each) not in seen
        }
        seen.update(members)
        level = list(members.values())
    return seen.intersection(wanted)


def _list_values(value: object, jobs: Jobs, own: Container[int], unsettled_count: int) -> Sequence[object]:
    """Returns the values of a list with one entry for each job, or of a dict from jobs or their IDs."""
    # The handler may have left out any of the jobs that will not complete with its return.
    counts = range(unsettled_count, len(jobs) + 1)
    if isinstance(value, dict):
        ids = {job.id for job in jobs}
        return [_unwrap(each) for key, each in value.items() if key in ids or id(key) in own]
    # A list may have more chunks than the batch has jobs, because chunks can be empty.
    entries = _list_entries(value, len(value if isinstance(value, _LISTS) else jobs)) or ()
    # The handler may have returned one list for each chunk of jobs.
    chunks = [chunk for each in entries if (chunk := _list_entries(each, len(jobs))) is not None]
    if len(chunks) == len(entries) and sum(map(len, chunks)) in counts:
        return [each for chunk in chunks for each in chunk]
    return entries if len(entries) in counts else ()


def _list_entries(value: object, count_max: int) -> Sequence[object] | None:
    """Returns the entries of a list, unless the value is something else or has too many."""
    if isinstance(value, _LISTS):
        # A named tuple is one record, such as a summary of the batch.
        is_list = not hasattr(value, "_fields") and len(value) <= count_max
        return [_unwrap(each) for each in value] if is_list else None
    # The arrays of NumPy, PyTorch and pandas state their number of rows in `shape`.
    shape = getattr(value, "shape", None) if hasattr(type(value), "shape") else None
    if isinstance(shape, tuple) and shape and shape[0] in range(count_max + 1):
        # Only the number of rows matters, so the rows are not read.
        return [True] * shape[0]
    return None
