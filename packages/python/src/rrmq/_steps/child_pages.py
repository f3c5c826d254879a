"""Keeps the responses that list the children of `call_many`, so that a resumed job need not download them.

They stay encoded, so that no handler can change what a later run receives. A page is valid only for the step
object that it was read for. A journal replaces that object whenever the step changes, and a restore, a
redrive or a move replaces the whole journal.
"""

from dataclasses import dataclass, field

from .._common.json import Json
from .journal import Journal, Step

# The total size of the pages that a worker keeps.
CACHED_BYTES_MAX = 32 * 1024 * 1024
# The approximate memory of a page without its content.
PAGE_BYTES = 1500


@dataclass
class _JobPages:
    pages: dict[tuple[str, int], tuple[Step, bytes]] = field(default_factory=dict)
    size_bytes: int = 0


class ChildPages:
    def __init__(self) -> None:
        # The job that has least recently added a page comes first.
        self._jobs: dict[str, _JobPages] = {}
        self._size_bytes = 0

    def find(self, id: str, step: Step, cursor: int) -> bytes | None:
        page = self._jobs[id].pages.get((step.name, cursor)) if id in self._jobs else None
        return page[1] if page and page[0] is step else None

    def keep(self, id: str, step: Step, cursor: int, content: bytes) -> None:
        # A redrive of a child can still change the outcomes of a failed step.
        if step.phase not in ("completed", "caught"):
            return
        job = self._jobs.get(id) or _JobPages()
        replaced = job.pages.get((step.name, cursor))
        size = job.size_bytes + len(content) + (-len(replaced[1]) if replaced else PAGE_BYTES)
        # Each run reads its pages in the same order, so evicting the job's own would leave it no hits.
        if size > CACHED_BYTES_MAX:
            return
        self.forget(id)
        while self._size_bytes + size > CACHED_BYTES_MAX:
            self.forget(next(iter(self._jobs)))
        job.pages[step.name, cursor] = step, content
        job.size_bytes = size
        self._jobs[id] = job
        self._size_bytes += size

    def keep_listed(self, id: str, journal: Journal, changes: Json) -> None:
        """Keeps the pages that came with a `changes` object, for the steps that the journal took from it."""
        for listed in changes.get("childLists", ()):
            fields = changes["steps"][listed["index"]]
            step = journal.steps.get((False, fields["name"]))
            if step and step.fields is fields:
                self.keep(id, step, 0, listed["json"].encode())

    def forget(self, id: str) -> None:
        if job := self._jobs.pop(id, None):
            self._size_bytes -= job.size_bytes

    def clear(self) -> None:
        self._jobs.clear()
        self._size_bytes = 0
