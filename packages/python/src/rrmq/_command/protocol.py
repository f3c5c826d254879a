"""What the supervisor and its children share. They exchange JSON arrays on a socket, one per line.

The supervisor sends `stop` with a timeout, `suspects` with the IDs of jobs that must run alone, and `busy`
with the number of slots per topic that the child's predecessors still use. It sends `replaced` when it starts
a replacement because of a timed-out handler, and `blocked` with the keys of the waits that depend on one.

A child sends `worker` for each of its workers, and `stopped` once all of them have stopped. After
`--max-jobs`, it sends `retire` with its own busy slots to ask for a replacement. Once it has one for either
reason, it sends `retire` whenever those slots change. It sends `wait` when a handler starts or stops waiting
for another job.

The child's jobs are in its roster instead of in messages.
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

# The topic and the ID of a job.
JobRef = tuple[str, str]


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
    max_concurrency: int | None = None
    queue_order: list[str] | None = None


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
