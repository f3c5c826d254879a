"""The worker command, which runs workers in several processes."""

import argparse
import json
import logging
import math
import os
from collections.abc import Sequence

from .._platform.loop import block_on
from .._platform.signals import stop_on_signals
from .protocol import Settings, enable_logging
from .single import run_single
from .supervisor import Supervisor


def _is_module(text: str) -> bool:
    return all(each.isidentifier() for each in text.split(".")) and not text.endswith(".py")


def _parse_target(text: str) -> str:
    module, colon, function = text.partition(":")
    if not _is_module(module) or (colon and not function.isidentifier()):
        text = f"expected a name such as myapp.tasks or myapp.workers:start, but got {text!r}"
        raise argparse.ArgumentTypeError(text)
    return text


def _parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a positive integer, but got {text!r}")
    return int(text)


def _parse_seconds(text: str) -> float:
    if not text.replace(".", "", 1).isdecimal() or not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"expected a positive number of seconds, but got {text!r}")
    return float(text)


def _parse_order(text: str) -> list[str]:
    queues = text.split(",")
    if not all(queues) or len(set(queues)) < len(queues):
        text = f"expected different queues, such as urgent,default, but got {text!r}"
        raise argparse.ArgumentTypeError(text)
    return queues


class _SetConcurrency(argparse.Action):
    """Stores the concurrency of all queues, or adds that of one queue."""

    def __call__(
        self, parser: object, namespace: argparse.Namespace, values: object, option_string: object = None
    ) -> None:
        queue, equals, count = str(values).rpartition("=")
        if not count.isdecimal() or int(count) < 1 or (equals and not queue):
            raise argparse.ArgumentError(
                self, f"expected a positive integer N or QUEUE=N, but got {values!r}"
            )
        if queue:
            namespace.queue_concurrency = {**namespace.queue_concurrency, queue: int(count)}
        else:
            namespace.concurrency = int(count)


def add_arguments(parser: argparse.ArgumentParser, *, needs_target: bool = True) -> None:
    add = parser.add_argument
    text = (
        "A module whose tasks to run, or a function that starts the workers of one process and returns them."
    )
    add(
        "target",
        nargs=None if needs_target else "?",
        type=_parse_target,
        metavar="MODULE[:FUNCTION]",
        help=text,
    )
    add("arguments", nargs="*", metavar="ARGUMENT", help="Further modules, or strings for the function.")
    text = "Run only the tasks of this queue. Repeat the option for several queues (default: all queues)."
    add("--queue", action="append", metavar="NAME", help=text)
    text = (
        "Run up to N tasks of each queue, or of QUEUE, at once in each process. Repeat the option for "
        "several queues (default: --max-concurrency, or else 1)."
    )
    add("--concurrency", action=_SetConcurrency, metavar="[QUEUE=]N", help=text)
    parser.set_defaults(queue_concurrency={})
    text = "Run up to N jobs of all queues together at once in each process (default: no limit)."
    add("--max-concurrency", type=_parse_count, metavar="N", help=text)
    text = (
        "With --max-concurrency, start a job only while the queues before its own have none. Other queues "
        "come last (default: all queues take turns)."
    )
    add("--queue-order", type=_parse_order, metavar="QUEUE,...", help=text)
    add("--reload", action="store_true", help="Restart when a source file changes. Use it in development.")
    add("--processes", type=_parse_count, default=1, metavar="N", help="Run N processes (default: 1).")
    text = "Kill a process whose handler runs for this long, and fail the job (default: no limit)."
    add("--hard-timeout", type=_parse_seconds, metavar="SECONDS", help=text)
    text = (
        "Kill a process whose handler runs this long after a timeout or a cancellation, even if it has "
        "other jobs (default: only after a timeout, once the other jobs have finished)."
    )
    add("--kill-after", type=_parse_seconds, metavar="SECONDS", help=text)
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


def find_conflict(options: argparse.Namespace) -> str | None:
    """Returns why the arguments cannot be used together, or on this system."""
    if options.concurrency is not None and options.concurrency < 1:
        return f"--concurrency must be a positive integer, but it is {options.concurrency}."
    if options.queue_order and not options.max_concurrency:
        return "--queue-order needs --max-concurrency, because each queue otherwise has its own slots."
    if ":" in (options.target or ""):
        if options.queue or options.concurrency or options.queue_concurrency:
            return "--queue and --concurrency do not apply to MODULE:FUNCTION."
    elif other := next((each for each in options.arguments if not _is_module(each)), None):
        return f"Expected the name of a module, such as myapp.tasks, but got {other!r}."
    needs_supervisor = options.processes > 1 or options.hard_timeout or options.kill_after or options.max_jobs
    if os.name != "posix" and needs_supervisor:
        return (
            "On Windows, the worker runs as one process, without --processes, --hard-timeout, --kill-after "
            "and --max-jobs. Use --concurrency, or start the command several times."
        )
    return None


def supervise(options: argparse.Namespace, setup: str | None = None) -> int:
    """Runs the processes, and returns the exit code. Each calls `setup` before it imports the target."""
    target, arguments = options.target, options.arguments
    if ":" not in target:
        given = {"concurrency": options.concurrency} if options.concurrency else {}
        selection = [[target, *arguments], options.queue or [], given, options.queue_concurrency]
        target, arguments = f"{__name__}.tasks:start", [json.dumps(selection)]
    settings = Settings(
        target=target,
        arguments=arguments,
        setup=setup,
        hard_timeout=options.hard_timeout,
        kill_after=options.kill_after,
        max_jobs=options.max_jobs,
        log_level=getattr(logging, options.log_level.upper()),
        reload=options.reload,
        max_concurrency=options.max_concurrency,
        queue_order=options.queue_order,
    )
    if os.name != "posix":
        return run_single(settings)
    enable_logging(settings.log_level)
    supervisor = Supervisor(settings)
    with stop_on_signals([supervisor]):
        return block_on(supervisor.run(options.processes))


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser("rrmq-worker", description="Run RRMQ workers in supervised processes.")
    add_arguments(parser)
    options = parser.parse_intermixed_args(argv)
    if problem := find_conflict(options):
        parser.error(problem)
    return supervise(options)
