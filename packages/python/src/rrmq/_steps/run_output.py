"""Attributes the output of a run and holds its reports back, so that a replay repeats neither."""

from time import monotonic

from .._common.log import log
from .calls import CallState, Scope
from .run_context import RunContext
from .run_dispatcher import RunDispatcher
from .run_state import RunState

# How long a run holds its progress back for a finished sleep, which the handler may never call.
SLEEP_HOLD_SECONDS = 1


class RunOutput:
    def __init__(self, run: RunContext, dispatcher: RunDispatcher) -> None:
        self._consumer = run.host.consumer
        self._delivery = run.delivery
        self._ledger = run.ledger
        self._turns = run.turns
        self._link = run.link
        self._lifecycle = run.lifecycle
        self._dispatcher = dispatcher
        self._has_lost_output = False
        self._held_progress = b""
        self._held_cost: dict[str, int] = {}
        self._started_at = monotonic()

    @property
    def is_replaying(self) -> bool:
        return not self._link.is_loaded or self._ledger.is_replaying

    @property
    def may_repeat(self) -> bool:
        """Whether an earlier run got further, and may have stored the output that the handler emits now."""
        # A function that its output has recorded has no place in the order, but is part of the past.
        return self.is_replaying or self._ledger.root.order.precedes_sleep or bool(self._ledger.interrupted)

    @property
    def _holds_progress(self) -> bool:
        return self.is_replaying or (
            self._ledger.root.order.precedes_sleep
            and not self._turns.has_passed(self._started_at + SLEEP_HOLD_SECONDS)
        )

    def emit(self, value: bytes, scope: Scope, *, is_inferred: bool) -> None:
        """Takes a value, unless it comes from an attempt that has ended."""
        output = self._consumer.output.open(self._delivery)
        if scope.owner is None:
            reacting = self._dispatcher.reacting
            # The run that caught a failure stored the output of its reaction before it said so.
            repeats_reaction = (
                reacting is not None and reacting.step.phase == "caught" and not reacting.call.race
            )
            output.add(value, is_replaying=self.may_repeat or repeats_reaction)
        elif scope.is_in_function and self._lifecycle.state is not RunState.ENDED:
            output.add(value, scope.owner.name)
            if self._ledger.note_output(scope.owner):
                self._turns.schedule()
        elif is_inferred and self._ledger.has(CallState.RUNNING) and not self._has_lost_output:
            self._has_lost_output = True
            text = "Job %s in %r dropped a value, because job.emit() ran in a failed attempt of step %r. %s"
            fix = "If the output belongs to a running step, use step_with_context() and the context's emit()."
            log.warning(text, self._delivery.id, self._consumer.codec.name, scope.owner.name, fix)

    def report_progress(self, value: bytes, *, is_in_function: bool) -> None:
        """Holds progress while the handler passes through recorded steps, so that it never runs backward."""
        is_held = not is_in_function and self._holds_progress
        self._held_progress = value if is_held else b""
        if not is_held:
            self._consumer.leases.report_progress(self._delivery, value)

    def report_cost(self, cost: dict[str, int], *, is_in_function: bool) -> None:
        """Sends the cost of a resumed job, unless an earlier run may have reported it.

        A repeat would be charged again, so the handler's next call decides: if that call is recorded, an
        earlier run has passed this point.
        """
        self._held_cost |= cost
        if is_in_function:
            self._send_cost()
        elif self._ledger.open_count:
            self._turns.schedule()

    def flush_cost(self) -> None:
        """Sends the held cost, unless recorded calls are still to come."""
        if self._held_cost and not (self._link.is_loaded and self._ledger.is_replaying):
            self._send_cost()

    def _send_cost(self) -> None:
        self._consumer.leases.report_cost(self._delivery, self._held_cost)
        self._held_cost = {}

    def send_reports(self) -> None:
        """Sends the held reports, unless the run is still replaying."""
        if self._held_cost and self._ledger.open_count and self._dispatcher.is_settled():
            self.flush_cost()
        if self._held_progress and not self._holds_progress and self._dispatcher.is_settled():
            self.report_progress(self._held_progress, is_in_function=False)

    def send_final_progress(self) -> None:
        if self._held_progress:
            self._consumer.leases.report_progress(self._delivery, self._held_progress)

    def drop_reports(self) -> None:
        self._held_cost = {}
        self._held_progress = b""
