from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._platform.network import BlockingNetwork


def test_bodies_arrive_unchanged_and_in_order(topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch) -> None:
    # After a stall, the worker would release its prefetched jobs, and later jobs could overtake them.
    monkeypatch.setattr("rrmq._consuming.prefetch_buffer.WAITING_SECONDS_MAX", TIMEOUT)
    bodies = [None, 0, "", "ü\ud800", 2**70, {"a": [1.5]}, "x" * 9000, "y" * 9000, b"", b"\xff", b"{}" * 500]
    receipts = topic.publish_many(bodies) + topic.publish_many(bodies, attributes={"a": "b"})
    seen: list[object] = []
    topic.start(lambda job: seen.append((job.id, job.body)))
    until(lambda: len(seen) == len(receipts))
    assert seen == [(each.id, body) for each, body in zip(receipts, bodies * 2, strict=True)]


def test_options_reach_the_message(cluster: Cluster, topic: rrmq.Topic) -> None:
    due = datetime.now(timezone.utc) + timedelta(hours=1)
    first = topic.publish(
        1,
        key="k",
        priority=0,
        deliver_at=due,
        ttl=timedelta(days=1),
        dedup_id="d",
        max_failures="unlimited",
        backoff_initial=0.5,
        backoff_max=2,
    )
    expected = {
        "key": "k",
        "priority": 0,
        "state": "delayed",
        "maxFailures": None,
        "backoff": {"initialMs": 500, "maxMs": 2000},
    }
    assert expected.items() <= cluster.message(topic.name, first.id).items()
    assert topic.publish(2, dedup_id="d") == rrmq.Receipt(first.id, duplicate=True)


@pytest.mark.parametrize(
    ("bodies", "options", "text"),
    [
        ([1, {2}], {}, "type set"),
        ([float("nan")], {}, "Out of range"),
        ("abc", {}, "list of bodies"),
        ([1], {"delayMs": 1}, "Unknown option"),
        ([1], {"delay": 1.8e9}, "one year"),
        ([1], {"deliver_at": datetime(2030, 1, 1)}, "time zone"),
        ([1, 2], {"dedup_id": "a"}, "cannot share"),
        ([1], {"priority": 10}, "priority"),
    ],
)
def test_invalid_input_publishes_nothing(
    cluster: Cluster, topic: rrmq.Topic, bodies: Any, options: Any, text: str
) -> None:
    with pytest.raises((TypeError, ValueError, rrmq.RrmqError), match=text):
        topic.publish_many(bodies, **options)
    assert cluster.stats(topic.name)["published"] == 0


def test_a_partial_publish_reports_its_receipts(topic: rrmq.Topic) -> None:
    with pytest.raises(rrmq.RrmqError) as raised:
        topic.publish_many([*range(1000), rrmq.Message(0, priority=10)])
    assert len(raised.value.published) == 1000


@pytest.mark.parametrize(("name", "path"), [("a/b?ü#", "a%2Fb%3F%C3%BC%23"), ("..", "%2E%2E")])
def test_a_topic_name_stays_text(cluster: Cluster, client: rrmq.Client, name: str, path: str) -> None:
    cluster.api("PUT", f"topics/{path}")
    client.topic(name).publish(1)
    assert cluster.stats(path)["published"] == 1


def test_waiting_needs_retention_and_can_be_resumed(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    plain = cluster.create_topic(retention=None)
    with pytest.raises(rrmq.RrmqError, match="no retention"):
        client.topic(plain).publish_and_wait(1)
    assert cluster.stats(plain)["published"] == 0
    with pytest.raises(rrmq.RrmqError, match="in time") as raised:
        topic.publish_and_wait(1, timeout=0.01)
    topic.start(lambda job: "done")
    assert topic.wait_for(raised.value.message_id or "", timeout=TIMEOUT) == "done"


def test_a_lost_response_does_not_publish_twice(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = BlockingNetwork.send

    async def lose_response(*args: Any, **kwargs: Any) -> None:
        await send(*args, **kwargs)
        monkeypatch.undo()
        raise ConnectionResetError

    monkeypatch.setattr(BlockingNetwork, "send", lose_response)
    topic.publish(1)
    assert cluster.stats(topic.name)["published"] == 1


def test_a_binary_body_can_have_8_mib(topic: rrmq.Topic) -> None:
    body = b"\xfe" * (8 * 1024 * 1024)
    topic.start(lambda job: job.body == body)
    assert topic.publish_and_wait(body, timeout=60) is True
    with pytest.raises(rrmq.RrmqError, match="limit of 8388608 bytes"):
        topic.publish(body + b"x")
