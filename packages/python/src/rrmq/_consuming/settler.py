"""Reports the outcomes, the progress and the costs of jobs in batches."""

import asyncio
from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import Any, get_args

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.json import Json
from .._common.log import log
from .._errors import RrmqError
from .._handlers.failures import Outdated
from .._handlers.settlements import LOST_CODES, REPORT_KINDS, Kind, Settlement, fail_attempt, postpone
from .._messages.codec import BATCH_BYTES_MAX, encode, to_array
from .._messages.delivery import Delivery
from .._publishing.dead_duplicates import SKIP_PREFERENCE, describe_skipped
from .._transport.transport import BLOCKED_CODES, Transport, is_outage, topic_path

# A crash repeats the work of unsettled jobs, so the worker stops receiving at these counts.
UNSENT_MAX = 2000
BLOCKED_MAX = 100
# Even with the maximum number of subscribers, this many small follow-ups stay within the fan-out limit.
FOLLOW_UPS_MAX = 100
# A receive request carries only a few small acks. More of them are worth a request of their own.
CARRIED_MAX = 16
CARRIED_ITEM_BYTES_MAX = 2048


def expand_results(reply: Json) -> list[Json]:
    return [each for each in reply["settled"] for _ in range(each.get("count", 1))]


def encode_list(settlements: list[Settlement]) -> bytes:
    """Encodes settlements of one kind, and merges neighbors from one batch into a range token."""
    items: list[bytes] = []
    batch, first, last = None, 0, 0
    for each in settlements:
        fields, position = each.delivery.fields, each.delivery.position
        if not each.item and fields is batch and position == last + 1:
            last += 1
            items[-1] = f'"{fields["token"]}.{first}-{last}"'.encode()
        else:
            items.append(each.item or encode(each.delivery.token))
            batch = None if each.item else fields
            first = last = position or 0
    return to_array(items)


