"""The consumer of a batch handler.

Slots, timeouts and shutdowns treat a `Batch` like one job. This class passes on to the batch's jobs whatever
concerns their leases, their outcomes or the worker command.
"""

import asyncio
import math
from collections.abc import Coroutine
from functools import partial
from time import monotonic
from typing import Any, cast

from ..._errors import RrmqError
from ..._handlers.reports import report_batch_failure
from ..._handlers.settlements import Settlement
from ..._messages.codec import TopicCodec
from ..._messages.delivery import Delivery
from ..._transport.transport import SILENCE_SECONDS, Transport, topic_path
from ..consumer import TICK_SECONDS, Consumer
from ..options import WorkerOptions
from ..timeouts import TimeLimit
from .limits import BatchLimits
from .ordering import OrderedOutcomes
from .slots import Batch, BatchSlots, KeyedSlots

# How long the worker trusts what it knows about the topic's rate limits.
SETTINGS_SECONDS = 5


class BatchConsumer(Consumer):
    _slots: BatchSlots

    def __init__(
        self,
        limits: BatchLimits,
        transport: Transport,
        codec: TopicCodec,
        options: WorkerOptions,
        *args: Any,
        **kwargs: Any,
    ) -> None:
        limits.check_concurrency(options.get("concurrency"))
        self._limits = limits
        # The batch of each job that has left the buffer.
        self._batches: dict[Delivery, Batch] = {}
        # The buffered jobs that must complete in their order.
        self._ordered: set[Delivery] = set()
        # The started ones, until the last outcome of their batch has been sent.
        self._orders: dict[Delivery, OrderedOutcomes] = {}
        self._drained_at = math.inf
        self._is_receiving = True
        self._alarm_at = math.inf
        self._may_have_rate = True
        self._settings_read_at = -math.inf
        self._requests: set[asyncio.Task[None]] = set()
        super().__init__(transport, codec, options, *args, **kwargs)

    @property
    def is_draining(self) -> bool:
        """Whether a stopping worker still starts batches, because their jobs have counted toward a limit."""
        return self._is_receiving and self.is_limited and monotonic() < self._stop_by

    def runs_alone(self, delivery: Delivery) -> bool:
        """Returns whether a job cannot afford to fail for another job, or may crash the process."""
        is_last_retry = delivery.fields.get("failures", 0) > 0 and delivery.is_last_attempt
        return is_last_retry or self._isolation.applies(delivery)

    def discard(self, delivery: Delivery) -> None:
        # The cluster applies the topic's expiry setting to a released job.
        self.decide(Settlement(delivery, "release"))
        self._wake()

    def confirm_soon(self, deliveries: list[Delivery]) -> None:
        self._loop.call_soon_threadsafe(lambda: self._request(self._confirm(deliveries)))

    def offer_at(self, time: float) -> None:
        # Each tick offers the jobs too, so only the end of a wait needs a timer.
        if time != self._alarm_at and time - monotonic() < 2 * TICK_SECONDS:
            self._alarm_at = time
            self._loop.call_soon_threadsafe(self._loop.call_at, time, self._offer)

    def set_concurrency(self, concurrency: int) -> None:
        self._limits.check_concurrency(concurrency)
        super().set_concurrency(concurrency)

    def set_timeout(self, delivery: Delivery, seconds: float) -> None:
        super().set_timeout(delivery, seconds)
        for each in delivery.jobs:
            self.observer.note_limit(self, each)

    def find_limit(self, delivery: Delivery) -> TimeLimit | None:
        return super().find_limit(self._batches.get(delivery, delivery))

    def take(self, *, block: bool) -> Batch | None:
        with self._lock:
            if (batch := self._slots.take(block=block)) is None:
                return None
            batch.awaits_turn = len(batch.jobs) == 1 and self._isolation.applies(batch.jobs[0])
            on_interrupt = partial(_interrupt_if_unwanted, batch)
            for each in batch.jobs:
                each.awaits_turn = batch.awaits_turn
                each.on_interrupt = on_interrupt
                self._batches[each] = batch
            if batch.jobs[0] in self._ordered:
                batch.order = OrderedOutcomes(batch.jobs, self._send_outcome)
                self._orders |= dict.fromkeys(batch.jobs, batch.order)
        # The cluster can prepare the next batch while this one runs.
        self._wake()
        return batch

    def free(self, delivery: Delivery) -> None:
        with self._lock:
            delivery.is_decided = True
            super().free(delivery)
            if delivery in self._slots.running or delivery in self._slots.hung:
                # A thread still works for the handler.
                return
            for each in delivery.jobs:
                super().free(each)
                del self._batches[each]
            self._end_order(delivery)

    def decide(self, settlement: Settlement) -> None:
        delivery = settlement.delivery
        with self._lock:
            if (order := self._orders.get(delivery)) is None:
                super().decide(settlement)
            elif not (delivery.is_decided or delivery in self._outcomes.withheld):
                order.put(settlement)

    def ack_late(self, ack: Settlement) -> None:
        with self._lock:
            ack.delivery.is_decided = ack.delivery.may_ack_late = False
            self.decide(ack)

    def abandon(self, delivery: Delivery, code: str | None = None) -> None:
        delivery.ended_as = code
        super().abandon(delivery, code)
        self._note_ended(delivery)

    def fail_unexpectedly(self, delivery: Delivery, error: BaseException) -> None:
        for each in delivery.jobs:
            if not each.is_decided:
                super().fail_unexpectedly(each, error)

    def needs_announcement(self, delivery: Delivery) -> bool:
        return any(map(self._must_report_start, delivery.jobs))

    async def announce(self, delivery: Delivery) -> None:
        batch = cast(Batch, delivery)
        batch.is_announcing = True
        if batch.awaits_turn:
            await self._isolation.wait_for_turn(self, batch.jobs[0])
        await self._leases.announce(batch.jobs, has_waited=True)
        batch.started_at = monotonic()
        batch.is_announcing = batch.awaits_turn = False
        with self._lock:
            if all(each.is_interrupted for each in batch.jobs):
                self._slots.continue_wait(batch)
            if refused := [each for each in batch.jobs if each.is_interrupted and not each.is_decided]:
                # Later jobs must not overtake these.
                later = self._slots.remove_last(len(self._slots.buffer)) if self.concurrency == 1 else []
                self._release([*later, *reversed(refused)])
        self._notify()

    def _limit_concurrency(self, concurrency: int) -> int:
        return min(concurrency, self._limits.concurrency_max)

    def _create_slots(self) -> BatchSlots:
        return (KeyedSlots if self._limits.by_key else BatchSlots)(self, self._limits)

    def _send_outcome(self, settlement: Settlement) -> None:
        settlement.delivery.is_decided = False
        self._outcomes.decide(settlement)

    def _end_order(self, batch: Delivery) -> None:
        if order := cast(Batch, batch).order:
            order.end()
            self._drop_if_done(order)

    def _drop_if_done(self, order: OrderedOutcomes) -> None:
        if order.is_done and order.jobs[0] in self._orders:
            for each in order.jobs:
                del self._orders[each]

    def _note_ended(self, delivery: Delivery) -> None:
        with self._lock:
            self._ordered.discard(delivery)
            if order := self._orders.get(delivery):
                order.note_ended(delivery)
                self._drop_if_done(order)

    def _forget(self, delivery: Delivery) -> None:
        super()._forget(delivery)
        self._note_ended(delivery)

    def _is_drained(self) -> bool:
        """Gives the outcomes that wait for their predecessors some time, unless those are blocked."""
        if not super()._is_drained():
            return False
        self._drained_at = min(self._drained_at, monotonic())
        return not self._orders or monotonic() - self._drained_at > SILENCE_SECONDS

    def _add(self, deliveries: list[Delivery]) -> None:
        if not deliveries:
            return
        self.observer.note_held(self, deliveries)
        with self._lock:
            # A wait can outlast the leases, so they are extended, but they stay marked as prefetched.
            for each in deliveries:
                each.awaits_turn = True
            self._leases.held.update(deliveries)
            if self._receiver.is_ordered:
                self._ordered.update(deliveries)
            self._slots.collect(deliveries, self._receiver.bytes_each, self.lease)
        self._on_available()

    def _offer(self) -> None:
        self._alarm_at = math.inf
        with self._lock:
            self._slots.fill()
        self._on_available()

    def _request(self, work: Coroutine[Any, Any, None]) -> None:
        self._requests.add(task := asyncio.create_task(work))
        task.add_done_callback(self._requests.discard)

    async def _confirm(self, deliveries: list[Delivery]) -> None:
        """Asks the cluster whether the jobs of the next batches are still leased and not paused."""
        sent_at = monotonic()
        is_confirmed = False
        try:
            is_confirmed = await self._leases.extend(deliveries, SILENCE_SECONDS, is_ahead=True)
        finally:
            with self._lock:
                leased = [each for each in deliveries if not each.is_decided]
                paused = [each for each in leased if each.is_interrupted]
                if not is_confirmed or 0 < len(paused) == len(leased):
                    self._release(self._slots.remove_last(len(self._slots.buffer)))
                elif paused:
                    # A release would cost the other keys their turn under a rate.
                    self._release(self._slots.shed_keys({each.fields.get("key") for each in paused})[::-1])
                self._slots.end_confirmation(deliveries, sent_at)
            self._offer()
            self._notify()

    async def _read_rates(self) -> None:
        self._may_have_rate = True
        try:
            response = await self.transport.request(topic_path(self.codec.name), urgent=True)
        except RrmqError:
            # The receive requests report any lasting failure.
            return
        settings = response.json()["settings"]
        keys = settings.get("keys") or {}
        limits = (settings, keys, *(keys.get("exceptions") or {}).values())
        self._may_have_rate = any(each.get("rate") for each in limits)

    def _count_unwanted(self, now: float) -> int:
        """Returns how many of the last buffered jobs to release."""
        if self._receiver.is_topic_paused:
            return len(self._slots.buffer)
        if self.prefetch is not None and not self._limits.by_key:
            return 0
        surplus = self._slots.count_surplus(now, may_prefetch=not self.is_limited)
        if surplus and self.is_limited:
            if now - self._settings_read_at > SETTINGS_SECONDS:
                self._settings_read_at = now
                self._request(self._read_rates())
                return 0
            # A rate counts every delivery, so a released job would have to wait for another turn.
            return 0 if self._may_have_rate else surplus
        if surplus:
            self._slots.prefetch_size.note_surplus(self.concurrency, now)
        return surplus

    def _sweep(self) -> None:
        now = monotonic()
        with self._lock:
            self._release(self._slots.remove_last(self._count_unwanted(now)))
            overdue = list(self._slots.running) if now >= self._stop_by else []
            for batch in (each for each in overdue if not each.is_decided):
                for each in batch.jobs:
                    self.decide(Settlement(each, "release"))
                    each.interrupt()
                batch.interrupt()
                self._end_order(batch)
        super()._sweep()
        if self._slots.buffer:
            self._offer()

    async def _receive_all(self) -> None:
        def is_over() -> bool:
            has_startable = self._slots.buffer and self._slots.count_free()
            return not (has_startable and self.is_draining and monotonic() < deadline)

        try:
            await super()._receive_all()
            deadline = monotonic() + SILENCE_SECONDS
            await self._wait_until(is_over)
        finally:
            self._is_receiving = False
            self._sweep()

    def _has_handler(self, delivery: Delivery) -> bool:
        return self._batches.get(delivery) in self._slots.running

    def _schedule_kill(self, delivery: Delivery, limit: TimeLimit | None, *, is_canceled: bool) -> bool:
        if (batch := self._batches.get(delivery)) is None:
            return False
        if is_canceled and not all(each.is_interrupted or each is delivery for each in batch.jobs):
            # The handler must still finish the other jobs.
            return False
        is_scheduled = super()._schedule_kill(delivery, limit, is_canceled=is_canceled)
        batch.kill_at = batch.kill_at or delivery.kill_at
        return is_scheduled

    def _note_late(self, delivery: Delivery, limit: TimeLimit | None) -> bool:
        """Fails and reports the unsettled jobs. The batch itself has no failure to report."""
        failed = []
        with self._lock:
            if limit and delivery.is_decided:
                # The handler has just ended.
                return False
            delivery.is_decided = True
            order = cast(Batch, delivery).order
            payer = order.find_failing() if order else None
            for each in delivery.jobs:
                is_spared = each.is_decided or (order is not None and each is not payer)
                if super()._note_late(each, None if is_spared else limit):
                    failed.append(each)
        if limit:
            for each in delivery.jobs:
                each.interrupt()
            with self._lock:
                # Under the worker command, the key stays blocked until the handler has ended.
                if delivery.kill_at is None:
                    self._end_order(delivery)
            error = TimeoutError(limit.reason)
            report_batch_failure(failed, self.codec.name, error, is_final=limit.kind == "reject")
        return False


def _interrupt_if_unwanted(batch: Batch) -> None:
    """Cancels an async handler once the worker has lost all of its jobs."""
    if all(each.is_interrupted for each in batch.jobs):
        batch.interrupt(has_expired=True)
