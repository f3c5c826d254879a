"""Helpers for tests.

`run_handler` runs a handler, with its steps, signals and children, without a server. Its waits take no real
time. `eager` runs enqueued tasks in the same way, and `capture` only records them. `temporary_server` starts
a real server, and `redirect_tasks` sends tasks there.
"""

from ._calls import TaskCall
from ._capture import capture
from ._eager import EagerOptions, eager
from ._outcome import Emitted, Outcome, Published, Step
from ._redirect import redirect_tasks
from ._running import run_handler, run_handler_async
from ._server import temporary_server
from ._setup import RunOptions, Signal

__all__ = [
    "EagerOptions",
    "Emitted",
    "Outcome",
    "Published",
    "RunOptions",
    "Signal",
    "Step",
    "TaskCall",
    "capture",
    "eager",
    "redirect_tasks",
    "run_handler",
    "run_handler_async",
    "temporary_server",
]
