"""Shares one concurrency limit among workers. JavaScript has the same rules in `shared-slots.ts`.

A worker requests jobs only for the slots that are reserved for it, which is its *turn*. It wants slots only
while it has reason to expect jobs:

- `TopicWatcher` has reported them, or the last response said that more are available.
- One of its jobs has ended, and may have held the next one back through a key or a limit.
- A rate is about to allow its next job. A rate does not make up for a late delivery, so one such worker at a
  time takes its slot early, if the next slot might be freed too late.
"""

import asyncio
import math
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from time import monotonic
from typing import NamedTuple

from .._transport.transport import Transport
from .topic_watcher import TopicWatcher, Watch

# A turn ends once its response is this late, so that a stalled request does not keep slots from others.
TURN_SECONDS_MAX = 1.0
# The pauses after several turns in a row without a job. They keep wrong reports from causing a busy loop.
REST_SECONDS = (0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.5)
# A slot is taken at most this long before a rate allows a job.
EARLY_SECONDS_MAX = 1.0
# How much longer than announced a request waits for a rate.
RATE_MARGIN_SECONDS = 0.1
# How long the first jobs wait for news about the topics before theirs in `order`, which may start later.
STARTUP_SECONDS = 2.0
# How long a job may wait for a slot, if its request has lost its slots or its batch has become due.
SHARED_WAITING_SECONDS_MAX = 0.1


class Member(NamedTuple):
    """What the shared slots need to know about a worker. Any thread calls these functions, with the lock."""

    transport: Transport
    topic: str
    # The fields that describe the worker's batches by key to `TopicWatcher`.
    batch_terms: Mapping[str, object]
    count_taken: Callable[[], int]
    # Returns the number of further handlers that the worker's own concurrency allows.
    count_allowed: Callable[[], int]
    # Returns the number of handler calls that only lack a slot.
    count_ready: Callable[[], int]
    # Returns the number of handler calls for which requests are in flight.
    count_requested: Callable[[], int]
    # Returns whether the worker would request jobs for a free slot.
    can_request: Callable[[], bool]
    # Makes the worker look for work, later and on the background loop.
    wake: Callable[[], object]


class SharedSlots:
    """One concurrency limit for several workers in a process. Pass it to each of them as the option `slots`.

    Their topics take turns, and a batch counts as one slot. Workers with threads and with asyncio can share
    the same slots.

    `order` names topics to serve in a fixed order instead. A topic then gets a slot only while the earlier
    ones have no job for it. Topics that are not listed come last, and take turns.
    """

    def __init__(self, limit: int, *, order: Sequence[str] = ()) -> None:
        if type(limit) is not int or limit < 1:
            raise ValueError(f"The number of shared slots must be a positive integer, but it is {limit!r}.")
        is_list = isinstance(order, Sequence) and not isinstance(order, str)
        if not (is_list and all(isinstance(each, str) for each in order)):
            raise TypeError(f"order must be a list of topic names, but it is {order!r}.")
        if len(set(order)) < len(order):
            raise ValueError(f"order must not name a topic twice, but it is {order!r}.")
        self._limit = limit
        self._ranks = {topic: rank for rank, topic in enumerate(order)}
        # The ranks of the topics of which nothing is known yet, during the startup.
        self._unheard = list(self._ranks.values())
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

    def _end_startup(self) -> None:
        with self._lock:
            self._unheard.clear()
            if self._shares:
                self._shares[0].assign()


