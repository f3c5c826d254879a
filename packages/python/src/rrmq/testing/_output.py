"""Stores the output of one job, and supersedes it as a cluster does."""

import json
from dataclasses import dataclass
from zlib import crc32

from .._common.contract import OUTPUT_BYTES_MAX
from .._common.json import Json
from .._output.buffer import DROPPED, Event
from ._outcome import Emitted


@dataclass
class _Section:
    step: str | None
    # The delivery that may add to the section, or `None` once its function has failed.
    run: int | None
    attempt: int
    is_superseded: bool = False


class OutputStore:
    def __init__(self) -> None:
        self.is_truncated = False
        self.size_bytes = 0
        self._values: list[tuple[bytes, _Section]] = []
        # The sections that a later run would supersede, and the latest attempts, by step.
        self._open: dict[str | None, _Section] = {}
        self._attempts: dict[str | None, int] = {}

    def append(self, event: Event, run: int, failures: int) -> bool:
        """Returns whether the job is within its limit. `failures` is the count of the step or the job."""
        self.note_run(run)
        step = event.step
        if step:
            self._supersede(step, run if event.value else 0)
        self.size_bytes += event.size_bytes if event.value else 0
        fits = self.size_bytes <= OUTPUT_BYTES_MAX
        self.is_truncated |= event is DROPPED or not fits
        if event.value and fits:
            attempt = max(failures + 1, self._attempts.get(step, 1))
            self._values.append((event.value, self._open.setdefault(step, _Section(step, run, attempt))))
        return fits

    def note_run(self, run: int) -> None:
        """Supersedes the handler's unconfirmed values from earlier deliveries."""
        self._supersede(None, run)

    def record(self, updates: list[Json], run: int) -> None:
        """Confirms the handler's own values, and ends the sections of the functions that have ended."""
        self.note_run(run)
        if not (updates and all("thrownAfter" in each for each in updates)):
            self._open.pop(None, None)
        for update in updates:
            if update.keys() & {"result", "droppedResult", "attempt"}:
                self._supersede(update["name"], run)
                if section := self._open.get(update["name"]):
                    section.run = None

    def list_checksums(self) -> list[int]:
        return [
            crc32(value)
            for value, section in self._values
            if section.step is None and not section.is_superseded and section is not self._open.get(None)
        ]

    def describe(self) -> list[Emitted]:
        return [
            Emitted(json.loads(value), section.step, section.attempt, section.is_superseded)
            for value, section in self._values
        ]

    def _supersede(self, step: str | None, run: int) -> None:
        if (section := self._open.get(step)) and section.run != run:
            section.is_superseded, self._attempts[step] = True, section.attempt + 1
            del self._open[step]
