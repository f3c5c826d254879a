"""Makes a resumed handler, or one attempt of a step function, see the past of the earlier run."""

import heapq
import itertools
import math
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Generic, NamedTuple, Protocol, TypeVar

from .._messages.delivery import Delivery
from .journal import Key, Place, Step

# How long a run waits for a missing call. Each difference halves this, so that many changes cost little.
PATIENCE_SECONDS = 3.0
PATIENCE_SECONDS_MIN = 0.01
# The wait grows by twice the time that the earlier run needed for the missing call, up to this limit.
GAP_SECONDS_MAX = 60.0
# Each failure of the job doubles the patience, up to six minutes, so that a slow run succeeds on a retry.
DOUBLINGS_MAX = 7
# With strict steps, each conflict doubles it too, up to 51 minutes.
STRICT_DOUBLINGS_MAX = 10


class OrderedCall(Protocol):
    after: int
    place: Place
    is_old: bool
    is_overtaken: bool
    follows_work: bool

    @property
    def key(self) -> Key: ...


C = TypeVar("C", bound=OrderedCall)


@dataclass(frozen=True, eq=False)
class Turn(Generic[C]):
    """A result that the code has yet to receive, or a function that must run again."""

    call: C
    step: Step
    # A function that was interrupted comes after every recorded result, because one of those may cancel it.
    is_rerun: bool
    # See `ReplayOrder.acted_rank`.
    acted_rank: float

    @property
    def is_optional(self) -> bool:
        return "optional" in self.step.fields and self.step.fields.get("difference") != "removed"

    @property
    def rank(self) -> float:
        """A step that only a failed attempt has called follows all the results that its retry acted on."""
        rank, acted = math.inf if self.is_rerun else self.step.rank, self.acted_rank
        return acted + rank / (acted + 1) if rank <= acted and self.is_optional else rank


class Move(NamedTuple):
    """A new place for a recorded step. Without `result`, the step's order decides when it is received."""

    step: Step
    call: float
    result: float | None
    is_behind: bool


class Doubt(NamedTuple):
    """A result that was not received, and a later one that was, although both were pending together."""

    overtaken: Step
    by: Step
    # Whether the earlier run made a call after the first result while a rival was pending, or a
    # later one that was skipped.
    was_acted_on: bool
    # Whether a call between the two results is missing too, so that the code has not simply gone on.
    lacks_reaction: bool
    # Whether `by` is still held, while the run tries whether the other call follows an added step.
    is_trial: bool = False


