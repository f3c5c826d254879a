"""The supervisor's view of one child's jobs. It outlives the child, and works while the child is frozen."""

import asyncio
import math
import ssl
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import Any

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.durations import to_ms
from .._common.json import Json
from .._common.log import log
from .._consuming.timeouts import TimeLimit
from .._errors import RrmqError
from .._messages.codec import encode
from .._platform.connector import create_ssl_context
from .._transport.transport import Transport, topic_path
from .protocol import BEAT_SECONDS, EXIT_SECONDS

# A child that is silent for this long has a handler that holds the GIL or blocks the event loop.
FROZEN_SECONDS = 3 * BEAT_SECONDS
HARD_TIMEOUT_NAME = "the hard timeout"


def describe_client(transport: Transport) -> Json:
    """Returns what the supervisor needs to connect. Python cannot export a client certificate."""
    context, authorities = transport.options.get("ssl_context"), ""
    with suppress(NotImplementedError):
        authorities = "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(True))) if context else ""
    token, header = transport.token, transport.worker_header
    return {"urls": transport.urls, "token": token, "authorities": authorities, "header": header}


@dataclass(frozen=True, eq=False)
class _Worker:
    topic: str
    client: Json

    async def post(self, action: str, *, is_ahead: bool = False, **body: object) -> None:
        headers = {**self.client["header"], **({"Prefer": "fetch=ahead"} if is_ahead else {})}
        context = None
        if self.client["authorities"]:
            context = create_ssl_context()
            context.load_verify_locations(cadata=self.client["authorities"])
        token = self.client["token"]
        transport = Transport(
            self.client["urls"], {"token": token, "ssl_context": context, "timeout": EXIT_SECONDS}
        )
        try:
            await transport.request(topic_path(self.topic, action), encode(body), headers=headers)
        except RrmqError as error:
            log.error(
                "The supervisor cannot %s jobs in %r, so their leases may expire: %s",
                action,
                self.topic,
                error,
            )
        finally:
            await transport.close()


@dataclass
class Running:
    id: str
    token: str
    started_at: float
    label: str
    is_last_attempt: bool
    # The limit that the supervisor enforces first, and its name in the log.
    limit: TimeLimit
    limit_name: str = HARD_TIMEOUT_NAME


@dataclass(frozen=True)
class Overdue:
    """A handler that still runs although its job has timed out or was canceled."""

    token: str
    label: str
    event: str
    kill_at: float


