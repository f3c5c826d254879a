"""Keeps track of whether any code of a waiting handler is working."""

from functools import partial
from time import monotonic

from .calls import CallState
from .run_context import RunContext

# A handler that is working is inspected again after a pause that doubles between these limits.
PAUSE_SECONDS_MIN = 0.005
PAUSE_SECONDS_MAX = 10.0
# The threads and tasks of a handler get this many inspections to reach their durable calls.
PROVISIONAL_INSPECTIONS = 4


class RunActivity:
    def __init__(self, run: RunContext) -> None:
        self._handler = run.handler
        self._ledger = run.ledger
        self._turns = run.turns
        # Whether the handler can do nothing until it gets a result, so that it has no work to lose.
        self.is_blocked = False
        self._inspections = 0
        self._inspect_at = 0.0
        # Identifies the inspection whose answer is awaited.
        self._pending: object = None

    @property
    def is_working(self) -> bool:
        """Whether the handler is known to do more than wait for its durable calls."""
        return not self.is_blocked and self._inspections >= PROVISIONAL_INSPECTIONS

    def reset(self) -> None:
        """Forgets the earlier inspections, because the handler has acted or is about to."""
        self.is_blocked = False
        self._inspections = 0
        self._inspect_at = 0.0
        self._pending = None

    def review(self) -> None:
        if self.is_blocked or self._pending or not self._turns.has_passed(self._inspect_at):
            return
        self._pending = inspection = object()
        calls = self._ledger.list_in(CallState.RECORDING, CallState.WAITING, CallState.QUEUED)
        self._handler.inspect(calls, partial(self._conclude, inspection))

    def _conclude(self, inspection: object, is_blocked: bool) -> None:
        if inspection is self._pending:
            self._pending = None
            self.is_blocked = is_blocked
            self._inspect_at = monotonic() + min(PAUSE_SECONDS_MIN * 2**self._inspections, PAUSE_SECONDS_MAX)
            self._inspections = min(self._inspections + 1, 3 * PROVISIONAL_INSPECTIONS)
            self._turns.schedule()