class Settler:
    """Sends one request at a time, so batches grow with the load. Any thread may append to `unsent`."""

    def __init__(
        self,
        transport: Transport,
        topic: str,
        on_settled: Callable[[Delivery], None],
        start_hook: Callable[[Any, object], None],
        on_round_trip: Callable[[float], None],
    ) -> None:
        self.unsent: deque[Settlement] = deque()
        self.wake = asyncio.Event()
        # The jobs whose release must take effect before the next receive request.
        self.releasing: set[Delivery] = set()
        # Returns the headers that report the slots that have become free.
        self.report_slots: Callable[[], dict[str, str]] = dict
        # Wakes the starts that wait for an ack, once that ack is blocked.
        self.on_blocked: Callable[[], None] = lambda: None
        self._transport = transport
        self._topic = topic
        self._on_settled = on_settled
        self._start_hook = start_hook
        self._on_round_trip = on_round_trip
        self._sending: list[Settlement] = []
        # The number of acks that receive requests are carrying.
        self._lent = 0
        # Whether a receive request has failed with acks that have not been sent by themselves since.
        self._has_returned = False
        # The time of each blocked ack's next attempt, or `None` while an attempt is under way.
        self._blocked: dict[Settlement, float | None] = {}
        self._is_closing = False
        self._releases_blocked = True

    @property
    def is_full(self) -> bool:
        return len(self.unsent) >= UNSENT_MAX or len(self._blocked) >= BLOCKED_MAX

    @property
    def is_busy(self) -> bool:
        return bool(self._sending or self._lent or self.unsent)

    def close(self, *, releases_blocked: bool = True) -> None:
        """Makes `run` return after it has tried each settlement one last time."""
        self._is_closing, self._releases_blocked = True, releases_blocked
        self.wake.set()

    async def run(self) -> None:
        while True:
            self.wake.clear()
            for each, due in list(self._blocked.items()):
                if due is not None and (self._is_closing or due <= monotonic()):
                    self.unsent.append(each)
                    self._blocked[each] = None
            if self._lent:
                await self.wake.wait()
            elif self.unsent:
                self._has_returned = False
                self._sending = self._take_batch()
                await self._send(self._sending)
                self._sending = []
            elif self._is_closing:
                return
            else:
                await self.wake.wait()

    def count_lendable(self, *, may_overlap: bool) -> int:
        """Returns how many acks a receive request can carry. `may_overlap` lets them overtake others."""
        must_wait = (self._sending or self._lent) and not may_overlap
        if must_wait or self._has_returned or len(self.unsent) > CARRIED_MAX:
            return 0
        acks = self.unsent.copy()
        is_heavy = any(
            each.kind != "ack" or each.targets or len(each.item) > CARRIED_ITEM_BYTES_MAX for each in acks
        )
        # A job's reports must arrive before its ack.
        return 0 if is_heavy or any(each.kind in REPORT_KINDS for each in self._sending) else len(acks)

    def lend(self, *, may_overlap: bool) -> list[Settlement]:
        """Returns the acks that a receive request can carry. The caller must pass them to `take_back`."""
        count = self.count_lendable(may_overlap=may_overlap)
        self._lent += count
        return [self.unsent.popleft() for _ in range(count)]

    def take_back(self, acks: list[Settlement], results: list[Json] | None) -> None:
        """Handles the results of lent acks. Without results, the acks are sent again by themselves."""
        self._lent -= len(acks)
        if results is None:
            self._has_returned = True
            self.unsent.extendleft(reversed(acks))
        else:
            for each, result in zip(acks, results, strict=True):
                self._handle_result(each, result)
        self.wake.set()

    def _take_batch(self) -> list[Settlement]:
        batch: list[Settlement] = []
        size = follow_ups = 0
        while self.unsent and len(batch) < MESSAGES_PER_CALL_MAX:
            size += len(self.unsent[0].item)
            follow_ups += len(self.unsent[0].targets)
            if batch and (size > BATCH_BYTES_MAX or follow_ups > FOLLOW_UPS_MAX):
                break
            batch.append(self.unsent.popleft())
        return batch

    async def _send(self, batch: list[Settlement]) -> None:
        groups = {kind: [each for each in batch if each.kind == kind] for kind in get_args(Kind)}
        lists = [b'"%b":%b' % (kind.encode(), encode_list(group)) for kind, group in groups.items() if group]
        headers = {**self._transport.worker_header, **self.report_slots()}
        if any(each.targets for each in batch):
            headers["Prefer"] = ", ".join(filter(None, [headers.get("Prefer"), SKIP_PREFERENCE]))
        sent_at = monotonic()
        try:
            response = await self._transport.request(
                topic_path(self._topic, "settle"),
                b"{%b}" % b",".join(lists),
                headers=headers,
                urgent=True,
            )
        except RrmqError as error:
            # A disk that is only low on space refuses follow-ups, which must not hold up other settlements.
            is_temporary = error.retryable if any(each.targets for each in batch) else is_outage(error)
            if is_temporary and not self._is_closing:
                self.unsent.extendleft(reversed(batch))
                await asyncio.sleep(0.1)
            elif is_temporary or error.code in ("unknown-topic", "unauthorized", "closed"):
                log.warning("Could not settle %d jobs in %r: %s", len(batch), self._topic, error)
                for each in batch:
                    self._forget(each)
            elif len(batch) == 1:
                self._handle_refusal(batch[0], error.code, str(error))
            else:
                # One invalid or forbidden follow-up fails the whole request, so isolate it.
                await self._send(batch[: len(batch) // 2])
                await self._send(batch[len(batch) // 2 :])
            return
        self._on_round_trip(monotonic() - sent_at)
        ordered = (each for group in groups.values() for each in group)
        for each, result in zip(ordered, expand_results(response.json()), strict=True):
            if result.get("code") == "too-many-copies" and len(batch) > 1:
                # The acks of a request share the limit, so an ack is at fault only if it exceeds that alone.
                await self._send([each])
            else:
                self._handle_result(each, result)

    def _handle_result(self, settlement: Settlement, result: Json) -> None:
        if not result["ok"]:
            detail = result["code"]
            if job_id := result.get("deadLetter"):
                detail = f"The dead letter {job_id} has the same deduplication ID. Redrive or delete it."
            return self._handle_refusal(settlement, result["code"], detail)
        if skipped := result.get("skipped"):
            text = describe_skipped("follow-up message", [each["deadLetter"] for each in skipped])
            log.warning(
                "The ack of job %s in %r is incomplete. %s", settlement.delivery.id, self._topic, text
            )
        if arguments := settlement.completion or settlement.find_failure():
            self._start_hook(*arguments)
        if settlement.kind not in REPORT_KINDS:
            settlement.delivery.ended_as = settlement.kind
        self._forget(settlement)

    def _forget(self, settlement: Settlement) -> None:
        self._blocked.pop(settlement, None)
        if settlement.kind not in REPORT_KINDS:
            # The job and the exception's traceback both refer back to the delivery.
            settlement.delivery.job = settlement.delivery.error = None
            self.releasing.discard(settlement.delivery)
            self._on_settled(settlement.delivery)

    def _handle_refusal(self, settlement: Settlement, code: str, detail: str) -> None:
        delivery = settlement.delivery
        if settlement.kind in REPORT_KINDS and code in LOST_CODES:
            # A suspension may have overtaken the report, so an extension decides whether the job is lost.
            delivery.is_extension_due = True
            return
        if settlement.kind == "costs":
            return log.warning(
                "The cost of job %s in %r was not stored: %s", delivery.id, self._topic, detail
            )
        reason = f"The cluster refused the {settlement.kind}: {detail}"
        if settlement.targets:
            reason = f"The follow-ups to {sorted(set(settlement.targets))} were not published: {detail}"
        if code == "member-outdated" and settlement.kind in ("ack", "nack", "reject"):
            self._blocked.pop(settlement, None)
            return self.unsent.append(postpone(delivery, self._topic, Outdated(reason)))
        if code == "body-too-large" and settlement.drop_result:
            # A proxy or the follow-ups leave no room for the result, and a retry would repeat finished work.
            self._blocked.pop(settlement, None)
            return self.unsent.append(settlement.drop_result(ValueError(detail)))
        is_blocked = code in BLOCKED_CODES or code == "disk-full"
        is_expected = code == "cancelled" or (code in LOST_CODES and delivery.is_revocable)
        is_failure = settlement.kind == "ack" and not (is_blocked or code in LOST_CODES)
        if not ((is_blocked and settlement.pause) or is_expected or is_failure or delivery.interruption):
            log.warning("Job %s in %r: %s", delivery.id, self._topic, reason)
        self._blocked.pop(settlement, None)
        if code in LOST_CODES or settlement.kind != "ack":
            delivery.ended_as = code
            self._forget(settlement)
            if code in LOST_CODES:
                delivery.interrupt()
        elif is_failure:
            # A dead letter fails an ack if a proxy removes `Prefer`. A retry would only meet it again.
            is_final = code == "duplicate-of-dead-letter"
            self.unsent.append(fail_attempt(delivery, self._topic, RuntimeError(reason), is_final=is_final))
        elif self._is_closing:
            if self._releases_blocked:
                self.unsent.append(Settlement(delivery, "release"))
        else:
            # The job keeps its lease, because running the handler again would repeat its side effects.
            delivery.is_outcome_delayed = True
            self.on_blocked()
            settlement.pause = min(settlement.pause * 2 or 0.05, 2)
            self._blocked[settlement] = monotonic() + settlement.pause
