"""The worker command, with Django set up in each of its processes."""

import json
import sys
import time
from argparse import Namespace
from typing import TYPE_CHECKING, Any

import django
from django.core.management.base import BaseCommand, CommandError, CommandParser
from django.db import connections

from ...._command import add_arguments, supervise
from ...._common.log import log
from ...._consuming.sync_worker import Worker
from ...._errors import RrmqError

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


def start_task_workers(selection: str) -> list[Worker]:
    queues, options = json.loads(selection)
    backends, workers = _list_backends(), []
    for alias in queues:
        while True:
            try:
                workers += backends[alias].start_workers(queues[alias], **options)
                break
            except RrmqError as error:
                # A running worker outlasts an outage, and so must one that starts during it.
                if not error.retryable:
                    raise
                log.warning("Cannot check the topics of the tasks, and will keep trying: %s", error)
                time.sleep(1)
    # Importing the tasks may have connected this thread, which runs none of them.
    connections.close_all()
    return workers


class Command(BaseCommand):
    help = "Runs the tasks of django.tasks, or the workers of MODULE:FUNCTION, in supervised processes."

    def add_arguments(self, parser: CommandParser) -> None:
        add_arguments(parser, needs_target=False)
        add = parser.add_argument_group("options for django.tasks").add_argument
        text = "Run only this queue. Repeat the option for several queues (default: all queues)."
        add("--queue", action="append", metavar="NAME", help=text)
        add("--backend", metavar="ALIAS", help="Run only this backend (default: all RRMQ backends).")
        text = "Run up to N tasks of each queue at once in each process (default: 1)."
        add("--concurrency", type=int, metavar="N", help=text)

    def handle(self, *_: object, **options: Any) -> None:
        concurrency = options["concurrency"]
        if options["target"] is None:
            if concurrency is not None and concurrency < 1:
                raise CommandError(f"--concurrency must be a positive integer, but it is {concurrency}.")
            queues = _select_queues(options["backend"], options["queue"] or [])
            selection = json.dumps([queues, {"concurrency": concurrency} if concurrency else {}])
            options |= {"target": f"{__name__}:start_task_workers", "arguments": [selection]}
        elif any(options[name] is not None for name in ("queue", "backend", "concurrency")):
            raise CommandError("--queue, --backend and --concurrency do not apply to MODULE:FUNCTION.")
        # The system checks may have connected, but the supervisor itself never runs a query.
        connections.close_all()
        if code := supervise(Namespace(**options), setup=f"{__name__}:set_up_process"):
            sys.exit(code)
