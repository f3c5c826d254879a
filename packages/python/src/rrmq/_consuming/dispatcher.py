"""Turns prefetched jobs into handler runs whenever a slot is free, and reviews the runs at each tick."""

import math
from time import monotonic
from typing import Protocol

from .._transport.transport import SILENCE_SECONDS
from .handler_run import HandlerRun, RunParts
from .job_timeout import JobTimeout
from .receiver import Receiver
from .slots import Slots


class DispatchParts(RunParts, Protocol):
    receiver: Receiver
    # When a stopping worker releases its running jobs.
    stop_by: float


class Dispatcher:
    """Any thread may call `take` and `offer_soon`. Everything else runs on the background loop."""

    def __init__(self, parts: DispatchParts) -> None:
        self._parts = parts
        self._slots: Slots[HandlerRun] = parts.slots
        self.timeout = JobTimeout(parts.codec.name, parts.slots, parts.observer.kill_after)
        self._is_offer_pending = False
        self._drained_at = math.inf

    def take(self, *, block: bool) -> HandlerRun | None:
        """Occupies a slot with the next job or batch. The caller must end the run afterward."""
        parts, slots = self._parts, self._slots
        with slots.lock:
            while not parts.is_stopping or parts.buffer.is_draining:
                if deliveries := parts.buffer.take():
                    # A job that the isolation applies to is alone in its batch.
                    is_queued = len(deliveries) == 1 and parts.isolation.applies(deliveries[0])
                    run = HandlerRun(parts, deliveries, is_queued=is_queued)
                    if run.is_batch:
                        # Another thread and the cluster can prepare the next batch while this one runs.
                        slots.fill()
                        parts.ticker.wake()
                    else:
                        parts.leases.held.add(deliveries[0])
                    return run
                if not block:
                    break
                slots.blocked_count += 1
                slots.available.wait()
                slots.blocked_count -= 1
        return None

    def offer_soon(self) -> None:
        """Makes the worker look for work, because a shared slot may be free."""
        if not self._is_offer_pending:
            self._is_offer_pending = True
            self._parts.ticker.loop.call_soon_threadsafe(self._offer)

    def has_work(self) -> bool:
        """Returns whether a pausing worker must still wait for jobs."""
        slots, leases = self._slots, self._parts.leases
        with slots.lock:
            leased = leases.held.difference(*(each.deliveries for each in slots.hung))
            is_working = bool(slots.running) or not all(each.is_decided for each in leased)
            return is_working or self._parts.receiver.is_busy or bool(slots.prefetched or leases.suspending)

    def is_drained(self) -> bool:
        """Returns whether a stopping worker has no more outcomes to wait for."""
        now = monotonic()
        with self._slots.lock:
            for run in (*self._slots.running, *self._slots.idle):
                if (run.may_get_outcome and not run.signal.interruption) or run.awaits_kill(now):
                    return False
        # The outcomes of an ordered batch wait for their predecessors, which may be blocked.
        self._drained_at = min(self._drained_at, now)
        return not self._parts.leases.orders or now - self._drained_at > SILENCE_SECONDS

    def sweep(self) -> None:
        """Sends progress and costs, releases stale prefetched jobs, and enforces the timeouts."""
        parts, slots, now = self._parts, self._slots, monotonic()
        with slots.lock:
            for delivery in list(parts.leases.progress):
                parts.leases.flush_progress(delivery)
            for delivery in list(parts.leases.costs):
                parts.leases.flush_cost(delivery)
            parts.receiver.release(parts.buffer.shed(now, parts.leases.extender.seconds))
            if slots.share:
                slots.share.end_late_turn(now)
                if parts.is_paused or parts.is_stopping:
                    slots.share.end_turn()
            if parts.is_stopping and not parts.buffer.is_draining:
                slots.available.notify_all()
            for run in (*slots.running, *slots.idle) if parts.is_stopping else ():
                if now >= parts.stop_by:
                    run.interrupt()
                run.signal.note_change()
        has_freed_slot = self.timeout.enforce(now)
        # A batch can become due without any event.
        if has_freed_slot or (parts.buffer.is_batched and slots.prefetched):
            slots.offer()
        parts.ticker.notify()

    def _offer(self) -> None:
        self._is_offer_pending = False
        with self._slots.lock:
            self._slots.fill()
        if self._slots.prefetched:
            self._slots.on_available()
        self._parts.ticker.changed.set()
        self._parts.ticker.plan_tick()
