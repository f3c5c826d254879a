"""The target of a command that names modules with tasks instead of a function."""

import json
from collections.abc import Collection, Mapping
from importlib import import_module

from .._consuming.sync_worker import Worker
from .._tasks.task import declared
from .._tasks.workers import start_topics


def check_queues(concurrency: Mapping[str, int], queues: Collection[str]) -> None:
    if unknown := set(concurrency).difference(queues):
        raise LookupError(f"--concurrency names the queue {min(unknown)!r}, which the command does not run.")


def start(selection: str) -> list[Worker]:
    modules, topics, options, concurrency = json.loads(selection)
    for name in modules:
        import_module(name)
    check_queues(concurrency, topics or declared)
    return start_topics(topics, options, concurrency)
