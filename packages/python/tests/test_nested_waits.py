"""Shared slots and the bound on idle handlers. The other rules are in `slots-of-nested-waits.json`."""

from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._steps.waiting_room import SURPLUS_MAX


def test_functions_that_have_given_up_their_shared_slot_are_never_evicted(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    pages = client.topic(cluster.create_topic())
    slots = rrmq.SharedSlots(1)
    started: list[int] = []

    def handle(job: rrmq.Job[int]) -> object:
        def read() -> object:
            started.append(job.body)
            return job.call("page", pages, job.body)

        return job.step("read", read)

    ids = [topic.publish(book).id for book in range(6)]
    topic.start(handle, slots=slots, concurrency=6, max_waiting=2)
    until(lambda: pages.count() == 6)
    pages.start(lambda job: job.body, slots=slots)
    assert [topic.wait_for(id, timeout=TIMEOUT) for id in ids] == list(range(6))
    assert sorted(started) == list(range(6))


def test_functions_without_their_shared_slot_make_no_room_for_further_waiting_handlers(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    pages = client.topic(cluster.create_topic())
    ended: list[int] = []

    def handle(job: rrmq.Job[int]) -> object:
        if job.body < 4:
            return job.step("read", job.call, "page", pages, 0)
        try:
            return job.call("page", pages, 0)
        finally:
            ended.append(job.body)

    topic.publish_many(range(5))
    consumer = topic.start(handle, slots=rrmq.SharedSlots(1), concurrency=5)._consumer
    until(lambda: ended)
    until(lambda: consumer.waiting_max == 1 + SURPLUS_MAX)
