import asyncio
import threading
from contextlib import suppress
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._consuming.consumer_leases import ConsumerLeases
from rrmq._consuming.settler import Settler
from rrmq._handlers.settlements import Settlement
from rrmq._messages.result_writer import encode_result
from rrmq.testing import run_handler

# With its quotes, this text has exactly 1 MiB.
MEBIBYTE = "ü" * (512 * 1024 - 1)


@pytest.mark.anyio
async def test_results_that_exceed_one_request_survive_a_retry(
    async_topic: rrmq.AsyncTopic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._steps.host.CACHED_BYTES_MAX", 2**20)

    async def handle(job: rrmq.AsyncJob) -> str:
        results = await asyncio.gather(*(job.step(f"step-{at}", str, MEBIBYTE) for at in range(9)))
        results += await job.call_many("child", target, range(9))
        if job.attempt == 1:
            raise rrmq.RetryLater(0)
        return "".join(set(results))

    target.start(lambda job: MEBIBYTE, concurrency=9)
    async_topic.start(handle)
    assert {await async_topic.publish_and_wait(1, timeout=TIMEOUT)} == {MEBIBYTE}


@pytest.mark.parametrize("has_children", [False, True])
def test_a_handler_cannot_catch_an_exceeded_total(
    monkeypatch: pytest.MonkeyPatch, has_children: bool
) -> None:
    monkeypatch.setattr("rrmq.testing._store.JOB_RESULTS_BYTES_MAX", 2**20)

    def handle(job: rrmq.Job) -> None:
        for name in "ab":
            with suppress(Exception):
                len(job.call(name, "child", 1) if has_children else job.step(name, str, MEBIBYTE))

    outcome = run_handler(handle, children={"child": MEBIBYTE})
    assert (outcome.state, outcome.failures) == ("dead", 1)
    assert "results would exceed" in str(outcome.reason)


def test_bytes_count_with_their_own_size() -> None:
    assert len(encode_result(bytes(2**23)).data) > 2**23
    with pytest.raises(ValueError, match="has 8388609 bytes, but the limit is 8388608"):
        encode_result(bytes(2**23 + 1))


def test_a_result_that_does_not_fit_beside_the_follow_ups_is_dropped(
    topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    attempts = []

    def handle(job: rrmq.Job) -> bytes:
        attempts.append(job.attempt)
        job.publish(target, "x" * 2**20)
        return bytes(2**23)

    topic.start(handle)
    with pytest.raises(rrmq.RrmqError, match="result was not stored"):
        topic.publish_and_wait(1, timeout=TIMEOUT)
    assert attempts == [1]


def test_a_worker_stops_receiving_while_its_unsent_results_are_too_large(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._consuming.consumer_leases.LARGE_RESULTS_BYTES_MAX", 3 * 2**19)
    may_send, send, conclude = threading.Event(), Settler._send, ConsumerLeases.conclude
    states: list[tuple[ConsumerLeases, bool]] = []

    async def send_later(self: Settler, batch: list[Settlement]) -> None:
        await asyncio.to_thread(may_send.wait, TIMEOUT)
        await send(self, batch)

    def note_state(self: ConsumerLeases, settlement: Settlement, **options: Any) -> None:
        conclude(self, settlement, **options)
        states.append((self, self.is_full))

    monkeypatch.setattr(Settler, "_send", send_later)
    monkeypatch.setattr(ConsumerLeases, "conclude", note_state)
    topic.start(lambda job: MEBIBYTE)
    topic.publish(1)
    until(lambda: len(states) == 1)
    last = topic.publish(2)
    until(lambda: len(states) == 2)
    may_send.set()
    assert [is_full for _, is_full in states] == [False, True]
    cluster.wait_for_state(topic.name, last.id, "completed")
    until(lambda: states[0][0]._large_bytes == 0)
    assert {topic.publish_and_wait(3, timeout=TIMEOUT)} == {MEBIBYTE}
