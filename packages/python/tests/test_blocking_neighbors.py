"""A handler that blocks within its own timeout must not time out the job of another worker."""

import asyncio
import ctypes
import threading
import time

import pytest
from cluster import Cluster, until

import rrmq


def get_outcomes(client: rrmq.Client, topic: rrmq.Topic) -> tuple[int, int] | None:
    stats = client.topics.get(topic.name).stats
    return (stats["acked"], stats["failed"]) if stats["acked"] or stats["failed"] else None


def test_a_handler_holds_the_gil(client: rrmq.Client, topic: rrmq.Topic, target: rrmq.Topic) -> None:
    started, rendered = threading.Event(), threading.Event()

    def send(_: rrmq.Job[int]) -> None:
        started.set()
        rendered.wait()
        time.sleep(0.3)

    def render(_: rrmq.Job[int]) -> None:
        started.wait()
        ctypes.PyDLL(None).sleep(4)
        rendered.set()

    target.publish(1)
    with target.start(render, job_timeout=60), topic.start(send, job_timeout=2):
        topic.publish(1, max_failures=1)
        assert until(lambda: get_outcomes(client, topic)) == (1, 0)


@pytest.mark.anyio
@pytest.mark.parametrize(("render_timeout", "expected"), [(60, (1, 0)), (1, (0, 1))])
async def test_a_handler_blocks_the_event_loop(
    cluster: Cluster,
    client: rrmq.Client,
    topic: rrmq.Topic,
    target: rrmq.Topic,
    render_timeout: int,
    expected: tuple[int, int],
) -> None:
    rendering, sending, rendered = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def send(_: rrmq.AsyncJob[int]) -> None:
        sending.set()
        await rendered.wait()
        await asyncio.sleep(0.3)

    async def render(_: rrmq.AsyncJob[int]) -> None:
        rendering.set()
        await sending.wait()
        time.sleep(5)
        rendered.set()

    async with (
        rrmq.connect_async(cluster.urls) as other,
        other.topic(target.name).start(render, job_timeout=render_timeout),
        other.topic(topic.name).start(send, job_timeout=2),
    ):
        target.publish(1, max_failures=1)
        await rendering.wait()
        topic.publish(1, max_failures=1)
        assert await asyncio.to_thread(until, lambda: get_outcomes(client, topic)) == expected
