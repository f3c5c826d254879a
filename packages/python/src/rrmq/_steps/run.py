"""The state machine of one run of a handler. It runs on the background loop."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from enum import Enum, auto
from functools import partial
from time import monotonic
from typing import Protocol, TypeVar

from .._delivery import Delivery
from .._errors import Reject, RrmqError, Snooze
from .._messages import Json
from .._settler import LOST_CODES, log
from .._transport import BLOCKED_CODES
from .calls import Call, CallState, Finished, Outcome, Unwind
from .host import Memory, StepHost
from .ledger import Ledger
from .outbox import REFUSED_SECONDS, Batch
from .watcher import RETRY_SECONDS, Watch

T = TypeVar("T")

# An idle handler that gets no slot within this time hands its job to another worker.
SLOT_SECONDS_MAX = 5.0
# A lease counts toward a topic's delivery limits, so a job gives it up sooner there.
LIMITED_IDLE_SECONDS = 0.05
# Even a full worker keeps a handler alive for this long, so that its other branches can reach their calls.
WAITING_SECONDS_MIN = 1.0
# The waits of one race must share a request, in which the cluster orders the signals that it has kept.
GATHER_SECONDS = 0.02
# The delay of a job that needs a higher cluster version.
OUTDATED_SECONDS = 5.0
# A legacy cluster does not report changes, so a run polls, and keeps a suspended handler for a fixed time.
LEGACY_POLL_SECONDS = 0.1
LEGACY_SUSPENDED_SECONDS = 30.0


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

    def pause(self, result: Finished, on_end: Callable[[], None]) -> None:
        """Gives the handler a moment to react to its latest result."""

    def fail(self, error: BaseException) -> None:
        """Settles the job as if the handler had raised `error`."""


class Run:
    """Every event schedules a turn, and `_turn` makes all decisions. At most one request is in flight."""

    def __init__(self, host: StepHost, delivery: Delivery, handler: Handler) -> None:
        self.delivery = delivery
        self.state = RunState.ACTIVE
        self._host = host
        self._consumer = host.consumer
        self._handler = handler
        self._ledger = Ledger(delivery, host.consumer.codec.name)
        self.root = self._ledger.root
        self._is_loaded = False
        self._request: asyncio.Task[None] | None = None
        self._watch: Watch | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._is_scheduled = False
        self._refresh_at = math.inf
        self._send_at = 0.0
        # The result that the handler is reacting to.
        self.reacting: Finished | None = None
        self._paused_for: Finished | None = None
        self._idle_since = 0.0
        self._idle_seconds_min = 0.0
        self._slot_deadline = math.inf
        self._is_evicted = False
        self._may_wake = False
        self._held_progress = b""
        self._flushed_progress = b""
        # The error that decides the job. The run's own reason for ending overrides the handler's outcome.
        self._handler_error: BaseException | None = None
        self._own_error: BaseException | None = None
        self._closed: asyncio.Future[None] | None = None
        self._drain_deadline = 0.0

    @property
    def has_failed(self) -> bool:
        return self.state is RunState.ENDED and self._handler_error is not None

    def open(self) -> None:
        self.delivery.on_change = self._schedule_threadsafe
        self._host.add(self)
        self._schedule()

    def add(self, calls: Sequence[Call], latest: Finished | None, *, is_unwinding: bool) -> None:
        """Takes durable calls. `latest` is the last result that the handler had seen when it made them."""
        if self.state is RunState.ENDED:
            for call in calls:
                call.reply(Unwind())
            if self._may_wake and not is_unwinding:
                self._may_wake = False
                self._request = asyncio.create_task(self._wake_job())
            return
        if calls and latest is self.reacting:
            self.reacting = None
        for call in calls:
            self._ledger.add(call)
        self._schedule()

    def finish(self, call: Call, outcome: Outcome) -> None:
        if self.state is RunState.ENDED:
            call.reply(Unwind())
        else:
            self._ledger.finish(call, outcome)
            self._schedule()

    def cancel(self, calls: Sequence[Call], run_ms: int) -> None:
        if self.state is not RunState.ENDED:
            for call in calls:
                self._ledger.cancel(call, run_ms)
            self._schedule()

    def abort(self, call: Call, error: Exception) -> None:
        """Ends the run because a function has snoozed, or because its result cannot be recorded."""
        if self.state is RunState.ENDED:
            call.reply(Unwind())
        else:
            self._ledger.stop(call)
            self._interrupt(error)

    def refuse_signal(self, signal: Finished, reason: str) -> None:
        call = signal.call
        if self.reacting is signal:
            self.reacting = None
        if self.state is RunState.ENDED or self._ledger.journal.is_legacy:
            self.abort(call, Reject(f'Signal "{call.name}" is invalid: {reason}'))
        else:
            self._ledger.refuse_signal(call, signal.step.order, reason)
            self._schedule()

    def report_progress(self, value: bytes, *, is_in_function: bool) -> None:
        """Holds progress while the handler passes through recorded steps, so that it never runs backward."""
        is_held = not is_in_function and self._is_replaying
        self._held_progress = value if is_held else b""
        if not is_held:
            self._consumer.report_progress(self.delivery, value)

    async def close(self, error: BaseException | None) -> BaseException | None:
        """Records what is left after the handler has ended, and returns the error that decides the job."""
        if self.state is not RunState.ENDED:
            self._handler_error = error
            self._closed = self._host.loop.create_future()
            self._schedule()
            await asyncio.shield(self._closed)
        return self._handler_error

    def evict(self) -> None:
        """Makes room for other handlers by suspending and then unwinding this one."""
        self._is_evicted = True
        self._schedule()

    def discard(self) -> None:
        """Unwinds the handler without settling the job."""
        if self.state is not RunState.ENDED:
            self._consumer.abandon(self.delivery)
            self._end()

    @property
    def _is_replaying(self) -> bool:
        return not self._is_loaded or self._ledger.is_replaying

    def _schedule_threadsafe(self) -> None:
        self._host.loop.call_soon_threadsafe(self._schedule)

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._host.loop.call_soon(self._turn)

    def _has_passed(self, moment: float) -> bool:
        """Returns whether `moment` has passed. Otherwise, makes sure that a turn follows by then."""
        if moment <= monotonic():
            return True
        if moment < (self._timer.when() if self._timer else math.inf):
            if self._timer:
                self._timer.cancel()
            self._timer = self._host.loop.call_at(moment, self._on_timer)
        return False

    def _on_timer(self) -> None:
        self._timer = None
        self._schedule()

    def _turn(self) -> None:
        self._is_scheduled = False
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
        if self._closed:
            return self._start_draining()
        if not self._is_loaded:
            return self._start_request(self._load)
        self._match_calls()
        if self._needs_slot() and self._take_slot():
            self._start_functions(is_nested_only=self._consumer.is_stopping)
            self._pass_results(is_nested_only=False)
        if self._held_progress and not self._is_replaying and self._is_settled():
            self.report_progress(self._held_progress, is_in_function=False)
        if self._request or self.state is RunState.DRAINING or self._send_updates():
            return
        if self._consumer.is_stopping and ledger.open_count and not self._is_working() and self._is_settled():
            return self._interrupt(Snooze(0))
        if self._is_only_waiting():
            self._wait_idly()
        if not self._request:
            self._watch_steps()

    def _match_calls(self, *, is_nested_only: bool = False) -> None:
        ledger = self._ledger
        for call in ledger.list_in(CallState.NEW):
            if is_nested_only and not call.scope.is_in_function:
                ledger.stop(call)
                continue
            step = ledger.match(call)
            if step and step.phase == "kept":
                self._send_at = monotonic() + GATHER_SECONDS
            elif step:
                self._held_progress = b""
            if self.state is RunState.IDLE:
                self._idle_since = monotonic()

    def _needs_slot(self) -> bool:
        return self._ledger.has(CallState.QUEUED, CallState.STARTABLE) or not self._ledger.open_count

    def _take_slot(self) -> bool:
        if self.state is RunState.IDLE:
            if self._consumer.request_slot(self.delivery):
                self.state, self._slot_deadline, self._is_evicted = RunState.ACTIVE, math.inf, False
                self._host.note_active(self)
            else:
                self._slot_deadline = min(self._slot_deadline, monotonic() + SLOT_SECONDS_MAX)
                if self._has_passed(self._slot_deadline):
                    self._interrupt(Snooze(0))
        return self.state is RunState.ACTIVE

    def _is_settled(self) -> bool:
        """Returns whether the handler has had time to react to its latest result."""
        if self.reacting and self._paused_for is not self.reacting:
            self._paused_for = self.reacting
            self._handler.pause(self.reacting, partial(self._end_pause, self.reacting))
        return self.reacting is None

    def _end_pause(self, reacting: Finished) -> None:
        if self.reacting is reacting:
            self.reacting = None
            self._schedule()

    def _pass_results(self, *, is_nested_only: bool) -> None:
        ledger = self._ledger
        while turn := ledger.find_turn(is_nested_only=is_nested_only):
            order, reacting = turn.call.scope.order, self.reacting
            if order.holds(turn) and not self._has_passed(order.find_deadline(monotonic())):
                return
            # The handler cannot tell the results of one `call_many` apart, unless one is a failure.
            group = reacting and not reacting.error and reacting.call.group
            if not (group and group is turn.call.group) and not self._is_settled():
                return
            self.reacting = ledger.take(turn)
            if self.reacting is None:
                self._schedule()

    def _start_functions(self, *, is_nested_only: bool) -> None:
        ledger = self._ledger
        for call in ledger.list_in(CallState.STARTABLE):
            # A running function may be waiting for a nested call, so even a run that is ending starts that.
            is_nested = call.scope.is_in_function or (call.may_be_nested and ledger.has(CallState.RUNNING))
            if is_nested_only and not is_nested:
                continue
            if ledger.outbox.marks:
                return
            if not self._consumer.is_leased(self.delivery):
                return self._start_request(self._confirm_lease)
            ledger.start(call)

    def _send_updates(self) -> bool:
        """Returns whether any update is on its way."""
        outbox = self._ledger.outbox
        if batch := outbox.peek(monotonic()):
            if self._has_passed(self._send_at):
                self._start_request(partial(self._record, batch))
            return True
        for retry_at in outbox.list_refused().values():
            if self._has_passed(retry_at):
                self._schedule()
        return False

    def _is_working(self) -> bool:
        """Returns whether a function can make progress without a result from the cluster."""
        ledger = self._ledger
        due = ledger.list_in(CallState.QUEUED, CallState.STARTABLE)
        return ledger.has_busy_function or any(call.scope.is_in_function for call in due)

    def _is_only_waiting(self) -> bool:
        ledger = self._ledger
        is_busy = ledger.has(CallState.QUEUED, CallState.STARTABLE, CallState.RUNNING)
        return not is_busy and ledger.open_count > 0 and self._is_settled()

    def _wait_idly(self) -> None:
        if self.state is RunState.ACTIVE or self._slot_deadline < math.inf:
            self.state, self._idle_since, self._slot_deadline = RunState.IDLE, monotonic(), math.inf
            self._consumer.yield_slot(self.delivery)
            self._host.note_idle(self)
        if not self._has_passed(self._idle_since + self._choose_idle_seconds()):
            return
        ledger = self._ledger
        ledger.record_skipped()
        if any(not ledger.children[topic] for topic in ledger.list_refused()):
            # No child of this job would make room in the topic, so nothing would wake the job.
            return self._interrupt(Snooze(REFUSED_SECONDS))
        ledger.failures.mark_before_suspension()
        if self._send_updates():
            return
        if self.delivery.progress != self._flushed_progress:
            return self._start_request(self._flush_progress)
        self.state = RunState.SUSPENDING
        self._start_request(self._suspend)

    def _choose_idle_seconds(self) -> float:
        is_limited = self._consumer.is_limited
        has_own_children = self._ledger.children[self._consumer.codec.name] > 0
        if self._is_evicted or self._ledger.children_with_key or (is_limited and has_own_children):
            # Other handlers need the room, or a child may need the lease.
            return 0
        idle = self._host.settings.idle
        return max(min(idle, LIMITED_IDLE_SECONDS) if is_limited else idle, self._idle_seconds_min)

    def _watch_steps(self) -> None:
        journal = self._ledger.journal
        if not self._ledger.has(CallState.WAITING):
            return self._stop_watching()
        if journal.is_legacy:
            self._refresh_at = min(self._refresh_at, monotonic() + LEGACY_POLL_SECONDS)
        if self._has_passed(self._refresh_at):
            self._start_request(self._refresh)
        elif self._watch is None and self._refresh_at == math.inf:
            self._watch = Watch(self.delivery.id, journal.revision, self._on_change)
            self._host.watcher.add(self._watch)

    def _stop_watching(self) -> None:
        if self._watch:
            self._host.watcher.remove(self._watch)
            self._watch = None

    def _on_change(self, changes: Json | None) -> None:
        self._watch = None
        if changes is None or not self._ledger.journal.apply(changes, {}):
            self._refresh_at = monotonic() + (RETRY_SECONDS if changes is None else 0)
        self._ledger.read_changes()
        self._schedule()

    def _stay_suspended(self) -> None:
        is_legacy = self._ledger.journal.is_legacy
        if self._closed or self._ledger.has(CallState.NEW):
            self.state = RunState.RESUMING
            self._host.note_idle(self)
            self._start_request(self._resume)
        elif self._consumer.is_stopping or (
            (self._is_evicted and self._has_passed(self._idle_since + WAITING_SECONDS_MIN))
            or (is_legacy and self._has_passed(self._idle_since + LEGACY_SUSPENDED_SECONDS))
        ):
            # Another thread or task of the handler can outlive the unwinding and still make a call.
            self._may_wake = not self._idle_seconds_min
            self.discard()

    def _interrupt(self, error: BaseException) -> None:
        """Ends the run without the handler, whose `except` block would take an unrecorded branch."""
        if self._own_error is None and not (self.state is RunState.DRAINING and self._handler_error):
            self._own_error = error
        self._start_draining()

    def _start_draining(self) -> None:
        if self.state is not RunState.DRAINING:
            self.state = RunState.DRAINING
            self._drain_deadline = monotonic() + self._host.settings.drain
            self._stop_watching()
            if self._own_error:
                self._ledger.record_skipped()
            elif self._handler_error:
                failures = self._ledger.failures
                failures.release(self.root, self._handler_error, self._ledger.journal)
                self._handler_error = failures.to_job_error(self._handler_error)
        self._schedule()

    def _drain(self) -> None:
        ledger = self._ledger
        has_returned = not (self._own_error or self._handler_error)
        if not self._is_loaded:
            return self._start_request(self._load) if has_returned and ledger.open_count else self._end()
        self._match_calls(is_nested_only=not has_returned)
        is_late = self._has_passed(self._drain_deadline)
        if not has_returned and not is_late:
            self._start_functions(is_nested_only=True)
            self._pass_results(is_nested_only=True)
        if self._request or self._send_updates():
            return
        if has_returned and ledger.list_refused():
            return self._interrupt(Snooze(REFUSED_SECONDS))
        # A job that has completed does not wait for its functions.
        if has_returned or is_late or not self._is_working():
            if self._held_progress and has_returned:
                self._consumer.report_progress(self.delivery, self._held_progress)
            self._end()

    def _end(self) -> None:
        is_unfinished = self._own_error or self._handler_error or not self._closed
        self.state, self.reacting = RunState.ENDED, None
        self.delivery.on_change = None
        self._host.remove(self)
        self._stop_watching()
        for pending in (self._timer, self._request):
            if pending:
                pending.cancel()
        if self._is_loaded and is_unfinished and not self._ledger.journal.is_legacy:
            self._host.remember(self.delivery.id, Memory(self._ledger.journal, self._idle_seconds_min))
        if self._own_error:
            self._handler.fail(self._own_error)
            self.delivery.interrupt()
        self._ledger.unwind()
        if self._closed:
            self._closed.set_result(None)

    def _on_error(self, error: Exception) -> None:
        code = error.code if isinstance(error, RrmqError) else None
        if code in (*LOST_CODES, "unknown-message", "unknown-topic") or self.state is RunState.RESUMING:
            return self.discard()
        log.error("Job %s in %r cannot continue: %s", self.delivery.id, self._consumer.codec.name, error)
        if code == "member-outdated":
            error = Snooze(OUTDATED_SECONDS)
        elif code == "too-many-steps":
            error = Reject(str(error))
        elif isinstance(error, RrmqError) and error.retryable:
            error = Snooze(0)
        self._interrupt(error)

    def _start_request(self, request: Callable[[], Coroutine[object, object, None]]) -> None:
        if self._request is None:
            # The response brings the changes, and the journal takes them from one source at a time.
            self._stop_watching()
            self._request = asyncio.create_task(self._perform(request))

    async def _perform(self, request: Callable[[], Coroutine[object, object, None]]) -> None:
        try:
            await request()
            self._ledger.read_changes()
        except Exception as error:
            self._on_error(error)
        self._request = None
        self._schedule()

    async def _persist(self, request: Callable[[], Awaitable[T]]) -> T:
        """Repeats a request during an outage, to keep the finished work. A lost lease cancels it."""
        while True:
            try:
                return await request()
            except RrmqError as error:
                if not error.retryable or error.code in BLOCKED_CODES or self._consumer.is_stopping:
                    raise
            await asyncio.sleep(RETRY_SECONDS)

    async def _load(self) -> None:
        memory = self._host.recall(self.delivery.id)
        self._idle_seconds_min = memory.idle
        self._ledger.begin(await self._persist(partial(self._host.api.load, self.delivery, memory.journal)))
        self._is_loaded = True

    async def _refresh(self) -> None:
        self._refresh_at = math.inf
        await self._persist(partial(self._host.api.refresh, self._ledger.journal, self.delivery.id))

    async def _confirm_lease(self) -> None:
        if not await self._consumer.confirm_lease(self.delivery):
            await asyncio.sleep(RETRY_SECONDS)

    async def _flush_progress(self) -> None:
        self._flushed_progress = self.delivery.progress
        await self._persist(partial(self._consumer.send_progress, self.delivery))

    async def _record(self, batch: Batch) -> None:
        ledger, delivery = self._ledger, self.delivery
        resets, was_reset = ledger.is_progress(batch), delivery.is_reset
        # From now on, the handler must not be told that this is its last attempt.
        delivery.is_reset |= resets
        try:
            await self._persist(
                partial(self._host.api.record, ledger.journal, delivery, batch, resets=resets)
            )
        except Exception as error:
            delivery.is_reset = was_reset
            if batch.topic is not None and isinstance(error, RrmqError) and error.code in BLOCKED_CODES:
                return ledger.outbox.refuse(batch, batch.topic, monotonic())
            ledger.outbox.discard(batch)
            raise
        ledger.confirm(batch)

    async def _suspend(self) -> None:
        journal, delivery = self._ledger.journal, self.delivery
        before = (journal.revision, journal.last_order)
        self._consumer.drop_lease(delivery)
        try:
            record = partial(self._host.api.record, journal, delivery, Batch([], []), suspend=True)
            if await self._persist(record):
                self.state = RunState.SUSPENDED
                if not journal.is_legacy:
                    self._host.note_suspended(self, journal)
                return
        finally:
            if self.state is RunState.SUSPENDING:
                self.state = RunState.IDLE
                self._consumer.hold_lease(delivery)
        if (journal.revision, journal.last_order) == before:
            # A redrive has changed a step without a trace, so the next run starts from the stored state.
            self._interrupt(Snooze(REFUSED_SECONDS))

    async def _resume(self) -> None:
        if await self._take_back():
            self.state = RunState.IDLE
            self._flushed_progress = b""
        else:
            self._idle_seconds_min = 2 * (monotonic() - self._idle_since)
            self._request = None
            self.discard()

    async def _take_back(self) -> bool:
        api, delivery = self._host.api, self.delivery
        if self._ledger.journal.is_legacy:
            text = "Job %s in %r was suspended during work outside a step. Move that work into job.step()."
            log.error(text, delivery.id, self._consumer.codec.name)
            await api.wake(delivery)
            return False
        sent_at = monotonic()
        token = await self._persist(partial(api.resume, delivery, self._consumer.lease))
        if token is not None:
            delivery.renew(token, sent_at)
            self._consumer.hold_lease(delivery)
        return token is not None

    async def _wake_job(self) -> None:
        """Lets the job run again, because its handler was unwound before it had reached all of its calls."""
        self._host.remember(self.delivery.id, Memory(None, 2 * (monotonic() - self._idle_since)))
        try:
            if await self._take_back():
                await self._host.api.release(self.delivery)
        except RrmqError as error:
            log.error(
                "Job %s in %r could not be woken: %s", self.delivery.id, self._consumer.codec.name, error
            )
