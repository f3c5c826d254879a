"""The requests with which the supervisor extends and ends the leases of a child."""

import asyncio
import ssl
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import cast
from urllib.parse import unquote

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.durations import to_ms
from .._common.json import Json, parse_response
from .._common.log import log
from .._consuming.settler import Settler
from .._errors import RrmqError
from .._handlers.settlements import Kind, Settlement
from .._messages.codec import encode
from .._messages.delivery import Delivery
from .._platform.connector import create_ssl_context
from .._transport.transport import Transport, topic_path
from .protocol import EXIT_SECONDS
from .roster import SPARED, Entry


def describe_client(transport: Transport) -> Json:
    """Returns what the supervisor needs to connect. Python cannot export a client certificate."""
    context, authorities = transport.options.get("ssl_context"), ""
    with suppress(NotImplementedError):
        authorities = "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(True))) if context else ""
    name = unquote(transport.worker_header["RRMQ-Worker"])
    return {"urls": transport.urls, "token": transport.token, "authorities": authorities, "name": name}


@dataclass(frozen=True, eq=False)
class WorkerClient:
    """Sends requests in the name of one of the child's workers."""

    topic: str
    client: Json

    async def post(self, action: str, *, is_ahead: bool = False, **body: object) -> bool:
        """Returns whether the cluster has responded."""
        transport = self.connect(EXIT_SECONDS)
        headers = {**transport.worker_header, **({"Prefer": "fetch=ahead"} if is_ahead else {})}
        try:
            await transport.request(topic_path(self.topic, action), encode(body), headers=headers)
        except RrmqError as error:
            text = "The supervisor cannot %s jobs in %r, so their leases may expire: %s"
            log.error(text, action, self.topic, error)
            return False
        finally:
            await transport.close()
        return True

    async def send_outcomes(self, jobs: list[Entry], seconds: float) -> list[Entry]:
        """Settles finished jobs as the child would have, and returns those whose leases have ended.

        The cluster counts a repeated settlement once.
        """
        settlements = {job: _to_settlement(job) for job in jobs}
        transport = self.connect(seconds)
        settler = Settler(transport, self.topic, _ignore, _ignore, _ignore)
        settler.unsent.extend(settlements.values())
        # A release would repeat a job without counting the crash, even with `max_crashes=1`.
        settler.close(releases_blocked=False)
        try:
            await asyncio.wait_for(settler.run(), seconds)
        except asyncio.TimeoutError:
            log.error("The supervisor cannot settle finished jobs in %r, so they may run again.", self.topic)
        finally:
            await transport.close()
        return [job for job, each in settlements.items() if each.delivery.ended_as]

    def connect(self, timeout: float) -> Transport:
        context = None
        if self.client["authorities"]:
            context = create_ssl_context()
            context.load_verify_locations(cadata=self.client["authorities"])
        token, name = self.client["token"], self.client["name"]
        return Transport(
            self.client["urls"],
            {"token": token, "ssl_context": context, "timeout": timeout, "worker_name": name},
        )


def _ignore(*_: object) -> None: ...


def _to_settlement(job: Entry) -> Settlement:
    kind, _, item = job.outcome.partition(b" ")
    follow_ups = parse_response(item).get("publish", ()) if item else ()
    delivery = Delivery({"id": job.id, "token": job.token}, None, None, False, None, 0, 0)
    return Settlement(delivery, cast(Kind, kind.decode()), item, tuple(each["topic"] for each in follow_ups))


def _split(jobs: Iterable[Entry]) -> Iterator[list[Entry]]:
    """Splits jobs into requests."""
    groups: dict[object, list[Entry]] = {}
    for job in jobs:
        groups.setdefault((job.worker, job.lease, job.has(SPARED)), []).append(job)
    for group in groups.values():
        for start in range(0, len(group), MESSAGES_PER_CALL_MAX):
            yield group[start : start + MESSAGES_PER_CALL_MAX]


async def extend_leases(workers: Mapping[int, WorkerClient], jobs: Iterable[Entry]) -> bool:
    """Returns whether the cluster has responded to every request."""
    requests = []
    for batch in _split(jobs):
        first, tokens = batch[0], [each.token for each in batch]
        body: Json = {"tokens": tokens, "leaseMs": to_ms(first.lease)}
        requests.append(workers[first.worker].post("extend", is_ahead=first.has(SPARED), **body))
    return all(await asyncio.gather(*requests))


async def settle_leases(
    workers: Mapping[int, WorkerClient], failures: Mapping[Entry, tuple[Kind, str]], released: Iterable[Entry]
) -> None:
    """Fails and releases jobs. If the child has sent the same failure, the cluster counts only one."""
    requests = []
    for batch in _split(failures):
        body: Json = {}
        for job in batch:
            kind, reason = failures[job]
            body.setdefault(kind, []).append({"token": job.token, "reason": reason})
        requests.append(workers[batch[0].worker].post("settle", **body))
    for batch in _split(released):
        requests.append(workers[batch[0].worker].post("settle", release=[each.token for each in batch]))
    await asyncio.gather(*requests)
