"""Leased messages, and the response format that carries them."""

import asyncio
import base64
import io
import math
from asyncio import Task
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextvars import Context, ContextVar
from dataclasses import dataclass
from time import monotonic
from typing import TYPE_CHECKING, Any, Protocol

from .._common.json import Json, parse_response, parse_value, require_parsed
from .._platform.http import Response

if TYPE_CHECKING:
    from opentelemetry.trace import Span

BYTES_CODING = "rrmq-bytes"
JSON_TYPE = "application/json"
# From this `max_crashes` on, a job can afford a first crash that may not be its own.
LENIENT_CRASHES_MIN = 3

# The jobs that were running in a frozen process when the worker command killed it.
suspect_ids: set[str] = set()


class PendingOutput(Protocol):
    """The values that a job has emitted and the cluster has not stored yet."""

    calls: int
    is_optional: bool

    def end_early(self) -> None: ...

    def restart(self, step: str) -> None: ...

    def hold(self) -> None: ...

    async def flush(self) -> None: ...


@dataclass(eq=False, slots=True)
class Delivery:
    # The messages of a batch share `fields`, and differ by `position`.
    fields: Json
    position: int | None
    content: object
    keeps_result: bool
    max_failures: int | None
    confirmed_at: float
    # When the worker requested the lease or its latest extension. The lease cannot have started earlier.
    requested_at: float
    max_crashes: int | None = None
    # The topic's backoff, unless it is the default.
    topic_backoff: Json | None = None
    # Whether the cluster counts the job's first crash even if its lease is still marked as prefetched.
    counts_unreported_crash: bool = False
    started_at: float = 0
    # A task's own timeout in seconds, and the only exceptions for which it is retried.
    timeout: float | None = None
    retry_on: tuple[type[BaseException], ...] | None = None
    # A task's own value for the worker's option of this name.
    strict_steps: bool | None = None
    # Whether a step function waits for a nested call, and since when a request has waited for the cluster.
    is_in_nested_wait: bool = False
    stalled_at: float = math.inf
    # How far `started_at` has moved, because other handlers have blocked this one.
    excused_seconds: float = 0
    is_announcing: bool = False
    is_announced: bool = False
    # Whether the lease must be extended ahead of its schedule.
    is_extension_due: bool = False
    # Whether the job has a slot but waits for its turn, and the topics whose jobs its handler has waited for.
    awaits_turn: bool = False
    awaited: frozenset[str] = frozenset()
    # Whether the lease stays marked as prefetched while the handler runs. See `Isolation`.
    is_spared: bool = False
    # The job and the exception of its attempt, if the worker has the hook `on_failed`.
    job: object = None
    error: BaseException | None = None
    # The context in which the attempt started, its span, and whether its end or its failure is in the log.
    context: Context | None = None
    span: "Span | None" = None
    is_reported: bool = False
    is_failure_reported: bool = False
    progress: bytes = b""
    # The handler sets the flag before the background loop has created the buffer.
    has_emitted: bool = False
    output: PendingOutput | None = None
    # Once the outcome is decided, anything else that the handler does is ignored.
    is_decided: bool = False
    # The outcome that the cluster has confirmed, or its reason for ending the lease.
    ended_as: str | None = None
    is_interrupted: bool = False
    # Whether only the lease's expiry has interrupted the job, and the handler has not been told yet.
    may_ack_late: bool = False
    on_interrupt: Callable[[], object] | None = None
    # From when the worker command may kill the process, unless the handler has ended.
    kill_at: float | None = None
    # The asyncio task that runs the handler.
    task: "Task[Any] | None" = None
    # The functions that an async handler is running in the default executor.
    thread_calls: set[Future[Any]] | None = None
    # Tells the job's durable steps about an interruption, a free slot or a shutdown.
    on_change: Callable[[], object] | None = None
    # Whether a new step has reset the failure count, and whether the handler was told that no retry follows.
    is_reset: bool = False
    is_last_reported: bool = False

    @property
    def jobs(self) -> Sequence["Delivery"]:
        """The jobs of this call of a handler. Only a batch has others than itself."""
        return (self,)

    @property
    def token(self) -> str:
        token: str = self.fields["token"]
        return token if self.position is None else f"{token}.{self.position}"

    @property
    def id(self) -> str:
        topic, _, sequence = self.fields["id"].rpartition("-")
        return f"{topic}-{int(sequence) + (self.position or 0)}"

    @property
    def name(self) -> str | None:
        name: str | None = (self.fields.get("attributes") or {}).get("name")
        return name

    @property
    def attempt(self) -> int:
        return int(self.fields.get("failures", 0)) + 1

    @property
    def current_attempt(self) -> int:
        return 1 if self.is_reset else self.attempt

    @property
    def is_last_attempt(self) -> bool:
        return self.max_failures is not None and self.current_attempt >= self.max_failures

    @property
    def dies_of_crash(self) -> bool:
        """Whether one more crash makes the job a dead letter."""
        if self.max_crashes is None:
            return self.is_last_attempt
        return int(self.fields.get("crashes", 0)) + 1 >= self.max_crashes

    @property
    def is_revocable(self) -> bool:
        """Whether the cluster takes the lease back when a duplicate arrives."""
        return self.fields.get("dedupUntil") == "started" and not self.is_announced

    @property
    def is_suspect(self) -> bool:
        """Whether the job may be crashing its workers."""
        if suspect_ids and self.id in suspect_ids:
            return True
        if self.fields.get("expiredLeases", 0) < 2:
            return False
        if self.counts_unreported_crash and "hasSteps" not in self.fields:
            # The first crash may be that of a job that was only prefetched. A new step resets the count.
            return int(self.fields.get("crashes", 0)) >= 2
        # If every start of a job is announced and none has failed, the job was only prefetched.
        return self.has_failed or not (self.max_crashes is not None or self.dies_of_crash)

    @property
    def is_at_risk(self) -> bool:
        """Whether the job has been through one crash, and cannot afford another."""
        return self.fields.get("expiredLeases") == 1 and self.dies_of_crash and self.has_failed

    @property
    def has_failed(self) -> bool:
        """Whether anything has counted toward the limit that a crash counts toward."""
        if self.max_crashes is None:
            return bool(self.fields.get("failures"))
        # With a limit of 1, a crash is left from a higher limit, and must not earn the job a second run.
        return self.max_crashes > 1 and bool(self.fields.get("crashes"))

    def awaits_kill(self, now: float) -> bool:
        return self.kill_at is not None and now < self.kill_at

    def decode(self) -> object:
        if isinstance(self.content, bytes) and self.fields.get("contentType", JSON_TYPE) == JSON_TYPE:
            return parse_value(self.content)
        return require_parsed(self.content)

    def interrupt(self, *, has_expired: bool = False) -> None:
        """Tells the handler to stop. With `has_expired`, its job is still acked if it does not notice."""
        is_undisturbed = self.may_ack_late or not self.is_interrupted
        self.may_ack_late = has_expired and is_undisturbed
        if not self.is_interrupted:
            self.is_interrupted = True
            if notify := self.on_interrupt:
                notify()
            self.note_change()

    def reveal_interruption(self) -> bool:
        """Returns whether the job is interrupted, to a handler that may then skip the rest of its work."""
        if is_interrupted := self.is_interrupted:
            self.may_ack_late = False
        return is_interrupted

    def cancel_task(self, task: "asyncio.Task[Any]") -> None:
        """Interrupts an async handler. Call it on the task's loop."""
        if task.cancel():
            self.may_ack_late = False

    def note_change(self) -> None:
        if notify := self.on_change:
            notify()

    def renew(self, token: str, sent_at: float) -> None:
        """Adopts the lease of a job that the worker has taken back after a suspension."""
        self.fields, self.position = {**self.fields, "id": self.id, "token": token}, None
        self.confirmed_at = self.requested_at = sent_at


