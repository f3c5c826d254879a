"""Stores the steps of one job, by the rules of `docs/internals/queue-rules.md#durable-steps`."""

from collections import defaultdict, deque
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, field
from datetime import datetime, timezone
from functools import partial

from .._common.contract import (
    JOB_RESULTS_BYTES_MAX,
    JOB_STEPS_MAX,
    OUTPUT_BYTES_MAX,
    RESULT_BYTES_MAX,
    SPARE_SIGNALS_MAX,
)
from .._common.json import Json
from .._errors import RrmqError
from .._messages.codec import encode
from .._steps.journal import Key, Phase
from ._clock import Clock
from ._output import OutputStore


def select_result(fields: Json) -> Json:
    """Returns the result of an ack or a step update, with the fields that accompany or replace it."""
    return {name: fields[name] for name in ("result", "resultTypes", "droppedResult") if name in fields}


def format_now() -> str:
    return datetime.now(timezone.utc).isoformat()


@dataclass
class _SignalQueue:
    unread: deque[object] = field(default_factory=deque)
    dedup_ids: set[str] = field(default_factory=set)
    # The step of the latest wait.
    wait: Json = field(default_factory=dict)


class StepStore:
    """Each step has the form that the HTTP API gives it. No request is ever lost or repeated."""

    def __init__(self, clock: Clock, output: OutputStore, on_outcome: Callable[[], None]) -> None:
        self.by_key: dict[Key, Json] = {}
        self.revision = 0
        self._last_order = 0
        self._queues: dict[str, _SignalQueue] = defaultdict(_SignalQueue)
        self._large_bytes = 0
        self._clock = clock
        self._output = output
        self._on_outcome = on_outcome

    def list_changes(self, revision: int) -> Json:
        steps = [deepcopy(step) for step in self.by_key.values() if step["revision"] > revision]
        return {"steps": steps, "revision": self.revision, "lastOrder": self._last_order, "history": ""}

    def list_in(self, phase: Phase) -> list[Json]:
        return [step for step in self.by_key.values() if step["phase"] == phase]

    def record(self, updates: list[Json], attempt: Json) -> None:
        """Applies the updates of one request. `attempt` has the job's ID and the number of its attempt."""
        if not self.admit_results(*(each.get("result") for each in updates)):
            text = f"The job's large results would exceed {JOB_RESULTS_BYTES_MAX} bytes in total."
            raise RrmqError(text, "results-too-large")
        claimed: list[Json] = []
        for update in updates:
            step = self._open(update["name"], update["kind"])
            if "closed" in update:
                self._set_closed(step, is_closed=update["closed"])
                continue
            if "rank" in update:
                step.pop("optional", None)
                self._change(step, rank=update["rank"])
            if "thrownAfter" in update and update["thrownAfter"] != step.get("thrownAfter"):
                self._change(step, thrownAfter=update["thrownAfter"])
            if update.keys() & {"rank", "thrownAfter"} and "after" not in update:
                continue
            for name in update.keys() & {"after", "within", "queue", "guarded"}:
                step.setdefault(name, update[name])
            if "children" in update:
                step.setdefault("children", {**update["children"], "published": 0})
            if "invalid" in update:
                self._drop_signal(step, update["invalid"]["reason"])
            elif "reopen" in update:
                self._change(step, phase="failed")
            elif "caught" in update and "attempt" not in update:
                self._change(step, phase="caught" if update["caught"] else "failed", error=update["error"])
                if "answered" in update:
                    self._change(step, answered=True)
            elif "started" in update:
                self._change(step, phase="running")
            elif step["kind"] == "run":
                self._record_outcome(step, update, attempt)
            elif "queue" in update:
                self._queues[update["queue"]].wait = step
                self._take_unread(update["queue"])
            elif step["phase"] == "kept":
                claimed.append(step)
            if (delay_ms := update.get("sleepMs", update.get("timeoutMs"))) is not None:
                self._clock.add(delay_ms, partial(self._end_wait, step))
        for step in sorted(claimed, key=lambda step: step["order"]):
            self.finish(step, "completed", startedAt=format_now())

    def mark_optional(self, key: Key) -> None:
        if key in self.by_key and self.by_key[key]["phase"] != "kept":
            self._change(self.by_key[key], optional=True)

    def signal(self, name: str, payload: object) -> None:
        is_early = (True, name) not in self.by_key
        step = self._open(name, "signal")
        if step["phase"] == "pending":
            self.finish(step, "kept" if is_early else "completed", result=payload)
        elif "result" in step and payload not in (step["result"], *step.get("spares", ())):
            step["spares"] = [*step.get("spares", [])[: SPARE_SIGNALS_MAX - 1], payload]

    def append_signal(self, name: str, payload: object, dedup_id: str | None) -> None:
        """Queues a signal, unless it is a duplicate or the loop has timed out."""
        queue = self._queues[name]
        if dedup_id not in queue.dedup_ids and queue.wait.get("phase") != "timed-out":
            if dedup_id is not None:
                queue.dedup_ids.add(dedup_id)
            queue.unread.append(payload)
            self._take_unread(name)

    def admit_results(self, *results: object) -> bool:
        """Counts results toward the job's total, unless they would exceed it."""
        total = self._large_bytes + sum(
            size for each in results if (size := len(encode(each))) > RESULT_BYTES_MAX
        )
        if total <= JOB_RESULTS_BYTES_MAX:
            self._large_bytes = total
        return total <= JOB_RESULTS_BYTES_MAX

    def finish(self, step: Json, phase: Phase, **fields: object) -> None:
        self._last_order += 1
        step.get("rank", {}).pop("result", None)
        self._change(step, phase=phase, order=self._last_order, finishedAt=format_now(), **fields)
        step["usage"] = self._measure_usage()
        self._on_outcome()

    def _measure_usage(self) -> float:
        count = len(self.by_key) + sum(len(queue.unread) for queue in self._queues.values())
        percent = max(
            100 * count // JOB_STEPS_MAX,
            100 * self._output.size_bytes // OUTPUT_BYTES_MAX,
            100 * self._large_bytes // JOB_RESULTS_BYTES_MAX,
        )
        return min(percent, 100) / 100

    def _take_unread(self, name: str) -> None:
        queue = self._queues[name]
        if queue.unread and queue.wait.get("phase") == "pending":
            self.finish(queue.wait, "completed", result=queue.unread.popleft())

    def _open(self, name: str, kind: str) -> Json:
        key = (kind == "signal", name)
        if key not in self.by_key:
            self.by_key[key] = {"name": name, "kind": kind, "startedAt": format_now(), "errors": []}
            self._change(self.by_key[key], phase="pending")
        return self.by_key[key]

    def _change(self, step: Json, **fields: object) -> None:
        self.revision += 1
        step.update(fields, revision=self.revision)

    def _record_outcome(self, step: Json, update: Json, attempt: Json) -> None:
        if "error" not in update:
            step.pop("error", None)
            return self.finish(step, "completed", **{"result": None, **select_result(update)})
        step["errors"].append(update["error"]["message"])
        step.update(error=update["error"], failures=update["attempt"], failedIn=attempt)
        if "retryInMs" in update:
            self._change(step, phase="retrying", order=0)
            self._clock.add(update["retryInMs"], partial(self._end_backoff, step))
        elif update.get("caught"):
            self.finish(step, "caught")
        else:
            self.finish(step, "exhausted" if "exhausted" in update else "failed")

    def _end_backoff(self, step: Json) -> None:
        if step["phase"] == "retrying":
            self.finish(step, "due")

    def _end_wait(self, step: Json) -> None:
        step["isOver"] = True
        if step["phase"] == "pending":
            self.finish(step, "timed-out" if step["kind"] == "signal" else "completed")

    def _set_closed(self, step: Json, *, is_closed: bool) -> None:
        children = step.get("children", {})
        left_out = children.get("total", 0) - children.get("published", 0)
        if is_closed and step["phase"] == "pending" and (left_out or not children):
            children["leftOut"] = left_out
            self.finish(step, "timed-out" if step["kind"] == "signal" else "completed", closed=True)
        elif not is_closed and step.pop("closed", False):
            children.pop("leftOut", None)
            self._change(step, phase="pending", order=0)
            if "isOver" in step:
                self._end_wait(step)

    def _drop_signal(self, step: Json, reason: str) -> None:
        step["errors"].append(reason)
        del step["result"]
        self._change(step, phase="pending", order=0)
        if "queue" in step:
            self._take_unread(step["queue"])
        if step.get("spares"):
            self.finish(step, "completed", result=step["spares"].pop(0))
        elif "isOver" in step:
            self._end_wait(step)