class ReplayOrder(Generic[C]):
    """Holds each result back until the code has made every call that preceded it in the earlier run.

    A call that the code has yet to repeat is *missing*, and the run is then *behind*. The code may be slow,
    or a deploy may have changed it, so `find_way_out` chooses how to go on after a timeout. If that lets one
    of two competing results overtake the other, the run is *in doubt*, and starts nothing while it is behind.

    Such a choice is made only once. Before the run has an effect, `take_moves` turns its own sequence into
    the recorded one.
    """

    def __init__(self, delivery: Delivery, called: Container[Key], is_strict: Callable[[], bool]) -> None:
        # The rank of the last result that was received. Each new call records it.
        self.position = 0
        # The rank of the last result that an earlier run acted on, or 0 if none has recorded its sequence.
        self.acted_rank = 0.0
        # The rank of the result that preceded the last recorded call.
        self._last_call_rank = 0.0
        # The missing calls that were given up, until they are made or recorded as removed.
        self.skipped: dict[Key, Step] = {}
        self.doubt: Doubt | None = None
        # Whether the overtaken call has been made after all, following work outside a step.
        self._was_slow = False
        # The calls whose recorded place is wrong, with the rank at which each has received its result.
        self._moved: dict[C, int | None] = {}
        # The calls that came earlier than recorded, which is harmless until a result gets a new rank.
        self._early: list[C] = []
        # The calls whose place is not "ordered", until they have their results.
        self._unplaced: dict[C, None] = {}
        self._delivery = delivery
        self._called = called
        self._is_strict = is_strict
        self._steps: Mapping[Key, Step] = {}
        # The steps that the code should call, with the earliest one last.
        self._expected: list[Step] = []
        # The latest result that was received in its recorded place.
        self._in_sequence: Step | None = None
        self._turns: dict[C, Turn[C]] = {}
        # The turns by whether a missing call can hold them back. Removed turns stay in the heaps.
        self._heaps: dict[bool, list[tuple[float, int, Turn[C]]]] = {True: [], False: []}
        self._ties = itertools.count()
        self._released: Turn[C] | None = None
        self._patience = PATIENCE_SECONDS
        self._stalled_since: float | None = None

    @property
    def missing(self) -> Step | None:
        """The earliest missing call."""
        while self._expected and self._expected[-1].key in self._called:
            self._expected.pop()
            self._stalled_since = None
        return self._steps[self._expected[-1].key] if self._expected else None

    @property
    def has_changes(self) -> bool:
        """Whether `take_moves` or `take_skipped` may have anything to record."""
        return bool(self._moved or self.skipped or (self._unplaced and not self.missing))

    @property
    def has_free_retry(self) -> bool:
        return self._delivery.attempt == 1 and not self._delivery.is_last_attempt

    @property
    def is_overdue(self) -> bool:
        """Whether a call is missing although the code has all the results that preceded it."""
        return self._is_early(self.position + 1)

    @property
    def _may_call_winner(self) -> bool:
        """Whether the code may still call the winner of a race after a pending added step."""
        if not (self.doubt and self.doubt.was_acted_on) or self.doubt.overtaken.key in self._called:
            return False
        return any(each.place == "added" for each in self._unplaced)

    @property
    def _has_dropped_parallel_step(self) -> bool:
        """Whether the code has simply gone on, as if a deploy had removed a step from a `gather`."""
        if not self.doubt or self.doubt.lacks_reaction:
            return False
        return self.doubt.overtaken.key not in self._called and not self._may_call_winner

    @property
    def is_guarded(self) -> bool:
        """Whether calls must have no effect, because the run could be on another branch."""
        # A retry shows whether the code was only slow, or whether a deploy has removed the step.
        if self.doubt and self.doubt.was_acted_on and self.has_free_retry:
            return True
        # A step that is missing from a `gather` is worth only a spare attempt.
        is_doubtful = self.doubt is not None and (not self._has_dropped_parallel_step or self.has_free_retry)
        is_careful = self._is_strict() or is_doubtful
        return self._was_slow or self._may_call_winner or (is_careful and self.missing is not None)

    @property
    def is_rerun_blocked(self) -> bool:
        """Whether only functions wait for their turn, and the guard keeps them from running again."""
        return self.is_guarded and bool(self._turns) and all(each.is_rerun for each in self._turns.values())

    def expect(self, steps: Mapping[Key, Step], own: Iterable[Step]) -> None:
        self._steps = steps
        self._expected = sorted((each for each in own if each.is_expected), key=lambda each: -each.after)
        self._last_call_rank = self._expected[0].after if self._expected else 0
        # Without ranks, a step also stays optional after a run has received its result.
        if any("rank" in each.fields for each in self._expected):
            self.acted_rank = self._last_call_rank

    def place(self, call: C) -> None:
        """Gives a new call its place."""
        if self.missing:
            call.place, self._unplaced[call] = "unknown", None

    def repeat(self, call: C, step: Step) -> None:
        """Gives a call whose step is recorded its place."""
        if "behind" in step.fields:
            call.place, self._unplaced[call] = "unknown", None
        if "optional" in step.fields or step.after < call.after:
            self._moved[call] = None
        elif step.after > call.after:
            self._early.append(call)

    def add(self, turn: Turn[C]) -> None:
        self._turns[turn.call] = turn
        heapq.heappush(self._heaps[_may_be_held(turn)], (turn.rank, next(self._ties), turn))

    def remove(self, call: C) -> None:
        if self._turns.pop(call) is self._released:
            self._released = None

    def holds(self, turn: Turn[C]) -> bool:
        if turn is self._released or not _may_be_held(turn):
            return False
        # A removed step returns with a rollback, which drops the added steps, or because its branch was slow.
        differences = [each.fields.get("difference") for each in (turn.step, self.missing) if each]
        if differences == ["removed", "added"] and not turn.is_rerun:
            return False
        return self._is_early(turn.rank) or (turn.is_rerun and self.is_guarded)

    def list_first(self) -> list[Turn[C]]:
        """Returns the turns among which the next one is, if any is not held back."""
        for heap in self._heaps.values():
            while heap and self._turns.get(heap[0][2].call) is not heap[0][2]:
                heapq.heappop(heap)
        return [*(heap[0][2] for heap in self._heaps.values() if heap), *filter(None, [self._released])]

    def find_earlier(self, added: Turn[C]) -> Turn[C]:
        """Returns the first turn that precedes both that of an added step and every later missing one."""
        limit = self._find_missing_rank()
        earlier = (each for each in self.list_first() if each.rank < limit)
        return min((added, *earlier), key=lambda turn: turn.rank)

    def list_due(self) -> list[Step]:
        """Returns the calls that are missing although the code has all the results that preceded them."""
        return [each for each in self._list_missing() if each.after <= self.position]

    def receive(self, turn: Turn[C]) -> None:
        call, step, self._stalled_since = turn.call, turn.step, None
        if call.is_overtaken:
            # The later calls were recorded without this result.
            return
        if call.place == "added":
            self._patience /= 2
        elif self.skipped and not (self.doubt and self.doubt.lacks_reaction):
            doubt = self._find_doubt(step, self.skipped.values())
            if not (self.doubt and self.doubt.was_acted_on):
                self.doubt = doubt or self.doubt
            elif doubt and doubt.lacks_reaction:
                self.doubt = self.doubt._replace(lacks_reaction=True)
        is_in_place = self.position < step.rank < math.inf and not self._is_early(step.rank)
        if is_in_place:
            self.position, self._in_sequence = int(step.rank), step
        else:
            self.position += 1
            while self._early:
                self._moved.setdefault(self._early.pop(), None)
        if not is_in_place or call in self._moved or call in self._unplaced:
            self._moved[call] = self.position
            self._unplaced.pop(call, None)

    def take_moves(self) -> list[Move]:
        """Returns the changes that make the recorded sequence start with that of this run.

        The waiting turns and the missing calls follow it in their previous sequence.
        """
        if not self.missing:
            for call in self._unplaced:
                call.place, self._moved[call] = "ordered", None
            self._unplaced.clear()
        moves: dict[Key, Move] = {}
        # An update that is still on its way may record its step with the old place, so that move waits.
        for call in [each for each in self._moved if each.key in self._steps]:
            received, step = self._moved.pop(call), self._steps[call.key]
            if step.phase != "kept":
                result = received or step.fields.get("rank", {}).get("result")
                if not received and (due := Turn(call, step, False, self.acted_rank).rank) != step.rank:
                    result = math.ceil(due)
                moves[call.key] = Move(step, call.after, result, call in self._unplaced)
        passed: list[float] = []
        for turn in sorted(self._turns.values(), key=lambda turn: turn.rank):
            if turn.rank <= self.position + len(passed):
                passed.append(turn.rank)
                is_behind = "behind" in turn.step.fields
                moves[turn.step.key] = Move(
                    turn.step, turn.call.after, self.position + len(passed), is_behind
                )
        # A missing result keeps its rank, which shows the steps that it has competed with.
        skipped = (self._steps[key] for key in self.skipped if key not in self._called)
        for step in (*skipped, *self._list_missing()):
            if step.after < (after := self.position + sum(rank <= step.after for rank in passed)):
                result = step.fields.get("rank", {}).get("result")
                moves[step.key] = Move(step, after, result, "behind" in step.fields)
        return list(moves.values())

    def find_deadline(self, now: float, list_stalled: Callable[[], list[C]], doublings: int) -> float:
        """Returns when the stalled calls will have waited long enough, as far as that is needed at `now`."""
        since = self._stalled_since = now if self._stalled_since is None else self._stalled_since
        factor: int = 1 if self.doubt else 2**doublings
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

    def find_way_out(self, calls: Sequence[C], unplaced: Sequence[C]) -> bool:
        """Releases a held turn, or returns `False` if a deploy seems to have added the `unplaced` calls."""
        self._stalled_since = None
        held = [each for each in self._turns.values() if self.holds(each)]
        first = min(held, key=lambda turn: turn.rank, default=None)
        if first is None or first.call.place == "unknown" or (first.is_rerun and unplaced):
            return False
        if unplaced:
            # Each new call is either an added step or the successor of a removed one.
            removed, doubt = self._list_removed(calls), self._find_doubt(first.step, self._list_missing())
            is_prompt = any(not each.follows_work for each in unplaced)
            # The earlier run would have recorded a prompt successor before any call after a later result.
            fits_removal = any(not is_prompt or each.rank >= self._last_call_rank for each in removed)
            if not fits_removal or (doubt and doubt.lacks_reaction):
                return False
            # One added step is as likely as several removed ones, so a spare attempt tries out the added one.
            if len(removed) > 1 and is_prompt and self.has_free_retry and self.missing and not self.doubt:
                self.doubt = Doubt(self.missing, first.step, True, lacks_reaction=True, is_trial=True)
                return False
        if first.is_rerun:
            self._patience /= 2
        else:
            self._skip_for(first)
        self._released = first
        return True

    def unskip(self, call: C) -> bool:
        """Notes a repeated call. Returns whether it had been skipped, and seems to have moved in the code."""
        was_skipped = self.skipped.pop(call.key, None) is not None
        if self.doubt and self.doubt.is_trial and self.doubt.overtaken.key == call.key and not was_skipped:
            self.doubt = None
        # A race whose losers are awaited looks like `gather`, so it is worth only a spare attempt.
        if self.doubt and self.doubt.overtaken.key == call.key and call.follows_work:
            self._was_slow |= self.doubt.was_acted_on or (was_skipped and self.has_free_retry)
        return was_skipped and not self._was_slow

    def take_skipped(self) -> list[Step]:
        """Returns and forgets the skipped steps that the code has not called."""
        skipped, self.skipped = self.skipped, {}
        return [step for step in skipped.values() if step.key not in self._called]

    def finish(self) -> None:
        """Stops expecting calls, because the code has returned. If one is overdue, all count as skipped."""
        self.skipped.update((step.key, step) for step in (self._list_missing() if self.is_overdue else ()))
        self._expected = []

    def _list_removed(self, calls: Sequence[C]) -> list[Step]:
        """Returns the steps that seem to be removed, because a call that used to follow has come at once."""
        prompt = (each for each in calls if each.is_old and each.place == "ordered" and not each.follows_work)
        steps = (self._steps[each.key] for each in prompt)
        latest = max((step.after for step in steps if "after" in step.fields), default=-math.inf)
        if latest < self._find_missing_rank():
            return []
        return [each for each in self._list_missing() if each.after <= latest]

    def _skip_for(self, turn: Turn[C]) -> None:
        """Gives up on the calls that were made no later than that of `turn`."""
        self.position = int(max(turn.step.after, self.position))
        missing = self._list_missing()
        # The result that preceded the only missing call may be gone, because a redrive has reopened its step.
        due = missing if len(missing) == 1 and not self.skipped else self.list_due()
        self.skipped.update((each.key, each) for each in due)
        # A limiter can delay the reaction to a race until the loser has finished too.
        if self.doubt and any(each.after >= self.doubt.overtaken.rank for each in due):
            self.doubt = self.doubt._replace(was_acted_on=True)
        self._expected = [each for each in self._expected if each.key not in self.skipped]
        # After an added step, `position` can trail the recorded ranks, so an overtaken call may not be due.
        self.doubt = self.doubt or self._find_doubt(turn.step, (*self.skipped.values(), *self._expected))
        # The loser of a race can also make its first call after the winner has finished, at the same point
        # as the winner's next call. `gather` often looks the same, so this is worth only a spare attempt.
        winner = next((each for each in self.skipped.values() if each.rank == turn.step.after), None)
        has_sibling = any(each.after == turn.step.after for each in self.skipped.values())
        if winner and has_sibling and self.has_free_retry:
            self.doubt = self.doubt or Doubt(winner, turn.step, was_acted_on=True, lacks_reaction=True)
        self._patience /= 2

    def _find_missing_rank(self) -> float:
        """Returns the rank of the next result whose call is missing, or infinity if there is none."""
        ranks = (each.rank for each in self._list_missing())
        return min((rank for rank in ranks if rank > self.position), default=math.inf)

    def _find_doubt(self, by: Step, others: Iterable[Step]) -> Doubt | None:
        """Returns the doubt that receiving `by` raises while the calls of `others` are missing."""
        missing = (self._steps[each.key] for each in others if each.key not in self._called)
        overtaken = [step for step in missing if _overtakes(by, step)]
        if not overtaken:
            return None
        first, within = min(overtaken, key=lambda step: step.rank), by.fields.get("within")
        calls = [each for each in self._steps.values() if each.fields.get("within") == within]
        last_rank = max(each.rank for each in (by, *calls) if each.after < first.rank)
        was_acted_on = any(first.rank <= each.after < last_rank for each in calls)
        reactions = [each.key for each in calls if first.rank <= each.after < by.rank]
        return Doubt(first, by, was_acted_on, any(key not in self._called for key in reactions))

    def _is_early(self, rank: float) -> bool:
        missing = self.missing
        return missing is not None and missing.after < rank

    def _list_missing(self) -> list[Step]:
        """Returns the current records of the missing calls, whose waits can end during the run."""
        return [self._steps[each.key] for each in self._expected if each.key not in self._called]


def _overtakes(step: Step, other: Step) -> bool:
    """Returns whether `other` finished while `step` was pending, so that their order could decide a race."""
    # A call that has moved forward because a deploy removed its predecessors has never competed with them.
    has_followed = "result" not in other.fields.get("rank", {}) and step.fields.get("after", 0) >= other.order
    return step.after < other.rank < step.rank < math.inf and not has_followed


def _may_be_held(turn: Turn[C]) -> bool:
    if turn.call.is_overtaken:
        return False
    is_free = turn.call.place == "ordered" and turn.is_optional and not turn.acted_rank
    return turn.call.place != "added" and (turn.is_rerun or not is_free)
