"""The tests that need three nodes. All other files use a single node, except for `test_hosts.py`."""

import asyncio
import signal
from collections.abc import Iterator
from queue import Queue
from time import monotonic
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, start_cluster, until
from test_broken_paths import Gateway, gateway
from test_output import JOB as OUTPUT_JOB
from test_output import values
from test_watch import JOB as WATCHED_JOB
from test_watch import reach, reports

import rrmq

__all__ = ["gateway", "reports", "values"]

pytestmark = pytest.mark.anyio


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with start_cluster(tmp_path_factory.mktemp("cluster"), size=3) as cluster:
        yield cluster


def test_a_frozen_node_is_skipped(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", 0.2)
    cluster.nodes[0].send_signal(signal.SIGSTOP)
    try:
        topic.publish(1)
    finally:
        cluster.nodes[0].send_signal(signal.SIGCONT)
    assert cluster.stats(topic.name)["published"] == 1


async def test_the_client_uses_a_follower_and_returns_to_the_leader(
    cluster: Cluster, topic: rrmq.Topic, gateway: Gateway
) -> None:
    followers = [url for url in cluster.urls if url != gateway.node]
    deadline = monotonic() + TIMEOUT
    async with rrmq.connect_async([gateway.url, *followers]) as client:
        gateway.is_silent = True
        await client.topic(topic.name).publish(1)
        gateway.is_silent = False
        # A busy machine can cause an election, after which there is nothing to return to.
        while gateway.posts == 0 and cluster.find_leader() not in followers:
            assert monotonic() < deadline
            await client.topic(topic.name).publish(2)


async def test_every_job_and_follow_up_exists_once_after_leader_kills(
    cluster: Cluster, client: rrmq.Client, async_topic: rrmq.AsyncTopic, target: rrmq.Topic
) -> None:
    children = client.topic(cluster.create_topic())
    children.start(lambda job: job.body * 2, concurrency=4, lease=3)

    async def handle(job: rrmq.AsyncJob) -> Any:
        job.publish(target, job.body)
        return await job.call("double", children, await job.step("copy", lambda: job.body))

    async def produce() -> int:
        count = 0
        while not kills.done():
            assert await async_topic.publish_and_wait(count, max_failures=100, timeout=TIMEOUT) == count * 2
            count += 1
        return count

    def kill_leaders() -> None:
        until(lambda: cluster.stats(target.name)["published"])
        cluster.kill_leader()
        cluster.kill_leader()

    async_topic.start(handle, concurrency=4, lease=3)
    kills = asyncio.create_task(asyncio.to_thread(kill_leaders))
    total = sum(await asyncio.gather(*(produce() for _ in range(4))))
    await kills
    assert [cluster.stats(each.name)["published"] for each in (async_topic, children, target)] == [total] * 3


async def test_stalled_readers_get_every_value_once_after_a_leader_kill(
    cluster: Cluster, topic: rrmq.Topic, values: Queue[object], streams: list[str]
) -> None:
    urls = sorted(cluster.urls, key=until(cluster.find_leader).__ne__)
    async with rrmq.connect_async(urls) as async_client:
        events = topic.output(OUTPUT_JOB, timeout=TIMEOUT)
        async_events = async_client.topic(topic.name).output(OUTPUT_JOB, timeout=TIMEOUT)
        assert next(events) == await anext(async_events)
        kill, count = asyncio.create_task(asyncio.to_thread(cluster.kill_leader)), 0
        while not kill.done():
            values.put(count)
            count += 1
            await asyncio.sleep(0.002)
        values.put(None)
        # Both downloads finish although nothing iterates.
        topic.wait_for(OUTPUT_JOB, timeout=TIMEOUT)
        until(lambda: not streams)
        assert (
            [each.value for each in events] == [each.value async for each in async_events] == [*range(count)]
        )


async def test_watches_continue_after_a_leader_kill(
    cluster: Cluster, topic: rrmq.Topic, reports: Queue[int | None]
) -> None:
    urls = sorted(cluster.urls, key=until(cluster.find_leader).__ne__)
    async with rrmq.connect_async(urls) as async_client:
        statuses = topic.watch(WATCHED_JOB, timeout=TIMEOUT)
        async_statuses = async_client.topic(topic.name).watch(WATCHED_JOB, timeout=TIMEOUT)
        first = reach(statuses, state="leased")
        assert await anext(async_statuses) == first
        cluster.kill_leader()
        reports.put(None)
        for rest in list(statuses), [each async for each in async_statuses]:
            assert [(each.id, each.result) for each in rest] == [(first.id, "done")]
