"""A worker with a concurrency of 1 keeps the order of its jobs when it releases prefetched ones."""

import asyncio
import threading
from typing import Any

import pytest
from cluster import until

import rrmq
from rrmq._consuming.receiver import Receiver
from rrmq._transport.transport import Transport

JOBS = 12


@pytest.mark.parametrize("is_canceled", [False, True])
def test_a_response_in_flight_does_not_overtake_released_jobs(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, is_canceled: bool
) -> None:
    attempt = Transport._attempt
    is_held = threading.Event()
    is_resumed = threading.Event()
    started: list[int] = []

    async def receive_slowly(*arguments: Any, **options: Any) -> Any:
        response = await attempt(*arguments, **options)
        if started and b'"token"' in response.content:
            is_held.set()
            await asyncio.to_thread(is_resumed.wait, 60)
        return response

    def handle(job: rrmq.Job) -> None:
        started.append(job.body)
        if job.body == 1:
            is_resumed.wait(60)

    monkeypatch.setattr(Transport, "_attempt", receive_slowly)
    if not is_canceled:
        monkeypatch.setattr(Receiver, "withdraw", lambda _: None)
    topic.publish_many(list(range(JOBS)))
    with topic.start(handle, concurrency=1, prefetch=4) as worker:
        until(is_held.is_set)
        worker.pause(wait=False)
        until(lambda: not worker._consumer.slots.prefetched)
        worker.resume()
        is_resumed.set()
        until(lambda: len(started) >= JOBS)
    assert started == list(range(JOBS))
