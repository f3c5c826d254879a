"""What is particular to `job.signals` in Python."""

import asyncio
from typing import Any

import pydantic
import pytest
from cluster import TIMEOUT

import rrmq
from rrmq.testing import Signal, run_handler


class Question(pydantic.BaseModel):
    text: str


def test_a_loop_that_raises_gets_the_same_payloads_again(topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job) -> Any:
        texts = []
        for question in job.signals("message", 0.05, schema=Question | None):
            assert question or job.attempt == 2
            texts.append(question and question.text)
        return texts

    sent = [
        ("1", Question(text="a")),
        ("1", {"text": "again"}),
        ("2", 7),
        (None, None),
        (None, {"text": "b"}),
    ]
    id = topic.publish(1).id
    accepted = [topic.signal(id, "message", payload, append=True, dedup_id=key) for key, payload in sent]
    assert accepted == [True, False, True, True, True]
    topic.start(handle)
    signals = [Signal("message", payload, append=True, dedup_id=key) for key, payload in sent]
    assert (
        topic.wait_for(id, timeout=TIMEOUT) == run_handler(handle, signals=signals).result == ["a", None, "b"]
    )


@pytest.mark.anyio
async def test_a_cancelled_wait_loses_no_signal(async_topic: rrmq.AsyncTopic) -> None:
    async def handle(job: rrmq.AsyncJob) -> Any:
        messages = job.signals("message")
        waiting = asyncio.ensure_future(anext(messages))
        await asyncio.sleep(0)
        waiting.cancel()
        for text in "ab":
            await job.step(text, async_topic.signal, job.id, "message", text, append=True)
        return await anext(messages), await anext(job.signals("message"))

    async_topic.start(handle)
    assert await async_topic.publish_and_wait(1, timeout=TIMEOUT) == ("a", "b")


def test_misuse_is_explained(topic: rrmq.Topic) -> None:
    with pytest.raises(TypeError, match="needs append=True"):
        topic.signal("1-1", "message", dedup_id="a")
    with pytest.raises(AssertionError, match="append=True"):
        run_handler(lambda job: list(job.signals("message")))


def test_a_conversation_survives_a_resume_after_every_step() -> None:
    def handle(job: rrmq.Job) -> None:
        for at, text in enumerate(job.signals("message", 60)):
            job.emit("thinking")
            job.step(f"answer-{at}", job.emit, text)
        job.emit("bye")

    signals = [Signal("message", after, after=after, append=True) for after in (0, 50, 200)]
    assert run_handler(handle, signals=signals, resume=True).output == ["thinking", 0, "thinking", 50, "bye"]
