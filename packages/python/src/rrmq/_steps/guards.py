"""Decides whether a job makes a call that a deploy has added or removed.

Old and new code can take turns with a job during a rolling deploy, and after its rollback. Each guard
therefore leaves a record with which the code without that guard can continue.
"""

from typing import NamedTuple

from .._messages.codec import encode
from .calls import Call, Scope
from .journal import Journal, Step
from .outbox import Outbox, Update


class Guard(NamedTuple):
    name: str
    # The calls that follow an added call in the older code.
    before: tuple[str, ...]
    is_removed: bool


def _find(journal: Journal, name: str) -> Step | None:
    """Returns the step of a call with this name, or the first step of such a signal queue or split call."""
    for key in ((False, name), (True, name), (True, f"{name}#1")):
        if (step := journal.steps.get(key)) and step.phase != "kept":
            return step
    return journal.find_split(name)


class Guards:
    def __init__(self, outbox: Outbox, root: Scope) -> None:
        self._outbox = outbox
        self._root = root
        self._added: dict[str, Guard] = {}
        self._removed: set[str] = set()

    def evaluate(self, journal: Journal, guard: Guard) -> bool:
        """Returns whether to make the call."""
        name = guard.name
        step = _find(journal, name)
        if step and step.is_placeholder:
            return False
        if not guard.is_removed:
            self._added[name] = guard
            return step is not None or not any(_find(journal, each) for each in guard.before)
        if step is None and name not in self._removed:
            self._removed.add(name)
            # Without a placeholder, older code would make the call in the middle of the recorded steps.
            fields = {"name": name, "kind": "run", "guarded": "removed"}
            self._outbox.add(Update(Call(name, "run", lambda _: None, self._root, 0), "mark", encode(fields)))
        return step is not None

    def find_placeholder(self, journal: Journal, call: Call) -> Step | None:
        """Returns the record that newer code has skipped a call. A signal wait has no such record."""
        if call.kind == "signal":
            return None
        step = journal.steps.get(call.key) or journal.steps.get((False, call.series or ""))
        return step if step and step.is_placeholder else None

    def classify(self, journal: Journal, call: Call) -> None:
        guard = self._added.get(call.name) or self._added.get(call.series or "")
        if guard is None:
            return
        call.is_added = True
        if (step := journal.steps.get(call.key)) and step.phase != "kept":
            later = (_find(journal, each) for each in guard.before)
            has_result = step.order > 0 and step.phase != "due"
            call.is_overtaken = any(each and (not has_result or each.after < step.rank) for each in later)
