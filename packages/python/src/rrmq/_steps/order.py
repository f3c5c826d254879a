"""Makes a resumed handler, or one attempt of a step function, see the past of the earlier run."""

import heapq
import itertools
import math
from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Generic, TypeVar

from .journal import Key, Step

T = TypeVar("T")

# How long a result waits for a missing call. Each skip halves this, so that removing many steps costs little.
PATIENCE_SECONDS = 3.0
PATIENCE_SECONDS_MIN = 0.01
# The wait grows by twice the time that the earlier run needed for the missing call, up to this limit.
GAP_SECONDS_MAX = 60.0


@dataclass(frozen=True, eq=False)
class Turn(Generic[T]):
    """A result that the code has yet to receive, or a function that must run again."""

    call: T
    step: Step
    # Whether an earlier run has recorded the call.
    is_old: bool
    # A function that was interrupted comes after every recorded result, because one of those may cancel it.
    is_rerun: bool

    @property
    def order(self) -> float:
        return math.inf if self.is_rerun else self.step.order

    @property
    def is_optional(self) -> bool:
        return "optional" in self.step.fields and not self.is_rerun


class ReplayOrder(Generic[T]):
    """Holds each result back until the code has made every call that preceded it in the earlier run."""

    def __init__(self, called: Container[Key]) -> None:
        # The order of the latest result that was received in the recorded order.
        self.position = 0
        self.skipped: list[Step] = []
        self._called = called
        # The recorded steps that the code should call, with the earliest one last.
        self._expected: list[Step] = []
        self._turns: dict[T, Turn[T]] = {}
        # Optional results have their own heap, because they are never held. Removed turns stay in the heaps.
        self._heaps: dict[bool, list[tuple[float, int, Turn[T]]]] = {False: [], True: []}
        self._ties = itertools.count()
        self._patience = PATIENCE_SECONDS
        self._held_since: float | None = None
        self._latest: Step | None = None

    @property
    def is_behind(self) -> bool:
        """Whether the code has yet to make a call that the earlier run made."""
        return self._is_early(math.inf)

    def expect(self, steps: Iterable[Step]) -> None:
        self._expected = sorted((each for each in steps if each.is_expected), key=lambda each: -each.after)

    def add(self, turn: Turn[T]) -> None:
        self._turns[turn.call] = turn
        heapq.heappush(self._heaps[turn.is_optional], (turn.order, next(self._ties), turn))

    def remove(self, call: T) -> None:
        del self._turns[call]

    def holds(self, turn: Turn[T]) -> bool:
        return not turn.is_optional and self._is_early(turn.order)

    def list_first(self) -> list[Turn[T]]:
        """Returns the earliest turn that can be held and the earliest optional turn, if they exist."""
        for heap in self._heaps.values():
            while heap and self._turns.get(heap[0][2].call) is not heap[0][2]:
                heapq.heappop(heap)
        return [heap[0][2] for heap in self._heaps.values() if heap]

    def receive(self, step: Step) -> None:
        self._held_since = None
        if step.order > self.position and not self._is_early(step.order):
            self.position, self._latest = step.order, step

    def find_deadline(self, now: float) -> float:
        """Returns when the held turns will have waited long enough, as far as that is needed at `now`."""
        if self._held_since is None:
            self._held_since = now
        deadline = self._held_since + self._patience
        if now < deadline:
            return deadline
        called_at = max((step.read_time("startedAt") for step in self._list_due()), default=0)
        held_at = min(
            turn.step.read_time("startedAt")
            if turn.is_old or not self._latest
            else self._latest.read_time("finishedAt")
            for turn in self._turns.values()
        )
        return deadline + min(max(2 * (called_at - held_at), 0), GAP_SECONDS_MAX)

    def skip_for(self, turn: Turn[T]) -> None:
        """Gives up on the calls that were made no later than that of `turn`, because the code has changed."""
        # A function that only its output has recorded has no position.
        if turn.step.after < math.inf:
            self.position = max(self.position, int(turn.step.after))
        self.skipped += self._list_due()
        self._expected = [step for step in self._expected if step.after > self.position]
        self._patience = max(self._patience / 2, PATIENCE_SECONDS_MIN)
        self._held_since = None

    def _list_due(self) -> list[Step]:
        return [
            each for each in self._expected if each.after <= self.position and each.key not in self._called
        ]

    def _is_early(self, order: float) -> bool:
        while self._expected and self._expected[-1].key in self._called:
            self._expected.pop()
            self._held_since = None
        return bool(self._expected) and self._expected[-1].after < order
