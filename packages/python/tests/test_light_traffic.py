"""Watches the requests of a worker on a lightly used topic."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from time import monotonic
from typing import Any

import httpx
import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq

pytestmark = pytest.mark.anyio


class Relay:
    """A TCP proxy to the leader, which records what the client sends."""

    def __init__(self, node: str) -> None:
        self.node = httpx.URL(node)
        self.url = ""
        self.sent: list[bytes] = []
        self.stalls_at_interims = False
        self.removes_preferences = False
        # While this is set, the responses that have jobs wait for it.
        self.gate: asyncio.Event | None = None
        self.responses: list[bytes] = []

    def count(self, text: bytes) -> int:
        return sum(text in each for each in self.sent)

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def relay(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            with suppress(OSError):
                while data := await source.read(65536):
                    if source is reader:
                        self.sent.append(data)
                        data = data.replace(b"Prefer:", b"Unused:") if self.removes_preferences else data
                    elif self.stalls_at_interims and data.startswith(b"HTTP/1.1 102"):
                        await source.read()
                        break
                    else:
                        self.responses.append(data)
                        if self.gate and b'"token"' in data:
                            await self.gate.wait()
                    sink.write(data)
            sink.close()

        node_reader, node_writer = await asyncio.open_connection(self.node.host, self.node.port)
        await asyncio.gather(relay(reader, node_writer), relay(node_reader, writer))


@pytest.fixture
async def relay(cluster: Cluster) -> AsyncIterator[Relay]:
    relay = Relay(until(cluster.find_leader))
    server = await asyncio.start_server(relay.accept, "127.0.0.1", 0)
    relay.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    yield relay
    server.close()


async def wait_until(condition: Callable[[], object]) -> None:
    deadline = monotonic() + TIMEOUT
    while not condition():
        assert monotonic() < deadline
        await asyncio.sleep(0.01)


@pytest.mark.parametrize("is_threaded", [False, True])
async def test_a_receive_carries_the_previous_ack_and_confirms_it_without_another_job(
    async_topic: rrmq.AsyncTopic, relay: Relay, is_threaded: bool
) -> None:
    completed: list[object] = []

    async def handle(job: rrmq.AsyncJob) -> None:
        await asyncio.sleep(0.005)

    def note(*_: object) -> None:
        completed.append(_)

    async with rrmq.connect_async(relay.url) as client:
        with rrmq.connect(relay.url) as threaded:
            if is_threaded:
                worker = threaded.topic(async_topic.name).start(lambda _: None, on_completed=note)
            else:
                client.topic(async_topic.name).start(handle, on_completed=note)
            await wait_until(lambda: b"\r\n" in relay.sent)
            for count in range(1, 21):
                await async_topic.publish(count)
                await wait_until(lambda: len(completed) == count)  # noqa: B023
            # The periodic sweep occasionally sends an ack before the handler has left its slot.
            assert relay.count(b'"settle":{"ack"') >= 15
            if is_threaded:
                await asyncio.to_thread(worker.stop)


async def test_an_idle_worker_answers_pings_instead_of_polling_again(
    async_topic: rrmq.AsyncTopic, relay: Relay
) -> None:
    async def handle(job: rrmq.AsyncJob) -> None: ...

    async with rrmq.connect_async(relay.url) as client:
        client.topic(async_topic.name).start(handle)
        await wait_until(lambda: [each[:4] for each in relay.sent[-3:]] == [b"POST", b"\r\n", b"\r\n"])
    assert relay.count(b"lease=none") == 1


async def test_a_worker_stops_asking_if_a_proxy_mishandles_interim_responses(
    async_topic: rrmq.AsyncTopic, relay: Relay
) -> None:
    async def handle(job: rrmq.AsyncJob) -> str:
        return "done"

    relay.stalls_at_interims = True
    async with rrmq.connect_async(relay.url) as client:
        client.topic(async_topic.name).start(handle, lease=3600)
        assert await async_topic.publish_and_wait(1, timeout=TIMEOUT) == "done"
    assert relay.count(b"rrmq-hold") == 1


async def ignore(_: object) -> None: ...


@pytest.mark.parametrize("action", ["stop", "pause", "close"])
@pytest.mark.parametrize("settings", [{}, {"rate": {"limit": 1000, "periodMs": 1000}}])
async def test_a_worker_cancels_its_poll_instead_of_waiting_for_a_response(
    cluster: Cluster, relay: Relay, monkeypatch: pytest.MonkeyPatch, action: str, settings: dict[str, Any]
) -> None:
    monkeypatch.setattr("rrmq._consuming.receiver.POLL_SECONDS", 20)
    async with rrmq.connect_async(relay.url) as client:
        worker = client.topic(cluster.create_topic(**settings)).start(ignore)
        await wait_until(lambda: relay.count(b'"waitMs":20000'))
        relay.responses.clear()
        await getattr(client if action == "close" else worker, action)()
        # The node greets a new connection with an interim response, which is not a ping.
        responses = [each for each in relay.responses if each != b"HTTP/1.1 102 Processing\r\n\r\n"]
        assert relay.count(b"lease=none") == len(responses) == 1


async def test_a_stopping_worker_gives_back_the_jobs_of_a_response_that_is_on_its_way(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, relay: Relay
) -> None:
    relay.gate = asyncio.Event()
    async with rrmq.connect_async(relay.url) as client:
        worker = client.topic(async_topic.name).start(ignore, lease=3600)
        await wait_until(lambda: relay.count(b"rrmq-hold"))
        id = (await async_topic.publish(1)).id
        await wait_until(lambda: any(b'"token"' in each for each in relay.responses))
        await worker.stop()
    relay.gate.set()
    assert cluster.wait_for_state(async_topic.name, id, "ready")["failures"] == 0


async def test_a_stopping_worker_awaits_its_poll_if_a_proxy_removes_the_preferences(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, relay: Relay
) -> None:
    relay.gate, relay.removes_preferences = asyncio.Event(), True
    async with rrmq.connect_async(relay.url) as client:
        worker = client.topic(async_topic.name).start(ignore, lease=3600)
        await wait_until(lambda: relay.count(b"rrmq-hold"))
        id = (await async_topic.publish(1)).id
        await wait_until(lambda: any(b'"token"' in each for each in relay.responses))
        await worker.stop(wait=False)
        await asyncio.sleep(0.1)
        relay.gate.set()
    assert cluster.wait_for_state(async_topic.name, id, "ready")["failures"] == 0
