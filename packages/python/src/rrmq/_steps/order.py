"""Makes a resumed handler, or one attempt of a step function, see the past of the earlier run."""

import heapq
import itertools
import math
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from .._messages.delivery import Delivery
from .journal import Key, Place, Step

if TYPE_CHECKING:
    from .calls import Call

# How long a run waits for a missing call. Each difference halves this, so that many changes cost little.
PATIENCE_SECONDS = 3.0
PATIENCE_SECONDS_MIN = 0.01
# The wait grows by twice the time that the earlier run needed for the missing call, up to this limit.
GAP_SECONDS_MAX = 60.0
# Each failure of the job doubles the patience, up to six minutes, so that a slow run succeeds on a retry.
DOUBLINGS_MAX = 7


@dataclass(frozen=True, eq=False)
class Turn:
    """A result that the code has yet to receive, or a function that must run again."""

    call: "Call"
    step: Step
    # A function that was interrupted comes after every recorded result, because one of those may cancel it.
    is_rerun: bool

    @property
    def order(self) -> float:
        # The result of a step that was required again can follow results with higher orders.
        after: int = self.step.fields.get("after", 0)
        return math.inf if self.is_rerun else max(self.step.order, after + 0.5)


class Doubt(NamedTuple):
    """A result that was not received, and a later one that was, although both were pending together."""

    overtaken: Step
    by: Step
    # Whether the earlier run made a call between the two results, as it would after a race.
    was_acted_on: bool
    # Whether such a call is missing too, so that the code has not simply gone on without the overtaken step.
    lacks_reaction: bool


