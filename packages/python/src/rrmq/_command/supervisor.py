"""Starts, restarts, kills and stops the processes of the worker command. It runs on the background loop."""

import asyncio
import logging
import math
import signal
from collections import Counter, deque
from collections.abc import Awaitable, Collection, Iterable
from time import monotonic

from .._common.log import log
from .child_process import TICK_SECONDS, ChildProcess
from .hard_timeout import Overdue, Running
from .protocol import EXIT_SECONDS, RELOADED, SETUP_FAILED, WORKER_REFUSED, Settings

# The pause before a restart doubles with each crash, and starts again after a process has lived this long.
BACKOFF_SECONDS_MIN = 0.5
BACKOFF_SECONDS_MAX = 30.0
# A restart can fail because of an outage, but this many failures in a row end the command.
FAILED_STARTS_MAX = 8
# The list of suspects is a command-line argument of each new child.
SUSPECTS_MAX = 4000


def _describe_exit(code: int) -> str:
    return (
        f"exited with code {code}"
        if code >= 0
        else f"was ended by signal {-code} ({signal.strsignal(-code)})"
    )


def _count_busy(processes: Iterable[ChildProcess]) -> Counter[str]:
    return sum((Counter(each.busy or {}) for each in processes), Counter())


def _log_interrupted(process: ChildProcess, culprits: Collection[Running | Overdue]) -> None:
    for label, is_released in process.jobs.list_interrupted(culprits):
        fate = " It runs again, unless it is past its TTL or was canceled." if is_released else ""
        log.warning("Job %s was interrupted by the kill of process %d.%s", label, process.popen.pid, fate)


async def _see_off(
    process: ChildProcess, watching: Awaitable[int], retired: dict[ChildProcess, asyncio.Task[None]]
) -> None:
    code = await watching
    del retired[process]
    level = logging.INFO if code == 0 or process.is_killed else logging.ERROR
    log.log(level, "The replaced process %d %s.", process.popen.pid, _describe_exit(code))


class Supervisor:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._processes: set[ChildProcess] = set()
        self._suspects: deque[str] = deque(maxlen=SUSPECTS_MAX)
        self._is_stopping = False
        self._kill_at = math.inf
        self._code = 0

    def stop(self, timeout: float | None = None) -> None:
        """Starts a shutdown, which a timeout hurries. It takes no lock, so a signal handler may call it."""
        self._is_stopping = True
        if timeout is not None:
            self._kill_at = min(self._kill_at, monotonic() + timeout + EXIT_SECONDS)

    async def run(self, count: int) -> int:
        await asyncio.gather(*(self._keep_running() for _ in range(count)))
        return self._code

    async def _keep_running(self) -> None:
        backoff, failed_starts_left = BACKOFF_SECONDS_MIN, 1
        # The predecessors that are still finishing their jobs after `--max-jobs`.
        retired: dict[ChildProcess, asyncio.Task[None]] = {}
        while not self._is_stopping:
            busy, started_at, has_predecessor = _count_busy(retired), monotonic(), bool(retired)
            process = ChildProcess(self._settings, list(self._suspects), busy)
            watching = asyncio.create_task(self._watch(process))
            while not watching.done() and process.busy is None:
                if busy != (busy := _count_busy(retired)):
                    process.send("busy", busy)
                await asyncio.wait([watching], timeout=TICK_SECONDS)
            if not watching.done():
                log.info("Process %d is being replaced while it finishes its jobs.", process.popen.pid)
                retired[process] = asyncio.create_task(_see_off(process, watching, retired))
                failed_starts_left = FAILED_STARTS_MAX
                continue
            code = watching.result()
            ending = f"Process {process.popen.pid} {_describe_exit(code)}"
            has_started = process.has_worker and code != SETUP_FAILED
            # A start can fail only because a predecessor still holds a resource, such as a port.
            is_counted = not (has_started or has_predecessor)
            failed_starts_left = failed_starts_left - 1 if is_counted else FAILED_STARTS_MAX
            if self._is_stopping:
                log.info("%s.", ending)
            elif code == RELOADED and self._settings.reload:
                failed_starts_left = FAILED_STARTS_MAX
            elif code == WORKER_REFUSED or not failed_starts_left:
                log.error("%s because its workers cannot start or continue. The command stops.", ending)
                self._code = 1
                self.stop()
            elif has_started and (code == 0 or process.is_killed):
                log.info("%s, and is being replaced.", ending)
            else:
                if monotonic() - started_at > BACKOFF_SECONDS_MAX:
                    backoff = BACKOFF_SECONDS_MIN
                log.error("%s, and will be replaced in %g s.", ending, backoff)
                restart_at, backoff = monotonic() + backoff, min(2 * backoff, BACKOFF_SECONDS_MAX)
                while monotonic() < restart_at and not self._is_stopping and (retired or not has_predecessor):
                    await asyncio.sleep(TICK_SECONDS)
        await asyncio.gather(*retired.values())

    async def _watch(self, process: ChildProcess) -> int:
        """Returns the exit code of a process."""
        self._processes.add(process)
        is_told = is_hurried = False
        while (code := process.popen.poll()) is None:
            if self._kill_at < math.inf and not is_hurried:
                is_told = is_hurried = True
                log.info("Process %d is releasing its running jobs.", process.popen.pid)
                process.send("stop", 0)
            elif self._is_stopping and not is_told:
                is_told = True
                log.info(
                    "Process %d is finishing its jobs. A second signal releases them.", process.popen.pid
                )
                process.send("stop", None)
            if overdue := process.jobs.find_overdue():
                await self._end_grace_period(process, overdue)
            elif culprits := process.jobs.find_culprits(self._suspects):
                await self._enforce_timeout(process, culprits)
            elif monotonic() >= self._kill_at:
                await process.kill()
                await process.jobs.settle(None)
            else:
                process.jobs.keep_leases()
                await asyncio.sleep(TICK_SECONDS)
        self._processes.remove(process)
        # A process that has stopped in order can leave a handler behind, whose job it has released.
        has_stopped = (is_told and code == 0) or (code == RELOADED and self._settings.reload)
        if not (process.is_killed or has_stopped):
            text = "Job %s was running when process %d %s. It counts as a crash when its lease expires."
            for label in process.roster.read():
                log.error(text, label, process.popen.pid, _describe_exit(code))
        await process.close()
        return code

    async def _end_grace_period(self, process: ChildProcess, overdue: Overdue) -> None:
        await process.kill()
        text = "Job %s was still running %g s after it %s, so process %d was killed."
        log.error(text, overdue.label, self._settings.kill_after, overdue.event, process.popen.pid)
        _log_interrupted(process, [overdue])
        await process.jobs.settle(None)

    async def _enforce_timeout(self, process: ChildProcess, culprits: list[Running]) -> None:
        await process.kill()
        names = ", ".join(each.label for each in culprits)
        limit_name = culprits[0].limit_name
        if len(culprits) == 1:
            fate = " The job becomes a dead letter." if process.jobs.is_fatal(culprits[0]) else ""
            text = "Job %s exceeded %s, so process %d was killed.%s"
            log.error(text, names, limit_name, process.popen.pid, fate)
            _log_interrupted(process, culprits)
            return await process.jobs.settle(culprits[0])
        text = "Process %d was frozen at %s and was killed. Each of these jobs will run alone: %s"
        log.error(text, process.popen.pid, limit_name, names)
        _log_interrupted(process, culprits)
        ids = [each.id for each in culprits]
        self._suspects += ids
        for other in self._processes:
            other.send("suspects", ids)
        await process.jobs.settle(None)
