"""A worker outlasts exceptions around its handlers. The shared handler scenarios cover tracing."""

import asyncio
import logging
from typing import Any

import pytest
import sentry_sdk
from cluster import TIMEOUT, until

import rrmq


def fail(*_: object, **__: object) -> None:
    raise LookupError("The instrumentation is broken.")


@pytest.mark.parametrize("part", ["filter", "makeRecord"])
def test_broken_logging_changes_no_outcome(
    target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, part: str
) -> None:
    monkeypatch.setattr(logging.getLogger("rrmq"), part, fail)
    target.start(lambda job: 1 / job.body)
    with pytest.raises(rrmq.JobFailed, match="ZeroDivisionError"):
        target.publish_and_wait(0, timeout=TIMEOUT)
    assert target.publish_and_wait(1, timeout=TIMEOUT) == 1


@pytest.mark.anyio
@pytest.mark.parametrize("is_async", [False, True])
async def test_an_exception_before_the_handler_fails_only_its_job(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, is_async: bool
) -> None:
    if is_async:
        async_topic.start(lambda job: asyncio.sleep(0, "done"))
    else:
        topic.start(lambda job: "done")
    with pytest.MonkeyPatch.context() as patch, pytest.raises(rrmq.JobFailed, match="is broken"):
        patch.setattr(sentry_sdk, "isolation_scope", fail)
        await async_topic.publish_and_wait(timeout=TIMEOUT)
    assert await async_topic.publish_and_wait(timeout=TIMEOUT) == "done"


def test_no_exception_ends_the_thread_of_a_hook(topic: rrmq.Topic) -> None:
    results = []

    def on_completed(job: rrmq.Job, result: Any) -> None:
        results.append(result)
        raise KeyboardInterrupt

    topic.start(lambda job: job.body, on_completed=on_completed)
    topic.publish_many([1, 2])
    until(lambda: len(results) == 2)
