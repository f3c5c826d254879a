"""Starts, restarts, kills and stops the processes of the worker command. It runs on the background loop."""

import asyncio
import logging
import math
import signal
from collections import Counter, deque
from collections.abc import Awaitable, Iterable
from time import monotonic

from .._common.log import log
from .blocked_waits import track_blocked_waits
from .child_process import TICK_SECONDS, ChildProcess
from .protocol import EXIT_SECONDS, RELOADED, SETUP_FAILED, WORKER_REFUSED, Settings
from .reruns import Reruns
from .roster import CANCELED, OVERDUE, Entry

# The pause before a restart doubles with each crash, and starts again after a process has lived this long.
BACKOFF_SECONDS_MIN = 0.5
BACKOFF_SECONDS_MAX = 30.0
# A restart can fail because of an outage, but this many failures in a row end the command.
FAILED_STARTS_MAX = 8
# The list of suspects is a command-line argument of each new child.
SUSPECTS_MAX = 4000
# The outcomes of a crashed process outlast an outage of this length, during which a replacement is useless.
OUTCOMES_SECONDS_MAX = 30


def _describe_exit(code: int) -> str:
    return (
        f"exited with code {code}"
        if code >= 0
        else f"was ended by signal {-code} ({signal.strsignal(-code)})"
    )


def _count_busy(processes: Iterable[ChildProcess]) -> Counter[str]:
    return sum((Counter(each.busy or {}) for each in processes), Counter())


def _log_interrupted(process: ChildProcess, culprits: list[Entry]) -> None:
    for label, is_released in process.jobs.list_interrupted(culprits):
        fate = " It runs again, unless it is past its TTL or was canceled." if is_released else ""
        log.warning("Job %s was interrupted by the kill of process %d.%s", label, process.popen.pid, fate)


async def _see_off(
    process: ChildProcess, watching: Awaitable[int], retired: dict[ChildProcess, asyncio.Task[None]]
) -> None:
    code = await watching
    del retired[process]
    level = logging.INFO if code in (0, RELOADED) or process.is_killed else logging.ERROR
    log.log(level, "The replaced process %d %s.", process.popen.pid, _describe_exit(code))


class Supervisor:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._processes: set[ChildProcess] = set()
        self._searches: dict[ChildProcess, asyncio.Task[None]] = {}
        self._suspects: deque[str] = deque(maxlen=SUSPECTS_MAX)
        self._reruns = Reruns()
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
        # The predecessors that are still finishing their jobs after `--max-jobs` or a timeout.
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
            has_started = bool(process.jobs.workers) and code != SETUP_FAILED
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
        jobs = process.jobs
        is_told = is_hurried = is_replaced = False
        blocked: list[int] = []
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
            jobs.review()
            self._search_waits(process)
            if blocked != (blocked := list(jobs.blocked)):
                process.send("blocked", blocked)
            hung = jobs.list_hung()
            if jobs.is_kill_due(has_stopped=process.has_stopped):
                jobs.count_reruns(self._reruns)
                return await self._end_hung(process, hung)
            if late := jobs.find_hard_timeout():
                return await self._end_late(process, late, is_hard=True)
            if monotonic() >= self._kill_at:
                code = await self._kill(process)
                await jobs.settle(None, is_hard=False, releases=True)
                return code
            if hung and not is_replaced:
                is_replaced = True
                self._replace(process, hung[0])
            jobs.keep_leases()
            await asyncio.sleep(TICK_SECONDS)
        await self._close(process)
        # A process that has stopped in order can leave a handler behind, whose job it has released.
        if not ((is_told and code == 0) or (code == RELOADED and self._settings.reload)):
            text = "Job %s was running when process %d %s. It counts as a crash when its lease expires."
            for job in jobs.list_running():
                log.error(text, jobs.describe(job), process.popen.pid, _describe_exit(code))
        await jobs.settle(None, is_hard=False, releases=False)
        return code

    def _search_waits(self, process: ChildProcess) -> None:
        """Keeps one search running while the handlers of a process may be waiting for its hung job."""
        search = self._searches.get(process)
        if search and search.done():
            del self._searches[process]
        if process not in self._searches and process.jobs.needs_search:
            trackers = [each.jobs for each in self._processes]
            self._searches[process] = asyncio.create_task(track_blocked_waits(process.jobs, trackers))

    def _replace(self, process: ChildProcess, hung: Entry) -> None:
        """Lets a process with a hung handler finish its other jobs, while another one takes the new jobs."""
        text = (
            "Job %s is still running after its timeout. Process %d is killed when its other jobs have ended."
        )
        log.warning(text, process.jobs.describe(hung), process.popen.pid)
        if not self._is_stopping:
            process.busy = process.jobs.count_busy()
            process.send("replaced", None)

    async def _close(self, process: ChildProcess) -> None:
        """Waits for the subprocesses of an ended process, because no retry may start beside them.

        It then settles the jobs that the process had finished, so that they do not run again.
        """
        self._processes.remove(process)
        if search := self._searches.pop(process, None):
            search.cancel()
        await process.close()
        process.jobs.read_remains()
        await process.jobs.settle_finished(EXIT_SECONDS if self._is_stopping else OUTCOMES_SECONDS_MAX)

    async def _kill(self, process: ChildProcess) -> int:
        has_timeout = self._settings.kill_after is not None or bool(process.jobs.list_hung())
        await process.kill(with_descendants=has_timeout)
        await self._close(process)
        return process.popen.returncode

    async def _end_hung(self, process: ChildProcess, hung: list[Entry]) -> int:
        reported = [each for each in hung if each.has(OVERDUE)]
        if not reported:
            return await self._end_late(process, hung[0], is_hard=False)
        code = await self._kill(process)
        grace = f"{self._settings.kill_after:g} s " if self._settings.kill_after else ""
        for job in reported:
            event = "was canceled" if job.has(CANCELED) else "timed out"
            text = "Job %s was still running %safter it %s, so process %d was killed."
            log.error(text, process.jobs.describe(job), grace, event, process.popen.pid)
        _log_interrupted(process, reported)
        await process.jobs.settle(None, is_hard=False, releases=True)
        return code

    async def _end_late(self, process: ChildProcess, late: Entry, *, is_hard: bool) -> int:
        """Enforces the hard timeout, or a job timeout that the process could not report."""
        jobs = process.jobs
        culprits = jobs.list_culprits(late, self._suspects)
        code = await self._kill(process)
        names = ", ".join(map(jobs.describe, culprits))
        limit_name = "the hard timeout" if is_hard else "the job timeout"
        is_certain = all(each.call == late.call for each in culprits)
        if is_certain and len(culprits) > 1:
            text = "A batch exceeded %s, so process %d was killed. It had these jobs: %s"
            log.error(text, limit_name, process.popen.pid, names)
        elif is_certain:
            fate = " The job becomes a dead letter." if jobs.is_fatal(late, is_hard=is_hard) else ""
            text = "Job %s exceeded %s, so process %d was killed.%s"
            log.error(text, names, limit_name, process.popen.pid, fate)
        else:
            text = "Process %d was frozen at %s and was killed. Each of these jobs will run alone: %s"
            log.error(text, process.popen.pid, limit_name, names)
            ids = [each.id for each in culprits]
            self._suspects += ids
            for other in self._processes:
                other.send("suspects", ids)
        _log_interrupted(process, culprits)
        await jobs.settle(late if is_certain else None, is_hard=is_hard, releases=True)
        return code
