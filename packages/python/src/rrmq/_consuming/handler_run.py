"""One call of a handler, from the moment that its jobs leave the buffer until it has ended.

A handler's return, a timeout, a stop and a suspension can race, so one object decides which of them counts.
JavaScript has the same design in `handler-run.ts`. A run begins as `running`, or else as `queued`. Those two
states and `announcing` have a slot, and can also lead to `hung`. Every state can lead to `ended`.

- `queued`: The run waits for its turn, because a job may crash the process. See `Isolation`. -> `announcing`
- `announcing`: The run waits until the cluster knows that its jobs start. -> `running`
- `running`: The job timeout counts. -> `announcing` before the handler has started, `idle`
- `idle`: A durable handler waits. It keeps its thread or task, even if its job is suspended. -> `running`
- `hung`: The handler has ignored its timeout, and keeps running without a slot.
- `ended`: The handler has ended, and every job has an outcome or waits for its place in an ordered batch.
"""

import math
from collections.abc import Sequence
from time import monotonic
from typing import Literal, Protocol

from .._common.log import log_safely
from .._common.retry_on import RetryOn
from .._handlers.failures import is_rejection, summarize
from .._handlers.reports import report_batch_failure
from .._handlers.settlements import Settlement, make_settlement
from .._messages.delivery import NO_RUN, Delivery
from .._messages.handler_call import HandlerCall, Signal
from .._messages.waits import Wait, waits
from .batches.ordered_batch import OrderedBatch
from .isolation import Isolation
from .observer import TimeLimit
from .prefetch_size import WAITING_SECONDS_MAX
from .receiver import ReceiverParts

HandlerRunState = Literal["queued", "announcing", "running", "idle", "hung", "ended"]
HOLDS_SLOT = ("running", "announcing", "queued")

# The runs of this process that the worker command kills unless they end.
overdue_runs: set["HandlerRun"] = set()


class RunParts(ReceiverParts, Protocol):
    """The parts of a consumer that all of its runs share."""

    isolation: Isolation
    job_timeout: TimeLimit


