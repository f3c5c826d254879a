"""Shares one concurrency limit among workers. JavaScript has the same rules in `shared-slots.ts`.

A waiting request cannot reserve a slot, or idle topics would use them all. Without reservations, a busy topic
would win every slot. So a free slot is reserved for one worker, whose request must not wait for jobs. Slots
that no worker wants stay open, and all workers may wait for jobs for them. A job that then finds the slots
taken is released.
"""

import math
import threading
from collections.abc import Callable
from time import monotonic
from typing import NamedTuple

# A worker that has emptied its topic gets no turn for this long, because each takes a round trip.
REST_SECONDS = 0.5
# A turn ends after this long, so that a stalled request does not keep slots from other workers.
TURN_SECONDS_MAX = 1.0
# How long a job may wait for a slot that another worker took while the job was on its way.
SHARED_WAITING_SECONDS_MAX = 0.1


class Member(NamedTuple):
    """What the shared slots need to know about a worker. Any thread calls these functions, with the lock."""

    count_taken: Callable[[], int]
    # Returns the number of further handlers that the worker's own concurrency allows.
    count_allowed: Callable[[], int]
    # Returns the number of handler calls that only lack a slot.
    count_ready: Callable[[], int]
    # Returns whether the worker could request jobs now, and has no request in flight.
    can_request: Callable[[], bool]
    # Makes the worker look for work, later and on the background loop.
    wake: Callable[[], object]


class SharedSlots:
    """One concurrency limit for several workers in a process. Pass it to each of them as the option `slots`.

    Their topics take turns, and a batch counts as one slot. Workers with threads and with asyncio can share
    the same slots.
    """

    def __init__(self, limit: int) -> None:
        if type(limit) is not int or limit < 1:
            raise ValueError(f"The number of shared slots must be a positive integer, but it is {limit!r}.")
        self._limit = limit
        # The slots in which earlier processes of the worker command still run jobs.
        self._lent = 0
        # This lock also guards each of the workers, so that they check and take a slot in one step.
        self._lock = threading.RLock()
        # The share whose last turn is the longest ago comes first.
        self._shares: list[Share] = []

    @property
    def limit(self) -> int:
        """The number of handlers that run at once."""
        return self._limit


class Share:
    """One worker's part in the shared slots. Callers must hold `lock`."""

    def __init__(self, pool: SharedSlots, member: Member) -> None:
        self.lock = pool._lock
        self._pool = pool
        self._member = member
        self._reserved = 0
        self._rests_until = 0.0
        self._turn_ends_at = math.inf

    @property
    def has_turn(self) -> bool:
        """Whether slots are reserved for the worker, so that its request must not wait for jobs."""
        return self._reserved > 0

    def count_available(self) -> int:
        """Returns how many shared slots the worker may take now."""
        return self._reserved + self._count_open()

    def join(self) -> None:
        self._pool._shares.append(self)

    def leave(self) -> None:
        self._pool._shares.remove(self)
        self._pass_on()

    def note_taken(self) -> None:
        self._reserved = max(self._reserved - 1, 0)

    def note_freed(self) -> None:
        # The end of a job can make the next one of its key available.
        self._rests_until = 0
        self._pass_on()

    def end_turn(self, *, is_topic_empty: bool) -> None:
        """Returns the reserved slots for which the worker has no job."""
        if is_topic_empty:
            self._rests_until = monotonic() + REST_SECONDS
        self._keep_reserved(self._member.count_ready())

    def end_late_turn(self, now: float) -> None:
        if now >= self._turn_ends_at:
            self._keep_reserved(0)

    def assign(self) -> None:
        """Reserves each open slot for the worker that has the fewest, among those that want one."""
        shares = self._pool._shares
        now = monotonic()
        woken = set()
        for _ in range(self._count_open()):
            if not (wanting := [each for each in shares if each._wants_slot(now)]):
                break
            share = min(wanting, key=Share._count_held)
            shares.remove(share)
            shares.append(share)
            if not share.has_turn:
                share._turn_ends_at = now + TURN_SECONDS_MAX
            share._reserved += 1
            woken.add(share)
        for share in woken:
            share._member.wake()

    def _count_held(self) -> int:
        return self._member.count_taken() + self._reserved

    def _count_open(self) -> int:
        pool = self._pool
        return pool.limit - pool._lent - sum(map(Share._count_held, pool._shares))

    def _wants_slot(self, now: float) -> bool:
        member = self._member
        if self._reserved >= member.count_allowed():
            return False
        return self._reserved < member.count_ready() or (now >= self._rests_until and member.can_request())

    def _keep_reserved(self, count: int) -> None:
        if self._reserved > count:
            self._reserved = count
            self._pass_on()

    def _pass_on(self) -> None:
        self.assign()
        for share in self._pool._shares if self._count_open() > 0 else ():
            share._member.wake()
