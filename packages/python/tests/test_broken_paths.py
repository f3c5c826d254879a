import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress

import httpx
import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq

pytestmark = pytest.mark.anyio


class Gateway:
    """A TCP proxy to one node, which can discard data without notifying either side."""

    def __init__(self, node: str) -> None:
        self.node = httpx.URL(node)
        self.url = ""
        self.is_silent = False
        # The connection that next carries these bytes is forgotten.
        self.trigger: bytes | None = None
        self.posts = 0
        self.lost_posts = 0
        self.working: set[asyncio.StreamWriter] = set()

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def relay(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            with suppress(OSError):
                while data := await source.read(65536):
                    if self.is_silent or (self.trigger and self.trigger in data):
                        self.trigger = None
                        self.working.discard(writer)
                    if writer in self.working:
                        self.posts += data.startswith(b"POST")
                        sink.write(data)
                    else:
                        self.lost_posts += data.startswith(b"POST")
            sink.close()

        self.working.add(writer)
        node_reader, node_writer = await asyncio.open_connection(self.node.host, self.node.port)
        await asyncio.gather(relay(reader, node_writer), relay(node_reader, writer))


@pytest.fixture
async def gateway(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Gateway]:
    monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", 0.4)
    monkeypatch.setattr("rrmq._transport.transport.SEARCH_SECONDS", 0.1)
    gateway = Gateway(until(cluster.find_leader))
    server = await asyncio.start_server(gateway.accept, "127.0.0.1", 0)
    gateway.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    yield gateway
    server.close()


async def test_retries_avoid_forgotten_connections(cluster: Cluster, gateway: Gateway) -> None:
    async with rrmq.connect_async(gateway.url) as client:
        topics = [client.topic(cluster.create_topic()) for _ in range(8)]
        await asyncio.gather(*(topic.publish(1) for topic in topics))
        gateway.working.clear()
        await topics[0].publish(2)
        await asyncio.gather(*(topic.publish(3) for topic in topics))
    assert gateway.lost_posts <= 1


async def test_a_job_that_was_sent_into_a_dead_connection_runs_before_its_lease_expires(
    async_topic: rrmq.AsyncTopic, gateway: Gateway
) -> None:
    async def handle(job: rrmq.AsyncJob) -> str:
        return "done"

    gateway.trigger = b"lost body"
    async with rrmq.connect_async(gateway.url) as client:
        client.topic(async_topic.name).start(handle, lease=3600)
        assert await async_topic.publish_and_wait("lost body", timeout=TIMEOUT) == "done"
    assert gateway.trigger is None
