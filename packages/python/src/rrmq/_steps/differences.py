"""Reports how the calls of a run differ from the recorded steps, in the log and on the job's timeline."""

from collections.abc import Callable

from .._errors import RrmqError
from .calls import Call
from .journal import Journal, Key
from .order import ReplayOrder
from .outbox import Outbox

_TEXTS = {
    "added": "is new, and the handler called it before it had repeated the recorded steps",
    "removed": "is recorded, but the handler no longer calls it",
    "moved": "is recorded, but the handler called it later than before",
}


def _describe(key: Key) -> str:
    return f'{"signal" if key[0] else "step"} "{key[1]}"'


def describe_mismatch(order: ReplayOrder, call: Call | str) -> RrmqError:
    """Returns the error for a run that is behind, and whose handler has made `call` or has ended."""
    action = call if isinstance(call, str) else f"called {_describe(call.key)}"
    if order.doubt:
        overtaken, by = _describe(order.doubt.overtaken.key), _describe(order.doubt.by.key)
        text = f"The handler got {by} without having called {overtaken}, which finished first in an earlier"
        text += f" run. It then {action}, so it may be on another branch."
    else:
        missing = order.missing and _describe(order.missing.key)
        text = f"The handler {action} instead of the recorded {missing}, and strict_steps is set."
    text += " If the handler was only slow, a retry waits longer. If its code has changed, roll the change"
    return RrmqError(f"{text} back and redrive the job, or redrive the job with fromStep.", "step-conflict")


class Differences:
    def __init__(self, outbox: Outbox, warn: Callable[[str], None]) -> None:
        self._outbox = outbox
        self._warn = warn
        # The added calls since the handler last repeated a recorded one. Only the first is reported at once,
        # because the others are simply the job's next steps if a deploy has removed the remaining ones.
        self._detour: list[Call] = []

    @property
    def has_left(self) -> bool:
        """Whether the handler seems to have left the recorded steps for good."""
        return len(self._detour) > 1

    def note_repeated(self, journal: Journal, call: Call) -> None:
        if journal.keeps_differences and call.scope.order.may_require(journal.steps[call.key]):
            # A failed attempt has made the step optional, but this attempt needs its place again.
            self._outbox.add_note(call.name, call.kind, after=call.after)
        if call.place == "added":
            self._detour.append(call)
        if call.place != "ordered":
            return
        detour, self._detour = self._detour, []
        for each in detour:
            self._report(journal, each.key, each.kind, "added")
        if call.scope.order.unskip(call):
            self._report(journal, call.key, call.kind, "moved")

    def note_new(self, journal: Journal, call: Call) -> None:
        if journal.has_own_names and call.key in journal.completed_elsewhere:
            self._warn(
                f"The {_describe(call.key)} has completed in another topic, and runs again because the "
                "handler of a dead-letter topic has its own steps. To continue the job instead, redrive it."
            )

    def mark_added(self, journal: Journal, call: Call) -> None:
        """Lets a call's result precede those of the missing calls, in this run and in later ones."""
        call.place = "added"
        self._mark_optional(journal, call.name, call.kind)
        self._detour.append(call)
        if len(self._detour) == 1:
            self._report(journal, call.key, call.kind, "added")

    def mark_removed(self, journal: Journal, order: ReplayOrder) -> None:
        """Records the skipped steps that the handler has never called, so that later runs do not wait."""
        for step in order.take_skipped():
            if not order.needs_missing:
                self._mark_optional(journal, step.name, step.kind)
            self._report(journal, step.key, step.kind, "removed")

    def _mark_optional(self, journal: Journal, name: str, kind: str) -> None:
        if not journal.is_legacy:
            self._outbox.add_note(name, kind)

    def _report(self, journal: Journal, key: Key, kind: str, difference: str) -> None:
        if key in journal.steps and journal.steps[key].fields.get("difference") == difference:
            return
        if journal.keeps_differences:
            self._outbox.add_note(key[1], kind, difference=difference)
        self._warn(
            f"The {_describe(key)} {_TEXTS[difference]}. If a deploy has renamed steps, their work runs "
            "again. To refuse changed steps, set strict_steps."
        )
