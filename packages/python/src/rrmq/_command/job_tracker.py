"""The supervisor's view of one child's jobs. It outlives the child, and works while the child is frozen.

Python can neither stop a thread nor run one during a native call that holds the GIL. Only another process can
therefore end a timed-out handler, or keep the leases during such a call.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Collection, Mapping
from time import monotonic
from typing import NamedTuple

from .._common.log import log
from .._consuming.job_timeout import UNWIND_SECONDS
from .._handlers.reports import describe_job
from .._handlers.settlements import Kind
from .leases import WorkerClient, extend_leases, settle_leases
from .protocol import BEAT_SECONDS, EXIT_SECONDS, JobRef
from .reruns import REASON, Reruns
from .roster import (
    FAILED,
    FINAL,
    FINISHED,
    LAST_ATTEMPT,
    LEASED,
    ORDERED,
    OVERDUE,
    REJECTS,
    RUNNING,
    STARTED,
    Entry,
    Roster,
)

# A child that is silent for this long has a handler that holds the GIL or blocks the event loop.
FROZEN_SECONDS = 3 * BEAT_SECONDS
# A frozen child without a time limit keeps its leases for this long, as a JavaScript worker does.
FROZEN_SECONDS_MAX = 3600
# A job without a timeout may delay the kill of a timed-out handler for this long.
NEIGHBOR_SECONDS_MAX = 3600
# A hook gets less time. It occupies no slot, so nothing else would limit the number of old processes.
HOOK_SECONDS_MAX = 30
# Reading a long roster takes at most this share of the supervisor's time.
READING_SHARE_MAX = 0.05


# The target of each wait, by its key. Without a target, a job waits for its own children.
Targets = dict[int, JobRef | None]


class _Wait(NamedTuple):
    job_id: str
    target: JobRef | None
    ends_at: float
    # When the handler last read the job, if it polls instead of waiting in a call of the SDK.
    polled_at: float | None


class JobTracker:
    def __init__(self, roster: Roster, hard_timeout: float | None, kill_after: float | None) -> None:
        self.workers: dict[int, WorkerClient] = {}
        self._roster = roster
        self._hard_timeout = hard_timeout or math.inf
        self._kill_after = kill_after
        self._grace = kill_after or UNWIND_SECONDS
        # The jobs that may need the supervisor, oldest first, and the state of the child at that time.
        self._jobs: list[Entry] = []
        self._read_at = self._next_read_at = self._extended_at = -math.inf
        self._silent_seconds = 0.0
        self._has_given_up = False
        self._extending: asyncio.Task[None] | None = None
        self._waits: dict[int, _Wait] = {}
        # The waits that depend on a hung job of this child, and from when they no longer delay its kill.
        self.blocked: dict[int, float] = {}
        # The calls of the handlers that have such a wait.
        self._blocked_calls: set[object] = set()
        # The waiting jobs that the kill fails, because they have run again too often.
        self._exhausted: set[JobRef] = set()
        roster.beat()

    @property
    def needs_search(self) -> bool:
        """Whether a handler may be waiting for a hung job of this child."""
        return bool(self._waits and self._kill_after is None and self.list_blocking())

    def review(self) -> None:
        """Reads the roster, unless the child is healthy and has no hard timeout."""
        now = monotonic()
        if now < self._next_read_at:
            return
        self._read_at, self._silent_seconds = now, now - self._roster.beat_at
        if self._is_frozen or self._roster.has_overdue:
            self._read(STARTED | OVERDUE)
        elif self._hard_timeout < math.inf:
            self._read(RUNNING)
        else:
            self._jobs = []
        self._review_blocked()
        self._next_read_at = now + (monotonic() - now) / READING_SHARE_MAX

    def note_wait(self, key: int, job_id: str, target: JobRef | None, ends_at: float | None) -> None:
        if ends_at == 0:
            self._waits.pop(key, None)
        else:
            self._waits[key] = _Wait(job_id, target, ends_at or math.inf, monotonic() if ends_at else None)

    def note_blocked(self, found: Mapping[int, list[Entry]]) -> None:
        """Takes the hung jobs that each wait depends on."""
        previous, self.blocked = self.blocked, {}
        for key, hung in found.items():
            is_poll = key in self._waits and self._waits[key].polled_at is not None
            # The child gets time to report a final failure, and a handler that only reads gets time to end.
            is_patient = is_poll or all(each.has(FINAL) for each in hung)
            self.blocked[key] = previous.get(key, monotonic() + EXIT_SECONDS) if is_patient else 0

    def list_blocking(self) -> list[Entry]:
        """Returns the hung jobs that have no outcome until the child is killed."""
        waiting = {each.job_id for each in self._waits.values() if each.ends_at > self._read_at}
        unsettled = (each for each in self.list_hung() if each.has(LEASED) and not each.has(FINISHED))
        # A late handler that is waiting has not frozen the process.
        return [each for each in unsettled if each.has(OVERDUE) or each.id not in waiting]

    def read_working(self) -> dict[Entry, Targets]:
        """Returns the started jobs that are not hung, with the open waits of their handlers."""
        blocking, now = {each.id for each in self.list_blocking()}, monotonic()
        jobs = [each for each in self._roster.read(STARTED) if each.worker in self.workers]
        calls = {each.id: each.call for each in jobs}
        targets: dict[object, Targets] = {}
        for key, wait in self._waits.items():
            if wait.ends_at > now and wait.job_id in calls:
                targets.setdefault(calls[wait.job_id], {})[key] = wait.target
        working = (each for each in jobs if each.has(LEASED) and not each.has(OVERDUE))
        return {each: targets.get(each.call, {}) for each in working if each.id not in blocking}

    def refer_to(self, job: Entry) -> JobRef:
        return self.workers[job.worker].topic, job.id

    def count_reruns(self, reruns: Reruns) -> None:
        """Counts the waits that a kill is about to end. A durable call is recorded, so it is not repeated."""
        waits = self._list_blocked_waits()
        for job in map(self.refer_to, self._jobs):
            targets = {each.target for each in waits if each.target and each.job_id == job[1]}
            if targets and not reruns.admit(job, targets):
                self._exhausted.add(job)

    def read_remains(self) -> None:
        """Reads every job of a child that has exited."""
        self._read(LEASED | RUNNING | OVERDUE)

    async def settle_finished(self, seconds: float) -> None:
        """Sends the outcomes that an ended child has left unconfirmed, and forgets the settled jobs."""
        finished: dict[int, list[Entry]] = {}
        for job in (each for each in self._jobs if each.has(FINISHED)):
            finished.setdefault(job.worker, []).append(job)
        requests = (self.workers[key].send_outcomes(jobs, seconds) for key, jobs in finished.items())
        settled = {job for jobs in await asyncio.gather(*requests) for job in jobs}
        self._jobs = [each for each in self._jobs if each not in settled]

    def describe(self, job: Entry) -> str:
        return describe_job(job.id, job.name, self.workers[job.worker].topic)

    def list_hung(self) -> list[Entry]:
        """Returns the handlers whose grace period is over, even if the child could not notice the timeout."""
        late = (each for each in self._jobs if self._read_at >= self._find_grace_end(each))
        return [each for each in late if each.call not in self._blocked_calls]

    def list_running(self) -> list[Entry]:
        """Returns the handlers and hooks that are running, except for those of failed jobs."""
        return [each for each in self._jobs if each.has(RUNNING) and not each.has(FAILED)]

    def count_busy(self) -> Counter[str]:
        """Returns the number of slots per topic that a replacement must leave to the jobs of the child."""
        hung = set(self.list_hung())
        working = (each for each in self._jobs if each.has(RUNNING | LEASED) and each not in hung)
        return Counter({each.call: self.workers[each.worker].topic for each in working}.values())

    def is_kill_due(self, *, has_stopped: bool) -> bool:
        """Returns whether a hung handler must be killed now. By default, the other jobs finish first."""
        if not (hung := set(self.list_hung())):
            return False
        if self._kill_after is not None or has_stopped:
            return True
        others = [each for each in self._jobs if each not in hung and each.call not in self._blocked_calls]
        if self._blocked_calls and not others:
            return True
        handlers = [each for each in others if each.has(RUNNING | LEASED) or each.has(OVERDUE)]
        if any(self._find_grace_end(each) < math.inf for each in handlers):
            return False
        hung_at = min(map(self._find_grace_end, hung))
        ends = (
            hung_at + NEIGHBOR_SECONDS_MAX
            if each.has(LEASED)
            else max(hung_at, each.started_at) + HOOK_SECONDS_MAX
            for each in others
        )
        if self._read_at >= max(ends, default=hung_at + NEIGHBOR_SECONDS_MAX):
            return True
        # A frozen child cannot stop. After a short freeze, it can still send its acks and finish its hooks.
        return not handlers and self._silent_seconds > (EXIT_SECONDS if others else FROZEN_SECONDS)

    def find_hard_timeout(self) -> Entry | None:
        cutoff = self._read_at - self._hard_timeout
        return next((each for each in self._jobs if each.has(RUNNING) and each.started_at <= cutoff), None)

    def list_culprits(self, late: Entry, suspects: Collection[str]) -> list[Entry]:
        """Returns the jobs of the late handler, or all the jobs that may have frozen the process."""
        # The late handler may only be waiting for the one that has frozen the process.
        if self._is_frozen and late.id not in suspects:
            running = (each for each in self._jobs if each.has(RUNNING) and each != late)
            return [late, *(each for each in running if each.call not in self._blocked_calls)]
        return [late, *(each for each in self._jobs if each.call == late.call and each.token != late.token)]

    def is_fatal(self, culprit: Entry, *, is_hard: bool) -> bool:
        """Returns whether a kill makes the job a dead letter. The job of a hook has no lease anymore."""
        is_final = culprit.has(LAST_ATTEMPT) or (culprit.has(REJECTS) and not is_hard)
        return is_final and culprit.has(LEASED)

    def list_interrupted(self, culprits: Collection[Entry]) -> list[tuple[str, bool]]:
        """Returns the label of each other job that a kill has interrupted, and whether it is released."""
        tokens = {each.token for each in culprits}
        others = (each for each in self._jobs if each.has(STARTED) and each.token not in tokens)
        return [
            (
                self.describe(each),
                each.has(LEASED) and not (each.has(FAILED) or self.refer_to(each) in self._exhausted),
            )
            for each in others
        ]

    def keep_leases(self) -> None:
        """Extends the leases of a frozen child, and those of hung handlers, whose worker may have stopped."""
        jobs = [each for each in (self._jobs if self._is_frozen else self.list_hung()) if each.has(LEASED)]
        if not jobs or (self._extending and not self._extending.done()):
            return
        had_given_up = self._has_given_up
        self._has_given_up = self._silent_seconds > FROZEN_SECONDS_MAX and not self._may_kill
        if self._has_given_up and not had_given_up:
            text = "A process has been frozen for %g s, so the command stops extending these jobs: %s. %s"
            fix = "To end such a process, set a timeout or pass --hard-timeout."
            log.error(text, FROZEN_SECONDS_MAX, ", ".join(map(self.describe, jobs)), fix)
        is_due = monotonic() - self._extended_at > min(each.lease for each in jobs) / 3
        if is_due and not self._has_given_up:
            self._extended_at = monotonic()
            self._extending = asyncio.create_task(self._extend(jobs, is_complete=self._is_frozen))

    async def settle(self, culprit: Entry | None, *, is_hard: bool, releases: bool) -> None:
        """Fails the jobs of an ended child that have exceeded a limit, and releases its prefetched jobs.

        With `releases`, it also releases the other jobs that had started.
        """
        hard_reason = (
            f"The handler exceeded the hard timeout of {self._hard_timeout:g} s, so its process was killed."
        )
        failures: dict[Entry, tuple[Kind, str]] = {}
        released = []
        for job in (each for each in self._jobs if each.has(LEASED)):
            is_culprit = culprit is not None and job.call == culprit.call
            if is_culprit and job.has(ORDERED):
                culprit = None
            if job.has(FAILED) or (is_culprit and not is_hard):
                failures[job] = (job.limit.kind, job.limit.reason)
            elif is_culprit:
                failures[job] = ("nack", hard_reason)
            elif self.refer_to(job) in self._exhausted:
                failures[job] = ("nack", REASON)
            elif releases or not job.has(STARTED):
                released.append(job)
        await settle_leases(self.workers, failures, released)

    @property
    def _is_frozen(self) -> bool:
        return self._silent_seconds > FROZEN_SECONDS

    @property
    def _may_kill(self) -> bool:
        """Whether a limit will end a freeze. Otherwise, only expiring leases get the jobs out of it."""
        return min(self._hard_timeout, *map(self._find_grace_end, self._jobs)) < math.inf

    def _find_grace_end(self, job: Entry) -> float:
        if job.has(OVERDUE):
            return job.overdue_at + self._grace
        # If the handler holds the GIL, the child cannot report the timeout.
        return job.started_at + job.timeout + FROZEN_SECONDS + self._grace if job.has(RUNNING) else math.inf

    def _review_blocked(self) -> None:
        self._blocked_calls = set()
        if self.blocked and not self.needs_search:
            self.blocked = {}
        ids = {each.job_id for each in self._list_blocked_waits()}
        self._blocked_calls = {each.call for each in self._jobs if each.id in ids and not each.has(OVERDUE)}

    def _list_blocked_waits(self) -> list[_Wait]:
        """Returns the waits that no longer delay the kill. Only a late read proves a polling loop."""
        return [
            wait
            for key, since in self.blocked.items()
            if (wait := self._waits.get(key))
            and since <= (wait.polled_at or self._read_at)
            and self._read_at < wait.ends_at
        ]

    def _read(self, flags: int) -> None:
        # A job can appear in the roster before the message about its worker has been read.
        known = (each for each in self._roster.read(flags) if each.worker in self.workers)
        self._jobs = sorted(known, key=lambda each: each.started_at)

    async def _extend(self, jobs: list[Entry], *, is_complete: bool) -> None:
        sent_at = monotonic()
        if await extend_leases(self.workers, jobs) and is_complete:
            self._roster.note_kept(sent_at)
