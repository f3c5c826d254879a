"""Stands in for the cluster. It holds the job of a test and its children, and leases one at a time."""

import base64
import json
from collections import deque
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from functools import partial
from time import monotonic
from typing import Any, Literal, cast

from .._common.contract import FAILURES_MAX, PRIORITY_DEFAULT
from .._common.durations import inherit_backoff_cap, to_ms
from .._common.json import Json
from .._common.tracing import remove_trace_context
from .._consuming.dead_hook import DeadJob
from .._consuming.hook_calls import combine_hooks
from .._consuming.middleware import Handler
from .._consuming.options import WorkerOptions
from .._handlers.failures import describe
from .._handlers.settlements import Settlement
from .._messages.codec import _FIELDS, MessageOptions, TopicCodec
from .._messages.delivery import JSON_TYPE, Delivery
from .._messages.result_reader import list_task_functions, read_result
from ._activity import Threads
from ._children import StoredFanOut
from ._clock import Clock
from ._outcome import Outcome, Published, Step
from ._output import OutputStore
from ._store import StepStore, format_now, select_result

# The defaults of a topic and of a message.
FAILURES_DEFAULT = 10
BACKOFF_INITIAL_MS = 1000
BACKOFF_MAX_MS = 60_000
# A job or a step that is repeated more often than any finite `maxFailures` allows is in an endless loop.
REPEATS_MAX = FAILURES_MAX


@dataclass(frozen=True)
class Topic:
    codec: TopicCodec
    handler: Handler
    is_async: bool
    options: WorkerOptions
    max_failures: int = FAILURES_DEFAULT
    # Creates the object that watches a synchronous handler.
    watch: Callable[[], Threads] = Threads


def _read_body(message: Json) -> Any:
    return deepcopy(message["body"]) if "body" in message else base64.b64decode(message["bodyBase64"])


def read_delay_ms(message: Json) -> int:
    if "deliverAt" in message:
        return to_ms(datetime.fromisoformat(message["deliverAt"]) - datetime.now(timezone.utc))
    return int(message.get("delayMs", 0))


def to_published(message: Json) -> Published:
    fields = {**message, **{f"backoff.{name}": each for name, each in message.get("backoff", {}).items()}}
    # A test's expectations do not depend on whether the application traces.
    if attributes := remove_trace_context(fields.pop("attributes", {})):
        fields["attributes"] = attributes
    options = {
        name: fields[field] / 1000 if field.endswith("Ms") else fields[field]
        for name, (field, _) in _FIELDS.items()
        if field in fields
    }
    if "deliver_at" in options:
        options["deliver_at"] = datetime.fromisoformat(options["deliver_at"])
    return Published(message["topic"], _read_body(message), cast(MessageOptions, options))


