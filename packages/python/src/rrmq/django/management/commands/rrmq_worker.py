"""The worker command, with Django set up in each of its processes."""

import sys
from argparse import Namespace

import django
from django.core.management.base import BaseCommand, CommandParser
from django.db import connections

from ...._command import add_arguments, supervise
from ...._common.log import log


def set_up_process() -> None:
    django.setup()
    # The SDK's logger already exists, so a `LOGGING` setting with `disable_existing_loggers` has silenced it.
    log.disabled = False


class Command(BaseCommand):
    help = "Runs RRMQ workers in supervised processes."

    def add_arguments(self, parser: CommandParser) -> None:
        add_arguments(parser)

    def handle(self, *_: object, **options: object) -> None:
        # The system checks may have connected, but the supervisor itself never runs a query.
        connections.close_all()
        if code := supervise(Namespace(**options), setup=f"{__name__}:set_up_process"):
            sys.exit(code)
