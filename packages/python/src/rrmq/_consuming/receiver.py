"""Polls a topic for jobs, and outlasts outages."""

import asyncio
import json
import math
import os
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from time import monotonic
from typing import Protocol, TypeVar

from .._common.durations import to_ms
from .._common.json import Json
from .._common.log import log
from .._errors import RrmqError
from .._handlers.settlements import Settlement
from .._messages.codec import encode, with_field
from .._messages.delivery import BYTES_CODING, Delivery, parse_received
from .._platform.http import OnInterim
from .._transport.transport import SILENCE_SECONDS, is_outage, topic_path
from .consumer_leases import ConsumerLeases, LeaseParts
from .prefetch_size import WAITING_SECONDS_MAX
from .settler import encode_list, expand_results

T = TypeVar("T")

# A dead connection looks like a long poll until the response is overdue, so polls are short.
POLL_SECONDS = 1.0
# The time between the interim responses of a held request. A shorter poll would time out between them.
HOLD_SECONDS = 1
# Requests for free slots overlap so that a slot waits about this long for the next request.
SLOT_WAIT_SECONDS = 0.004
# Below this round trip, the larger batches of a single request are worth the wait.
OVERLAP_SECONDS_MIN = 0.012
# Each overlapping request needs a connection.
POLLS_MAX = 20
# More requests would not help while one is this late, because the cluster is probably unavailable.
OVERDUE_SECONDS = 0.25


class _Unwanted(Exception):
    """Cancels a waiting request, because it no longer describes the room that the worker has."""


@dataclass(eq=False, slots=True)
class _Poll:
    """One receive request."""

    wanted: int
    # The number of the wanted jobs that could start at once.
    slots: int
    # The acks in the request, until the node has confirmed them.
    acks: list[Settlement]
    # How long the node waits for jobs.
    wait: float
    may_hold: bool
    # Identifies the request to the leader, so that a settle request can raise `slots` and `wanted`.
    id: str = field(default_factory=lambda: os.urandom(16).hex())
    started_at: float = field(default_factory=monotonic)
    # The earliest job that was released during the request, which its response must not skip.
    released_id: str | None = None
    # Whether the worker has stopped or paused since the request was planned.
    is_withdrawn: bool = False
    # Whether the request's task is in `await_unless_withdrawn`.
    is_cancelable: bool = False
    # When the worker last read from the node, and the longest time without that, in seconds.
    read_at: float = field(default_factory=monotonic)
    longest_silence: float = 0
    # The number of jobs in the response, and the seconds until the topic can deliver another.
    received: int = 0
    next_in: float = math.inf

    @property
    def may_wait(self) -> bool:
        return self.wait > 0 or self.may_hold

    def note_read(self) -> None:
        previous, self.read_at = self.read_at, monotonic()
        self.longest_silence = max(self.longest_silence, self.read_at - previous)

    async def await_unless_withdrawn(self, work: Awaitable[T]) -> T:
        """Raises `_Unwanted` if `Receiver.withdraw` cancels the work."""
        self.is_cancelable = True
        try:
            return await work
        except asyncio.CancelledError:
            if self.is_cancelable:
                raise
            raise _Unwanted from None
        finally:
            self.is_cancelable = False


class ReceiverParts(LeaseParts, Protocol):
    leases: ConsumerLeases