class StoredJob:
    def __init__(self, cluster: "Cluster", topic: Topic, message: Json) -> None:
        self.id = f"{cluster.id_prefix}1-{len(cluster.jobs) + 1}"
        self.topic = topic
        is_debounced = message.get("onDuplicate") == "replace"
        self.message = {"key": message["dedupId"], **message} if is_debounced else message
        self.state: Literal["delayed", "ready", "leased", "waiting", "completed", "dead"] = "delayed"
        self.output = OutputStore()
        self.steps = StepStore(cluster.clock, self.output, self._wake)
        self.runs = self.failures = self.retries = self.suspensions = self.deviations = self.depth = 0
        # Whether the handler has been made to run again after it had returned.
        self.has_lost_ack = False
        self.ack: Json = {}
        self.reason: str | None = None
        self.error: BaseException | None = None
        self.progress: list[Any] = []
        self.costs: list[dict[str, int]] = []
        self.children: list[Json] = []
        self.child_counts = {"total": 0, "completed": 0, "failed": 0}
        self.fan_outs: dict[str, StoredFanOut] = {}
        # Reports the end of a child to its parent.
        self.on_end: Callable[..., None] | None = None
        self._cluster = cluster
        self._published_at = format_now()
        cluster.jobs.append(self)
        cluster.clock.add(read_delay_ms(message), self.make_ready)

    @property
    def max_failures(self) -> int | None:
        limit = self.message.get("maxFailures", self.topic.max_failures)
        return None if limit == "unlimited" else int(limit)

    def make_ready(self) -> None:
        self.state = "ready"
        self._cluster.ready.append(self)

    def lease(self) -> Delivery:
        self.state, self.error = "leased", None
        self.runs += 1
        fields: Json = {
            "priority": PRIORITY_DEFAULT,
            "contentType": JSON_TYPE if "body" in self.message else "application/octet-stream",
            **deepcopy(self.message),
            "id": self.id,
            "token": self.id,
            "deliveries": self.runs,
            "failures": self.failures,
            "publishedAt": self._published_at,
            **({"hasSteps": True} if self.steps.by_key else {}),
            **({"flow": {}} if self.on_end else {}),
        }
        now = monotonic()
        return Delivery(fields, None, _read_body(self.message), True, self.max_failures, now, now)

    def settle(self, settlement: Settlement) -> None:
        item = json.loads(settlement.item or b"{}")
        self.failures += settlement.kind in ("nack", "reject")
        if settlement.kind == "ack":
            self.output.note_run(self.runs)
            self.state, self.ack, self.error = "completed", item, None
        elif settlement.kind == "reject" or self.failures == self.max_failures:
            self.state, self.reason = "dead", item["reason"]
        else:
            self.state = "delayed"
            self.retries += 1
            if self.retries > REPEATS_MAX:
                text = f"The job has been retried or snoozed {REPEATS_MAX} times, and seems never to end."
                raise AssertionError(text) from self.error
            backoff_ms = self._measure_backoff_ms() if settlement.kind == "nack" else 0
            return self._cluster.clock.add(item.get("delayMs", backoff_ms), self.make_ready)
        if self.on_end:
            self.on_end(self.id, select_result(self.ack), self.reason)

    def update(self, fields: Json) -> None:
        replaced = () if fields.keys() == {"priority"} else ("body", "bodyBase64", "contentType")
        self.message = {name: each for name, each in self.message.items() if name not in replaced} | fields

    def list_hooks(self, settlement: Settlement) -> list[Callable[[], object]]:
        """Returns the calls of `on_completed`, `on_failed` and `on_dead` that a settlement has caused."""
        hook, on_dead = combine_hooks(self.topic.options), self.topic.options.get("on_dead")
        arguments = settlement.completion or settlement.find_failure()
        calls: list[Callable[[], object]] = [partial(hook, *arguments)] if hook and arguments else []
        if self.state != "dead" or not on_dead:
            return calls
        attributes = self.message.get("attributes", {})
        job = DeadJob(
            id=self.id,
            topic=self.topic.codec.name,
            name=attributes.get("name"),
            body=_read_body(self.message),
            key=self.message.get("key"),
            attributes=attributes,
            dedup_id=self.message.get("dedupId"),
            death="rejected" if settlement.kind == "reject" else "failures",
            reason=self.reason or "",
        )
        return [*calls, partial(on_dead, job)]

    def _wake(self) -> None:
        if self.state == "waiting":
            self.make_ready()

    def _measure_backoff_ms(self) -> int:
        backoff = self.message.get("backoff", {})
        initial_ms: int = backoff.get("initialMs", BACKOFF_INITIAL_MS)
        max_ms: int = backoff.get("maxMs", inherit_backoff_cap(initial_ms, BACKOFF_MAX_MS))
        return min(initial_ms << (self.failures - 1), max_ms)


