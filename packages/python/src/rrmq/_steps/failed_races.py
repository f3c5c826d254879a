"""Tracks the races in which a failure came first.

The step of such a race is recorded as a caught failure, so that the race has the same outcome after a crash.
If the error escapes, the race is undone, and the next attempt decides it again.
"""

from .._messages.codec import encode
from .calls import Call, RaceFailure, Scope
from .journal import Journal
from .outbox import Outbox, Update
from .race_losers import RaceLosers


class FailedRaces:
    def __init__(self, outbox: Outbox, losers: RaceLosers) -> None:
        self._outbox = outbox
        self._losers = losers
        self._races: dict[RaceFailure, Call] = {}
        # The failures that a run has raised while it could not record their races yet.
        self._raised: set[RaceFailure] = set()

    def add(self, call: Call, failure: RaceFailure) -> None:
        """Adds a race whose failure is recorded, or is queued to be recorded."""
        self._races[failure] = call
        if failure in self._raised:
            self._raised.remove(failure)
            failure.calls_made = call.scope.calls.index(call) + 1

    def note_raised(self, failure: RaceFailure) -> None:
        """Notes that the application is about to receive the error of a race."""
        if call := self._races.get(failure):
            failure.calls_made = len(call.scope.calls)
        else:
            self._raised.add(failure)

    def mark_caught(self, scope: Scope) -> None:
        """Closes the losers of the races that have raised, because their scope has continued."""
        for failure, call in self._races.items():
            if call.scope is scope and failure.calls_made is not None and not failure.has_continued:
                failure.has_continued = True
                self._losers.close(call)

    def list_in(self, scope: Scope) -> list[RaceFailure]:
        return [failure for failure, call in self._races.items() if call.scope is scope]

    def undo(self, failure: RaceFailure, journal: Journal) -> None:
        call = self._races.pop(failure)
        self._losers.reopen(call, journal)
        fields = {"name": call.name, "kind": call.kind, "error": failure.error, "caught": False}
        self._outbox.add(Update(call, "mark", encode(fields)))