class HandlerRun(HandlerCall[Delivery]):
    """A field changes only under the consumer's lock, unless its comment names the thread that changes it."""

    # Exists if the jobs must be settled in the order of their key. It never changes.
    order: OrderedBatch | None = None
    # From when the worker command may kill the process. It is set by a timeout or a cancellation.
    kill_at: float | None = None
    # The next four apply to `running`, and only the background loop changes them. The timeout stops while
    # a request waits for the cluster, and skips the time for which other handlers have blocked this one.
    stalled_at = math.inf
    excused_seconds = 0.0
    _granted_seconds = 0.0
    _nested_wait: Wait | None = None
    # When the run timed out, and the outcomes that then wait for `ended` under the worker command.
    _timed_out_at = math.inf
    _withheld: Sequence[Settlement] = ()
    # When the wait of a batch began. It never changes.
    _since = math.inf

    def __init__(self, parts: RunParts, deliveries: Sequence[Delivery], *, is_queued: bool) -> None:
        """Takes a slot, which must be free. The caller must hold the lock, and call `end` later."""
        self.deliveries = deliveries
        self.state: HandlerRunState = "queued" if is_queued else "running"
        # The background loop moves the start of the timeout, and the handler can change its limit.
        self.started_at = now = monotonic()
        self.limit = parts.job_timeout
        self.is_batch = parts.buffer.is_batched
        # A batch has its own signal, because its handler continues when it loses one job.
        self.signal = Signal() if self.is_batch else deliveries[0]
        self._parts = parts
        for each in deliveries:
            each.run = self
            each.started_at = now
            each.stage = "queued" if is_queued else "unreported"
            each.on_interrupt = self._interrupt_if_unwanted if self.is_batch else None
        if self.is_batch:
            self._since = parts.buffer.taken_since
            if deliveries[0].origin.is_ordered:
                self.order = OrderedBatch(deliveries, parts.leases.orders, parts.leases.send)
        parts.slots.take(self)

    @property
    def may_get_outcome(self) -> bool:
        """Whether a timeout or a stop still applies. A batch outlasts the outcomes of its jobs."""
        return self._timed_out_at == math.inf if self.is_batch else not self.deliveries[0].is_decided

    @property
    def is_in_nested_wait(self) -> bool:
        """Whether a step function waits for a durable call. It would run again in another process."""
        return self._nested_wait is not None

    def awaits_kill(self, now: float) -> bool:
        return self.kill_at is not None and now < self.kill_at

    def needs_announcement(self) -> bool:
        parts = self._parts
        for each in self.deliveries:
            # A job can wait for long in a fixed buffer or in a frozen process, and may have been canceled
            # since. `BatchCollector` confirms the leases of a batch by itself.
            is_stale = each.started_at - each.confirmed_at > WAITING_SECONDS_MAX and not self.is_batch
            # The report's round trip keeps the finished jobs that a crash would repeat from piling up.
            is_paced = each.max_crashes is not None and parts.observer.has_unsaved_outcome()
            if is_stale or is_paced or parts.leases.extender.needs_announcement(each):
                return True
        return False

    async def announce(self) -> None:
        """Tells the cluster that prefetched jobs are starting. A job is interrupted if that fails."""
        parts = self._parts
        if was_queued := self.deliveries[0].stage == "queued":
            await parts.isolation.wait_for_turn(parts, self.deliveries[0])
        self._restart_in("announcing")
        await parts.leases.announce(self.deliveries, has_waited=was_queued or self.is_batch)
        self._restart_in("running")
        parts.buffer.note_announced(self.deliveries, self._since)

    def set_limit(self, seconds: float | None, retry_on: RetryOn | None) -> None:
        """Applies a task's own timeout, and the only exceptions for which the task is retried."""
        if not seconds and retry_on is None:
            return
        if seconds:
            self._parts.leases.extender.note_job_timeout(seconds)
        seconds = seconds or self.limit.seconds
        is_final = seconds < math.inf and is_rejection(TimeoutError(), retry_on, is_probe=True)
        self.limit = TimeLimit(seconds, "reject" if is_final else "nack")
        for each in self.deliveries:
            self._parts.observer.note_limit(each, self.limit)

    @property
    def shares_slots(self) -> bool:
        return self._parts.slots.share is not None

    def move_to(self, state: Literal["running", "idle"], *, keeps_own_slot: bool = False) -> None:
        """Moves a durable run. Only `Slots` moves it back to `running`, where its timeout starts again.

        With `keeps_own_slot`, an idle run gives up only its shared slot.
        """
        parts = self._parts
        if state == "running":
            self.count_from(monotonic())
            self._enter("running")
            self._update_hard_timeout()
            return self.signal.note_change()
        with parts.slots.lock:
            if self.state in HOLDS_SLOT:
                parts.observer.note_ended(self.deliveries[0])
            if self.state not in ("hung", "ended"):
                self._enter("idle", keeps_own_slot=keeps_own_slot)
        parts.ticker.changed.set()
        parts.slots.on_available()

    def request_slot(self) -> bool:
        """Returns whether an idle run has a slot again. Otherwise, it gets one ahead of any new job."""
        slots = self._parts.slots
        with slots.lock:
            if self.state == "idle":
                # Returning runs precede new jobs, so no new job gets this slot.
                slots.keeping.discard(self)
                slots.returning[self] = None
                slots.fill()
            return self.state in HOLDS_SLOT

    def count_from(self, time: float) -> None:
        """Moves the start of the timeout, and with it that of a single job's reported run time."""
        self.started_at = time
        if not self.is_batch:
            self.deliveries[0].started_at = time

    def grant_excused_time(self) -> None:
        """Moves the supervisor's deadline after a block. A limit ensures that a kill still comes."""
        if (seconds := min(self.excused_seconds, self.limit.seconds) - self._granted_seconds) > 0:
            self._granted_seconds += seconds
            for each in self.deliveries:
                self._parts.observer.note_excused(each, seconds)

    def extend_timeout(self, seconds: float) -> None:
        """Moves both deadlines by a delay that the worker itself causes."""
        self.count_from(self.started_at + seconds)
        self._parts.observer.note_excused(self.deliveries[0], seconds)

    def note_nested_wait(self, *, is_waiting: bool) -> None:
        """Stops or restarts the hard timeout of a run that keeps its slot while a step function waits."""
        if is_waiting != self.is_in_nested_wait:
            if self._nested_wait:
                waits.end(self._nested_wait)
            self._nested_wait = waits.begin(self, None) if is_waiting else None
            self._update_hard_timeout()

    def begin_stall(self) -> None:
        """Stops the timeouts while a request waits for the cluster, because that is not the job's fault."""
        self.stalled_at = monotonic()
        self._update_hard_timeout()

    def end_stall(self) -> None:
        if self.stalled_at < math.inf:
            self.count_from(self.started_at + monotonic() - max(self.stalled_at, self.started_at))
            self.stalled_at = math.inf
            self._update_hard_timeout()

    def note_canceled(self, delivery: Delivery) -> None:
        """Applies `--kill-after` to a handler that has no other job to finish. Call it with the lock."""
        is_unwanted = all(each.interruption or each is delivery for each in self.deliveries)
        if is_unwanted and self._parts.observer.kill_after:
            self._schedule_kill(delivery, None, is_canceled=True)

    def release_behind_break(self) -> None:
        """Keeps the later jobs of a key from the handler if an earlier one has dropped out and runs again."""
        for each in self.order.list_behind_break() if self.order else ():
            self._parts.leases.release(each)

    def time_out(self) -> None:
        """Fails the unsettled jobs and interrupts the handler. Each tick calls it while the run is late."""
        parts, limit = self._parts, self.limit
        with parts.slots.lock:
            if self.state != "running":
                return
            if not self.may_get_outcome or self.kill_at is not None:
                # The handler may have lost its jobs in another way, but its time limit still applies.
                for each in self.deliveries if self.signal.interruption else ():
                    self._schedule_kill(each, None)
                return
            late = self._conclude_late(limit)
        # Under the worker command, the key stays blocked until the handler has ended.
        ends_order = self.kill_at is None
        if self.is_batch:
            self._abort(ends_order=ends_order)
        # A slow report before the outcomes would give the handler time to complete the jobs.
        error = TimeoutError(limit.reason)
        report_batch_failure(late, parts.codec.name, error, is_final=limit.kind == "reject")
        if not self.is_batch:
            self._abort(ends_order=ends_order)

    def interrupt(self) -> None:
        """Interrupts the handler and releases its jobs, because the worker's stop has timed out."""
        leases = self._parts.leases
        with self._parts.slots.lock:
            # A suspended job has no lease.
            if self.may_get_outcome and (self.is_batch or self.deliveries[0] in leases.held):
                for each in self.deliveries:
                    leases.release(each)
                self._abort(ends_order=True)

    def report_withheld(self, cutoff: float) -> None:
        """Calls `on_failed` for a timeout before `cutoff`, because no hook can run after a kill."""
        for outcome in self._withheld if self._timed_out_at <= cutoff else ():
            if outcome.delivery.outcome == "withheld" and (call := outcome.find_failure()):
                outcome.delivery.job = outcome.delivery.error = None
                self._parts.hooks.add(*call)

    def send_final_failures(self) -> None:
        """Fails the timed-out jobs that nothing can follow, ahead of the kill. Call it with the lock."""
        for outcome in self._withheld:
            if outcome.delivery.outcome == "withheld" and self.limit.is_final_for(outcome.delivery):
                self._parts.leases.conclude(outcome, also_from="withheld")

    def give_up(self) -> None:
        """Takes the slot from a handler that ignores its timeout. Call it with the lock."""
        self._enter("hung")

    def fail_unexpectedly(self, error: BaseException) -> None:
        """Counts a failure for an exception outside the handler. A release would repeat the job forever."""
        reason = f"The worker could not run the job. {type(error).__name__}: {summarize(error)}"
        for each in self.deliveries:
            if not (self.is_batch and each.is_decided):
                log_safely(f"The worker for {self._parts.codec.name!r} could not run job {each.id}.", error)
                self._parts.leases.conclude(make_settlement(each, "nack", reason=reason))

    def end(self) -> None:
        """Frees the slot of a handler that has ended, and releases the jobs that have no outcome."""
        parts = self._parts
        self.signal.on_interrupt = None
        with parts.slots.lock:
            if self.kill_at is not None:
                if calls := [each for each in list(self.thread_calls or ()) if not each.done()]:
                    # The handler has not ended while a thread works for it.
                    schedule = parts.ticker.loop.call_soon_threadsafe
                    return calls[0].add_done_callback(lambda _: schedule(self._end_late))
                overdue_runs.discard(self)
                for outcome in self._withheld:
                    parts.leases.conclude(outcome, also_from="withheld")
            for each in self.deliveries:
                if each.outcome == "open":
                    parts.leases.release(each)
                parts.observer.note_ended(each)
                if each.is_overdue:
                    parts.observer.note_returned(each)
                # These references would keep the body in a cycle.
                each.run = NO_RUN
                each.on_interrupt = None
            if self.order:
                self.order.end()
            self._enter("ended")
        parts.ticker.wake()

    def _enter(self, state: HandlerRunState, *, keeps_own_slot: bool = False) -> None:
        """Changes the state. After the constructor, this is the only code that takes or returns a slot."""
        slots, previous = self._parts.slots, self.state
        self.state = state
        if previous == "idle":
            slots.idle.remove(self)
            slots.keeping.discard(self)
            slots.returning.pop(self, None)
        elif previous == "hung":
            slots.hung.remove(self)
        if state == "idle":
            slots.idle.add(self)
            if keeps_own_slot:
                slots.keeping.add(self)
        elif state == "hung":
            slots.hung.add(self)
        if state not in HOLDS_SLOT:
            if previous in HOLDS_SLOT:
                slots.give_back(self)
            slots.fill()
        elif previous not in HOLDS_SLOT:
            slots.take(self)

    def _restart_in(self, state: Literal["announcing", "running"]) -> None:
        with self._parts.slots.lock:
            # A wait for the cluster or for a turn must not use up the timeout.
            self.started_at = monotonic()
            if self.state in HOLDS_SLOT:
                self._enter(state)

    def _conclude_late(self, limit: TimeLimit) -> list[Delivery]:
        """Fails the jobs that pay for a timeout, and returns them."""
        self._timed_out_at = monotonic()
        payer = self.order.find_failing() if self.order else None
        late, withheld = [], []
        for each in self.deliveries:
            if each.is_decided or (self.order and each is not payer):
                self._schedule_kill(each, None)
                continue
            late.append(each)
            outcome = make_settlement(each, limit.kind, reason=limit.reason)
            if self._schedule_kill(each, limit):
                # The lease keeps the retry and the later jobs of the key from starting beside the handler.
                each.outcome = "withheld"
                withheld.append(outcome)
            else:
                self._parts.leases.conclude(outcome)
        self._withheld = withheld
        return late

    def _schedule_kill(self, job: Delivery, limit: TimeLimit | None, *, is_canceled: bool = False) -> bool:
        """Starts the handler's grace period under a supervisor, and returns whether it has done so."""
        observer = self._parts.observer
        if observer.kill_after is None or job.is_overdue or self.state in ("hung", "ended"):
            return False
        job.is_overdue = True
        overdue_runs.add(self)
        self.kill_at = self.kill_at or monotonic() + observer.kill_after
        observer.note_overdue(self._parts, job, limit, is_canceled=is_canceled)
        return True

    def _abort(self, *, ends_order: bool) -> None:
        for each in (*self.deliveries, self.signal):
            each.interrupt()
        if self.order and ends_order:
            with self._parts.slots.lock:
                self.order.end()

    def _interrupt_if_unwanted(self) -> None:
        """Cancels an async batch handler once the worker has lost all of its jobs."""
        if all(each.interruption for each in self.deliveries):
            self.signal.interrupt(has_expired=True)

    def _update_hard_timeout(self) -> None:
        parts = self._parts
        with parts.slots.lock:
            if self._nested_wait or self.stalled_at < math.inf:
                parts.observer.note_ended(self.deliveries[0])
            elif self.state in HOLDS_SLOT:
                parts.observer.note_started(parts, self.deliveries[0], self.limit, is_new=False)

    def _end_late(self) -> None:
        self.end()
        self._parts.slots.on_available()
