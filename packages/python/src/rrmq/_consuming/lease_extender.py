"""Extends the leases of started jobs, and finds the leases that have ended."""

import asyncio
import math
from collections.abc import Callable, Sequence
from time import monotonic
from typing import Any

from .._common.contract import LEASE_MS_MIN, MESSAGES_PER_CALL_MAX
from .._common.durations import to_ms
from .._common.log import log
from .._errors import RrmqError
from .._messages.codec import encode
from .._messages.delivery import Delivery
from .._transport.transport import SILENCE_SECONDS, Transport, topic_path
from .observer import Observer
from .settler import expand_results
from .slots import Slots

# The age at which a job's lease is first checked. Later checks follow at the first tick after a pause.
CHECK_SECONDS = 0.3
CHECK_PAUSE_SECONDS = 0.25
# The pause after a proxy has refused a lease check.
REFUSED_PAUSE_SECONDS = 60
# Responses lack the topic's lease if a proxy removes the `Prefer` header.
SETTINGS_REFRESH_SECONDS = 30
# Without checks, only an extension detects a cancellation, so even a long lease is extended this often.
EXTEND_SECONDS_MAX = 5


class LeaseExtender:
    def __init__(
        self,
        transport: Transport,
        topic: str,
        seconds: float,
        slots: Slots,
        on_lost: Callable[[Delivery, str], None],
        observer: Observer[Any],
    ) -> None:
        """If `seconds` is infinite, leases have the duration that the topic sets."""
        if seconds < LEASE_MS_MIN / 1000:
            raise ValueError("lease must be at least 1 second.")
        self.seconds = seconds
        self.follows_topic = seconds == math.inf
        # The jobs that have started or wait for their batch, until the cluster has confirmed their outcome.
        # The lock of the slots guards them.
        self.held: set[Delivery] = set()
        # The jobs that are being suspended. Their leases are still extended, because the cluster may refuse.
        self.suspending: set[Delivery] = set()
        # The latest jobs that had to be announced. The next start waits for their outcomes.
        self.announced: list[Delivery] = []
        self._transport = transport
        self._topic = topic
        self._slots = slots
        self._on_lost = on_lost
        self._observer = observer
        self._known_at = -math.inf
        self._extensions: set[asyncio.Task[bool]] = set()
        # Tells the leader how long a job may run, so that it does not report the job as stuck.
        self.timeout_preference: str = ""
        self._longest_timeout = 0.0

    def note_job_timeout(self, seconds: float) -> None:
        # The leader knows one limit for each worker, so it gets the longest one.
        self._longest_timeout = max(self._longest_timeout, seconds)
        limit = min(self._longest_timeout, self._observer.hard_timeout)
        self.timeout_preference = "" if limit == math.inf else f"job-timeout={math.ceil(limit * 1000)}"

    def needs_announcement(self, delivery: Delivery) -> bool:
        must_wait = bool(self.announced) and delivery.max_crashes is not None
        return must_wait or self._needs_own_announcement(delivery)

    def _needs_own_announcement(self, delivery: Delivery) -> bool:
        """Returns whether a crash must be counted, or the lease may have ended in the buffer."""
        is_stale = delivery.started_at - delivery.confirmed_at > self.seconds / 2
        is_unsure = delivery.stage == "queued" or delivery.is_extension_due or is_stale
        return is_unsure or "reportStart" in delivery.fields

    async def announce(self, deliveries: Sequence[Delivery], *, has_waited: bool) -> None:
        if has_waited and self._extensions:
            # An extension that is in flight would mark the job as prefetched again.
            await asyncio.wait(self._extensions)
        starting = [each for each in deliveries if not (has_waited and each.interruption)]
        for each in starting:
            each.stage = "announcing"
        has_failed = starting and not await self.extend(starting, self._transport.timeout)
        self.announced = [each for each in starting if self._needs_own_announcement(each)]
        for each in starting:
            if has_failed:
                each.interrupt()
            each.started_at = monotonic()
            each.stage = "announced"

    async def refresh(self) -> None:
        """Fetches the topic's lease duration, unless a response has reported it recently."""
        if self.follows_topic and monotonic() - self._known_at > SETTINGS_REFRESH_SECONDS:
            topic = await self._transport.request(
                topic_path(self._topic), timeout=SILENCE_SECONDS, urgent=True
            )
            self.follow_topic(topic.json()["settings"]["leaseMs"])

    def follow_topic(self, lease_ms: int) -> None:
        """Adopts the topic's current lease duration, unless the worker has its own."""
        self._known_at = monotonic()
        lease = max(lease_ms, LEASE_MS_MIN) / 1000
        if self.follows_topic and lease != self.seconds:
            self.seconds = lease
            with self._slots.lock:
                for each in (*self.held, *self._slots.prefetched):
                    each.is_extension_due = True

    async def check_all(self, ticked: asyncio.Event) -> None:
        """Asks the leader whether running jobs are still leased, so that a cancellation arrives promptly."""
        while True:
            await asyncio.sleep(CHECK_PAUSE_SECONDS)
            await ticked.wait()
            cutoff = monotonic() - CHECK_SECONDS
            with self._slots.lock:
                calls = (each for each in self._slots.running if each.started_at <= cutoff)
                due = [each for call in calls for each in call.deliveries if not each.is_decided]
            try:
                for start in range(0, len(due), MESSAGES_PER_CALL_MAX):
                    await self._check(
                        {each.token: each for each in due[start : start + MESSAGES_PER_CALL_MAX]}
                    )
            except RrmqError as error:
                if error.code == "unknown-topic":
                    for each in due:
                        self._on_lost(each, error.code)
                elif not error.retryable:
                    await asyncio.sleep(REFUSED_PAUSE_SECONDS)

    async def _check(self, by_token: dict[str, Delivery]) -> None:
        path = topic_path(self._topic, "leases", "check")
        prefer = {"Prefer": self.timeout_preference} if self.timeout_preference else {}
        headers = {**self._transport.worker_header, **prefer}
        body = encode({"tokens": list(by_token)})
        reply = (await self._transport.request(path, body, headers=headers, urgent=True)).json()
        self.follow_topic(reply["leaseMs"])
        # A new leader's state can be out of date, so only a failed extension stops a handler.
        for token in reply["ended"]:
            by_token[token].is_extension_due = True

    async def extend_all(self, ticked: asyncio.Event) -> None:
        """Extends leases on schedule, even while earlier requests are waiting for a stalled disk.

        An extension counts from the time at which the leader gets it, so it saves the lease before the
        response arrives.
        """
        try:
            while True:
                await ticked.wait()
                interval = min(self.seconds / 3, EXTEND_SECONDS_MAX)
                if requests := self._start_extensions(interval):
                    for each in (await asyncio.wait(requests, timeout=interval))[0]:
                        each.result()
        finally:
            for each in self._extensions:
                each.cancel()

    def _start_extensions(self, interval: float) -> list[asyncio.Task[bool]]:
        cutoff = monotonic() - interval
        with self._slots.lock:
            leased = self.held | self.suspending
            due = [each for each in leased if each.confirmed_at <= cutoff or each.is_extension_due]
        requests = []
        for is_ahead in (False, True):
            group = [each for each in due if (each.stage == "queued" or each.is_spared) == is_ahead]
            for start in range(0, len(group), MESSAGES_PER_CALL_MAX):
                batch = group[start : start + MESSAGES_PER_CALL_MAX]
                requests.append(asyncio.create_task(self.extend(batch, max(interval, 1), is_ahead=is_ahead)))
                requests[-1].add_done_callback(self._extensions.discard)
        self._extensions.update(requests)
        return requests

    async def extend(self, deliveries: list[Delivery], timeout: float, *, is_ahead: bool = False) -> bool:
        sent_at, lease = monotonic(), self.seconds
        is_ahead = is_ahead or all(each.is_spared for each in deliveries)
        tokens = [each.token for each in deliveries]
        body = encode({"tokens": tokens, "leaseMs": to_ms(lease)})
        try:
            response = await self._transport.request(
                topic_path(self._topic, "extend"),
                body,
                headers={**self._transport.worker_header, **({"Prefer": "fetch=ahead"} if is_ahead else {})},
                timeout=timeout,
                urgent=True,
            )
        except RrmqError:
            for each in deliveries:
                # Another worker may have the job by now.
                extended_at = max(each.confirmed_at, self._observer.get_kept_at())
                if each in self.held and monotonic() - extended_at > self.seconds:
                    # A job that its batch handler has already failed must not be acked late.
                    each.interrupt(has_expired=not each.is_decided)
            return False
        for each, token, result in zip(deliveries, tokens, expand_results(response.json()), strict=True):
            if each not in self.held or each.token != token:
                # The job has been suspended in the meantime.
                continue
            each.is_extension_due = lease != self.seconds or (each.is_spared and not is_ahead)
            if result["ok"]:
                each.confirmed_at = max(each.confirmed_at, sent_at)
                each.requested_at = max(each.requested_at, sent_at)
                if result.get("paused") and each.stage in ("queued", "announcing"):
                    # The job has not started, so the worker releases it.
                    each.interrupt()
            elif not each.is_decided:
                if result["code"] == "lease-lost" and not each.is_revocable:
                    log.warning("Job %s in %r lost its lease and may run again.", each.id, self._topic)
                self._on_lost(each, result["code"])
        return True