class Receiver:
    def __init__(self, parts: ReceiverParts, accepts_jobs: Callable[[], bool]) -> None:
        # The permanent error that has ended a request.
        self.error: Exception | None = None
        # Whether the topic limits its concurrency or its rate.
        self.is_limited = False
        # Whether the last request was refused because the topic is paused.
        self.is_topic_paused = False
        self._parts = parts
        self._transport = parts.transport
        self._topic = parts.codec.name
        self._slots = parts.slots
        self._buffer = parts.buffer
        self._leases = parts.leases.extender
        self._settler = parts.leases.settler
        self._accepts_jobs = accepts_jobs
        self._polls: dict[_Poll, asyncio.Task[None]] = {}
        # Whether the last response had all the jobs that were requested, which suggests a backlog.
        self._was_full = False
        # Whether interim responses are known to arrive. Without them, a held request would delay its acks.
        self._gets_interims = False
        # Whether the last response emptied the topic with a few jobs, so that prefetching would gain nothing.
        self._is_quiet = False
        self._has_response = False
        # Whether the last response had the topic's lease, which shows that the `Prefer` header arrives.
        self._is_lease_reported = False
        # The code of the last error that was logged during this outage.
        self._outage_code: str | None = None

    @property
    def is_busy(self) -> bool:
        return bool(self._polls)

    @property
    def can_request(self) -> bool:
        """Whether the worker would request jobs for a free slot."""
        return not self._settler.releasing and self._accepts_jobs()

    def count_requested_calls(self, jobs_per_call: int) -> int:
        """Returns the number of handler calls that the requests in flight are for. Any thread may call it."""
        return sum(math.ceil(each.wanted / jobs_per_call) or 1 for each in list(self._polls))

    async def run(self) -> None:
        """Returns when a stopping worker has no request left, or raises a permanent error."""
        parts, ticker = self._parts, self._parts.ticker
        while self._polls or not (parts.is_stopping or self.error):
            ticker.changed.clear()
            self.refill(POLL_SECONDS)
            if parts.is_paused or (parts.is_stopping and not self._buffer.is_draining):
                self.withdraw()
            ticker.plan_tick()
            await ticker.changed.wait()
        if self.error:
            raise self.error

    def refill(self, wait: float) -> None:
        """Starts a request if the worker has room for jobs. A long poll takes `wait` seconds."""
        if share := self._slots.share:
            with share.lock:
                share.assign()
        if self._settler.releasing or not self._accepts_jobs() or (self._polls and not self._may_overlap()):
            return
        wanted, slots = self._count_wanted()
        # Fetching the settings needs no shared slot.
        is_starting = share and not self._polls and self._leases.seconds == math.inf
        if not (is_starting or (slots if self._polls else wanted)):
            return
        longest = wait
        if self.is_limited:
            # A longer poll would lease jobs for the slot that a partial batch has taken in the meantime.
            with self._slots.lock:
                longest = min(wait, self._buffer.count_seconds_left())
            if longest <= 0:
                return
        if share:
            # Only a request for a job that a rate is about to allow may wait, because it keeps its slot.
            longest = min(longest, share.count_wait_seconds())
        # The first request does not wait, because its response shows whether a request can be canceled.
        may_wait = self._has_response and longest > 0 and self._find_waiting() is None
        may_hold = may_wait and wait >= HOLD_SECONDS and not (self.is_limited or share)
        may_overlap = self._count_polls_max() > 1
        may_carry = self._gets_interims if may_hold else may_overlap
        if share:
            may_carry = not may_wait
        acks = self._settler.lend(may_overlap=may_overlap) if may_carry else []
        # A long poll would delay the results of the acks, but a held request reports them at once.
        poll = _Poll(wanted, slots, acks, longest if may_wait and not acks else 0, may_hold)
        self._polls[poll] = asyncio.create_task(self._run(poll, wait))

    def withdraw(self) -> None:
        """Cancels the requests that only wait. Call it again once a request's acks have been confirmed."""
        for poll, task in self._polls.items():
            poll.is_withdrawn = True
            if poll.is_cancelable and not poll.acks:
                poll.is_cancelable = False
                task.cancel()

    def release(self, unstarted: list[Delivery]) -> None:
        """Releases jobs so that later ones cannot overtake them. Pass the earliest job last."""
        for delivery in unstarted:
            if self._parts.concurrency == 1 and not delivery.is_decided:
                self._settler.releasing.add(delivery)
                for poll in self._polls:
                    poll.released_id = delivery.id
            self._parts.leases.release(delivery)

    def report_slots(self) -> dict[str, str]:
        """Adds the newly freed slots to a waiting request, and returns the header that tells the leader."""
        poll = self._find_waiting()
        if poll is None or not self._accepts_jobs():
            return {}
        _, slots = self._count_wanted(poll)
        if slots <= poll.slots:
            return {}
        poll.slots = slots
        poll.wanted = max(poll.wanted, slots)
        return {"Prefer": f"slots={slots}, poll={poll.id}"}

    def _find_waiting(self) -> _Poll | None:
        return next((each for each in self._polls if each.may_wait), None)

    def _count_polls_max(self) -> int:
        round_trip = self._slots.prefetch_size.round_trip
        return 1 if round_trip < OVERLAP_SECONDS_MIN else min(int(round_trip / SLOT_WAIT_SECONDS), POLLS_MAX)

    def _may_overlap(self) -> bool:
        """Returns whether free slots may get their own request, instead of waiting for a distant node."""
        if len(self._polls) >= self._count_polls_max() or self._outage_code:
            return False
        overdue_at = monotonic() - self._slots.prefetch_size.round_trip - OVERDUE_SECONDS
        if any(each.started_at + each.wait < overdue_at for each in self._polls):
            return False
        # Even if no job is available, an ack makes room under a limit.
        makes_room = self.is_limited and self._settler.count_lendable(may_overlap=True) > 0
        return makes_room or self._was_full or self._find_waiting() is None

    def _count_wanted(self, ending: _Poll | None = None) -> tuple[int, int]:
        """Returns the size and the free slots of the next request, or of the one after `ending`."""
        requested = sum(each.wanted for each in self._polls if each is not ending)
        with self._slots.lock:
            slots = self._buffer.count_wanted(requested, may_prefetch=False)
            # A prefetched message would count toward the topic's limits.
            if self.is_limited or (self._is_quiet and not slots):
                return slots, slots
            wanted = self._buffer.count_wanted(requested, may_prefetch=True)
            return wanted, min(slots, wanted)

    async def _run(self, poll: _Poll, wait: float) -> None:
        needs_settings = self._leases.seconds == math.inf
        try:
            await self._outlast_outage(poll, wait)
        except Exception as error:
            self.error = self.error or error
        finally:
            self._return_acks(poll, None)
            del self._polls[poll]
            # A request that has only fetched the settings says nothing about the jobs.
            if not needs_settings or self._leases.seconds == math.inf:
                self._end_turn(poll)
            # The next request starts before the settler wakes, so that it can carry the queued acks.
            self.refill(wait)
            self._parts.ticker.changed.set()

    async def _outlast_outage(self, poll: _Poll, wait: float) -> None:
        """Receives one batch. Raises only if the error is permanent."""
        try:
            await self._receive(poll, wait)
            self._outage_code = None
        except RrmqError as error:
            self._was_full = False
            if share := self._slots.share:
                with share.lock:
                    share.abandon_turn()
            self.is_topic_paused = error.code == "paused"
            # An ack may be the cause. If the request itself is at fault, the next one fails too.
            if self._return_acks(poll, None):
                return
            if not is_outage(error):
                raise
            # A restart begins as an ordinary outage, which must not hide that the data is missing.
            is_new = not self._outage_code or (
                error.code == "other-cluster" and self._outage_code != error.code
            )
            if is_new and error.code != "paused":
                log.warning("Cannot receive from %r, and will keep trying: %s", self._topic, error)
                self._outage_code = error.code
            if not poll.is_withdrawn:
                with suppress(_Unwanted):
                    await poll.await_unless_withdrawn(asyncio.sleep(wait / 2))

    async def _receive(self, poll: _Poll, wait: float) -> None:
        size = self._slots.prefetch_size
        needs_settings = self._leases.seconds == math.inf
        # With shared slots, the last response can be old, but the next one will have the lease too.
        expects_lease = self._slots.share and (self._is_lease_reported or not self._has_response)
        if needs_settings or not expects_lease:
            await self._leases.refresh()
        if needs_settings:
            # The worker's room may have changed in the meantime, so the next request asks for the jobs.
            return size.note_round_trip(monotonic() - poll.started_at)
        if poll.is_withdrawn:
            return
        wanted = poll.wanted
        slots = poll.slots
        options = {"max": wanted, "waitMs": to_ms(poll.wait), **self._buffer.receive_fields}
        if not (self._leases.follows_topic and self._is_lease_reported):
            options["leaseMs"] = to_ms(self._leases.seconds)
        if self._parts.codec.has_tasks:
            options["tasks"] = True
        body = encode(options)
        if poll.acks:
            body = with_field(body, b"settle", b'{"ack":%b}' % encode_list(poll.acks))

        def on_interim(headers: Mapping[str, str]) -> bool:
            poll.note_read()
            self._gets_interims = True
            self._outage_code = None
            if settled := headers.get("Rrmq-Settled"):
                self._return_acks(poll, expand_results({"settled": json.loads(settled)}))
            if "Rrmq-Ping" not in headers:
                return False
            room, free = self._count_wanted(poll)
            # The leader can miss a report of free slots.
            is_current = room > 0 and poll.slots <= free <= 2 * slots and poll.released_id is None
            if not (is_current and self._accepts_jobs()):
                raise _Unwanted
            return True

        try:
            preferences = f"return=minimal, bodies=raw, fetch=ahead, slots={slots}, poll={poll.id}"
            if self._slots.share:
                preferences += ", next=report"
            if self._leases.timeout_preference:
                preferences += f", {self._leases.timeout_preference}"
            sending = self._send(body, preferences, wait, on_interim if poll.may_hold else None)
            # Without the `Prefer` header, the jobs of a discarded response would stay leased.
            may_cancel = poll.may_wait and self._is_lease_reported
            deliveries, reply = await (poll.await_unless_withdrawn(sending) if may_cancel else sending)
        except _Unwanted:
            # The next request of the lane makes the node release any jobs that were on their way.
            deliveries, _ = await self._send(encode({"waitMs": 0}), "lease=none, fetch=ahead", wait, None)
            return self._deliver(poll, deliveries)
        self._return_acks(poll, expand_results(reply))
        self._was_full = len(deliveries) >= wanted
        with self._slots.lock:
            size.note_response(monotonic() - poll.started_at if poll.may_wait else 0)
        self.is_limited = reply.get("limited", False)
        self._is_quiet = len(deliveries) < min(poll.wanted, poll.slots + 1)
        self._deliver(poll, deliveries)
        poll.next_in = reply.get("nextInMs", math.inf) / 1000
        self._has_response = True
        self._is_lease_reported = "leaseMs" in reply
        if self._is_lease_reported:
            self._leases.follow_topic(reply["leaseMs"])

    def _end_turn(self, poll: _Poll) -> None:
        if share := self._slots.share:
            with share.lock:
                share.note_response(poll.received, poll.next_in, self._slots.prefetch_size.round_trip)
                share.end_turn()

    def _deliver(self, poll: _Poll, deliveries: list[Delivery]) -> None:
        poll.note_read()
        poll.received = len(deliveries)
        if (share := self._slots.share) and not share.may_block:
            share.may_block = self.is_limited or any("key" in each.fields for each in deliveries)
        if poll.longest_silence > min(HOLD_SECONDS + WAITING_SECONDS_MAX, self._leases.seconds):
            # The response may have gone unread while a handler held the GIL, so the leases may have ended.
            for each in deliveries:
                each.is_extension_due = True
        if not deliveries:
            return
        if poll.released_id in (None, deliveries[0].id):
            self._parts.observer.note_held(self._parts, deliveries)
            with self._slots.lock:
                self._buffer.push(deliveries)
            self._slots.on_available()
            return
        self._settler.releasing.update(deliveries)
        self._settler.unsent.extend(Settlement(each, "release") for each in deliveries)
        self._settler.wake.set()

    async def _send(
        self, body: bytes, preferences: str, wait: float, on_interim: OnInterim | None
    ) -> tuple[list[Delivery], Json]:
        sent_at = monotonic()
        response = await self._transport.request(
            topic_path(self._topic, "receive"),
            body,
            headers={"Prefer": preferences, "Accept-Encoding": BYTES_CODING, **self._transport.worker_header},
            wait=wait,
            timeout=SILENCE_SECONDS,
            urgent=True,
            on_interim=on_interim,
        )
        deliveries, reply = parse_received(response, sent_at)
        self.is_topic_paused = False
        return deliveries, reply

    def _return_acks(self, poll: _Poll, results: list[Json] | None) -> bool:
        """Passes the carried acks back to the settler, and returns whether there were any."""
        acks = poll.acks
        poll.acks = []
        if acks and results:
            self._slots.prefetch_size.note_round_trip(monotonic() - poll.started_at)
        if acks:
            self._settler.take_back(acks, results)
        return bool(acks)