class Cluster:
    """The background loop uses this object during a run, and the test's thread uses it between runs."""

    def __init__(self, topic: Topic, message: Json, dependencies: Json, *, resumes: bool) -> None:
        self.clock = Clock()
        self.resumes = resumes
        self.id_prefix = ""
        self.dependencies = dependencies
        # A child gets its topic's fixed result or exception, or else runs the topic's handler.
        self.answers: dict[str, Json | Exception] = {}
        self.topics = {topic.codec.name: topic}
        self.jobs: list[StoredJob] = []
        self.ready: deque[StoredJob] = deque()
        self.root = StoredJob(self, topic, message)

    def receive(self) -> StoredJob | None:
        """Skips to the time when a job is ready. Returns `None` once the job of the test has ended."""
        __tracebackhide__ = True
        while self.root.state not in ("completed", "dead"):
            self.clock.fire_due()
            if self.ready and self.ready[0].depth > REPEATS_MAX:
                raise AssertionError(
                    f"The job has {REPEATS_MAX} generations of children, and seems never to end."
                )
            if self.ready:
                return self.ready.popleft()
            if self.clock.next_in_ms is None:
                raise AssertionError("\n".join(["The job can never end.", *self._explain_waits()]))
            self.clock.skip()
        return None

    def add_child(self, parent: StoredJob, name: str, message: Json) -> None:
        step, topic = parent.steps.by_key[False, name], message["topic"]
        step["topic"] = topic
        parent.child_counts["total"] += 1

        def end(id: str, result: Json, reason: str | None) -> None:
            if reason is None and not parent.steps.admit_results(result.get("result")):
                reason = "The child's result was dropped because the job's results would exceed 64 MiB."
                parent.steps.finish(step, "failed", reason=reason, resultDropped=True)
            elif reason is None:
                parent.steps.finish(step, "completed", **result)
            else:
                step["errors"].append(reason)
                parent.steps.finish(step, "failed", reason=reason, child={"id": id})

        self._publish_child(parent, message, end)

    def add_fan_out(self, parent: StoredJob, name: str) -> None:
        step = parent.steps.by_key[False, name]
        step["topic"] = step["children"]["topic"]
        parent.child_counts["total"] += step["children"]["total"]
        parent.fan_outs[name] = StoredFanOut(parent.steps, step)

    def add_children(self, parent: StoredJob, name: str, start: int, messages: list[Json]) -> int:
        """Publishes a page of a `call_many`, and returns the number of children that it has by now."""
        fan_out = parent.fan_outs[name]
        for message in messages[len(fan_out.children) - start :]:
            self._publish_child(parent, message, partial(fan_out.end, fan_out.add()))
        return len(fan_out.children)

    def _publish_child(self, parent: StoredJob, message: Json, on_end: Callable[..., None]) -> None:
        topic = message["topic"]
        parent.children.append(message)

        def end(id: str, result: Json, reason: str | None) -> None:
            parent.child_counts["completed" if reason is None else "failed"] += 1
            on_end(id, result, reason)

        if topic in self.answers:
            answer = self.answers[topic]
            reason = describe(answer) if isinstance(answer, Exception) else None
            result = {} if isinstance(answer, Exception) else answer
            child_id = f"{self.id_prefix}2-{len(parent.children)}"
            self.clock.add(read_delay_ms(message), partial(end, child_id, result, reason))
        elif topic in self.topics:
            child = StoredJob(self, self.topics[topic], message)
            child.on_end, child.depth = end, parent.depth + 1

    def describe(self) -> Outcome:
        job = self.root
        steps = {
            key: Step(step["kind"], step["phase"], read_result(step), step["errors"])
            for key, step in job.steps.by_key.items()
        }
        for name, fan_out in job.fan_outs.items():
            if steps[False, name].phase == "completed":
                results = [read_result(each) for each in fan_out.children]
                steps[False, name] = replace(steps[False, name], result=results)
        codec = job.topic.codec
        is_completed = job.state == "completed"
        return Outcome(
            state="completed" if is_completed else "dead",
            reason=job.reason,
            error=job.error,
            failures=job.failures,
            runs=job.runs,
            elapsed=timedelta(milliseconds=self.clock.now_ms),
            steps={name: step for (is_signal, name), step in steps.items() if not is_signal},
            signals={name: step for (is_signal, name), step in steps.items() if is_signal},
            progress=job.progress,
            costs=job.costs,
            emitted=job.output.describe(),
            output_truncated=job.output.is_truncated,
            follow_ups=[to_published(each) for each in job.ack.get("publish", ())],
            children=[to_published(each) for each in job.children],
            _child_counts=job.child_counts,
            _result=read_result(job.ack, codec.result, list_task_functions(codec.name))
            if is_completed
            else None,
            _stored_result={"result": None, **select_result(job.ack)},
        )

    def _explain_waits(self) -> list[str]:
        lines: dict[str, None] = {}
        for job in (each for each in self.jobs if each.state == "waiting"):
            subject = "It" if job is self.root else f'A child in topic "{job.topic.codec.name}"'
            for step in job.steps.list_in("pending"):
                if step["kind"] == "signal":
                    fix = f'Pass signals={{"{step["name"]}": payload}}.'
                    if "queue" in step:
                        fix = f'Pass Signal("{step["queue"]}", payload, append=True), or set a timeout.'
                    if job is not self.root:
                        fix = "A child gets no signals, so pass its result in children."
                    elif step["errors"]:
                        fix = f"The last one was invalid: {step['errors'][-1]}"
                    lines[f'{subject} waits for the signal "{step["name"]}". {fix}'] = None
                elif step["topic"] not in self.topics:
                    fix = f'Pass children={{"{step["topic"]}": result_or_handler}}.'
                    lines[f'{subject} waits for a child in topic "{step["topic"]}". {fix}'] = None
        return list(lines)
