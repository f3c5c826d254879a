"""Holds the leases of one consumer. It takes each job's outcome once, and sends it after the job's output."""

import asyncio
from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import suppress
from time import monotonic
from typing import Any, Protocol

from .._common.contract import LEASE_MS_MIN
from .._common.log import log
from .._errors import RrmqError
from .._handlers.failures import Outdated
from .._handlers.settlements import (
    CANCELED_CODES,
    LOST_CODES,
    Settlement,
    fail_attempt,
    make_settlement,
    postpone,
)
from .._messages.codec import TopicCodec, encode, with_field
from .._messages.cost import Cost, to_cost
from .._messages.delivery import Delivery, OutcomeState
from .._platform.loop import submit
from .._platform.service_stop import service_stop
from .._transport.transport import SILENCE_SECONDS, Transport, topic_path
from .batches.ordered_batch import OrderedBatch
from .completion_hooks import CompletionHooks
from .lease_extender import LeaseExtender
from .observer import Observer
from .prefetch_buffer import PrefetchBuffer
from .settler import UNSENT_MAX, Settler
from .slots import Controls, Slots
from .ticker import Ticker

# The worker stops receiving while its unsent large results have this size, to bound their memory.
LARGE_RESULTS_BYTES_MAX = 32 * 2**20
# A step function starts without asking the cluster while less than this fraction of the lease has passed.
LEASE_TRUSTED = 0.75
# A start waits at most this long for the previous outcomes, because a disk that is low can refuse them.
OUTCOME_SECONDS_MAX = 2


class LeaseParts(Controls, Protocol):
    observer: Observer[Any]
    transport: Transport
    codec: TopicCodec
    slots: Slots
    buffer: PrefetchBuffer
    hooks: CompletionHooks
    ticker: Ticker


