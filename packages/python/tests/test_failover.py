import asyncio
import signal
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq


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


@pytest.mark.anyio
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
