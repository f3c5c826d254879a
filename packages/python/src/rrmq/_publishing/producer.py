"""Publishes messages, waits for results and sends signals."""

import math
from functools import partial
from time import monotonic
from typing import Any, Generic
from weakref import WeakSet

from .._common.contract import MESSAGES_PER_CALL_MAX
from .._common.durations import Duration, to_ms
from .._common.json import Json, parse_response
from .._common.log import log
from .._common.receipt import Receipt
from .._common.tracing import sending
from .._errors import JobFailed, RrmqError
from .._messages.codec import Body, Result, TopicCodec, count_fitting, to_array
from .._messages.delivery import note_wait
from .._messages.result_reader import list_task_functions, read_result
from .._messages.stored import describe_death
from .._messages.waits import waits
from .._platform.network import LimitReached
from .._transport.transport import POLL_SECONDS, Transport, topic_path
from .dead_duplicates import SKIP_PREFERENCE, describe_skipped
from .local_jobs import find_local_job, refuse_local_job

# A request's timeouts double with each retry, so a wait starts over often to notice the end of an outage.
ROUND_SECONDS = 3
RETRY_SECONDS = 0.1
# A wait with a shorter timeout still gets this long to learn that its job has already finished.
RESPONSE_SECONDS = 1
FINAL_STATES = ("completed", "dead")

# The clients that have warned about a dropped result. A handler that returns a logger does so for every job.
_warned_clients: WeakSet[Transport] = WeakSet()


