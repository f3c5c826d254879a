import pytest
from cluster import Cluster

import rrmq
from rrmq._platform.http import Request, Response
from rrmq._platform.network import LoopNetwork
from rrmq._transport.transport import SILENCE_SECONDS

pytestmark = pytest.mark.anyio


async def test_a_worker_waits_for_twice_the_commit_time_that_the_leader_reports(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = LoopNetwork.send
    reported = {"Rrmq-Commit-Ms": "20000"}
    receive_limits: list[float] = []

    async def send_slowly(self: LoopNetwork, request: Request, silence: float, wait: float) -> Response:
        if request.path.endswith("/receive"):
            receive_limits.append(silence)
        response = await send(self, request, silence, wait)
        response.headers.update(reported)
        return response

    async def handle(job: rrmq.AsyncJob) -> str:
        return "done"

    monkeypatch.setattr(LoopNetwork, "send", send_slowly)
    async with rrmq.connect_async(cluster.urls) as client:
        topic = client.topic(async_topic.name)
        await topic.publish(1)
        topic.start(handle)
        assert await topic.publish_and_wait(2) == "done"
    assert 40 < min(receive_limits) <= 40 + SILENCE_SECONDS
