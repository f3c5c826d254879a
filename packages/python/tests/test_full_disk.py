"""Durable steps on a cluster whose disks are full."""

from pathlib import Path

import pytest
from cluster import Cluster, until

import rrmq
import rrmq._transport.transport
from rrmq._common.json import Json


def test_a_stopping_worker_gives_up_a_refused_result_without_a_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    codes: list[str] = []
    charges: list[int] = []
    parse = rrmq._transport.transport.parse_problem

    def note_problem(body: Json) -> rrmq.RrmqError:
        codes.append(body["code"])
        return parse(body)

    with Cluster(tmp_path) as cluster, rrmq.connect(cluster.urls, timeout=4) as client:
        until(cluster.find_leader)
        topic = client.topic(cluster.create_topic())
        with rrmq.connect(cluster.urls) as producer:
            id = producer.topic(topic.name).publish(1).id
        # With a reserve of 1 TiB, any ordinary disk counts as full.
        cluster.restart("--reserve-bytes", str(2**40))
        monkeypatch.setattr("rrmq._transport.transport.parse_problem", note_problem)
        with topic.start(lambda job: job.step("charge", charges.append, 1)):
            until(lambda: codes.count("disk-full") >= 2)
        message = cluster.message(topic.name, id)
    assert (message["state"], message["failures"], charges) == ("ready", 0, [1])
