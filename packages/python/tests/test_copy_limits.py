"""The acks of one request share the limit on copies for subscribers."""

import threading

from cluster import TIMEOUT, Cluster

import rrmq


def test_jobs_run_once_if_their_follow_ups_exceed_the_limit_only_together(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    subscribers = [cluster.create_topic() for _ in range(50)]
    for name in subscribers:
        cluster.api("PUT", f"topics/{name}/subscriptions/{target.name}", whenFull="refuse")
    # Each copy counts four times, so the follow-ups of one job count as 5,200 copies.
    attributes = {name: "x" * 1024 for name in "abc"}
    barrier = threading.Barrier(3)

    def handle(job: rrmq.Job[int]) -> int:
        for _ in range(26):
            job.publish(target.name, job.body, attributes=attributes)
        if job.attempt == 1:
            barrier.wait(TIMEOUT)
        return job.attempt

    receipts = topic.publish_many([1, 2, 3])
    with topic.start(handle, concurrency=3):
        assert [topic.wait_for(each.id, timeout=TIMEOUT) for each in receipts] == [1, 1, 1]
    assert cluster.stats(subscribers[-1])["ready"] == 78
