"""Keeps a job that crashes its process from making other jobs dead letters.

It has the states `off`, `exclusive` and `guarding`, whose transitions `isolation.ts` lists.
"""

import asyncio
from dataclasses import dataclass
from functools import cache
from time import monotonic
from typing import Protocol

from .._messages.codec import TopicCodec
from .._messages.delivery import CrashRisk, Delivery
from .consumer_leases import ConsumerLeases

# Suspects get the process to themselves for this long. Then jobs that can afford a failure run beside them.
EXCLUSIVE_SECONDS = 30
# The longest wait for a turn. It ends a deadlock between jobs that wait for each other outside the SDK.
WAIT_SECONDS_MAX = 3600
# Polling keeps this rare state off the path of healthy jobs.
REVIEW_SECONDS = 0.01

# The crash risks that cannot run beside each risk. "once" is a job that must never run twice.
RIVALS: dict[CrashRisk, set[CrashRisk]] = {
    "suspect": {"suspect", "at-risk", "once", "last-chance", None},
    "at-risk": {"suspect", "once"},
    "once": {"suspect", "at-risk"},
    "last-chance": {"suspect"},
    None: {"suspect"},
}

# The jobs that were running in a frozen process when the worker command killed it.
suspect_ids: set[str] = set()


class Member(Protocol):
    codec: TopicCodec
    is_stopping: bool
    is_paused: bool
    leases: ConsumerLeases


@dataclass(eq=False)
class _Turn:
    member: Member
    delivery: Delivery
    ended: asyncio.Event


def _find_role(delivery: Delivery) -> CrashRisk:
    return "suspect" if suspect_ids and delivery.id in suspect_ids else delivery.crash_risk


def _can_spare(delivery: Delivery) -> bool:
    return _find_role(delivery) in ("at-risk", "last-chance") and not delivery.is_spared


class Isolation:
    """The leader marks a job as a suspect after repeated lease expiries, and it then runs alone. A job that
    waits for its turn still counts as prefetched, so a crash counts only for the suspect.

    One expiry is normal, so those jobs keep running concurrently, even if they cannot afford another crash.
    Such a job is at risk. While it shares the process, the jobs that a crash would kill are spared, which
    means that their leases stay marked as prefetched. A second crash then makes suspects instead of dead
    letters. Jobs that must never run twice cannot be spared, so they do not run beside a job that is at risk.

    Any thread may call `applies`. Everything else runs on the background loop.
    """

    def __init__(self) -> None:
        self.members: set[Member] = set()
        self._waiting: list[_Turn] = []
        # No job starts until the cluster knows about the spared jobs.
        self._sparing: set[asyncio.Task[object]] = set()
        self._is_active = False
        self._suspected_at: float | None = None
        self._is_exclusive = False
        # Whether a job at risk runs alone, so that it must be spared before another job starts.
        self._is_exposed = False

    def applies(self, delivery: Delivery) -> bool:
        if not self._is_active:
            return _find_role(delivery) in ("suspect", "at-risk")
        return self._is_exposed or self._is_protected(delivery)

    async def wait_for_turn(self, member: Member, delivery: Delivery) -> None:
        """Returns when the job may start, or after interrupting it because its worker stops or pauses."""
        turn = _Turn(member, delivery, asyncio.Event())
        self._waiting.append(turn)
        if self._suspected_at is None and _find_role(delivery) == "suspect":
            self._suspected_at, self._is_exclusive = monotonic(), True
        if not self._is_active:
            self._is_active = True
            asyncio.get_running_loop().call_later(REVIEW_SECONDS, self._review)
        await turn.ended.wait()

    def _is_protected(self, delivery: Delivery) -> bool:
        return self._is_exclusive or _find_role(delivery) is not None

    def _review(self) -> None:
        now = monotonic()
        self._is_exclusive = self._suspected_at is not None and now - self._suspected_at < EXCLUSIVE_SECONDS
        for turn in self._waiting:
            is_closed = turn.member.is_stopping or turn.member.is_paused
            if is_closed or turn.delivery.is_decided or turn.delivery.interruption:
                turn.delivery.interrupt()
                turn.ended.set()
        waiting = [turn for turn in self._waiting if not turn.ended.is_set()]
        running = {each: member for member in self.members for each in member.leases.list_started()}
        starting = self._select(waiting, list(running), now)
        jobs = {each: member for each, member in running.items() if not each.is_decided}
        self._spare(jobs | {turn.delivery: turn.member for turn in starting})
        for turn in () if self._sparing else starting:
            turn.delivery.started_at = now
            turn.delivery.stage = "unreported"
            turn.ended.set()
        self._waiting = [turn for turn in waiting if not turn.ended.is_set()]
        roles = {_find_role(each) for each in (*running, *(turn.delivery for turn in waiting))}
        if "suspect" not in roles:
            self._suspected_at, self._is_exclusive = None, False
        self._is_active = bool(self._waiting or roles & {"suspect", "at-risk"})
        if self._is_active:
            asyncio.get_running_loop().call_later(REVIEW_SECONDS, self._review)

    def _select(self, waiting: list[_Turn], running: list[Delivery], now: float) -> list[_Turn]:
        """Returns the waiting jobs that may start beside the running ones."""
        guarded = [each for each in running if self._is_protected(each)]
        awaited = {topic for each in guarded for topic in each.awaited}
        present = {_find_role(each) for each in guarded}
        working = {_find_role(each) for each in guarded if not each.awaited}
        ahead: set[CrashRisk] = set()
        starting: list[_Turn] = []
        for turn in waiting:
            delivery, role = turn.delivery, _find_role(turn.delivery)
            # A waiting handler must not block a job that it, or another waiting handler, may need.
            if turn.member.codec.name in awaited:
                blocking = working
            else:
                blocking = present if role == "suspect" else present | ahead
            if not self._is_protected(delivery):
                starting.append(turn)
            elif not RIVALS[role] & blocking or now - delivery.started_at >= WAIT_SECONDS_MAX:
                starting.append(turn)
                present.add(role)
                working.add(role)
            elif role in ("suspect", "at-risk"):
                # These jobs are few, so letting them go first starves no other job.
                ahead.add(role)
        return starting

    def _spare(self, jobs: dict[Delivery, Member]) -> None:
        has_risk = any(each.crash_risk == "at-risk" for each in jobs)
        for delivery in filter(_can_spare, jobs) if has_risk and len(jobs) > 1 else ():
            delivery.is_spared = True
            task: asyncio.Task[object] = asyncio.create_task(jobs[delivery].leases.spare(delivery))
            self._sparing.add(task)
            task.add_done_callback(self._sparing.discard)
        self._is_exposed = has_risk and (bool(self._sparing) or any(map(_can_spare, jobs)))


@cache
def get_isolation(loop: asyncio.AbstractEventLoop) -> Isolation:
    """Returns the object that all workers of a process share. A forked child has its own background loop."""
    return Isolation()
