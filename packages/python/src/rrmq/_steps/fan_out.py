"""The children of one `call_many`. They are one step, and their messages and results travel in pages."""

from typing import Any

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.json import Json
from .._errors import JobFailed, Reject
from .._messages.codec import count_fitting
from .journal import Step

# The pause after a full or paused topic has refused a page. It doubles until the topic takes a child.
PAUSE_SECONDS_MIN = 0.05
PAUSE_SECONDS_MAX = 2.0


class FanOut:
    """The handler's thread creates it, and takes its results. In between, the background loop owns it."""

    def __init__(self, messages: list[bytes]) -> None:
        self.messages = messages
        self.total = len(messages)
        self.published = 0
        # When a refused page is sent again, or 0.
        self.retry_at = 0.0
        # The JSON value or the `JobFailed` of each child, for the outcome of the step that has this order.
        self.results: list[Any] = []
        self._order = 0
        self._pause = PAUSE_SECONDS_MIN

    @property
    def is_published(self) -> bool:
        return self.published >= self.total

    def list_page(self) -> list[bytes]:
        page = self.messages[self.published : self.published + MESSAGES_PER_CALL_MAX]
        return page[: count_fitting(page, MESSAGES_PER_CALL_MAX)]

    def note_published(self, count: int) -> None:
        if count > self.published:
            self.published, self.retry_at, self._pause = count, 0, PAUSE_SECONDS_MIN
        if self.is_published:
            self.messages = []

    def note_refused(self, now: float) -> None:
        self.retry_at = now + self._pause
        self._pause = min(2 * self._pause, PAUSE_SECONDS_MAX)

    def find_cursor(self, step: Step) -> int | None:
        """Returns the first child whose result must be fetched before the handler gets the step's outcome."""
        if step.phase != "completed" and not step.collects_failures:
            return None
        if step.order != self._order:
            self.results, self._order = [], step.order
        return len(self.results) if len(self.results) < self.total else None

    def add_results(self, step: Step, children: list[Json]) -> bool:
        """Takes a page of results. Returns `False` if a redrive has restarted one of its children."""
        if any(each["state"] not in ("completed", "dead", "removed") for each in children):
            return False
        for child in children:
            if child.get("resultDropped"):
                # The child has done its work, so the handler must not see a failure.
                subject = f'The result of child {child["index"]} of step "{step.name}"'
                raise Reject(f"{subject} cannot be recorded: {child.get('reason')}")
            if child["state"] == "completed":
                self.results.append(child.get("result"))
            else:
                self.results.append(JobFailed(child["topic"], child.get("id") or "", child.get("reason", "")))
        return True
