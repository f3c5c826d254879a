"""The parts of a wait's description that only Python has. The shared scenarios cover the rules."""

from datetime import date
from typing import Any

import pytest
from cluster import Cluster

import rrmq
from rrmq._common.contract import WAIT_DESCRIPTION_BYTES_MAX

LARGEST = "é" * (WAIT_DESCRIPTION_BYTES_MAX // 2 - 1)


@pytest.mark.parametrize(
    ("given", "shown"),
    [({"day": date(2030, 1, 2), "id": 2**70}, {"day": "2030-01-02", "id": 2**70}), (LARGEST, LARGEST)],
    ids=["object", "largest"],
)
def test_reads_show_the_description(cluster: Cluster, topic: rrmq.Topic, given: Any, shown: Any) -> None:
    with topic.start(lambda job: job.wait_for_signal("ok", description=given), idle=0):
        id = topic.publish(1).id
        cluster.wait_for_state(topic.name, id, "waiting")
    [job] = topic.peek(waits_for="ok")
    assert [(each.name, each.description) for each in job.waits_for] == [("ok", shown)]
    assert topic.steps(id)[0]["description"] == shown


def test_a_description_that_is_too_large_fails_the_attempt(cluster: Cluster, topic: rrmq.Topic) -> None:
    with topic.start(lambda job: job.wait_for_signal("ok", description=f"{LARGEST}x")):
        id = topic.publish(1, max_failures=1).id
        cluster.wait_for_state(topic.name, id, "dead")
    [job] = topic.peek(state="dead")
    assert "The description is 16385 bytes as JSON" in job.history[-1].reason
