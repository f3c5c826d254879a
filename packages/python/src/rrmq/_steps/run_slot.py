"""Takes and gives up the concurrency slot of a run."""

import math
from time import monotonic

from .._errors import Snooze
from .calls import CallState
from .run_context import RunContext
from .run_state import RunState

# An idle handler that gets no slot within this time hands its job to another worker.
SLOT_SECONDS_MAX = 5.0
# A dismissed one does so sooner, because the running handlers may be waiting for its connection.
DISMISSED_SLOT_SECONDS_MAX = 0.25


class RunSlot:
    def __init__(self, run: RunContext) -> None:
        self._host = run.host
        self._delivery = run.delivery
        self._hosted = run.hosted
        self._ledger = run.ledger
        self._turns = run.turns
        self._lifecycle = run.lifecycle
        self.idle_since = 0.0
        self.is_evicted = False
        # Whether the run should end as soon as none of its code is working.
        self.is_dismissed = False
        self._requested_at = math.inf
        self._drains_without_slot = False
        # Whether the run gives up only its shared slot.
        self._keeps_own = False

    def take(self, *, may_end: bool) -> bool:
        """Returns whether the run may work. An idle run must get a slot first."""
        if self._lifecycle.state is RunState.IDLE:
            if self._delivery.run.request_slot():
                self._lifecycle.state = RunState.ACTIVE
                self._requested_at = math.inf
                self.is_evicted = self.is_dismissed = False
                self._host.note_active(self._hosted)
            else:
                self._requested_at = min(self._requested_at, monotonic())
                seconds = DISMISSED_SLOT_SECONDS_MAX if self.is_dismissed and may_end else SLOT_SECONDS_MAX
                # Another run would repeat the functions that are running.
                has_function = self._ledger.has(CallState.RUNNING)
                if not has_function and self._turns.has_passed(self._requested_at + seconds):
                    self._lifecycle.interrupt(Snooze(0))
        return self._lifecycle.state is RunState.ACTIVE

    def leave(self, *, keeps_own: bool = False) -> None:
        """Gives up the slot or the request for one, and starts the idle period."""
        self._choose_slots(keeps_own, has_left=self._lifecycle.state is RunState.IDLE)
        if self._lifecycle.state is RunState.ACTIVE or self._requested_at < math.inf:
            self._lifecycle.state = RunState.IDLE
            self.idle_since = monotonic()
            self._requested_at = math.inf
            self._release()

    def leave_while_draining(self, *, keeps_own: bool = False) -> None:
        self._choose_slots(keeps_own, has_left=self._drains_without_slot)
        if not self._drains_without_slot:
            self._drains_without_slot = True
            self._release()

    def restart_idle_period(self) -> None:
        if self._lifecycle.state is RunState.IDLE:
            self.idle_since = monotonic()

    def evict(self) -> None:
        """Makes room for other handlers by suspending and then unwinding this one."""
        self.is_evicted = True
        self._turns.schedule()

    def dismiss(self) -> None:
        self.is_dismissed = True
        self._turns.schedule()

    def _choose_slots(self, keeps_own: bool, *, has_left: bool) -> None:
        if keeps_own != self._keeps_own:
            self._keeps_own = keeps_own
            if has_left:
                self._release()

    def _release(self) -> None:
        self._delivery.run.move_to("idle", keeps_own_slot=self._keeps_own)
        if self._keeps_own:
            # The worker's own concurrency bounds such runs, so none has to be evicted.
            self._host.note_active(self._hosted)
        else:
            self._host.note_idle(self._hosted)
