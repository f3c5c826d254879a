"""What the supervisor and its children share. They exchange JSON arrays on a socket, one per line.

The supervisor sends `stop` with a timeout, `suspects` with the IDs of jobs that must run alone, and `busy`
with the number of slots per topic that the child's predecessors still use.

A child sends `worker` for each of its workers. After `--max-jobs`, it sends `retire` with its own busy slots
to ask for a replacement, and again when they change. If the supervisor tracks its jobs, it also sends `beat`
while it can run Python code, `hold` and `drop` for each lease, and `start` and `end` for each use of a slot.

With `--kill-after`, a child also sends `limit` after the `start` of a job that has a timeout, `overdue` when
a job has timed out or was canceled, and `return` when the handler of that job has ended.
"""

import logging
from dataclasses import dataclass

from .._common.log import log
from .._messages.codec import encode

# The exit codes of a child that cannot work. They are EX_UNAVAILABLE and EX_CONFIG of sysexits.h.
SETUP_FAILED = 69
WORKER_REFUSED = 78
# The exit code of a child whose source files have changed. It is EX_TEMPFAIL.
RELOADED = 75
BEAT_SECONDS = 0.1
# The time that a process gets to release its jobs and to run its exit hooks.
EXIT_SECONDS = 5.0


@dataclass(frozen=True)
class Settings:
    target: str
    arguments: list[str]
    setup: str | None
    hard_timeout: float | None
    max_jobs: int | None
    log_level: int
    reload: bool
    kill_after: float | None = None

    @property
    def tracks_jobs(self) -> bool:
        """Whether the supervisor may kill a child because of one job, and must then settle all of them."""
        return bool(self.hard_timeout or self.kill_after)


def to_line(*message: object) -> bytes:
    return encode(message) + b"\n"


def enable_logging(level: int) -> None:
    """Logs to stderr, unless the application has configured logging."""
    if not log.hasHandlers():
        logging.basicConfig(
            level=level, format="%(asctime)s %(levelname)s [%(process)d] %(name)s: %(message)s"
        )
    # httpx logs the URL of each request that a handler makes, and a URL can contain a secret.
    if not (http := logging.getLogger("httpx")).level:
        http.setLevel(logging.WARNING)