class JobTracker:
    def __init__(self, hard_timeout: float, kill_after: float) -> None:
        reason = f"The handler exceeded the hard timeout of {hard_timeout:g} s, so its process was killed."
        self._hard_limit = TimeLimit(hard_timeout, "nack", reason)
        self._kill_after = kill_after
        self._workers: dict[int, _Worker] = {}
        # The leases by token, and the duration of those whose handler has started.
        self._held: dict[str, _Worker] = {}
        self._leases: dict[str, float] = {}
        # The labels of the started jobs by token. A job stays here during a durable wait and until its ack.
        self._labels: dict[str, str] = {}
        # The leases that must stay marked as prefetched.
        self._spared: set[str] = set()
        # The handlers that occupy a slot, oldest first.
        self._running: dict[int, Running] = {}
        # The handlers in their grace period, oldest first.
        self._overdue: dict[int, Overdue] = {}
        # The leases of jobs that have exceeded a limit, until the cluster has counted that failure.
        self._failed: dict[str, TimeLimit] = {}
        self._beat_at = self._extended_at = monotonic()
        self._extending: asyncio.Future[Any] | None = None

    def note(self, message: list[Any]) -> None:
        match message:
            case ["worker", key, topic, client]:
                self._workers[key] = _Worker(topic, client)
            case ["beat"]:
                self._beat_at = monotonic()
            case ["hold", key, tokens]:
                self._held.update(dict.fromkeys(tokens, self._workers[key]))
            case ["drop", token]:
                self._held.pop(token, None)
                self._leases.pop(token, None)
                self._labels.pop(token, None)
                self._spared.discard(token)
                self._failed.pop(token, None)
            case ["spare", token] if token in self._held:
                self._spared.add(token)
            case ["start", key, _, id, token, lease, label, is_last]:
                self._running[key] = Running(id, token, monotonic(), label, is_last, self._hard_limit)
                if token in self._held:
                    self._leases[token] = lease
                    self._labels[token] = label
            case ["end", key]:
                self._running.pop(key, None)
            case ["limit", key, limit]:
                self._set_limit(key, TimeLimit(*limit))
            case ["overdue", key, token, label, event, limit]:
                self._overdue[key] = Overdue(token, label, event, monotonic() + self._kill_after)
                self._set_limit(key, None)
                if limit and token in self._held:
                    self._failed[token] = TimeLimit(*limit)
            case ["return", key]:
                self._overdue.pop(key, None)

    def find_overdue(self) -> Overdue | None:
        """Returns a handler whose grace period is over."""
        oldest = next(iter(self._overdue.values()), None)
        return oldest if oldest and monotonic() >= oldest.kill_at else None

    def find_culprits(self, suspects: Collection[str]) -> list[Running]:
        """Returns the job that has exceeded its limit, or all the jobs that may have frozen the process."""
        now = monotonic()
        late = (each for each in self._running.values() if now - each.started_at >= each.limit.seconds)
        if (oldest := next(late, None)) is None:
            return []
        # The oldest handler may only be waiting for the one that has frozen the process.
        if self._is_frozen and oldest.id not in suspects:
            return [oldest, *(each for each in self._running.values() if each is not oldest)]
        return [oldest]

    def is_fatal(self, culprit: Running) -> bool:
        """Returns whether a kill makes the job a dead letter. The job of a hook has no lease anymore."""
        is_final = culprit.is_last_attempt or culprit.limit.kind == "reject"
        return is_final and culprit.token in self._held

    def list_interrupted(self, culprits: Collection[Running | Overdue]) -> list[tuple[str, bool]]:
        """Returns the label of each other job that a kill has interrupted, and whether it is released."""
        handlers: list[Running | Overdue] = [*self._running.values(), *self._overdue.values()]
        labels = self._labels | {each.token: each.label for each in handlers}
        for each in culprits:
            labels.pop(each.token, None)
        return [(label, token in self._held and token not in self._failed) for token, label in labels.items()]

    def keep_leases(self) -> None:
        """Extends the leases of a frozen child. Their expiry would count against each of its jobs."""
        is_idle = self._extending is None or self._extending.done()
        if not (self._is_frozen and self._leases and is_idle and self._may_kill):
            return
        if monotonic() - self._extended_at > min(self._leases.values()) / 3:
            self._extended_at = monotonic()
            self._extending = asyncio.gather(
                *(
                    worker.post(
                        "extend", is_ahead=ahead, tokens=tokens, leaseMs=to_ms(self._leases[tokens[-1]])
                    )
                    for ahead in (False, True)
                    for worker, tokens in self._group(
                        [t for t in self._leases if (t in self._spared) == ahead]
                    )
                )
            )

    async def settle(self, culprit: Running | None) -> None:
        """Fails a killed child's jobs that have exceeded a limit, and releases the others without a failure.

        The child may have sent the same failure already, but the cluster counts only one for each lease.
        """
        if culprit:
            self._failed.setdefault(culprit.token, culprit.limit)
        requests = []
        for token, limit in self._failed.items():
            if worker := self._held.pop(token, None):
                body: Json = {limit.kind: [{"token": token, "reason": limit.reason}]}
                requests.append(worker.post("settle", **body))
        requests += (worker.post("settle", release=tokens) for worker, tokens in self._group(self._held))
        await asyncio.gather(*requests)

    @property
    def _is_frozen(self) -> bool:
        return monotonic() - self._beat_at > FROZEN_SECONDS

    @property
    def _may_kill(self) -> bool:
        """Whether a limit will end a freeze. Otherwise, only expiring leases get the jobs out of it."""
        limits = [self._hard_limit, *(each.limit for each in self._running.values())]
        return bool(self._overdue) or any(each.seconds < math.inf for each in limits)

    def _set_limit(self, key: int, timeout: TimeLimit | None) -> None:
        """Enforces a job's own timeout if its handler holds the GIL, so that the child cannot report it."""
        if not (job := self._running.get(key)):
            return
        job.limit, job.limit_name = self._hard_limit, HARD_TIMEOUT_NAME
        if timeout and key not in self._overdue:
            seconds = timeout.seconds + FROZEN_SECONDS + self._kill_after
            if seconds < job.limit.seconds:
                job.limit, job.limit_name = timeout._replace(seconds=seconds), "the job timeout"

    def _group(self, tokens: Collection[str]) -> list[tuple[_Worker, list[str]]]:
        """Splits tokens into requests."""
        groups: dict[_Worker, list[str]] = {}
        for token in tokens:
            groups.setdefault(self._held[token], []).append(token)
        return [
            (worker, group[at : at + MESSAGES_PER_CALL_MAX])
            for worker, group in groups.items()
            for at in range(0, len(group), MESSAGES_PER_CALL_MAX)
        ]
