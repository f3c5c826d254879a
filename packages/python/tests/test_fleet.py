"""Checks how workers share the jobs of a topic, and what each of them holds."""

import asyncio
import threading
import time
from collections import Counter
from functools import partial
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._platform.http import Response
from rrmq._transport.transport import Transport


def test_a_batch_goes_to_slots_that_became_free_during_a_poll(cluster: Cluster, topic: rrmq.Topic) -> None:
    gates = [threading.Event(), threading.Event()]
    started: list[tuple[str, int]] = []

    def handle(worker: str, job: rrmq.Job[int]) -> None:
        started.append((worker, job.body))
        gates[job.body].wait(TIMEOUT)

    def count_waiting() -> int:
        workers = cluster.api("GET", "workers")["workers"]
        return sum(
            each["waiting"] for worker in workers for each in worker["topics"] if each["topic"] == topic.name
        )

    topic.publish_many([0] * 4)
    topic.start(partial(handle, "busy"), concurrency=8)
    until(lambda: len(started) == 4)
    topic.start(partial(handle, "idle"), concurrency=8)
    until(lambda: count_waiting() == 2)
    gates[0].set()
    until(lambda: cluster.stats(topic.name)["acked"] == 4 and count_waiting() == 2)
    topic.publish_many([1] * 10)
    until(lambda: len(started) == 14)
    gates[1].set()
    assert Counter(worker for worker, batch in started if batch == 1) == {"busy": 5, "idle": 5}


def test_a_worker_without_prefetching_holds_only_its_running_job(cluster: Cluster, topic: rrmq.Topic) -> None:
    topic.publish_many(range(40))
    ready: list[int] = []

    def handle(job: rrmq.Job[int]) -> None:
        if job.body == 20:
            ready.append(cluster.stats(topic.name)["ready"])

    topic.start(handle, prefetch=0)
    assert until(lambda: ready) == [19]


def test_a_fixed_buffer_outlasts_a_slow_job_and_skips_a_canceled_one(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    receipts = topic.publish_many(range(8))
    seen: list[int] = []
    leased: list[int] = []

    def handle(job: rrmq.Job[int]) -> None:
        if job.body == 0:
            # An adaptive buffer would be released in this time.
            time.sleep(0.7)
            leased.append(cluster.stats(topic.name)["leased"])
            topic.cancel(receipts[1].id)
        seen.append(job.body)

    topic.start(handle, prefetch=5, lease=600)
    until(lambda: len(seen) >= 7)
    assert leased == [5]
    assert seen == [0, 2, 3, 4, 5, 6, 7]


@pytest.mark.parametrize("prefetch", [-1, 1001, 1.5, "5", True])
def test_an_invalid_prefetch_is_refused(topic: rrmq.Topic, prefetch: Any) -> None:
    with pytest.raises(ValueError, match="prefetch must be an integer from 0 to 1000"):
        topic.start(lambda job: None, prefetch=prefetch)


@pytest.mark.parametrize("limit", [4, 100])
def test_a_distant_worker_overlaps_its_requests_within_a_limit(
    cluster: Cluster, client: rrmq.Client, monkeypatch: pytest.MonkeyPatch, limit: int
) -> None:
    topic = client.topic(cluster.create_topic(concurrency=limit))
    topic.publish_many(range(32))
    send = Transport.request
    paths: list[str] = []
    receives: list[int] = []
    at_once: list[int] = []
    running: set[int] = set()

    async def send_far(transport: Transport, path: str, *args: Any, **options: Any) -> Response:
        paths.append(path)
        receives.append(sum(each.endswith("/receive") for each in paths))
        try:
            response = await send(transport, path, *args, **options)
            await asyncio.sleep(0.08)
            return response
        finally:
            paths.remove(path)

    def handle(job: rrmq.Job[int]) -> None:
        running.add(job.body)
        at_once.append(len(running))
        time.sleep(job.body % 4 * 0.02)
        running.remove(job.body)

    monkeypatch.setattr(Transport, "request", send_far)
    with topic.start(handle, concurrency=8):
        until(lambda: cluster.stats(topic.name)["acked"] == 32)
    assert max(receives) > 1
    assert len(at_once) == 32
    assert max(at_once) <= min(limit, 8)
