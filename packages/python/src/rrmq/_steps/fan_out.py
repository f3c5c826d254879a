"""The children of one `call_many`. They are one step, and their messages and results travel in pages."""

from typing import Any

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.json import Json
from .._errors import JobFailed, Reject, RrmqError
from .._messages.codec import count_fitting
from .child_digests import ChildDigests
from .journal import Step, is_over_limit

# The pause after a full or paused topic has refused a page. It doubles until the topic takes a child.
PAUSE_SECONDS_MIN = 0.05
PAUSE_SECONDS_MAX = 2.0
# The largest fan-out that goes with its step. A request of its own adds little to the cost of a larger one.
SMALL_CHILDREN_MAX = 100
SMALL_BYTES_MAX = 65_536


class FanOut:
    """The handler's thread creates it, and takes its results. In between, the background loop owns it."""

    def __init__(self, messages: list[bytes], digests: ChildDigests, *, is_from_set: bool) -> None:
        self.messages = messages
        self.digests = digests
        self.is_from_set = is_from_set
        # Whether the step has the same bodies in another order, which `arrange` has yet to apply.
        self.is_reordered = False
        # The index of each body's child, unless they are the same.
        self._indexes: list[int] | None = None
        self.total = len(messages)
        self.published = 0
        # When a refused page is sent again, or 0.
        self.retry_at = 0.0
        # The fields or the `JobFailed` of each child, for the outcome of the step that has this order.
        self.results: list[Any] = []
        self._order = 0
        self._pause = PAUSE_SECONDS_MIN

    @property
    def is_published(self) -> bool:
        return self.published >= self.total

    def fits_beside(self, update_bytes: int) -> bool:
        """Returns whether the children may share a request. A proxy could refuse a large sum."""
        is_few = 0 < len(self.messages) <= SMALL_CHILDREN_MAX
        return is_few and update_bytes + sum(map(len, self.messages)) <= SMALL_BYTES_MAX

    def arrange(self, recorded: str) -> None:
        """Moves each message to the index of its child, given the recorded digests."""
        if (indexes := self.digests.find_children(recorded)) is None:
            raise RrmqError("Another run has changed the steps of the job.", "lease-lost")
        if self.messages:
            self.messages = [message for _, message in sorted(zip(indexes, self.messages, strict=True))]
        self._indexes, self.is_reordered = indexes, False

    def take_results(self) -> list[Any]:
        """Returns the results in the order of the handler's bodies, and forgets them."""
        results, self.results = self.results, []
        return results if self._indexes is None else [results[index] for index in self._indexes]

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
        if "closed" in step.fields or (step.phase != "completed" and not step.collects_failures):
            return None
        if step.order != self._order:
            self.results, self._order = [], step.order
        return len(self.results) if len(self.results) < self.total else None

    def add_results(self, step: Step, children: list[Json]) -> bool:
        """Takes a page of results. Returns `False` if a redrive has restarted one of its children."""
        if any(each["state"] not in ("completed", "dead", "removed") for each in children):
            return False
        for child in children:
            if is_over_limit(child):
                # The child has done its work, so the handler must not see a failure.
                subject = f'The result of child {child["index"]} of step "{step.name}"'
                raise Reject(f"{subject} cannot be recorded: {child.get('reason')}")
            if child["state"] == "completed":
                self.results.append(child)
            else:
                id, reason = child.get("id") or "", child.get("reason", "")
                self.results.append(JobFailed(child["topic"], id, reason, child.get("failure")))
        return True