class BaseTopic(Generic[Body, Result]):
    """The logic that `Topic` and `AsyncTopic` share."""

    def __init__(self, transport: Transport, sender: Transport, codec: TopicCodec) -> None:
        self.name = codec.name
        # Workers use `_transport` on the background loop. The methods below use `_sender`, which may block.
        self._transport = transport
        self._sender = sender
        self._codec = codec

    async def _publish(
        self,
        messages: list[bytes],
        replies: list[Json] | None = None,
        predecessor: str | None = None,
        *,
        skips_dead: bool = False,
    ) -> list[Receipt]:
        """Publishes messages, and adds the cluster's full reply for each to `replies`.

        The job with the ID `predecessor` does not make them duplicates. The duplicate of a dead letter fails
        its request, unless `skips_dead` is set.
        """
        path = topic_path(self.name, "messages") + (f"?predecessor={predecessor}" if predecessor else "")
        with sending(self.name, messages) as traced:
            headers = {"Prefer": SKIP_PREFERENCE} if skips_dead else {}
            return await self._send_batches(path, traced, [] if replies is None else replies, headers)

    async def _publish_many(self, messages: list[bytes]) -> list[Receipt]:
        """Publishes all messages except the duplicates of dead letters, which it logs."""
        replies: list[Json] = []
        try:
            return await self._publish(messages, replies, skips_dead=True)
        finally:
            if dead_letters := [each["deadLetter"] for each in replies if "deadLetter" in each]:
                text = describe_skipped("message", dead_letters)
                log.warning("A batch for topic %r is incomplete. %s", self.name, text)

    async def _send_batches(
        self, path: str, messages: list[bytes], replies: list[Json], headers: dict[str, str]
    ) -> list[Receipt]:
        receipts: list[Receipt] = []
        count_max = MESSAGES_PER_CALL_MAX
        while batch := messages[len(receipts) : len(receipts) + count_max]:
            count = count_fitting(batch, count_max)
            body = b'{"messages":%b}' % to_array(batch[:count])
            try:
                response = await self._sender.request(path, body, headers=headers)
            except RrmqError as error:
                if (
                    error.code in ("too-many-copies", "body-too-large")
                    and error.outcome == "none"
                    and count > 1
                ):
                    count_max = count // 2
                    continue
                error.published = receipts
                raise
            for each in response.json()["messages"]:
                receipts.append(
                    Receipt(
                        each["id"], each["duplicate"], each.get("replaced", False), each.get("deadLetter")
                    )
                )
                replies.append(each)
        return receipts

    async def _publish_and_wait(self, message: bytes, timeout: Duration | None) -> Json:
        to_ms(timeout or 0)  # An invalid timeout must fail before the message is published.
        if not (await self._sender.get(topic_path(self.name)))["settings"].get("retention"):
            text = f'Topic "{self.name}" has no retention, so it keeps no results. Nothing was published.'
            raise RrmqError(text, "no-retention")
        [receipt] = await self._publish([message])
        try:
            return await self._wait_for(receipt.id, timeout)
        except RrmqError as error:
            error.outcome = "unknown"
            raise

    async def _wait_for(self, id: str, timeout: Duration | None) -> Json:
        if local := find_local_job(self.name, id):
            return local.read_result()
        note_wait(self.name)
        try:
            if timeout is None:
                with waits.waiting_for(self.name, id):
                    return await self._poll(id, math.inf, self._sender)
            if seconds := to_ms(timeout) / 1000:
                poll = partial(self._poll, id, monotonic() + seconds)
                with waits.waiting_for(self.name, id):
                    return await self._sender.limit(max(seconds, RESPONSE_SECONDS), poll)
            # This is an ordinary read, so an outage is not mistaken for an unfinished job.
            message = await self._sender.get(self._to_wait_path(id, 0))
            if message["state"] not in FINAL_STATES:
                raise LimitReached
            return self._read_outcome(id, message)
        except LimitReached:
            waits.note_read(self.name, id, is_finished=False)
            text = f'Job {id} in topic "{self.name}" did not finish in time. It was not cancelled.'
            failure = RrmqError(text, "timeout", retryable=True)
        except RrmqError as error:
            failure = error
        failure.message_id = id
        raise failure

    async def _poll(self, id: str, deadline: float, sender: Transport) -> Json:
        pinned = id
        while True:
            path = self._to_wait_path(pinned, min(POLL_SECONDS, deadline - monotonic()))
            try:
                response = await sender.request(path, wait=POLL_SECONDS, timeout=ROUND_SECONDS)
            except RrmqError as error:
                # Only the caller's timeout ends a wait during an outage.
                if not error.retryable:
                    raise
                await sender.network.sleep(RETRY_SECONDS)
                continue
            message = parse_response(response.content)
            if pinned.startswith("dedup:"):  # A later poll must not find a newer job.
                pinned = message.get("originalId", message["id"])
            if message["state"] in FINAL_STATES:
                return self._read_outcome(id, message)
            if monotonic() >= deadline:
                raise LimitReached

    def _to_wait_path(self, id: str, seconds: float) -> str:
        return f"{topic_path(self.name, 'messages', id)}?waitMs={to_ms(seconds)}"

    def _read_outcome(self, id: str, message: Json) -> Json:
        if message["state"] == "dead":
            raise JobFailed(self.name, id, describe_death(message), message.get("failure"))
        # A node of release 0.2.0 can send a meaningless `droppedResult` beside a result.
        if "result" not in message and (dropped := message.get("droppedResult")):
            self._report_dropped(id, dropped)
        return message

    def _report_dropped(self, id: str, dropped: Json) -> None:
        text = (
            f'Job {id} in topic "{self.name}" completed, but its result was not stored. '
            f"{dropped['reason'].removesuffix('.')}. Publishing the job again would repeat its work."
        )
        if not dropped.get("incidental"):
            raise RrmqError(text, "result-dropped", outcome="unknown")
        # Callers of a handler that returns no data wait only for its completion.
        if self._transport not in _warned_clients:
            _warned_clients.add(self._transport)
            log.warning("%s", text)

    def _load_result(self, message: Json) -> Result:
        result: Result = read_result(message, self._codec.result, list_task_functions(self.name))
        return result

    async def _signal(self, id: str, signal: bytes) -> bool:
        refuse_local_job(self.name, id, "signal()", "Pass the option signals to eager()")
        path = topic_path(self.name, "messages", id, "signals")
        return not (await self._sender.request(path, signal)).json()["duplicate"]


TopicRef = str | BaseTopic[Any, Any]


def to_codec(topic: TopicRef) -> TopicCodec:
    return topic._codec if isinstance(topic, BaseTopic) else TopicCodec(topic)
