"""The supervisor's view of one child's jobs. It outlives the child, and works while the child is frozen."""

import asyncio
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
from .._errors import RrmqError
from .._messages.codec import encode
from .._platform.connector import create_ssl_context
from .._transport.transport import Transport, topic_path
from .protocol import BEAT_SECONDS, EXIT_SECONDS

# A child that is silent for this long has a handler that holds the GIL or blocks the event loop.
FROZEN_SECONDS = 3 * BEAT_SECONDS


def describe_client(transport: Transport) -> Json:
    """Returns what the supervisor needs to connect. Python cannot export a client certificate."""
    context, authorities = transport.options.get("ssl_context"), ""
    with suppress(NotImplementedError):
        authorities = "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(True))) if context else ""
    token, header = transport.options.get("token"), transport.worker_header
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


@dataclass(frozen=True)
class Running:
    worker: _Worker
    id: str
    token: str
    started_at: float
    label: str
    is_last_attempt: bool


class JobTracker:
    def __init__(self, limit: float) -> None:
        self._limit = limit
        self._workers: dict[int, _Worker] = {}
        # The leases by token, and the duration of those whose handler has started.
        self._held: dict[str, _Worker] = {}
        self._leases: dict[str, float] = {}
        # The leases that must stay marked as prefetched.
        self._spared: set[str] = set()
        # The handlers that occupy a slot, oldest first.
        self._running: dict[int, Running] = {}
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
                self._spared.discard(token)
            case ["spare", token] if token in self._held:
                self._spared.add(token)
            case ["start", key, worker, id, token, lease, *about]:
                self._running[key] = Running(self._workers[worker], id, token, monotonic(), *about)
                if token in self._held:
                    self._leases[token] = lease
            case ["end", key]:
                self._running.pop(key, None)

    def find_culprits(self, suspects: Collection[str]) -> list[Running]:
        """Returns the job that has exceeded the limit, or all the jobs that may have frozen the process."""
        oldest = next(iter(self._running.values()), None)
        if oldest is None or monotonic() - oldest.started_at < self._limit:
            return []
        # The oldest handler may only be waiting for the one that has frozen the process.
        return list(self._running.values()) if self._is_frozen and oldest.id not in suspects else [oldest]

    def is_fatal(self, culprit: Running) -> bool:
        """Returns whether a kill makes the job a dead letter. The job of a hook has no lease anymore."""
        return culprit.is_last_attempt and culprit.token in self._held

    def keep_leases(self) -> None:
        """Extends the leases of a frozen child. Their expiry would count against each of its jobs."""
        is_idle = self._extending is None or self._extending.done()
        if not (self._is_frozen and self._leases and is_idle):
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
        """Fails the culprit of a killed child, and releases its other jobs without counting a failure."""
        requests = []
        if culprit and self._held.pop(culprit.token, None):
            reason = f"The handler exceeded the hard timeout of {self._limit:g} s, so its process was killed."
            requests.append(culprit.worker.post("settle", nack=[{"token": culprit.token, "reason": reason}]))
        requests += (worker.post("settle", release=tokens) for worker, tokens in self._group(self._held))
        await asyncio.gather(*requests)

    @property
    def _is_frozen(self) -> bool:
        return monotonic() - self._beat_at > FROZEN_SECONDS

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
