"""Lets a job wait for a worker whose handler matches its strict steps.

A conflict is not the job's fault, so it must not use the job's attempts. The run records it as the failure of
a step with a reserved name instead. The backoff of that step wakes the job, and its error explains the wait.
"""

import itertools
import random
from dataclasses import dataclass
from datetime import timedelta

from .._common.contract import CONFLICT_STEP_PREFIX, JOB_STEPS_MAX
from .._common.durations import parse_timestamp
from .._common.json import Json
from .._errors import Reject, RrmqError
from .._handlers.failures import summarize
from .._messages.codec import encode
from .calls import Call, Scope
from .journal import Journal, Step
from .outbox import Batch, Outbox, Update

DELAY_INITIAL_MS = 1000
DELAY_MAX_MS = 60_000
# The delay reaches its maximum after this many doublings.
DOUBLINGS_MAX = 6
WAIT_MAX = timedelta(hours=24)

_ADVICE = (
    "If a deploy has changed the steps, roll it back or guard the change with job.guard(), as shown under "
    '"Change the steps in a deploy" in docs/guides/durable-steps.md. A handler that was only slow gets more '
    "time in its next run."
)


class StepConflict(RrmqError):
    """The calls of a strict run differ from the recorded steps."""

    def __init__(self, difference: str) -> None:
        super().__init__(f"{difference} {_ADVICE}", "step-conflict")
        self.difference = difference


def refuse_change(difference: str, advice: str, *, is_strict: bool) -> RrmqError:
    """Returns the error for a call that no kind of matching can fit to its recorded step."""
    return StepConflict(difference) if is_strict else RrmqError(f"{difference} {advice}", "step-conflict")


@dataclass(frozen=True)
class ConflictWait:
    name: str
    text: str
    batch: Batch
    delay_ms: int
    # When the job met this conflict first, unless that is now.
    since: str | None

    def find_rejection(self, journal: Journal) -> Reject | None:
        """Returns the error for a job that has waited too long. Both times come from the cluster's clock."""
        now = journal.conflicts[self.name].fields["startedAt"]
        if parse_timestamp(now) - parse_timestamp(self.since or now) < WAIT_MAX:
            return None
        text = f"The job has waited 24 hours for a worker whose steps match. {self.text}"
        return Reject(f"{text}\nThen redrive the job.")


def _find_open(journal: Journal) -> Step | None:
    return next((each for each in journal.conflicts.values() if each.phase != "completed"), None)


def has_room(journal: Journal) -> bool:
    return journal.count < JOB_STEPS_MAX or _find_open(journal) is not None


def _choose_name(journal: Journal) -> str:
    names = (f"{CONFLICT_STEP_PREFIX}{number}" for number in itertools.count(1))
    return next(name for name in names if name not in journal.conflicts)


class Conflicts:
    def __init__(self, outbox: Outbox, root: Scope) -> None:
        # The difference that has ended this run.
        self.found: str | None = None
        self._outbox = outbox
        self._root = root
        self._has_closed = False

    def count(self, journal: Journal) -> int:
        """Returns how many runs of the job have ended in a conflict."""
        return sum(each.fields.get("failures", 0) for each in journal.conflicts.values())

    def close(self, journal: Journal) -> None:
        """Ends the wait for a matching worker, because this run has taken the job further."""
        if journal.conflicts and not (self.found or self._has_closed) and (step := _find_open(journal)):
            self._has_closed = True
            self._outbox.add(self._create_update(step.name))

    def plan_wait(self, journal: Journal, message_id: str, conflict: StepConflict) -> ConflictWait:
        step = _find_open(journal)
        name = step.name if step else _choose_name(journal)
        attempt = step.fields.get("failures", 0) + 1 if step else 1
        error: Json = {"name": "StepConflict", "message": summarize(conflict)}
        since, doublings = None, 0
        # A redrive starts the wait again.
        if step and step.count_failures(message_id):
            since = step.fields["error"].get("data", {}).get("since", step.fields["startedAt"])
            error["data"] = {"since": since}
            doublings = min(attempt - 1, DOUBLINGS_MAX)
        # The jitter separates jobs that have blocked each other through a shared limiter.
        delay_ms = round(min(DELAY_INITIAL_MS << doublings, DELAY_MAX_MS) * random.uniform(0.5, 1))
        update = self._create_update(name, error=error, attempt=attempt, retryInMs=delay_ms)
        batch = Batch([update], [{"name": name, "kind": "run"}])
        return ConflictWait(name, str(conflict), batch, delay_ms, since)

    def _create_update(self, name: str, **fields: object) -> Update:
        call = Call(name, "run", lambda _: None, self._root, 0)
        return Update(call, "mark", encode({"name": name, "kind": "run", **fields}))
