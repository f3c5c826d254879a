"""The worker command, which runs workers in several processes."""

import argparse
import logging
import math
import os
import sys
from collections.abc import Sequence

from .._platform.loop import block_on
from .._platform.signals import stop_on_signals
from .protocol import Settings, enable_logging
from .supervisor import Supervisor


def _parse_target(text: str) -> str:
    module, _, function = text.partition(":")
    if not all(each.isidentifier() for each in (*module.split("."), function)) or module.endswith(".py"):
        raise argparse.ArgumentTypeError(f"expected a name such as myapp.workers:start, but got {text!r}")
    return text


def _parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a positive integer, but got {text!r}")
    return int(text)


def _parse_seconds(text: str) -> float:
    if not text.replace(".", "", 1).isdecimal() or not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"expected a positive number of seconds, but got {text!r}")
    return float(text)


def add_arguments(parser: argparse.ArgumentParser, *, needs_target: bool = True) -> None:
    add = parser.add_argument
    text = "The function that starts the workers of one process and returns them."
    add(
        "target",
        nargs=None if needs_target else "?",
        type=_parse_target,
        metavar="MODULE:FUNCTION",
        help=text,
    )
    add("arguments", nargs="*", metavar="ARGUMENT", help="Strings that are passed to the function.")
    add("--processes", type=_parse_count, default=1, metavar="N", help="Run N processes (default: 1).")
    text = "Kill a process whose handler runs for this long, and fail the job (default: no limit)."
    add("--hard-timeout", type=_parse_seconds, metavar="SECONDS", help=text)
    text = "Replace a process after it has started N jobs (default: no limit)."
    add("--max-jobs", type=_parse_count, metavar="N", help=text)
    text = "The log level, unless the application configures logging (default: info)."
    add(
        "--log-level",
        type=str.lower,
        choices=["debug", "info", "warning", "error"],
        default="info",
        help=text,
    )


def supervise(options: argparse.Namespace, setup: str | None = None) -> int:
    """Runs the processes, and returns the exit code. Each calls `setup` before it imports the target."""
    if os.name != "posix":
        sys.exit("The worker command needs Linux, macOS or another Unix. Use topic.consume() instead.")
    settings = Settings(
        target=options.target,
        arguments=options.arguments,
        setup=setup,
        hard_timeout=options.hard_timeout,
        max_jobs=options.max_jobs,
        log_level=getattr(logging, options.log_level.upper()),
    )
    enable_logging(settings.log_level)
    supervisor = Supervisor(settings)
    with stop_on_signals([supervisor]):
        return block_on(supervisor.run(options.processes))


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser("rrmq-worker", description="Run RRMQ workers in supervised processes.")
    add_arguments(parser)
    return supervise(parser.parse_intermixed_args(argv))
