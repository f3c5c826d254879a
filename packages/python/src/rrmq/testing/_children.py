"""Stores the children of one `call_many`, and gives its step an outcome when the cluster would."""

from .._common.contract import CHILD_RESULTS_BYTES_MAX
from .._common.json import Json
from .._messages.codec import encode
from ._store import StepStore


class StoredFanOut:
    def __init__(self, steps: StepStore, step: Json) -> None:
        # Each child has the form that the HTTP API gives it.
        self.children: list[Json] = []
        self._steps = steps
        self._step = step
        self._counts: Json = step["children"]
        # The step lists only the digests of the whole call.
        self.digests: str = self._counts["digests"].pop("each")
        self._first_failed: Json | None = None
        self._ended = self._result_bytes = 0

    def add(self) -> int:
        """Notes that the next child is published, and returns its index."""
        index = len(self.children)
        self.children.append({"index": index, "topic": self._counts["topic"], "state": "ready"})
        self._counts["published"] += 1
        self._review()
        return index

    def end(self, index: int, id: str, result: Json, reason: str | None) -> None:
        child = self.children[index]
        child.update(id=id, state="completed" if reason is None else "dead")
        self._ended += 1
        self._result_bytes += len(encode(result.get("result")))
        if reason is None and self._result_bytes > CHILD_RESULTS_BYTES_MAX:
            reason = f"The results of the call's children would exceed {CHILD_RESULTS_BYTES_MAX} bytes."
            child["resultDropped"] = True
        if reason is None:
            child.update(result)
        else:
            child["reason"] = reason
            self._step["errors"].append(reason)
            self._first_failed = self._first_failed or child
        self._review()

    def _review(self) -> None:
        step, total, failed = self._step, self._counts["total"], self._first_failed
        if step["phase"] != "pending" or len(self.children) < total:
            return
        if failed and not self._counts.get("settle"):
            is_dropped = "resultDropped" in failed
            self._steps.finish(
                step, "failed", reason=failed["reason"], child=failed, resultDropped=is_dropped
            )
        elif self._ended == total:
            self._steps.finish(step, "completed")
