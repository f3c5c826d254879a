"""A dead letter's deduplication ID affects only the one message that has it."""

import pytest
from cluster import Cluster

import rrmq

MESSAGES = [rrmq.Message(each, dedup_id=each) for each in ("a", "dead", "b")]


def reject_next(cluster: Cluster, topic: rrmq.Topic) -> None:
    [job] = cluster.api("POST", f"topics/{topic.name}/receive", max=1)["messages"]
    cluster.api("POST", f"topics/{topic.name}/reject", tokens=[job["token"]])


@pytest.fixture
def dead_letter(cluster: Cluster, topic: rrmq.Topic) -> str:
    id = topic.publish("wrong", dedup_id="dead").id
    reject_next(cluster, topic)
    return id


def test_a_single_publish_raises(topic: rrmq.Topic, dead_letter: str) -> None:
    with pytest.raises(rrmq.RrmqError, match=dead_letter) as caught:
        topic.publish("right", dedup_id="dead")
    assert caught.value.code == "duplicate-of-dead-letter"


def test_publish_many_skips_and_logs_it(
    cluster: Cluster, topic: rrmq.Topic, dead_letter: str, caplog: pytest.LogCaptureFixture
) -> None:
    receipts = topic.publish_many(MESSAGES)
    assert [each.dead_letter for each in receipts] == [None, dead_letter, None]
    assert cluster.stats(topic.name)["ready"] == 2
    assert f'the dead letter "{dead_letter}"' in caplog.text


@pytest.mark.anyio
async def test_async_publish_many_skips_it(async_topic: rrmq.AsyncTopic, dead_letter: str) -> None:
    receipts = await async_topic.publish_many(MESSAGES)
    assert [each.dead_letter for each in receipts] == [None, dead_letter, None]


def test_a_task_is_enqueued_again_after_it_has_died(cluster: Cluster, topic: rrmq.Topic) -> None:
    @topic.task(name="bill", dedup_id="{order}")
    def bill(order: int) -> None: ...

    bill.enqueue(2)
    reject_next(cluster, topic)
    assert [each.duplicate for each in bill.enqueue_many([1, 2, 3])] == [False] * 3
