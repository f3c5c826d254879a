"""The target of a command that names modules with tasks instead of a function."""

import json
from collections.abc import Collection, Mapping
from importlib import import_module

from .._common.json import Json
from .._consuming.sync_worker import Worker
from .._tasks.task import declared
from .._tasks.workers import start_tasks


def check_queues(concurrency: Mapping[str, int], queues: Collection[str]) -> None:
    if unknown := set(concurrency).difference(queues):
        raise LookupError(f"--concurrency names the queue {min(unknown)!r}, which the command does not run.")


def group_queues(
    queues: Collection[str], options: Json, concurrency: Mapping[str, int]
) -> list[tuple[list[str], Json]]:
    """Returns the queues that have their own concurrency, and then all the others, with their options."""
    groups = [
        ([name], options | {"concurrency": concurrency[name]}) for name in concurrency if name in queues
    ]
    others = [name for name in queues if name not in concurrency]
    return [*groups, (others, options)] if others or not groups else groups


def start(selection: str) -> list[Worker]:
    modules, topics, options, concurrency = json.loads(selection)
    for name in modules:
        import_module(name)
    topics = topics or list(declared)
    check_queues(concurrency, topics)
    groups = group_queues(topics, options, concurrency)
    return [worker for names, own in groups for worker in start_tasks(names, **own)]
