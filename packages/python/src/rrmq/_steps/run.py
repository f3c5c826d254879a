"""The state machine of one run of a handler. It runs on the background loop."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from enum import Enum, auto
from functools import partial
from time import monotonic
from typing import Protocol

from .._common.log import log
from .._errors import Reject, RrmqError, Snooze
from .._handlers.settlements import LOST_CODES
from .._messages.delivery import Delivery
from .._transport.transport import is_outage
from .api import Exclusion
from .calls import Call, CallState, Finished, Outcome, RaceFailure, Scope, Unwind
from .differences import describe_mismatch
from .host import Memory, StepHost
from .journal import Step
from .ledger import Ledger
from .link import Link
from .outbox import REFUSED_SECONDS
from .turns import Turns

# An idle handler that gets no slot within this time hands its job to another worker.
SLOT_SECONDS_MAX = 5.0
# A lease counts toward a topic's delivery limits, so a job gives it up sooner there.
LIMITED_IDLE_SECONDS = 0.05
# A full worker starts no job until it can unwind a handler, so no handler is protected for longer than this.
PROTECTED_SECONDS_MAX = 10.0
# The longest idle period that a run asks for after it was suspended too early.
IDLE_SECONDS_MAX = 600.0
# The delay of a job that needs a higher cluster version.
OUTDATED_SECONDS = 5.0
# A legacy cluster does not report that a job has moved on, so a suspended handler lives for a fixed time.
LEGACY_SUSPENDED_SECONDS = 30.0
RESUME_REVIEW_SECONDS = 0.01
LOAD_REVIEW_SECONDS = 0.002


class RunState(Enum):
    ACTIVE = auto()  # The run has a lease and a slot.
    IDLE = auto()  # The run has a lease, and its handler waits without a slot.
    SUSPENDING = auto()
    SUSPENDED = auto()  # The run has no lease, but its handler is still alive.
    RESUMING = auto()
    DRAINING = auto()  # No function starts, and the finished work is being recorded.
    ENDED = auto()


class Handler(Protocol):
    """The handler's side of a run."""

    # How long even a full worker keeps the handler alive, so that its other branches can reach their calls.
    protected_seconds: float

    def pause(self, result: Finished, on_end: Callable[[], None]) -> None:
        """Gives the handler a moment to react to its latest result."""

    def fail(self, error: BaseException) -> None:
        """Settles the job as if the handler had raised `error`."""


