"""`topic.output` in both APIs."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from queue import Queue

import httpx
import pytest
from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq
from rrmq._waiting.event_stream import EventParser

JOB = "dedup:chat"


@pytest.fixture
def values(topic: rrmq.Topic) -> Iterator[Queue[object]]:
    """Starts a job that emits "first", and then the items of the queue until it gets `None`."""
    values: Queue[object] = Queue()
    values.put("first")
    topic.start(lambda job: any(map(job.emit, iter(values.get, None))), lease=TIMEOUT)
    topic.publish(1, dedup_id="chat")
    yield values
    values.put(None)


def test_an_event_can_be_split_anywhere() -> None:
    parser = EventParser()
    data = 'event: output\r\ndata: ["ü\u2028",\ndata: 1]\n\n'.encode()
    events = [event for byte in data for event in parser.feed(bytes([byte]))]
    assert events == [{b"event": b"output", b"data": '["ü\u2028",\n1]'.encode()}]


def test_a_reader_continues_from_a_cursor(topic: rrmq.Topic, values: Queue[object]) -> None:
    first = next(topic.output(JOB))
    assert list(topic.output(JOB, follow=False)) == [first]
    values.put("second")
    values.put(None)
    assert [each.value for each in topic.output(JOB, after=first.cursor)] == ["second"]
    for id, code in [(topic.publish(1, delay=600).id, "stale-cursor"), ("dedup:none", "unknown-message")]:
        with pytest.raises(rrmq.RrmqError) as raised:
            list(topic.output(id, after=first.cursor if code == "stale-cursor" else None, timeout=TIMEOUT))
        assert raised.value.code == code


@pytest.mark.anyio
async def test_a_reader_never_gets_two_attempts(topic: rrmq.Topic, async_topic: rrmq.AsyncTopic) -> None:
    gate: Queue[None] = Queue()

    def handle(job: rrmq.Job) -> None:
        job.emit(job.attempt)
        gate.get(timeout=TIMEOUT)
        # The notice arrives long after the first value.
        job.emit("x" * 1_000_000 if job.attempt == 1 else "end")
        assert job.attempt == 2

    topic.start(handle)
    id = topic.publish(1).id
    first = next(live := topic.output(id, timeout=TIMEOUT))
    gate.put(None)
    for events in live, topic.output(id, after=first.cursor, timeout=TIMEOUT):
        with pytest.raises(rrmq.RrmqError) as raised:
            list(events)
        assert raised.value.code == "output-superseded"
    assert next(late := topic.output(id, timeout=TIMEOUT)).value == 2
    gate.put(None)
    assert [each.value for each in late] == ["end"]
    assert [each.value async for each in async_topic.output(id)] == [2, "end"]


@pytest.mark.anyio
async def test_notices_arrive_in_order(topic: rrmq.Topic, async_topic: rrmq.AsyncTopic) -> None:
    seen: list[object] = []

    def handle(job: rrmq.Job) -> None:
        job.emit(job.attempt)
        assert job.attempt == 2
        job.emit("x" * 1_100_000)
        job.emit(3)

    async def note(notice: object) -> None:
        seen.append(type(notice))

    topic.start(handle)
    async for event in async_topic.output(topic.publish(1).id, on_superseded=note, on_truncated=note):
        seen.append(event.value)
    assert seen == [1, rrmq.Superseded, 2, rrmq.Truncated, 3]


@pytest.mark.anyio
@pytest.mark.usefixtures("values")
async def test_leaving_the_loop_closes_the_stream(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, streams: list[str]
) -> None:
    for _ in topic.output(JOB):
        assert streams
        break
    async for _ in async_topic.output(JOB):
        break
    with suppress(KeyError):
        for _ in topic.output(JOB):
            raise KeyError
    with suppress(KeyError):
        async for _ in async_topic.output(JOB):
            raise KeyError
    cancelled = async_topic.output(JOB)
    await anext(cancelled)
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(anext(cancelled), 0.05)
    with pytest.raises(rrmq.RrmqError, match="did not end in time"):
        list(topic.output(JOB, timeout=0.05))
    with pytest.raises(rrmq.RrmqError, match="did not end in time"):
        [each async for each in async_topic.output(JOB, timeout=0.05)]
    await asyncio.to_thread(until, lambda: not streams)


@pytest.mark.usefixtures("values")
def test_closing_the_client_ends_its_readers(cluster: Cluster, topic: rrmq.Topic) -> None:
    with rrmq.connect(cluster.urls) as client:
        next(events := client.topic(topic.name).output(JOB, timeout=TIMEOUT))
    with pytest.raises(rrmq.RrmqError, match="client is closed"):
        next(events)


@pytest.mark.parametrize(
    "line",
    [
        "uvicorn relay:fastapi_app --fd {fd}",
        "gunicorn relay:django_app --no-control-socket --bind fd://{fd} --worker-class gevent",
    ],
)
def test_a_web_server_relays_live_output(
    cluster: Cluster, topic: rrmq.Topic, values: Queue[object], line: str
) -> None:
    env = {"PYTHONPATH": str(ROOT / "packages/python/src"), "RRMQ_URL": cluster.urls[0], "TOPIC": topic.name}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/{JOB}"
        server = subprocess.Popen(
            [sys.executable, "-m", *line.format(fd=listener.fileno()).split()],
            cwd=Path(__file__).with_name("hosts"),
            env=os.environ | env,
            pass_fds=[listener.fileno()],
            stderr=subprocess.PIPE,
        )
    try:
        with httpx.stream("GET", url, timeout=TIMEOUT) as staying:
            assert next(lines := staying.iter_lines()) == "first"
            with httpx.stream("GET", url, timeout=TIMEOUT) as leaving:
                assert next(leaving.iter_lines()) == "first"
            values.put("second")
            assert next(lines) == "second"
            values.put(None)
            assert list(lines) == []
    finally:
        server.terminate()
        _, errors = server.communicate(timeout=TIMEOUT)
    assert "Traceback" not in errors.decode()
