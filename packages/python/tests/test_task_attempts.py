"""A task runs once unless somebody has asked for more, whoever has created its topic or published its job."""

from typing import Any

import pytest
from cluster import TIMEOUT, Cluster

import rrmq

QUICK = {"backoff": {"initialMs": 0, "maxMs": 0}, "retention": {"completedMs": 60_000}}


@pytest.mark.parametrize(
    ("settings", "options", "expected"),
    [({"keys": {"concurrency": 4}}, {}, 1), ({"maxFailures": 10}, {}, 10), ({}, {"max_failures": 2}, 2)],
)
def test_the_attempts_of_a_call_from_another_producer(
    cluster: Cluster, jobs: rrmq.Topic, settings: Any, options: Any, expected: int
) -> None:
    cluster.api("PUT", f"topics/{jobs.name}", **QUICK, **settings)
    are_last: list[bool] = []

    @jobs.task(name="charge")
    def charge() -> None:
        are_last.append(charge.job.is_last_attempt)
        raise TimeoutError

    receipt = jobs.publish({}, name="charge", **options)
    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed):
        jobs.wait_for(receipt.id, timeout=TIMEOUT)
    assert are_last == [False] * (expected - 1) + [True]


def test_a_step_of_a_task_runs_once_too(cluster: Cluster, jobs: rrmq.Topic) -> None:
    cluster.api("PUT", f"topics/{jobs.name}", **QUICK)
    runs: list[None] = []

    def pay() -> None:
        runs.append(None)
        raise TimeoutError

    @jobs.task(name="charge")
    def charge() -> None:
        charge.job.step("pay", pay)

    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed):
        jobs.wait_for(charge.enqueue().id, timeout=TIMEOUT)
    assert len(runs) == 1


def test_a_handler_keeps_its_ten_attempts(cluster: Cluster, jobs: rrmq.Topic) -> None:
    cluster.api("PUT", f"topics/{jobs.name}", **QUICK)

    def handle(job: rrmq.Job[Any]) -> int:
        if not job.is_last_attempt:
            raise TimeoutError
        return job.attempt

    with jobs.start(handle):
        assert jobs.publish_and_wait(1, timeout=TIMEOUT) == 10
