"""Keeps the number of live handlers near the concurrency, because each of them may hold a connection.

A worker is crowded if its running and idle handlers together exceed its concurrency. The oldest idle ones are
then dismissed, which suspends their jobs and ends their runs. Each first gets a moment in which a quick child
can answer, unless a backlog has shown that these moments only hold up other jobs.
"""

import asyncio
import math
from dataclasses import dataclass
from time import monotonic
from typing import Protocol
from weakref import WeakKeyDictionary

from .._messages.delivery import Delivery
from .._messages.handler_call import HandlerCall
from .consumer import SharedLimit, StepConsumer

# A worker starts no job while its idle handlers exceed its concurrency by this many. Even with one slot, a
# parent and its child can thus wait for a grandchild.
SURPLUS_MAX = 2
# The idle period in a crowded worker.
CROWDED_IDLE_SECONDS = 0.5
# A worker has a backlog if further jobs keep holding it up for this long, and for this share of the time.
# With a smaller share, the waits cost less than running each handler twice.
BACKLOG_SECONDS = 1.0
STALLED_SHARE_MIN = 0.5
# A series of holdups ends after this long without one. Under load, a round of handlers takes seconds.
SERIES_GAP_SECONDS = 3.0
# It then dismisses handlers at once for this long, so that it spends little of its time on finding that out.
HURRY_SECONDS = 10.0
# A dismissed handler stops counting after this long, so that a slow `finally` block cannot stop the worker.
LEAVING_SECONDS_MAX = 2.0
REVIEW_SECONDS = 0.05
HOLDUPS_MAX = 1000


class Guest(Protocol):
    delivery: Delivery

    def dismiss(self) -> None: ...


@dataclass(eq=False)
class _Stay:
    consumer: StepConsumer
    call: HandlerCall[Delivery]
    # When the handler became idle, or when it was dismissed.
    since: float


class WaitingRoom:
    """Serves one worker, or all workers that share their slots. It runs on the background loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop, shared_limit: int | None) -> None:
        self._loop = loop
        self._shared_limit = shared_limit
        # The workers, each with its option `max_waiting`.
        self._members: dict[StepConsumer, int] = {}
        # The idle handlers that could be ended, oldest first, and those that are on their way out.
        self._idle: dict[Guest, _Stay] = {}
        self._leaving: dict[Guest, _Stay] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._is_review_due = False
        # The jobs that have held up the worker in one unbroken series, and when the series began and grew.
        self._holdups: set[str] = set()
        self._first_holdup_at = self._last_holdup_at = -math.inf
        # The time that the worker has lost in that series, and since when it has been losing time.
        self._stalled_seconds = 0.0
        self._stalled_at = math.inf
        self._hurries_until = 0.0

    def join(self, consumer: StepConsumer, waiting_max: int) -> None:
        self._members[consumer] = waiting_max
        self.plan_review()

    def leave(self, consumer: StepConsumer) -> None:
        self._members.pop(consumer, None)

    def note_start(self) -> None:
        """Learns that a job starts, which may need the connection of an idle one. Any thread may call it."""
        if self._idle:
            self._loop.call_soon_threadsafe(self.plan_review)

    def add(self, guest: Guest, consumer: StepConsumer) -> None:
        if consumer in self._members and guest not in self._idle and guest not in self._leaving:
            self._idle[guest] = _Stay(consumer, guest.delivery.run, monotonic())
            if len(self._idle) + len(self._leaving) >= self._find_limit(consumer) + SURPLUS_MAX:
                self._note_holdup(guest)
            self.plan_review()

    def remove(self, guest: Guest) -> None:
        """Stops counting a handler that continues, or that cannot be ended."""
        if self._idle.pop(guest, None) or self._leaving.pop(guest, None):
            self.plan_review()

    def note_ended(self, guest: Guest) -> None:
        """Keeps counting a handler until it has unwound."""
        if stay := self._idle.pop(guest, None):
            stay.since = monotonic()
            self._leaving[guest] = stay

    def plan_review(self) -> None:
        if not self._is_review_due:
            self._is_review_due = True
            self._loop.call_soon(self._review)

    def _review(self) -> None:
        self._is_review_due = False
        now = monotonic()
        for guest, stay in list(self._leaving.items()):
            if stay.call not in stay.consumer.slots.idle or now - stay.since > LEAVING_SECONDS_MAX:
                del self._leaving[guest]
        self._stalled_seconds += max(now - self._stalled_at, 0)
        self._stalled_at = math.inf
        running = sum(len(each.slots.running) for each in self._members)
        self._dismiss_excess(running, now)
        stays = (*self._idle.values(), *self._leaving.values())
        for consumer, waiting_max in self._members.items():
            own = sum(each.consumer is consumer for each in stays)
            # Each topic keeps one place, because the other topics may be waiting for its jobs.
            places = max(self._find_limit(consumer) + SURPLUS_MAX - (len(stays) - own), 1)
            if own >= places and running < self._find_limit(consumer):
                self._stalled_at = now
            waiting = consumer.slots.count_waiting()
            uncounted = max(waiting - own, 0)
            was_closed = waiting >= consumer.waiting_max
            consumer.waiting_max = min(uncounted + places, waiting_max)
            if was_closed and waiting < consumer.waiting_max:
                consumer.dispatcher.offer_soon()
        if self._timer is None and any(each.slots.idle for each in self._members):
            self._timer = self._loop.call_later(REVIEW_SECONDS, self._on_timer)

    def _find_limit(self, consumer: StepConsumer) -> int:
        return self._shared_limit or consumer.concurrency

    def _dismiss_excess(self, running: int, now: float) -> None:
        while self._idle:
            guest, stay = next(iter(self._idle.items()))
            if running + len(self._idle) <= self._find_limit(stay.consumer):
                return
            if now - stay.since >= CROWDED_IDLE_SECONDS:
                # The running handlers may have waited for this one's connection.
                self._stalled_seconds += CROWDED_IDLE_SECONDS
                self._note_holdup(guest)
            elif now >= self._hurries_until:
                return
            self.note_ended(guest)
            guest.dismiss()

    def _note_holdup(self, guest: Guest) -> None:
        """Counts each job once, because a few jobs with many calls are no backlog."""
        now = monotonic()
        if now - self._last_holdup_at > SERIES_GAP_SECONDS:
            self._holdups.clear()
            self._first_holdup_at, self._stalled_seconds = now, 0
        if guest.delivery.id in self._holdups:
            return
        if len(self._holdups) >= HOLDUPS_MAX:
            self._holdups.clear()
        self._holdups.add(guest.delivery.id)
        self._last_holdup_at = now
        if (seconds := now - self._first_holdup_at) >= BACKLOG_SECONDS:
            if self._stalled_seconds >= STALLED_SHARE_MIN * seconds:
                self._hurries_until = now + HURRY_SECONDS
            self._first_holdup_at, self._stalled_seconds = now, 0

    def _on_timer(self) -> None:
        self._timer = None
        self.plan_review()


_shared_rooms: WeakKeyDictionary[SharedLimit, WaitingRoom] = WeakKeyDictionary()


def find_room(consumer: StepConsumer, loop: asyncio.AbstractEventLoop) -> WaitingRoom:
    shared = consumer.options.get("slots") or consumer.observer.slots
    if shared is None or consumer.share is None:
        return WaitingRoom(loop, None)
    return _shared_rooms.setdefault(shared, WaitingRoom(loop, shared.limit))
