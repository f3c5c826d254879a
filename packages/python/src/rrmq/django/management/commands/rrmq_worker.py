"""The worker command, with Django set up in each of its processes."""

import json
import sys
from argparse import Namespace
from functools import partial
from typing import TYPE_CHECKING, Any

import django
from django.core.management.base import BaseCommand, CommandError, CommandParser
from django.db import connections

from ...._command import add_arguments, find_conflict, supervise
from ...._command.tasks import check_queues
from ...._common.log import log
from ...._consuming.sync_worker import Worker
from ...._tasks.running import outlast_outage

if TYPE_CHECKING:
    from ...tasks import Backend


def set_up_process() -> None:
    django.setup()
    # The SDK's logger already exists, so a `LOGGING` setting with `disable_existing_loggers` has silenced it.
    log.disabled = False


def _list_backends() -> "dict[str, Backend]":
    if django.VERSION < (6, 0):
        return {}
    from django.tasks import task_backends

    from ...tasks import Backend

    return {each.alias: each for each in task_backends.all() if isinstance(each, Backend)}


def _select_queues(alias: str | None, queues: list[str]) -> dict[str, list[str]]:
    """Returns the queues to run for each backend. An empty list selects all of them."""
    backends = {name: each for name, each in _list_backends().items() if alias in (None, name)}
    if not backends:
        subject = f"The backend {alias!r} in TASKS is not" if alias else "No backend in TASKS is"
        raise CommandError(
            f'{subject} "rrmq.django.tasks.Backend", which needs Django 6 or later. '
            "To run your own handlers, pass MODULE:FUNCTION."
        )
    selected = {
        name: [queue for queue in queues if queue in backend.queues or not backend.queues]
        for name, backend in backends.items()
    }
    if unknown := set(queues).difference(*selected.values()):
        raise CommandError(f"The queue {min(unknown)!r} is not in the QUEUES of the TASKS setting.")
    return {name: names for name, names in selected.items() if names or not queues}


def _list_topics(queue: str, selected: dict[str, list[str]]) -> list[str]:
    """Returns the topics of a queue in the selected backends. The process reports a queue that has none."""
    backends = [(_list_backends()[alias], names) for alias, names in selected.items()]
    topics = [each._prefix + queue for each, names in backends if queue in (names or each.queues or [queue])]
    return list(dict.fromkeys(topics)) or [queue]


def start_task_workers(selection: str) -> list[Worker]:
    selected, options, concurrency = json.loads(selection)
    backends, workers = _list_backends(), []
    queues = {alias: backends[alias]._list_queues(names) for alias, names in selected.items()}
    check_queues(concurrency, [name for names in queues.values() for name in names])
    # A task may publish to another queue, so all topics must exist before any worker starts.
    for alias, names in queues.items():
        outlast_outage(partial(backends[alias]._prepare_queues, names))
    for alias, names in queues.items():
        workers += backends[alias]._start_queues(names, options, concurrency)
    # Importing the tasks may have connected this thread, which runs none of them.
    connections.close_all()
    return workers


class Command(BaseCommand):
    help = "Runs the tasks of django.tasks, or the workers of MODULE:FUNCTION, in supervised processes."

    def add_arguments(self, parser: CommandParser) -> None:
        add_arguments(parser, needs_target=False)
        text = "Run only this backend of django.tasks (default: all RRMQ backends)."
        parser.add_argument("--backend", metavar="ALIAS", help=text)

    def handle(self, *_: object, **options: Any) -> None:
        log.disabled = False
        if options["target"] is not None and options["backend"] is not None:
            raise CommandError("--backend does not apply to MODULE or MODULE:FUNCTION.")
        if problem := find_conflict(Namespace(**options)):
            raise CommandError(problem)
        if options["target"] is None:
            queues = _select_queues(options["backend"], options["queue"] or [])
            given = {"concurrency": options["concurrency"]} if options["concurrency"] else {}
            selection = json.dumps([queues, given, options["queue_concurrency"]])
            order = [topic for name in options["queue_order"] or () for topic in _list_topics(name, queues)]
            options["queue_order"] = order
            options |= {"target": f"{__name__}:start_task_workers", "arguments": [selection]}
        # The system checks may have connected, but the supervisor itself never runs a query.
        connections.close_all()
        if code := supervise(Namespace(**options), setup=f"{__name__}:set_up_process"):
            sys.exit(code)
