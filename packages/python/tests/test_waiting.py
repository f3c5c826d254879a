import asyncio
import signal

import pytest
from cluster import Cluster

import rrmq


@pytest.mark.anyio
async def test_waits_outlast_an_outage_that_fails_other_calls(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._publishing.producer.POLL_SECONDS", 0.05)
    monkeypatch.setattr("rrmq._publishing.producer.ROUND_SECONDS", 0.3)
    id = topic.publish(1, dedup_id="a").id
    async with rrmq.connect_async(cluster.urls, timeout=0.3) as client:
        jobs = client.topic(topic.name)
        waits = asyncio.gather(jobs.wait_for(id), jobs.wait_for("dedup:a", timeout=600))
        for node in cluster.nodes:
            node.send_signal(signal.SIGSTOP)
        try:
            for _ in range(3):
                with pytest.raises(rrmq.RrmqError):
                    await jobs.signal(id, "probe")
        finally:
            for node in cluster.nodes:
                node.send_signal(signal.SIGCONT)
        topic.start(lambda _: "done")
        assert list(await waits) == ["done", "done"]
