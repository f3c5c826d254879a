"""Runs each suspect, which is a job that may be crashing its workers, apart from the process's other jobs."""

import asyncio
from dataclasses import dataclass
from functools import cache
from time import monotonic
from typing import Protocol

from ._delivery import Delivery
from ._messages import TopicCodec

# Suspects get the process to themselves for this long. Then jobs that can afford a failure run beside them.
EXCLUSIVE_SECONDS = 30
# The longest wait for a turn. It ends a deadlock between jobs that wait for each other outside the SDK.
WAIT_SECONDS_MAX = 3600
# Polling keeps this rare state off the path of healthy jobs.
REVIEW_SECONDS = 0.01


class Member(Protocol):
    codec: TopicCodec
    is_stopping: bool
    is_paused: bool

    def list_started(self) -> list[Delivery]: ...


@dataclass(eq=False)
class _Turn:
    member: Member
    delivery: Delivery
    ended: asyncio.Event


class Isolation:
    """A job that waits for its turn still counts as prefetched, so a crash fails only the suspect.

    Any thread may call `applies`. Everything else runs on the background loop.
    """

    def __init__(self) -> None:
        self.members: set[Member] = set()
        self._waiting: list[_Turn] = []
        self._is_active = False
        self._is_exclusive = False

    def applies(self, delivery: Delivery) -> bool:
        return self._is_protected(delivery) if self._is_active else delivery.is_suspect

    async def wait_for_turn(self, member: Member, delivery: Delivery) -> None:
        """Returns when the job may start, or after interrupting it because its worker stops or pauses."""
        turn = _Turn(member, delivery, asyncio.Event())
        self._waiting.append(turn)
        if not self._is_active:
            self._is_exclusive = self._is_active = True
            self._review(monotonic())
        await turn.ended.wait()

    def _is_protected(self, delivery: Delivery) -> bool:
        return self._is_exclusive or delivery.dies_of_crash or delivery.is_suspect

    def _review(self, started_at: float) -> None:
        now = monotonic()
        self._is_exclusive = now - started_at < EXCLUSIVE_SECONDS
        running = [
            each for member in self.members for each in member.list_started() if self._is_protected(each)
        ]
        suspects = [each for each in running if each.is_suspect]
        awaited = {topic for each in running for topic in each.awaited}
        is_suspect_ahead = False
        for turn in self._waiting:
            delivery = turn.delivery
            is_suspect, is_awaited = delivery.is_suspect, turn.member.codec.name in awaited
            # A waiting handler must not block a job that it, or another waiting handler, may need.
            is_blocked = (is_suspect_ahead and not is_suspect and not is_awaited) or any(
                not (each.awaited and is_awaited) for each in (running if is_suspect else suspects)
            )
            is_closed = turn.member.is_stopping or turn.member.is_paused
            if is_closed or delivery.is_decided or delivery.is_interrupted:
                delivery.interrupt()
            elif is_blocked and self._is_protected(delivery) and now - delivery.started_at < WAIT_SECONDS_MAX:
                is_suspect_ahead |= is_suspect
                continue
            else:
                delivery.started_at, delivery.awaits_turn = now, False
                running.append(delivery)
                if is_suspect:
                    suspects.append(delivery)
            turn.ended.set()
        self._waiting = [turn for turn in self._waiting if not turn.ended.is_set()]
        self._is_active = bool(self._waiting or suspects)
        if self._is_active:
            asyncio.get_running_loop().call_later(REVIEW_SECONDS, self._review, started_at)


@cache
def get_isolation(loop: asyncio.AbstractEventLoop) -> Isolation:
    """Returns the object that all workers of a process share. A forked child has its own background loop."""
    return Isolation()