class ReplayOrder:
    """Holds each result back until the code has made every call that preceded it in the earlier run.

    A call that the code has yet to repeat is *missing*, and the run is then *behind*. The code may be slow,
    or a deploy may have changed it, so `find_way_out` chooses how to go on after a timeout. If that lets one
    of two competing results overtake the other, the run is *in doubt*, and starts nothing while it is behind.
    """

    def __init__(self, delivery: Delivery, called: Container[Key], *, is_strict: bool) -> None:
        # The highest order that was received. Each new call records it as `after`.
        self.latest = 0
        # The missing calls that were given up, until they are made or recorded as removed.
        self.skipped: dict[Key, Step] = {}
        self.doubt: Doubt | None = None
        # Whether a call came at once although a missing result used to precede it, so the code has changed.
        self._has_passed = False
        # Whether the overtaken call has been made after all, following work outside a step.
        self._was_slow = False
        # Whether an added step's result has overtaken an earlier one. Later runs repeat that only if the
        # same calls are missing.
        self.needs_missing = False
        self._added_order = 0
        # The order up to which added steps are known to lead back to the recorded ones.
        self._rejoined_order = 0.0
        # When a run last made a call without being behind. It had not needed the earlier unmarked steps.
        self._caught_up_at = ""
        self._delivery = delivery
        self._called = called
        self._is_strict = is_strict
        self._steps: Mapping[Key, Step] = {}
        # The steps that the code should call, with the earliest one last, and those that a deploy has added.
        self._expected: list[Step] = []
        self._added: list[Step] = []
        # The latest result that was received in the recorded order, and the order up to which that holds.
        self._in_sequence: Step | None = None
        self._position = 0.0
        self._turns: dict[Call, Turn] = {}
        # The turns by what can hold them back. Removed turns stay in the heaps.
        self._heaps: dict[str, list[tuple[float, int, Turn]]] = {"expected": [], "added": [], "nothing": []}
        self._ties = itertools.count()
        self._released: Turn | None = None
        self._patience = PATIENCE_SECONDS
        self._stalled_since: float | None = None

    @property
    def missing(self) -> Step | None:
        """The earliest missing call."""
        return self._find_missing(self._expected)

    @property
    def is_guarded(self) -> bool:
        """Whether calls must have no effect, because the run could be on another branch."""
        has_free_retry = self._delivery.attempt == 1 and not self._delivery.is_last_attempt
        # A retry shows whether the code was only slow, or whether a deploy has removed the step.
        if self.doubt and self.doubt.was_acted_on and has_free_retry and not self._has_passed:
            return True
        is_careful = self._is_strict or self.doubt is not None
        return self._was_slow or (is_careful and self.missing is not None)

    @property
    def is_rerun_blocked(self) -> bool:
        """Whether only functions wait for their turn, and the guard keeps them from running again."""
        return self.is_guarded and bool(self._turns) and all(each.is_rerun for each in self._turns.values())

    def expect(self, steps: Mapping[Key, Step], own: Iterable[Step]) -> None:
        self._steps = steps
        self._expected = sorted((each for each in own if each.is_expected), key=lambda each: -each.after)
        self._added = [each for each in self._expected if each.place == "added"]
        # The start of a function changes when it runs again, so only waits count.
        waits = (each for each in self._expected if each.place == "ordered" and each.kind != "run")
        self._caught_up_at = max((each.fields["startedAt"] for each in waits), default="")
        if self._added and all(each.fields.get("difference") != "removed" for each in steps.values()):
            self._rejoined_order = next((each.after for each in self._expected if each.place == "ordered"), 0)

    def find_place(self, step: Step) -> Place:
        """Returns the place of a recorded call. An unproven added step waits for the missing calls again."""
        if step.place == "unknown" and step.fields["startedAt"] <= self._caught_up_at:
            return "ordered"
        is_proven = 0 < step.order <= self._rejoined_order
        return "unknown" if step.place == "added" and not is_proven else step.place

    def may_require(self, step: Step) -> bool:
        """Returns whether a step is optional, but fits into the order. An added one does not."""
        is_optional = "optional" in step.fields and "behind" not in step.fields
        return is_optional and not self._is_early(step.order, self._expected)

    def add(self, turn: Turn) -> None:
        self._turns[turn.call] = turn
        heapq.heappush(self._heaps[_name_holder(turn)], (turn.order, next(self._ties), turn))

    def remove(self, call: "Call") -> None:
        if self._turns.pop(call) is self._released:
            self._released = None

    def holds(self, turn: Turn) -> bool:
        holder = _name_holder(turn)
        if turn is self._released or holder == "nothing":
            return False
        order = turn.order if turn.is_rerun else math.floor(turn.order)
        is_early = self._is_early(order, self._added if holder == "added" else self._expected)
        return is_early or (turn.is_rerun and self.is_guarded)

    def list_first(self) -> list[Turn]:
        """Returns the turns among which the next one is, if any is not held back."""
        for heap in self._heaps.values():
            while heap and self._turns.get(heap[0][2].call) is not heap[0][2]:
                heapq.heappop(heap)
        return [*(heap[0][2] for heap in self._heaps.values() if heap), *filter(None, [self._released])]

    def find_earlier(self, added: Turn) -> Turn:
        """Returns the first turn that precedes both that of an added step and every missing result."""
        limit = min((each.order for each in self._list_missing() if each.order), default=math.inf)
        earlier = (each for each in self.list_first() if each.order < limit)
        return min((added, *earlier), key=lambda turn: turn.order)

    def list_due(self) -> list[Step]:
        """Returns the calls that are missing although the code has all the results that preceded them."""
        return [each for each in self._list_missing() if each.after <= self._position]

    def receive(self, turn: Turn) -> None:
        step = turn.step
        self.latest, self._stalled_since = max(self.latest, step.order), None
        if turn.call.place == "added":
            self._patience, self._added_order = self._patience / 2, step.order
        else:
            self.needs_missing |= step.order < self._added_order
            if self.skipped and not (self.doubt and self.doubt.was_acted_on):
                self.doubt = self._find_doubt(step, self.skipped.values()) or self.doubt
        if step.order > self._position and not self._is_early(step.order, self._expected):
            self._position, self._in_sequence = step.order, step

    def find_deadline(self, now: float, list_stalled: Callable[[], list["Call"]]) -> float:
        """Returns when the stalled calls will have waited long enough, as far as that is needed at `now`."""
        since = self._stalled_since = now if self._stalled_since is None else self._stalled_since
        factor: int = 1 if self.doubt else 2 ** min(self._delivery.current_attempt - 1, DOUBLINGS_MAX)
        patience = max(self._patience, PATIENCE_SECONDS_MIN)
        if now < since + patience * factor:
            return since + patience * factor
        due, old = self.list_due(), [self._steps[each.key] for each in list_stalled() if each.is_old]
        called_at = max((step.read_time("startedAt") for step in due), default=0)
        times = [step.read_time("startedAt") for step in old]
        times += [self._in_sequence.read_time("finishedAt")] if self._in_sequence else []
        gap = min(max(2 * (called_at - min(times, default=math.inf)), 0), GAP_SECONDS_MAX)
        # The step that would put the run in doubt is worth the full wait.
        is_risky = not self.doubt and any(_overtakes(step, each) for step in old for each in due)
        return since + (PATIENCE_SECONDS if is_risky else patience) * factor + gap

    def find_way_out(self, calls: Sequence["Call"], unplaced: Sequence["Call"]) -> bool:
        """Releases a held turn, or returns `False` if a deploy seems to have added the `unplaced` calls."""
        self._stalled_since = None
        held = [each for each in self._turns.values() if each.call.place != "unknown" and self.holds(each)]
        first = min(held, key=lambda turn: turn.order, default=None)
        if first is None or (first.is_rerun and unplaced):
            return False
        has_passed = any(
            self._steps[each.key].fields.get("after", 0) > self.latest
            for each in calls
            if each.is_old and each.place == "ordered" and not each.follows_work
        )
        doubt = self._find_doubt(first.step, self._list_missing())
        if unplaced and (not has_passed or (doubt and doubt.lacks_reaction)):
            return False
        # After a skip, such a call can also be the code that follows both branches of a race.
        self._has_passed |= has_passed and not (self.skipped or self.doubt)
        if first.is_rerun:
            self._patience /= 2
        else:
            self._skip_for(first)
        self._released = first
        return True

    def unskip(self, call: "Call") -> bool:
        """Notes a repeated call. Returns whether it had been skipped, and seems to have moved in the code."""
        is_winner = bool(self.doubt and self.doubt.was_acted_on and self.doubt.overtaken.key == call.key)
        self._was_slow |= is_winner and call.follows_work
        return self.skipped.pop(call.key, None) is not None and not self._was_slow

    def take_skipped(self) -> list[Step]:
        """Returns and forgets the skipped steps that the code has not called."""
        skipped, self.skipped = self.skipped, {}
        return [step for step in skipped.values() if step.key not in self._called]

    def finish(self) -> bool:
        """Returns whether code that has returned may complete, and then stops expecting its calls."""
        # Calls that are not due may be missing only because the losers of races no longer get their results.
        is_overdue = self.missing is not None and self.missing.after <= self._position
        if self.is_guarded and (self.doubt or is_overdue):
            return False
        self.skipped.update((step.key, step) for step in (self._list_missing() if is_overdue else ()))
        self._expected, self._added = [], []
        return True

    def _skip_for(self, turn: Turn) -> None:
        """Gives up on the calls that were made no later than that of `turn`."""
        is_added = turn.call.place == "added"
        candidates = [each for each in self._list_missing() if not is_added or each.place == "added"]
        after = max(turn.step.after, self.latest if is_added else self._position)
        self.skipped.update((each.key, each) for each in candidates if each.after <= after)
        if not is_added:
            self._position = after
        self._expected = [each for each in self._expected if each.key not in self.skipped]
        self._added = [each for each in self._added if each.key not in self.skipped]
        self._patience /= 2

    def _find_doubt(self, by: Step, others: Iterable[Step]) -> Doubt | None:
        """Returns the doubt that receiving `by` raises while the calls of `others` are missing."""
        overtaken = [step for each in others if _overtakes(by, step := self._steps[each.key])]
        if not overtaken:
            return None
        first, within = min(overtaken, key=lambda step: step.order), by.fields.get("within")
        calls = (each for each in self._steps.values() if each.fields.get("within") == within)
        reactions = [each.key for each in calls if first.order <= each.after < by.order]
        return Doubt(first, by, bool(reactions), any(key not in self._called for key in reactions))

    def _is_early(self, order: float, expected: list[Step]) -> bool:
        missing = self._find_missing(expected)
        return missing is not None and missing.after < order

    def _list_missing(self) -> list[Step]:
        """Returns the current records of the missing calls, whose waits can end during the run."""
        return [self._steps[each.key] for each in self._expected if each.key not in self._called]

    def _find_missing(self, expected: list[Step]) -> Step | None:
        while expected and expected[-1].key in self._called:
            expected.pop()
            self._stalled_since = None
        return expected[-1] if expected else None


def _overtakes(step: Step, other: Step) -> bool:
    """Returns whether `other` finished while `step` was pending, so that their order could decide a race."""
    return step.after < other.order < step.order


def _name_holder(turn: Turn) -> str:
    if turn.call.place == "added":
        return "added"
    is_optional = turn.call.place == "ordered" and "optional" in turn.step.fields
    return "nothing" if is_optional and not turn.is_rerun else "expected"
