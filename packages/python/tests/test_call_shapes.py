"""Calls in the form of Celery or another queue either work, or show the right call."""

import enum
import functools
import inspect
import re
import uuid
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

import pytest
from cluster import Cluster

import rrmq

DATA = {"to": "ada@example.com"}


def task(user_id: int, text: str) -> None:
    raise AssertionError("A task with its own arguments cannot run.")


# Each row has a method, its arguments, its options and a part of the error.
REFUSED: list[tuple[str, tuple[object, ...], dict[str, object], str]] = [
    ("publish", ("welcome", DATA), {}, 'publish(data, name="welcome"'),
    ("publish", (DATA, {"delay": 5}), {}, "delay=60"),
    ("publish", (), {"args": [1, 2]}, "as its body"),
    ("publish", ("welcome",), {"kwargs": DATA}, "as its body"),
    ("publish", (), {"to": "ada"}, "Unknown option 'to'"),
    ("publish", (1,), {"countdown": 5}, "Use delay, in seconds"),
    ("publish", (1,), {"eta": 5}, "Use deliver_at"),
    ("publish", (1,), {"expires": 5}, "Use ttl"),
    ("publish", (1,), {"ttl": datetime.now(timezone.utc)}, "must be in seconds"),
    ("publish", (1,), {"timeout": 5}, "Use job_timeout on the worker"),
    ("publish", (1,), {"queue": "a"}, "client.topic(name)"),
    ("publish_many", ("welcome", [DATA]), {}, "publish_many([data, data]"),
    ("publish_many", (None,), {}, "list of bodies"),
    ("publish_and_wait", ("welcome", DATA), {}, "publish_and_wait(data, name="),
    ("wait_for", ("1-1", 5), {}, "timeout=60"),
    ("wait_for", (None,), {}, "wait_for(receipt.id)"),
    ("wait_for", (rrmq.Receipt("1-1", False),), {}, "wait_for(receipt.id)"),
    ("signal", ("", "a"), {}, "signal(receipt.id, name, payload)"),
    ("signal", ("1-1", DATA), {}, "signal(id, name, payload)"),
    ("watch", (None,), {}, "watch(receipt.id)"),
    ("watch", ("1-1",), {"steps": "no"}, "steps must be True or False"),
    ("watch", ("1-1",), {"follow": False}, "Unknown option 'follow'"),
    ("output", (None,), {}, "output(receipt.id)"),
    ("start", ("welcome", task), {}, 'start({"welcome": handler})'),
    ("start", ("tasks.send",), {}, "start(handler, concurrency=5)"),
    ("start", (task,), {}, "def task(job)"),
    ("start", ({"welcome": task},), {}, "def task(job)"),
    ("start", (repr,), {"max_retries": 3}, "also counts the first attempt"),
    ("start", (repr,), {"soft_time_limit": 3}, "must check job.cancelled"),
    ("consume", (5, task), {}, "consume(handler, concurrency=5)"),
]


@pytest.mark.anyio
@pytest.mark.parametrize("is_async", [False, True])
async def test_a_wrong_call_shows_the_right_one(
    cluster: Cluster, topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, is_async: bool
) -> None:
    for method, args, options, text in REFUSED:
        with pytest.raises((TypeError, ValueError), match=re.escape(text)):
            result = getattr(async_topic if is_async else topic, method)(*args, **options)
            if inspect.isawaitable(result):
                await result
    assert cluster.stats(topic.name)["published"] == 0


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda client: client.topics.ensure("a", {"max_failures": 3}), 'ensure("emails", max_failures=3)'),
        (lambda client: client.topics.ensure("a", max_retries=3), "max_failures and add 1"),
        (lambda client: client.schedules.put("a", "0 9 * * *", DATA), "put(name, topic, body, cron="),
        (lambda client: client.schedules.put("a", "t", "0 9 * * *", DATA), "put(name, topic, body, cron="),
        (lambda client: client.schedules.put("a", "t", schedule=30), "Use cron or every"),
    ],
)
def test_a_wrong_call_of_the_client_shows_the_right_one(
    client: rrmq.Client, call: Callable[[Any], object], text: str
) -> None:
    with pytest.raises(TypeError, match=re.escape(text)):
        call(client)


def test_a_job_needs_no_body_and_a_decorator_can_supply_arguments(topic: rrmq.Topic) -> None:
    @functools.wraps(task)
    def handle(job: rrmq.Job, unused: object = None) -> object:
        return [job.name, job.body]

    topic.start(handle)
    assert topic.publish_and_wait(name="cleanup") == ["cleanup", None]
    assert topic.wait_for(topic.publish().id) == [None, None]


def test_a_mapping_with_a_helper_function_runs_its_handlers_after_one_warning(
    topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    handlers: Any = {"welcome": lambda job: "sent", "helper": task}
    topic.start(handlers)
    assert topic.publish_and_wait(name="welcome") == "sent"
    assert caplog.text.count("def task(job)") == 1


def test_an_id_can_be_bytes_and_the_name_of_a_signal_can_be_an_enum_or_a_uuid(topic: rrmq.Topic) -> None:
    class Signal(enum.Enum):
        APPROVAL = "approval"

    untyped: Any = topic
    id, order = topic.publish().id.encode(), uuid.uuid4()
    assert untyped.signal(id, Signal.APPROVAL, 1) and untyped.signal(id, order, 2)
    topic.start(lambda job: [job.wait_for_signal("approval"), job.wait_for_signal(str(order))])
    assert untyped.wait_for(id) == [1, 2]
    assert list(untyped.output(id)) == []


def test_the_advice_for_task_id_and_max_retries_keeps_their_meaning(topic: rrmq.Topic) -> None:
    untyped: Any = topic
    with pytest.raises(TypeError, match='dedup_id with dedup_until="finished"'):
        untyped.publish(task_id="a")
    with pytest.raises(TypeError, match="max_failures and add 1"):
        untyped.publish(max_retries=2)
    attempts: list[int] = []

    def fail(job: rrmq.Job) -> None:
        attempts.append(job.attempt)
        raise RuntimeError("The job failed.")

    topic.start(fail)
    for _ in range(2):
        with pytest.raises(rrmq.JobFailed):
            topic.publish_and_wait(dedup_id="a", dedup_until="finished", max_failures=2 + 1)
    assert attempts == [1, 2, 3, 1, 2, 3]


def test_a_follow_up_and_a_child_need_no_body(topic: rrmq.Topic, target: rrmq.Topic) -> None:
    def handle(job: Any) -> object:
        with pytest.raises(TypeError, match=re.escape('job.publish(topic, data, name="welcome")')):
            job.publish(target, "welcome", DATA)
        job.publish(target, dedup_id="follow-up")
        return job.call("a", target)

    target.start(lambda job: [job.body])
    topic.start(handle)
    assert topic.publish_and_wait() == [None]
    assert target.wait_for("dedup:follow-up") == [None]
