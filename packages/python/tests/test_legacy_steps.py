"""Durable steps on a cluster that is held at version 13."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("legacy"), "--hold-version", "13") as cluster:
        until(cluster.find_leader)
        until(lambda: cluster.api("GET", "cluster")["clusterVersion"]["current"] == 13)
        yield cluster


@pytest.mark.parametrize("idle", [0, TIMEOUT])
def test_every_kind_of_step_works(topic: rrmq.Topic, target: rrmq.Topic, idle: float) -> None:
    calls: list[str] = []

    def charge() -> None:
        calls.append("charge")
        raise KeyError("card")

    def handle(job: rrmq.Job) -> Any:
        with pytest.raises(KeyError, match="card"):
            job.step("charge", charge)
        doubled = job.call_many("double", target, [1, 2])
        job.sleep("pause", 0.05)
        return job.step("sum", sum, doubled), job.wait_for_signal("early")

    id = topic.publish(1).id
    for name in ("unused", "early"):
        topic.signal(id, name, name)
    target.start(lambda job: job.body * 2)
    topic.start(handle, idle=idle)
    assert topic.wait_for(id, timeout=TIMEOUT) == [6, "early"]
    assert calls == ["charge"]


def test_work_that_outlasts_the_idle_period_wakes_the_job(cluster: Cluster, topic: rrmq.Topic) -> None:
    is_loaded = threading.Event()

    def handle(job: rrmq.Job) -> Any:
        with ThreadPoolExecutor() as pool:
            approval = pool.submit(job.wait_for_signal, "approved")
            is_loaded.wait(TIMEOUT)
            job.step("ask", topic.signal, job.id, "approved", "yes")
            return approval.result()

    topic.start(handle, idle=0)
    id = topic.publish(1).id
    cluster.wait_for_state(topic.name, id, "waiting")
    is_loaded.set()
    assert topic.wait_for(id, timeout=TIMEOUT) == "yes"


def test_an_invalid_signal_rejects_the_job(topic: rrmq.Topic) -> None:
    id = topic.publish(1).id
    topic.signal(id, "count", "many")
    topic.start(lambda job: job.wait_for_signal("count", schema=int))
    with pytest.raises(rrmq.JobFailed, match='Signal "count" is invalid'):
        topic.wait_for(id, timeout=TIMEOUT)


def test_a_step_with_a_policy_waits_for_the_upgrade(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    calls: list[int] = []
    topic.start(lambda job: job.step("charge", calls.append, 1), step_policy=rrmq.StepPolicy())
    assert cluster.wait_for_state(topic.name, topic.publish(1).id, "delayed")["failures"] == 0
    assert "needs cluster version 14" in caplog.text
    assert calls == []


def test_a_signal_loop_waits_for_the_upgrade(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    topic.start(lambda job: list(job.signals("message")))
    assert cluster.wait_for_state(topic.name, topic.publish(1).id, "delayed")["failures"] == 0
    assert "job.signals() needs cluster version 16" in caplog.text


def test_output_is_dropped_with_one_warning(topic: rrmq.Topic, caplog: pytest.LogCaptureFixture) -> None:
    topic.start(lambda job: [job.step(name, job.emit, name) for name in "ab"])
    for _ in range(2):
        assert topic.publish_and_wait(1, timeout=TIMEOUT) == [None, None]
    assert caplog.text.count("job.emit() needs cluster version 16") == 1


def test_a_large_result_fails_only_a_job_that_needs_it(topic: rrmq.Topic, target: rrmq.Topic) -> None:
    large = "x" * 70_000
    target.start(lambda job: large)
    topic.start(lambda job: job.call("a", target, 1) if job.body else job.step("a", str, large))
    assert target.publish_and_wait(1, timeout=TIMEOUT) is None
    for has_child in (True, False):
        with pytest.raises(rrmq.JobFailed, match="needs cluster version 16"):
            topic.publish_and_wait(has_child, timeout=TIMEOUT)
