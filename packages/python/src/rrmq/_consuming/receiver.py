"""Polls a topic for jobs, and outlasts outages."""

import asyncio
import json
from collections.abc import Callable, Mapping

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.durations import to_ms
from .._common.json import Json
from .._common.log import log
from .._errors import RrmqError
from .._handlers.settlements import Settlement
from .._messages.codec import encode, with_field
from .._messages.delivery import BYTES_CODING, Delivery, parse_received
from .._platform.http import OnInterim
from .._transport.transport import SILENCE_SECONDS, Transport, is_outage, topic_path
from .leases import Leases
from .settler import Settler, encode_list, expand_results
from .slots import Slots

# The time between the interim responses of a held request. A shorter poll would time out between them.
HOLD_SECONDS = 1


class _Unwanted(Exception):
    """Cancels a held request, because the worker no longer has room for its jobs."""


class Receiver:
    def __init__(
        self,
        transport: Transport,
        topic: str,
        slots: Slots,
        leases: Leases,
        settler: Settler,
        on_received: Callable[[list[Delivery]], None],
        wants_jobs: Callable[[], bool],
    ) -> None:
        self.is_busy = False
        # Whether the topic limits its concurrency or its rate.
        self.is_limited = False
        self._transport = transport
        self._topic = topic
        self._slots = slots
        self._leases = leases
        self._settler = settler
        self._on_received = on_received
        self._wants_jobs = wants_jobs
        # The acks in the current request, until the node has confirmed them.
        self._carried: list[Settlement] = []
        # Whether interim responses are known to arrive. Without them, a held request would delay its acks.
        self._gets_interims = False
        # Whether the last response emptied the topic with a few jobs, so that prefetching would gain nothing.
        self._is_quiet = False
        self._is_lease_reported = False
        self._is_outage_logged = False

    def count_wanted(self) -> int:
        with self._slots.lock:
            if self._is_quiet and self._slots.count_wanted(may_prefetch=False) <= 0:
                return 0
            # A prefetched message would count toward the topic's limits.
            return self._slots.count_wanted(may_prefetch=not self.is_limited)

    async def poll(self, wait: float) -> None:
        """Receives one batch. Raises only if the error is permanent."""
        self.is_busy = True
        try:
            await self._receive(wait)
            self._is_outage_logged = False
        except RrmqError as error:
            # An ack may be the cause. If the request itself is at fault, the next one fails too.
            if self._return_acks(None):
                return
            if not is_outage(error):
                raise
            if not self._is_outage_logged and error.code != "paused":
                log.warning("Cannot receive from %r, and will keep trying: %s", self._topic, error)
                self._is_outage_logged = True
            await asyncio.sleep(wait / 2)
        finally:
            self._return_acks(None)
            self.is_busy = False

    async def _receive(self, wait: float) -> None:
        await self._leases.refresh()
        with self._slots.lock:
            slots = min(max(self._slots.count_free() - len(self._slots.buffer), 0), MESSAGES_PER_CALL_MAX)
        wanted = max(self.count_wanted(), 1)
        may_hold = wait >= HOLD_SECONDS and not self.is_limited
        if may_hold and self._gets_interims:
            self._carried = self._settler.lend()
        # A long poll would delay the results of the acks, but a held request reports them at once.
        options = {"max": wanted, "waitMs": 0 if self._carried else to_ms(wait)}
        if not (self._leases.follows_topic and self._is_lease_reported):
            options["leaseMs"] = to_ms(self._leases.seconds)
        body = encode(options)
        if self._carried:
            body = with_field(body, b"settle", b'{"ack":%b}' % encode_list(self._carried))

        def on_interim(headers: Mapping[str, str]) -> bool:
            self._gets_interims, self._is_outage_logged = True, False
            if settled := headers.get("Rrmq-Settled"):
                self._return_acks(expand_results({"settled": json.loads(settled)}))
            if "Rrmq-Ping" not in headers:
                return False
            if not self._wants_jobs() or self.count_wanted() < wanted:
                raise _Unwanted
            return True

        try:
            preferences = f"return=minimal, bodies=raw, fetch=ahead, slots={slots}"
            if self._leases.timeout_preference:
                preferences += f", {self._leases.timeout_preference}"
            deliveries, reply = await self._send(body, preferences, wait, on_interim if may_hold else None)
        except _Unwanted:
            # The next request of the lane makes the node release any jobs that were on their way.
            deliveries, _ = await self._send(encode({"waitMs": 0}), "lease=none, fetch=ahead", wait, None)
            return self._on_received(deliveries)
        self._return_acks(expand_results(reply))
        self.is_limited = reply.get("limited", False)
        self._is_quiet = len(deliveries) < min(wanted, slots + 1)
        self._on_received(deliveries)
        self._is_lease_reported = "leaseMs" in reply
        if self._is_lease_reported:
            self._leases.follow_topic(reply["leaseMs"])

    async def _send(
        self, body: bytes, preferences: str, wait: float, on_interim: OnInterim | None
    ) -> tuple[list[Delivery], Json]:
        response = await self._transport.request(
            topic_path(self._topic, "receive"),
            body,
            headers={"Prefer": preferences, "Accept-Encoding": BYTES_CODING, **self._transport.worker_header},
            wait=wait,
            timeout=SILENCE_SECONDS,
            urgent=True,
            on_interim=on_interim,
        )
        return parse_received(response)

    def _return_acks(self, results: list[Json] | None) -> bool:
        """Passes the carried acks back to the settler, and returns whether there were any."""
        acks, self._carried = self._carried, []
        if acks:
            self._settler.take_back(acks, results)
        return bool(acks)