class Share:
    """One worker's part in the shared slots. Callers must hold `lock`.

    Only the background loop may call `join`, `leave` and `note_response`.
    """

    def __init__(self, pool: SharedSlots, member: Member) -> None:
        self.lock = pool._lock
        # The number of slots for which the worker may request jobs.
        self.reserved = 0
        # Whether the topic has had a key or a limit, so that a running job can hold another back.
        self.may_block = False
        self._pool = pool
        self._member = member
        self._rank = pool._ranks.get(member.topic, len(pool._ranks))
        self._watcher = TopicWatcher(member.transport)
        self._watch = Watch({"topic": member.topic, **member.batch_terms}, self._note_report)
        # The number of slots for which the topic is expected to have jobs.
        self._wanted: float = 0
        # When to request the job that a rate holds back.
        self._due_at = math.inf
        # The number of consecutive responses without a job.
        self._misses = 0
        # Whether a request has lost its slots. The worker gets no turn until that request has ended.
        self._is_late = False
        # When the taken slots were taken, and for how long the oldest one was when a slot was last freed.
        self._taken_at: deque[float] = deque()
        self._run_seconds = 0.0
        self._turn_ends_at = math.inf
        # Ends a rest, or the wait for a rate.
        self._wait_timer: asyncio.TimerHandle | None = None

    @property
    def is_waiting(self) -> bool:
        """Whether the worker only waits for a report about its topic."""
        return not (self.reserved or self._wanted)

    def count_available(self) -> int:
        """Returns how many shared slots the worker may take now."""
        return self.reserved + self._count_open()

    def count_wait_seconds(self) -> float:
        """Returns how long the worker's next request may wait for jobs."""
        return 0 if self._due_at == math.inf else max(self._due_at - monotonic(), 0) + RATE_MARGIN_SECONDS

    def join(self) -> None:
        pool = self._pool
        if pool._unheard and not pool._shares:
            asyncio.get_running_loop().call_later(STARTUP_SECONDS, pool._end_startup)
        # Clients can have different tokens and clusters, so each has its own watcher.
        if other := next((each for each in pool._shares if each._has_same_client(self)), None):
            self._watcher = other._watcher
        pool._shares.append(self)
        self._watcher.add(self._watch)

    def leave(self) -> None:
        self._cancel_wait()
        self._pool._shares.remove(self)
        self._watcher.remove(self._watch)
        if not any(map(self._has_same_client, self._pool._shares)):
            self._watcher.close()
        self.assign()

    def note_taken(self) -> None:
        self._taken_at.append(monotonic())
        self.reserved = max(self.reserved - 1, 0)

    def note_freed(self) -> None:
        self._run_seconds = monotonic() - self._taken_at.popleft() if self._taken_at else 0
        if self.may_block and self._due_at == math.inf:
            self._wanted += 1
        self.assign()

    def note_response(self, jobs: int, next_in: float, round_trip: float) -> None:
        """Learns that a request has ended with this many jobs, and when the topic can deliver another."""
        loop, now = asyncio.get_running_loop(), monotonic()
        self._is_late = False
        self._misses = 0 if jobs or next_in == 0 else self._misses + 1
        # One slot is enough to look for a job among canceled ones.
        expected = math.inf if jobs else 1
        self._wanted = expected if next_in == 0 else 0
        self._due_at = math.inf
        self._turn_ends_at = now + TURN_SECONDS_MAX
        self._cancel_wait()
        if self._misses > 1:
            rest = REST_SECONDS[min(self._misses - 2, len(REST_SECONDS) - 1)]
            self._wait_timer = loop.call_later(rest, self._watcher.add, self._watch)
        elif next_in > 0:
            self._watcher.add(self._watch)
            if next_in <= EARLY_SECONDS_MAX:
                due_in = max(next_in - round_trip, 0)
                self._due_at = now + due_in
                self._wait_timer = loop.call_later(due_in, self._expect, jobs)

    def end_turn(self) -> None:
        """Returns the reserved slots for which the worker has neither a job nor a request."""
        self._keep_reserved(self._member.count_ready() + self._member.count_requested())

    def abandon_turn(self) -> None:
        """Returns the slots of the requests in flight, because no jobs are to be expected from them soon."""
        self._is_late = True
        self._keep_reserved(self._member.count_ready())

    def end_late_turn(self, now: float) -> None:
        if self.reserved and now >= self._turn_ends_at:
            self._is_late = True
            self._keep_reserved(0)

    def assign(self) -> None:
        """Reserves each open slot for the first in `order`, or else for the worker that has the fewest."""
        shares = wanting = self._pool._shares
        woken = set()
        for _ in range(self._count_open()):
            if not (wanting := [each for each in wanting if each._wants_slot()]):
                break
            share = min(wanting, key=Share._find_position) if len(wanting) > 1 else wanting[0]
            for line in (shares, wanting):
                line.remove(share)
                line.append(share)
            if not share.reserved:
                share._turn_ends_at = monotonic() + share.count_wait_seconds() + TURN_SECONDS_MAX
            share.reserved += 1
            woken.add(share)
        for share in woken:
            share._member.wake()

    def _has_same_client(self, other: "Share") -> bool:
        return self._member.transport is other._member.transport

    def _count_held(self) -> int:
        return self._member.count_taken() + self.reserved

    def _count_open(self) -> int:
        pool = self._pool
        return pool.limit - pool._lent - sum(map(Share._count_held, pool._shares))

    def _find_position(self) -> tuple[int, int]:
        # A job that the worker already holds is not passed over, because no other worker can run it.
        rank = 0 if self.reserved < self._member.count_ready() else self._rank
        return rank, self._count_held()

    def _wants_slot(self) -> bool:
        member, unheard = self._member, self._pool._unheard
        spare = self.reserved - member.count_ready()
        expects_job = spare < self._wanted or (spare == 0 and self._needs_slot_early())
        if not expects_job or self.reserved >= member.count_allowed():
            return False
        if spare < 0:
            return True
        if not member.can_request() or (self._is_late and member.count_requested()):
            return False
        return not unheard or unheard[0] >= self._rank

    def _needs_slot_early(self) -> bool:
        """Returns whether a rate allows the next job before another topic is likely to free a slot."""
        shares, due_in = self._pool._shares, self._due_at - monotonic()
        if due_in == math.inf:
            return False
        if any(each.reserved and not each._wanted and each._due_at < math.inf for each in shares):
            return False
        run_seconds = max((each._run_seconds for each in shares if each._wanted), default=0)
        # Twice the average time between two freed slots covers most of the gaps.
        return due_in <= 2 * run_seconds / max(self._pool.limit, 2)

    def _note_report(self, jobs: int) -> None:
        with self.lock:
            self._watch.is_urgent = False
            if self._rank in self._pool._unheard:
                self._pool._unheard.remove(self._rank)
            self._wanted = max(self._wanted, jobs)
        if not jobs:
            self._watcher.add(self._watch)
        # The other topics of the same report get their share too.
        self._member.wake()

    def _expect(self, jobs: int) -> None:
        with self.lock:
            self._wanted = max(self._wanted, jobs)
            self.assign()

    def _cancel_wait(self) -> None:
        if self._wait_timer:
            self._wait_timer.cancel()

    def _keep_reserved(self, count: int) -> None:
        self.reserved = min(self.reserved, count)
        self.assign()
