"""Polls a topic for jobs, and outlasts outages."""

import asyncio
from collections.abc import Callable

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.durations import to_ms
from .._common.log import log
from .._errors import RrmqError
from .._messages.codec import encode
from .._messages.delivery import BYTES_CODING, Delivery, parse_received
from .._transport.transport import SILENCE_SECONDS, Transport, is_outage, topic_path
from .leases import Leases
from .slots import Slots


class Receiver:
    def __init__(
        self,
        transport: Transport,
        topic: str,
        slots: Slots,
        leases: Leases,
        on_received: Callable[[list[Delivery]], None],
    ) -> None:
        self.is_busy = False
        # Whether the topic limits its concurrency or its rate.
        self.is_limited = False
        self._transport = transport
        self._topic = topic
        self._slots = slots
        self._leases = leases
        self._on_received = on_received
        self._is_lease_reported = False
        self._is_outage_logged = False

    def count_wanted(self) -> int:
        with self._slots.lock:
            # A prefetched message would count toward the topic's limits.
            return self._slots.count_wanted(may_prefetch=not self.is_limited)

    async def poll(self, wait: float) -> None:
        """Receives one batch. Raises only if the error is permanent."""
        self.is_busy = True
        try:
            await self._receive(wait)
            self._is_outage_logged = False
        except RrmqError as error:
            if not is_outage(error):
                raise
            if not self._is_outage_logged and error.code != "paused":
                log.warning("Cannot receive from %r, and will keep trying: %s", self._topic, error)
                self._is_outage_logged = True
            await asyncio.sleep(wait / 2)
        finally:
            self.is_busy = False

    async def _receive(self, wait: float) -> None:
        await self._leases.refresh()
        with self._slots.lock:
            slots = min(max(self._slots.count_free() - len(self._slots.buffer), 0), MESSAGES_PER_CALL_MAX)
        body = {"max": max(self.count_wanted(), 1), "waitMs": to_ms(wait)}
        if not (self._leases.follows_topic and self._is_lease_reported):
            body["leaseMs"] = to_ms(self._leases.seconds)
        headers = {
            "Prefer": f"return=minimal, bodies=raw, fetch=ahead, slots={slots}",
            "Accept-Encoding": BYTES_CODING,
            **self._transport.worker_header,
        }
        response = await self._transport.request(
            topic_path(self._topic, "receive"),
            encode(body),
            headers=headers,
            wait=wait,
            timeout=SILENCE_SECONDS,
            urgent=True,
        )
        deliveries, reply = parse_received(response)
        self.is_limited = reply.get("limited", False)
        self._on_received(deliveries)
        self._is_lease_reported = "leaseMs" in reply
        if self._is_lease_reported:
            self._leases.follow_topic(reply["leaseMs"])