class ConsumerLeases:
    """The consumer's lock guards the fields. The coroutines run on the background loop."""

    def __init__(self, parts: LeaseParts, seconds: float) -> None:
        self._parts = parts
        self._topic = topic = parts.codec.name
        self._lock = parts.slots.lock
        self.extender = LeaseExtender(parts.transport, topic, seconds, parts.slots, self.lose, parts.observer)
        self.settler = Settler(
            parts.transport, topic, self._forget, parts.hooks.add, parts.slots.prefetch_size.note_round_trip
        )
        self.settler.on_blocked = parts.ticker.changed.set
        parts.ticker.listeners.append(self.settler.wake)
        self.held = self.extender.held
        self.suspending = self.extender.suspending
        # The jobs whose latest progress is unsent.
        self.progress: set[Delivery] = set()
        # The jobs whose latest cost is unsent.
        self.costs: set[Delivery] = set()
        # The jobs whose settlements wait for their output, or for a stop signal.
        self.preparing: dict[Delivery, Future[None]] = {}
        # The jobs of ordered batches, until the last outcome of their batch has been sent.
        self.orders: dict[Delivery, OrderedBatch] = {}
        self._large_results: dict[Delivery, int] = {}
        self._large_bytes = 0

    @property
    def is_busy(self) -> bool:
        return self.settler.is_busy or bool(self.preparing)

    @property
    def is_full(self) -> bool:
        has_backlog = len(self.preparing) >= UNSENT_MAX or self._large_bytes >= LARGE_RESULTS_BYTES_MAX
        return has_backlog or self.settler.is_full

    def is_valid(self, delivery: Delivery) -> bool:
        """Returns whether a lease is known to be valid."""
        age = monotonic() - delivery.requested_at
        return age < self.extender.seconds * LEASE_TRUSTED and not delivery.is_extension_due

    async def confirm(self, delivery: Delivery) -> bool:
        """Extends a lease now, and returns whether the cluster responded. A lost lease interrupts the job."""
        return await self.extender.extend([delivery], SILENCE_SECONDS)

    async def announce(self, deliveries: Sequence[Delivery], *, has_waited: bool) -> None:
        """Reports that jobs start, and waits for the outcomes of the previously announced jobs.

        Those outcomes have their own request, and a crash would turn a finished job into a dead letter. The
        outcomes that an ordered batch still holds are not awaited, because each can take a round trip.
        """
        finished = [each for each in self.extender.announced if each.outcome == "sent"]

        def is_settled() -> bool:
            return all(each.is_outcome_delayed or each not in self.held for each in finished)

        if finished:
            self.settler.wake.set()
        await self.extender.announce(deliveries, has_waited=has_waited)
        if not is_settled():
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._parts.ticker.wait_until(is_settled), OUTCOME_SECONDS_MAX)
            for each in deliveries:
                each.started_at = monotonic()

    async def spare(self, delivery: Delivery) -> None:
        """Marks the lease of a spared job as prefetched."""
        self._parts.observer.note_spared(delivery)
        await self.confirm(delivery)

    def list_started(self) -> list[Delivery]:
        """Returns the jobs whose work a crash would lose."""
        with self._lock:
            return [each for each in self.held if each.stage != "queued"]

    def drop(self, delivery: Delivery) -> None:
        """Stops extending a lease that has ended, or that a suspension is about to end."""
        with self._lock:
            self.held.discard(delivery)
            self.progress.discard(delivery)
            self.costs.discard(delivery)
        self._parts.observer.note_dropped(delivery)

    def hold(self, delivery: Delivery) -> None:
        self._parts.observer.note_held(self._parts, [delivery])
        if delivery.is_spared:
            # The new lease is marked as started.
            delivery.is_extension_due = True
            self._parts.observer.note_spared(delivery)
        with self._lock:
            self.held.add(delivery)
            if delivery.progress:
                self.progress.add(delivery)
            if delivery.cost:
                self.costs.add(delivery)

    def lose(self, delivery: Delivery, code: str | None = None) -> None:
        """Interrupts a job whose lease has ended. `code` is the cluster's reason, if it gave one."""
        with self._lock:
            delivery.ended_as = code
            # A suspended job, which has no lease, can also be gone because another worker has completed it.
            if code in CANCELED_CODES and delivery in self.held:
                delivery.run.note_canceled(delivery)
            if is_undecided := not delivery.is_decided:
                delivery.outcome = "lost"
            self.drop(delivery)
            delivery.interrupt(has_expired=is_undecided and code == "lease-lost")
            if order := self.orders.get(delivery):
                order.note_ended(delivery)

    async def update(self, delivery: Delivery, fields: bytes) -> None:
        """Changes the stored message of a leased job."""
        body = with_field(fields, b"token", encode(delivery.token))
        await self._parts.transport.request(topic_path(self._topic, "update"), body)

    def report_progress(self, delivery: Delivery, value: bytes) -> None:
        with self._lock:
            if not delivery.is_decided:
                delivery.progress = value
                if delivery in self.held:
                    self.progress.add(delivery)

    async def send_progress(self, delivery: Delivery) -> None:
        """Stores the latest progress now, because a suspension is about to end the lease."""
        with self._lock:
            self.progress.discard(delivery)
        body = with_field(encode({"tokens": [delivery.token]}), b"progress", delivery.progress)
        transport, path = self._parts.transport, topic_path(self._topic, "progress")
        try:
            await transport.request(path, body, headers=transport.worker_header)
        except RrmqError as error:
            if error.code != "member-outdated":
                raise
            log.warning("The progress of job %s in %r was not stored: %s", delivery.id, self._topic, error)

    def report_cost(self, delivery: Delivery, cost: Cost) -> None:
        """Merges the units with those of the earlier reports, because only the latest one may be sent."""
        with self._lock:
            if delivery.is_decided:
                return
            try:
                delivery.cost = to_cost({**(delivery.cost or {}), **cost})
            except ValueError as error:
                return log.warning(
                    "The cost of job %s in %r was not stored: %s", delivery.id, self._topic, error
                )
            if delivery in self.held:
                self.costs.add(delivery)

    async def send_cost(self, delivery: Delivery) -> None:
        """Stores the latest cost now, because a suspension is about to end the lease."""
        with self._lock:
            self.costs.discard(delivery)
            cost = delivery.cost
        transport, body = self._parts.transport, encode({"costs": [{"token": delivery.token, "cost": cost}]})
        await transport.request(topic_path(self._topic, "settle"), body, headers=transport.worker_header)
        with self._lock:
            # The next lease would be charged for it again.
            if delivery.cost is cost:
                delivery.cost = None

    def conclude(self, settlement: Settlement, *, also_from: OutcomeState = "open") -> None:
        """Queues a job's outcome, if the job is still `open` or in the state `also_from`."""
        delivery = settlement.delivery
        with self._lock:
            order = self.orders.get(delivery) if self.orders else None
            if delivery.outcome in ("open", also_from):
                (order.hold if order else self.send)(settlement)
            if settlement.pauses and not order:
                paused = self._parts.slots.prefetched if settlement.pauses == "topic" else [delivery]
                for each in self._parts.buffer.shed_keys({job.fields.get("key") for job in paused}):
                    self.release(each)

    def release(self, delivery: Delivery) -> None:
        self.conclude(Settlement(delivery, "release"))

    def send(self, settlement: Settlement) -> None:
        """Passes an outcome to the settler. Only `conclude` and `OrderedBatch` call it, with the lock."""
        delivery = settlement.delivery
        delivery.outcome = "sent"
        delivery.is_outcome_delayed = bool(settlement.stop_seconds)
        if settlement.stop_seconds != 0:
            self._parts.observer.note_decided(self._parts, settlement)
        if delivery in self.progress:
            self.flush_progress(delivery)
        if delivery in self.costs:
            self.flush_cost(delivery)
        if settlement.has_large_result:
            self._large_bytes += len(settlement.item) - self._large_results.get(delivery, 0)
            self._large_results[delivery] = len(settlement.item)
        if delivery.has_emitted or settlement.stop_seconds is not None:
            self.preparing[delivery] = submit(self._prepare(settlement))
        else:
            self.settler.unsent.append(settlement)

    def flush_progress(self, delivery: Delivery) -> None:
        self.progress.remove(delivery)
        item = with_field(encode({"token": delivery.token}), b"progress", delivery.progress)
        self.settler.unsent.append(Settlement(delivery, "progress", item))

    def flush_cost(self, delivery: Delivery) -> None:
        self.costs.remove(delivery)
        self.settler.unsent.append(make_settlement(delivery, "costs", cost=delivery.cost))

    def _forget(self, delivery: Delivery) -> None:
        with self._lock:
            self._large_bytes -= self._large_results.pop(delivery, 0)
            self.held.discard(delivery)
            if self.orders and (order := self.orders.get(delivery)):
                order.note_ended(delivery)
        self._parts.observer.note_dropped(delivery)
        self._parts.ticker.changed.set()
        if not self.held:
            self._parts.ticker.plan_tick()

    async def _prepare(self, settlement: Settlement) -> None:
        """Queues a settlement once the job's output is stored, unless a stop has made it a crash."""
        delivery = settlement.delivery
        try:
            if output := delivery.output:
                output.is_optional = settlement.kind in ("nack", "release")
                output.hold()
                await output.flush()
        except Exception as error:
            if settlement.kind == "ack":
                settlement = self._withhold_ack(delivery, error)
        if settlement.stop_seconds:
            await asyncio.sleep(settlement.stop_seconds)
        if is_crash := settlement.stop_seconds is not None and service_stop.has_hit_subprocess:
            await self._abandon(delivery)
        with self._lock:
            if not is_crash:
                self.settler.unsent.append(settlement)
            del self.preparing[delivery]
        self._parts.ticker.notify()

    async def _abandon(self, delivery: Delivery) -> None:
        """Lets a lease expire as soon as possible, because only an expiry counts as a crash."""
        text = "The failure of job %s in %r counts as a crash, because its subprocess may have been signaled."
        log.warning(f"{text} Send the stop signal only to the main process.", delivery.id, self._topic)
        self._forget(delivery)
        transport, body = self._parts.transport, encode({"tokens": [delivery.token], "leaseMs": LEASE_MS_MIN})
        with suppress(RrmqError):
            path = topic_path(self._topic, "extend")
            await transport.request(path, body, headers=transport.worker_header, timeout=SILENCE_SECONDS)

    def _withhold_ack(self, delivery: Delivery, error: Exception) -> Settlement:
        if isinstance(error, RrmqError) and error.code == "member-outdated":
            return postpone(delivery, self._topic, Outdated(str(error)))
        if not (isinstance(error, RrmqError) and (error.retryable or error.code in LOST_CODES)):
            failure = RuntimeError(str(error))
            failure.__cause__ = error
            return fail_attempt(delivery, self._topic, failure)
        if error.code != "cancelled":
            log.warning("Job %s in %r was not acked. %s", delivery.id, self._topic, error)
        return Settlement(delivery, "release")