current_delivery: ContextVar[Delivery | None] = ContextVar("current_delivery", default=None)


def find_predecessor(message: bytes) -> str | None:
    """Returns the ID of the calling handler's job, if a new message has the same deduplication ID."""
    delivery = current_delivery.get()
    unique = (
        {each.fields["dedupId"]: each for each in delivery.jobs if "dedupId" in each.fields}
        if delivery
        else {}
    )
    if unique and (found := unique.get(parse_response(message).get("dedupId"))):
        return found.fields.get("originalId") or found.id
    return None


def note_wait(topic: str) -> None:
    """Notes that the calling handler, if any, waits for a job in `topic`. See `Isolation`."""
    if delivery := current_delivery.get():
        for each in delivery.jobs:
            each.awaited |= {topic}


def parse_received(response: Response, sent_at: float) -> tuple[list[Delivery], Json]:
    """Returns the deliveries, and the response's JSON, which has some of the topic's settings."""
    data = io.BytesIO(response.content)
    is_binary = response.headers.get("Content-Encoding") == BYTES_CODING
    reply = parse_response(data.read(int(data.readline()) if is_binary else -1))
    deliveries: list[Delivery] = []
    now = monotonic()
    counts_unreported = reply.get("countsUnreportedCrashes", False)
    for fields in reply["messages"]:
        keeps_result = "retains" in reply or "flow" in fields or "originalId" in fields
        max_crashes = fields.get("maxCrashes", reply.get("maxCrashes"))
        max_failures = fields.get("maxFailures", reply.get("maxFailures"))
        is_lenient = counts_unreported and max_crashes is not None and max_crashes >= LENIENT_CRASHES_MIN
        shared = (keeps_result, max_failures, now, sent_at, max_crashes, reply.get("backoff"), is_lenient)
        sizes = fields.pop("bodyBytes", None)
        if isinstance(sizes, list) or "bodies" in fields:
            bodies = fields.pop("bodies") if sizes is None else map(data.read, sizes)
            deliveries += (Delivery(fields, at, body, *shared) for at, body in enumerate(bodies))
        elif sizes is not None:
            deliveries.append(Delivery(fields, None, data.read(sizes), *shared))
        else:
            body = fields["body"] if "body" in fields else base64.b64decode(fields.pop("bodyBase64"))
            deliveries.append(Delivery(fields, None, body, *shared))
    return deliveries, reply
