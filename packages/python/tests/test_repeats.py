"""A write whose response is lost never takes effect twice."""

import asyncio
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import closing, suppress
from typing import Any

import httpx
import pytest
from cluster import Cluster, until

import rrmq
from rrmq._transport.repeats import Repeats, find_rule

pytestmark = pytest.mark.anyio

Call = Callable[[Callable[[Any], Any]], Awaitable[Any]]


class Gateway:
    """A TCP proxy to the leader that loses the response to the first write."""

    def __init__(self, node: str) -> None:
        self.node = httpx.URL(node)
        self.url = ""
        self.writes: list[bytes] = []
        self.on_loss: Callable[[], object] = lambda: None
        self.edit_repeat: Callable[[bytes], bytes] = lambda request: request

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        node_reader, node_writer = await asyncio.open_connection(self.node.host, self.node.port)
        is_lost = False

        async def send() -> None:
            nonlocal is_lost
            with closing(node_writer), suppress(OSError):
                while data := await reader.read(65536):
                    if re.match(b"POST|PUT|PATCH|DELETE", data):
                        is_lost = not self.writes
                        self.writes.append(data)
                    node_writer.write(data if is_lost else self.edit_repeat(data))

        async def respond() -> None:
            with closing(writer), suppress(OSError):
                while data := await node_reader.read(65536):
                    if is_lost:
                        await asyncio.to_thread(self.on_loss)
                        return
                    writer.write(data)

        await asyncio.gather(send(), respond())

    def read_headers(self, name: bytes) -> list[list[bytes]]:
        return [re.findall(rb"(?i)\n%b: (\S+)" % name, each) for each in self.writes]


@pytest.fixture
async def gateway(cluster: Cluster) -> AsyncIterator[Gateway]:
    gateway = Gateway(until(cluster.find_leader))
    server = await asyncio.start_server(gateway.accept, "127.0.0.1", 0)
    gateway.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    yield gateway
    server.close()


@pytest.fixture(params=["blocking", "asyncio"])
def call(request: pytest.FixtureRequest, gateway: Gateway) -> Call:
    async def run(use: Callable[[Any], Any]) -> Any:
        if request.param == "asyncio":
            async with rrmq.connect_async(gateway.url) as client:
                return await use(client)
        with rrmq.connect(gateway.url) as blocking:
            return await asyncio.to_thread(use, blocking)

    return run


async def test_a_repeated_publish_has_the_same_key_and_its_age(
    call: Call, gateway: Gateway, topic: rrmq.Topic
) -> None:
    gateway.on_loss = lambda: time.sleep(0.1)
    await call(lambda client: client.topic(topic.name).publish(1))
    keys, ages = gateway.read_headers(b"Idempotency-Key"), gateway.read_headers(b"Idempotency-Age-Ms")
    assert keys[0] == keys[-1] != [] and ages[0] == [] and int(ages[-1][0]) >= 100
    assert topic.count() == 1


async def test_a_repeated_deletion_spares_a_newer_schedule(
    call: Call, gateway: Gateway, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    client.schedules.put(topic.name, topic, every=3600)
    gateway.on_loss = lambda: client.schedules.put(topic.name, topic, cron="@daily")
    await call(lambda other: other.schedules.delete(topic.name))
    assert client.schedules.get(topic.name).cron == "@daily"


async def test_a_repeated_pause_spares_a_resumed_schedule(
    call: Call, gateway: Gateway, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    client.schedules.put(topic.name, topic, every=3600)
    gateway.on_loss = lambda: client.schedules.resume(topic.name)
    await call(lambda other: other.schedules.pause(topic.name))
    assert not client.schedules.get(topic.name).paused


async def test_a_purge_is_not_repeated_after_a_laptop_has_slept(
    call: Call, gateway: Gateway, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    def sleep() -> None:
        topic.publish("newer")
        monkeypatch.setattr("rrmq._transport.repeats.time", lambda: time.time() + 240)

    gateway.on_loss = sleep
    with pytest.raises(rrmq.RrmqError, match="not sent again") as raised:
        await call(lambda client: client.topics.purge(topic.name))
    assert (raised.value.outcome, len(gateway.writes), topic.count()) == ("unknown", 1, 1)


async def test_a_purge_whose_key_the_cluster_has_forgotten_has_an_unknown_outcome(
    call: Call, gateway: Gateway, topic: rrmq.Topic
) -> None:
    # To the cluster, an old key that it has never seen looks like one that it has forgotten.
    def forget(request: bytes) -> bytes:
        request = re.sub(rb"(?i)(Idempotency-Key: )", rb"\1forgotten-", request)
        return re.sub(rb"(?i)(Idempotency-Age-Ms: )\d+", rb"\g<1>3600000", request)

    gateway.on_loss, gateway.edit_repeat = lambda: topic.publish("newer"), forget
    with pytest.raises(rrmq.RrmqError) as raised:
        await call(lambda client: client.topics.purge(topic.name))
    assert (raised.value.code, raised.value.outcome, topic.count()) == ("request-forgotten", "unknown", 1)


@pytest.mark.parametrize(
    ("method", "path", "rule"),
    [
        ("POST", "/v1/topics/a%2Fb/settle", "safe"),
        ("POST", "/v1/topics/settle/purge?timeoutMs=1", "keyed"),
        ("POST", "/v1/topics/a/purge?timeoutMs=1&dryRun=true", "safe"),
        ("PATCH", "/v1/topics/a", "keyed"),
        ("POST", "/v1/tokens", "never"),
        ("POST", "/v1/unknown", "never"),
    ],
)
def test_the_endpoint_decides_what_follows_an_unknown_outcome(method: str, path: str, rule: str) -> None:
    repeats = Repeats(method, path)
    assert find_rule(method, path) == rule and repeats.start_attempt() is not None
    repeats.note_unknown_outcome()
    assert (repeats.start_attempt() is None) == (rule == "never")


def test_a_request_that_was_never_sent_has_no_age(monkeypatch: pytest.MonkeyPatch) -> None:
    repeats = Repeats("POST", "/v1/topics/a/messages")
    first = repeats.start_attempt()
    monkeypatch.setattr("rrmq._transport.repeats.time", lambda: time.time() + 3600)
    assert repeats.start_attempt() == first