class Run:
    """Every event schedules a turn, and `_turn` makes all decisions."""

    def __init__(self, host: StepHost, delivery: Delivery, handler: Handler) -> None:
        self.delivery = delivery
        self.state = RunState.ACTIVE
        self._host = host
        self._consumer = host.consumer
        self._handler = handler
        self._ledger = Ledger(
            delivery,
            host.consumer.codec.name,
            host.consumer.version,
            partial(host.warn, delivery.id),
            is_strict=host.settings.is_strict,
        )
        self.root = self._ledger.root
        self._turns = Turns(host.loop, self._turn)
        self._link = Link(host, delivery, self._ledger, self._turns, self._on_error)
        # The result that the handler is reacting to.
        self._reacting: Finished | None = None
        self._paused_for: Finished | None = None
        self._idle_since = 0.0
        self._idle_seconds_min = 0.0
        self._slot_deadline = math.inf
        self._suspend_at = 0.0
        self._is_evicted = False
        self._may_wake = False
        # The number of the handler's own requests that need the lease.
        self._lease_users = 0
        self._has_lost_output = False
        self._held_progress = b""
        # The error that decides the job. The run's own reason for ending overrides the handler's outcome.
        self._handler_error: BaseException | None = None
        self._own_error: BaseException | None = None
        self._closed: asyncio.Future[None] | None = None
        self._drain_deadline = 0.0
        self._drains_without_slot = False
        self._exclusion: Exclusion | None = None

    @property
    def has_failed(self) -> bool:
        return self.state is RunState.ENDED and self._handler_error is not None

    @property
    def needs_lease(self) -> bool:
        """Whether a suspension would repeat functions, or is impossible because a call is missing."""
        return self._ledger.has(CallState.RUNNING) or self.root.order.is_overdue

    def open(self) -> None:
        self.delivery.on_change = self._turns.schedule_threadsafe
        self._host.add(self)
        self._turns.schedule()

    def add(self, calls: Sequence[Call], latest: Finished | None, *, is_unwinding: bool) -> None:
        """Takes durable calls. `latest` is the last result that the handler had seen when it made them."""
        if self.state is RunState.ENDED:
            for call in calls:
                call.reply(Unwind())
            if not is_unwinding:
                self._wake_job()
            return
        if calls and latest is self._reacting:
            self._reacting = None
        if self.delivery.output:
            self.delivery.output.calls += len(calls)
        for call in calls:
            self._ledger.add(call)
        self._turns.schedule()

    def finish(self, call: Call, outcome: Outcome) -> None:
        if self.state is RunState.ENDED:
            call.reply(Unwind())
        elif call.inner and call.state is CallState.RUNNING and not call.inner.may_end:
            # The function may have this outcome only because it is on another branch.
            self.abort(call, describe_mismatch(call.inner.order, f'ended step "{call.name}"'))
        else:
            self._ledger.finish(call, outcome)
            self._turns.schedule()

    def cancel(self, calls: Sequence[Call], run_ms: int) -> None:
        if self.state is not RunState.ENDED:
            for call in calls:
                self._ledger.cancel(call, run_ms)
            if self._reacting and self._reacting.call in calls:
                self._reacting.is_seen = True
            self._turns.schedule()

    def abort(self, call: Call, error: Exception) -> None:
        """Ends the run because a function has snoozed, or because its result cannot be recorded."""
        if self.state is RunState.ENDED:
            call.reply(Unwind())
        else:
            self._ledger.stop(call)
            if self._is_away:
                # The run needs its lease again before it can settle the job.
                self._own_error = self._own_error or error
                self._turns.schedule()
            else:
                self._interrupt(error)

    def refuse_signal(self, signal: Finished, reason: str) -> None:
        call = signal.call
        if self._reacting is signal:
            self._reacting = None
        if self.state is RunState.ENDED or self._ledger.journal.is_legacy:
            self.abort(call, Reject(f'Signal "{call.name}" is invalid: {reason}'))
        else:
            self._ledger.refuse_signal(call, signal.step.order, reason)
            self._turns.schedule()

    def report_progress(self, value: bytes, *, is_in_function: bool) -> None:
        """Holds progress while the handler passes through recorded steps, so that it never runs backward."""
        is_held = not is_in_function and self._is_replaying
        self._held_progress = value if is_held else b""
        if not is_held:
            self._consumer.report_progress(self.delivery, value)

    def emit(self, value: bytes, scope: Scope, *, is_inferred: bool) -> None:
        """Takes a value, unless it comes from an attempt that has ended."""
        output = self._consumer.output.open(self.delivery)
        if scope.owner is None:
            # A function that its output has recorded has no place in the order, but is part of the past.
            is_past = self._is_replaying or bool(self._ledger.interrupted)
            reacting = self._reacting
            # The run that caught a failure stored the output of its reaction before it said so.
            repeats_reaction = (
                reacting is not None and reacting.step.phase == "caught" and not reacting.call.race
            )
            output.add(value, is_replaying=is_past or repeats_reaction)
        elif scope.is_in_function and self.state is not RunState.ENDED:
            output.add(value, scope.owner.name)
            if self._ledger.note_output(scope.owner):
                self._turns.schedule()
        elif is_inferred and self._ledger.has(CallState.RUNNING) and not self._has_lost_output:
            self._has_lost_output = True
            text = "Job %s in %r dropped a value, because job.emit() ran in a failed attempt of step %r. %s"
            fix = "If the output belongs to a running step, use step_with_context() and the context's emit()."
            log.warning(text, self.delivery.id, self._consumer.codec.name, scope.owner.name, fix)

    async def close(self, error: BaseException | None, *, is_unwinding: bool) -> BaseException | None:
        """Records what is left after the handler has ended, and returns the error that decides the job."""
        if not is_unwinding:
            self._wake_job()
        if self.state is not RunState.ENDED:
            if self.delivery.output and (self._is_replaying or self._ledger.interrupted):
                self.delivery.output.end_early()
            self._handler_error = error
            self._closed = self._host.loop.create_future()
            self._turns.schedule()
            await asyncio.shield(self._closed)
        return self._handler_error

    async def use_lease(self, request: Callable[[], Awaitable[None]]) -> None:
        """Takes a suspended job back, and keeps its lease until `request` has ended."""
        self._lease_users += 1
        self._turns.schedule()
        try:
            while self._is_away:
                await asyncio.sleep(RESUME_REVIEW_SECONDS)
            await request()
        finally:
            self._lease_users -= 1
            self._turns.schedule()

    async def find_step(self, name: str) -> Step | None:
        """Returns the record of a function, without counting as a call."""
        while not self._link.is_loaded and self.state is not RunState.ENDED:
            await asyncio.sleep(LOAD_REVIEW_SECONDS)
        return self._ledger.journal.steps.get((False, name))

    async def is_behind(self, scope: Scope) -> bool:
        return scope.order.missing is not None

    def note_raised(self, failure: RaceFailure) -> None:
        self._ledger.races.note_raised(failure)

    def evict(self) -> None:
        """Makes room for other handlers by suspending and then unwinding this one."""
        self._is_evicted = True
        self._turns.schedule()

    def discard(self) -> None:
        """Unwinds the handler without settling the job."""
        if self.state is not RunState.ENDED:
            self._consumer.abandon(self.delivery)
            self._end()

    @property
    def _is_away(self) -> bool:
        return self.state in (RunState.SUSPENDING, RunState.SUSPENDED, RunState.RESUMING)

    @property
    def _is_replaying(self) -> bool:
        return not self._link.is_loaded or self._ledger.is_replaying

    def _turn(self) -> None:
        if self.state is RunState.ENDED:
            return
        try:
            if self.delivery.is_interrupted or self.delivery.is_decided:
                self._end()
            elif self.state in (RunState.ACTIVE, RunState.IDLE):
                self._advance()
            elif self.state is RunState.SUSPENDED:
                self._stay_suspended()
            elif self.state is RunState.DRAINING:
                self._drain()
        except Exception as error:
            self._on_error(error)

    def _advance(self) -> None:
        ledger = self._ledger
        if self._closed or self._own_error:
            return self._start_draining()
        if not self._link.is_loaded:
            return self._link.start(self._load)
        self._match_calls()
        is_in_nested_wait = ledger.has(CallState.RUNNING) and not self._is_working()
        self._consumer.note_nested_wait(self.delivery, is_waiting=is_in_nested_wait)
        if ledger.failures.has_fresh and self._is_settled():
            ledger.failures.mark_survived()
        if self._awaits_missing():
            self._enter_idle()
        elif self._needs_slot() and self._take_slot():
            self._start_functions(is_nested_only=self._consumer.is_stopping)
            self._pass_results(is_nested_only=False)
        if self._held_progress and not self._is_replaying and self._is_settled():
            self.report_progress(self._held_progress, is_in_function=False)
        if self.state is RunState.DRAINING or self._link.send_updates():
            return
        if self._consumer.is_stopping and ledger.open_count and not self._is_working() and self._is_settled():
            return self._interrupt(Snooze(0))
        if self._is_only_waiting():
            self._wait_idly()
        if ledger.has(CallState.WAITING) and self._own_error is None:
            self._link.watch()
        else:
            self._link.stop_watching()

    async def _load(self) -> None:
        memory = self._host.recall(self.delivery.id)
        self._idle_seconds_min = memory.idle
        await self._link.load(memory.journal)

    def _match_calls(self, *, is_nested_only: bool = False) -> None:
        ledger = self._ledger
        unblocked = [each for each in ledger.list_in(CallState.BLOCKED) if not each.scope.order.is_guarded]
        for call in (*unblocked, *ledger.list_in(CallState.NEW)):
            if is_nested_only and not call.scope.is_in_function:
                ledger.stop(call)
                continue
            step = ledger.match(call)
            if step and step.phase == "kept":
                self._link.gather_waits()
            elif step:
                self._held_progress = b""
            if self.state is RunState.IDLE:
                self._idle_since = monotonic()
        ledger.losers.send(ledger.journal)
        while ledger.late_races and ledger.late_races[0].state is not CallState.RECORDING:
            if step := ledger.journal.steps.get((call := ledger.late_races.pop(0)).key):
                self._reacting = Finished(call, step, position=0)
                call.reply(self._reacting)

    def _needs_slot(self) -> bool:
        ledger = self._ledger
        return (
            ledger.has(CallState.QUEUED, CallState.STARTABLE)
            or not ledger.open_count
            or bool(ledger.find_stalled())
        )

    def _awaits_missing(self) -> bool:
        """Returns whether the run only waits for a call that the handler has yet to repeat."""
        ledger = self._ledger
        scope = ledger.find_stalled()
        if scope is None or ledger.has(CallState.STARTABLE, CallState.RUNNING):
            return False
        if ledger.find_turn(is_nested_only=False) or not self._is_settled():
            return False
        return not self._turns.has_passed(self._find_deadline(scope))

    def _find_deadline(self, scope: Scope) -> float:
        return scope.order.find_deadline(monotonic(), partial(self._ledger.list_stalled, scope))

    def _take_slot(self) -> bool:
        if self.state is RunState.IDLE:
            if self._consumer.request_slot(self.delivery):
                self.state, self._slot_deadline, self._is_evicted = RunState.ACTIVE, math.inf, False
                self._host.note_active(self)
            else:
                self._slot_deadline = min(self._slot_deadline, monotonic() + SLOT_SECONDS_MAX)
                if self._turns.has_passed(self._slot_deadline):
                    self._interrupt(Snooze(0))
        return self.state is RunState.ACTIVE

    def _is_settled(self) -> bool:
        """Returns whether the handler has had time to react to its latest result."""
        if self._reacting and self._paused_for is not self._reacting:
            self._paused_for = self._reacting
            self._handler.pause(self._reacting, partial(self._end_pause, self._reacting))
        return self._reacting is None

    def _end_pause(self, reacting: Finished) -> None:
        if self._reacting is reacting:
            self._reacting = None
            self._turns.schedule()

    def _pass_results(self, *, is_nested_only: bool) -> None:
        ledger = self._ledger
        if ledger.late_races:
            return
        while turn := ledger.find_turn(is_nested_only=is_nested_only):
            reacting = self._reacting
            # The handler cannot tell the results of one `call_many` apart, unless one is a failure.
            group = reacting and not reacting.error and reacting.call.group
            if not (group and group is turn.call.group) and not self._is_settled():
                return
            self._reacting = ledger.take(turn)
            if self._reacting is None or self._reacting.error:
                self._turns.schedule()
        if scope := ledger.find_stalled(is_nested_only=is_nested_only):
            self._wait_for_missing(scope)

    def _wait_for_missing(self, scope: Scope) -> None:
        now, deadline = monotonic(), self._find_deadline(scope)
        # A full disk or an outage can delay the result of an added step, which the missing call may follow.
        if self._turns.has_passed(deadline) and self._is_settled() and not self._ledger.outbox.peek(now):
            self._ledger.end_stall(scope, has_returned=scope is self.root and self._closed is not None)
            self._turns.schedule()

    def _start_functions(self, *, is_nested_only: bool) -> None:
        ledger = self._ledger
        for call in ledger.list_in(CallState.STARTABLE):
            # A running function may be waiting for a nested call, so even a run that is ending starts that.
            is_nested = call.scope.is_in_function or (call.may_be_nested and ledger.has(CallState.RUNNING))
            if is_nested_only and not is_nested:
                continue
            owner, journal = call.scope.owner, ledger.journal
            if owner and owner.key not in journal.steps and not journal.is_legacy:
                # A function's output records its step, which must not precede the enclosing step.
                continue
            if ledger.outbox.marks:
                return
            if not self._consumer.is_leased(self.delivery):
                return self._link.start(self._link.confirm_lease)
            if self.delivery.output:
                self.delivery.output.restart(call.name)
            ledger.start(call)

    def _is_working(self) -> bool:
        """Returns whether a function can make progress without a result from the cluster."""
        ledger = self._ledger
        due = ledger.list_in(CallState.QUEUED, CallState.STARTABLE)
        return ledger.has_busy_function or any(call.scope.is_in_function for call in due)

    def _is_only_waiting(self) -> bool:
        keeps_slot = self._ledger.has(CallState.RUNNING) and not self._blocks_child()
        return not (keeps_slot or self._needs_slot()) and self._is_settled()

    def _blocks_child(self) -> bool:
        """Returns whether all running functions only wait, while a child in the job's topic needs a slot."""
        ledger, topic = self._ledger, self._consumer.codec.name
        return (ledger.children[topic] > 0 or topic in ledger.list_refused()) and not self._is_working()

    def _excludes_child(self) -> bool:
        """Returns whether the lease certainly blocks a child. Only that justifies repeating the functions."""
        shares_key = self._ledger.children_with_key > 0
        if self._exclusion is None and (shares_key or self._consumer.is_limited):
            self._link.start(self._find_exclusion)
        return self._exclusion == "topic" or (self._exclusion == "key" and shares_key)

    async def _find_exclusion(self) -> None:
        self._exclusion = await self._host.api.find_exclusion(self.delivery.fields.get("key"))

    def _leave_slot(self) -> None:
        self._consumer.yield_slot(self.delivery)
        self._host.note_idle(self)

    def _enter_idle(self) -> None:
        if self.state is RunState.ACTIVE or self._slot_deadline < math.inf:
            self.state, self._idle_since, self._slot_deadline = RunState.IDLE, monotonic(), math.inf
            self._leave_slot()

    def _drain_without_slot(self) -> None:
        if not self._drains_without_slot:
            self._drains_without_slot = True
            self._leave_slot()

    def _wait_idly(self) -> None:
        self._enter_idle()
        suspend_at = max(self._idle_since + self._choose_idle_seconds(), self._suspend_at)
        if self._lease_users or not self._turns.has_passed(suspend_at):
            return
        ledger = self._ledger
        ledger.record_sequence()
        if any(not ledger.children[topic] for topic in ledger.list_refused()):
            # No child of this job would make room in the topic, so nothing would wake the job.
            return self._interrupt(Snooze(REFUSED_SECONDS))
        if not self._link.send_updates() and not self._link.send_progress():
            self.state = RunState.SUSPENDING
            self._link.start(self._suspend)

    def _choose_idle_seconds(self) -> float:
        is_limited = self._consumer.is_limited
        has_own_children = self._ledger.children[self._consumer.codec.name] > 0
        if self._ledger.has(CallState.RUNNING) and not self._is_evicted:
            return 0 if self._excludes_child() else math.inf
        if self._is_evicted or self._ledger.children_with_key or (is_limited and has_own_children):
            # Other handlers need the room, or a child may need the lease.
            return 0
        idle = self._host.settings.idle
        return max(min(idle, LIMITED_IDLE_SECONDS) if is_limited else idle, self._idle_seconds_min)

    def _measure_idle_need(self) -> float:
        """Returns the idle period that lets the next run finish the work that this run has just finished."""
        return min(2 * (monotonic() - self._idle_since), IDLE_SECONDS_MAX)

    async def _suspend(self) -> None:
        journal = self._ledger.journal
        before = (journal.revision, journal.last_order)
        outcome = await self._link.suspend()
        if outcome == "suspended":
            self.state = RunState.SUSPENDED
            if not journal.is_legacy:
                is_blocked = all(call.blocks_handler for call in self._ledger.list_in(CallState.WAITING))
                self._host.note_suspended(self, journal, may_be_working=not is_blocked)
        elif outcome == "disk-full":
            self.state, self._suspend_at = RunState.IDLE, monotonic() + REFUSED_SECONDS
        elif (journal.revision, journal.last_order) != before:
            self.state = RunState.IDLE
        else:
            # A redrive has changed a step without a trace, so the next run starts from the stored state.
            self._interrupt(Snooze(REFUSED_SECONDS))

    async def _resume(self) -> None:
        # The next delivery can arrive before the refusal, so the run's need is noted first.
        before, self._idle_seconds_min = self._idle_seconds_min, self._measure_idle_need()
        if await self._link.take_back():
            self.state, self._idle_seconds_min = RunState.IDLE, before
            self._link.keep_lease(has_new_token=True)
            if self._consumer.is_paused and not self._closed:
                # `pause` does not wait for a suspended job, so the job must not start a step here.
                self._interrupt(Snooze(0))
            # This marks the job as started, and notices if the lease has expired during the request.
            await self._link.confirm_lease()
        else:
            self.discard()

    def _stay_suspended(self) -> None:
        is_legacy = self._ledger.journal.is_legacy
        protected = min(max(self._handler.protected_seconds, self._idle_seconds_min), PROTECTED_SECONDS_MAX)
        has_outcome = any(call.outcome for call in self._ledger.list_in(CallState.RECORDING))
        has_continued = has_outcome or self._own_error or self._ledger.has(CallState.NEW)
        if self._closed or self._lease_users or has_continued:
            self.state = RunState.RESUMING
            self._host.note_idle(self)
            self._link.start(self._resume)
        elif self._consumer.is_stopping or (
            (self._is_evicted and self._turns.has_passed(self._idle_since + protected))
            or (is_legacy and self._turns.has_passed(self._idle_since + LEGACY_SUSPENDED_SECONDS))
        ):
            # A handler that reacts to its unwinding with a call must not wake its job again and again.
            self._may_wake = not self._idle_seconds_min
            self.discard()

    def _wake_job(self) -> None:
        """Lets the job run again, because part of its handler has outlived the unwinding and continued."""
        if self._may_wake:
            self._may_wake = False
            self._host.remember(self.delivery.id, Memory(None, self._measure_idle_need()))
            self._link.start(self._link.wake_job)

    def _interrupt(self, error: BaseException) -> None:
        """Ends the run without the handler, whose `except` block would take an unrecorded branch."""
        if self._own_error is None and not (self.state is RunState.DRAINING and self._handler_error):
            self._own_error = error
        self._start_draining()

    def _start_draining(self) -> None:
        if self.state is not RunState.DRAINING:
            self.state = RunState.DRAINING
            self._consumer.note_nested_wait(self.delivery, is_waiting=False)
            self._drain_deadline = monotonic() + self._host.settings.drain
            self._link.stop_watching()
            if isinstance(self._own_error, Snooze):
                self._ledger.record_sequence()
            elif self._handler_error and not self.root.may_end:
                # The handler may have raised only because it is on another branch.
                self._own_error = self._own_error or describe_mismatch(self.root.order, "raised")
            elif self._handler_error and not self._own_error:
                # A retry must not wait for a removed cleanup step, which `release` does not know.
                self._ledger.record_sequence()
                failures = self._ledger.failures
                failures.release(self.root, self._handler_error, self._ledger.journal)
                self._handler_error = failures.to_job_error(self._handler_error)
        self._turns.schedule()

    def _drain(self) -> None:
        ledger = self._ledger
        has_returned = not (self._own_error or self._handler_error)
        if not self._link.is_loaded:
            return self._link.start(self._load) if has_returned and ledger.open_count else self._end()
        is_behind = has_returned and not ledger.may_complete()
        self._match_calls(is_nested_only=not has_returned)
        is_late = self._turns.has_passed(self._drain_deadline)
        if not has_returned and not is_late:
            self._start_functions(is_nested_only=True)
            self._pass_results(is_nested_only=True)
        if self._link.send_updates():
            return
        if is_behind:
            if not ledger.has(CallState.RUNNING):
                self._drain_without_slot()
            return self._wait_for_missing(self.root)
        if has_returned and ledger.list_refused():
            # Another run would repeat the functions that are still running.
            keeps_job = ledger.has(CallState.RUNNING) and not self._consumer.is_stopping
            if keeps_job and self._blocks_child():
                self._drain_without_slot()
                keeps_job = not (self._is_evicted or self._excludes_child())
            return None if keeps_job else self._interrupt(Snooze(REFUSED_SECONDS))
        # A job that has completed does not wait for its functions.
        if has_returned or is_late or not self._is_working():
            if self._held_progress and has_returned:
                self._consumer.report_progress(self.delivery, self._held_progress)
            self._end()

    def _end(self) -> None:
        is_unfinished = self._own_error or self._handler_error or not self._closed
        self.state, self._reacting = RunState.ENDED, None
        self.delivery.on_change = None
        self._consumer.note_nested_wait(self.delivery, is_waiting=False)
        self._host.remove(self)
        self._link.close()
        self._turns.cancel_timer()
        journal = self._ledger.journal
        if self._link.is_loaded and is_unfinished:
            memory = Memory(None if journal.is_legacy else journal, self._idle_seconds_min)
            self._host.remember(self.delivery.id, memory)
        if self._own_error:
            self._handler.fail(self._own_error)
            self.delivery.interrupt()
        self._ledger.unwind()
        if self._closed:
            self._closed.set_result(None)

    def _on_error(self, error: Exception) -> None:
        if isinstance(error, Snooze):
            return self._interrupt(error)
        code = error.code if isinstance(error, RrmqError) else None
        if code in (*LOST_CODES, "unknown-message", "unknown-topic"):
            return self.discard()
        log.error("Job %s in %r cannot continue: %s", self.delivery.id, self._consumer.codec.name, error)
        if self.state in (RunState.RESUMING, RunState.ENDED):
            # The run has no lease with which to settle the job.
            return self.discard()
        if code == "member-outdated":
            error = Snooze(OUTDATED_SECONDS)
        elif code in ("too-many-steps", "results-too-large"):
            error = Reject(str(error))
        elif isinstance(error, RrmqError) and is_outage(error):
            error = Snooze(0)
        self._interrupt(error)
