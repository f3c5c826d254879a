"""Durable steps in handlers that run in threads."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq


def test_waiting_handlers_use_no_slot_and_a_bounded_number_of_threads(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    alive: list[str] = []
    counts: list[int] = []

    def handle(job: rrmq.Job) -> Any:
        alive.append(job.id)
        counts.append(len(alive))
        try:
            return job.wait_for_signal("go")
        finally:
            alive.remove(job.id)

    topic.start(handle, idle=TIMEOUT * 2, max_waiting=4)
    receipts = topic.publish_many(range(12))
    until(lambda: len(counts) == 12)
    cluster.wait_for_state(topic.name, receipts[0].id, "waiting")
    for each in receipts:
        topic.signal(each.id, "go", each.id)
    assert all(topic.wait_for(each.id, timeout=TIMEOUT) == each.id for each in receipts)
    assert max(counts) == 4


def test_more_jobs_than_max_waiting_can_call_their_own_topic_inside_a_step(topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job) -> Any:
        return "done" if job.body == "child" else job.step("outer", job.call, "child", topic, "child")

    receipts = topic.publish_many(range(6))
    topic.start(handle, max_waiting=3)
    assert all(topic.wait_for(each.id, timeout=TIMEOUT) == "done" for each in receipts)


@pytest.mark.parametrize("makes_call", [False, True])
def test_a_thread_that_outlives_the_unwinding_wakes_its_job(topic: rrmq.Topic, makes_call: bool) -> None:
    is_unwound = threading.Event()

    def handle(job: rrmq.Job) -> Any:
        pool = ThreadPoolExecutor()
        pool.submit(job.wait_for_signal, "never").add_done_callback(lambda _: is_unwound.set())
        pool.shutdown(wait=False)
        is_unwound.wait(TIMEOUT)
        return job.step("ask", str, "done") if makes_call else "done"

    topic.start(handle, max_waiting=1)
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == "done"


def test_a_suspended_handler_releases_its_lock_when_another_worker_continues(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    lock, is_busy, is_done = threading.Lock(), threading.Event(), threading.Event()

    def handle(job: rrmq.Job) -> Any:
        if job.body == "busy":
            is_busy.set()
            return is_done.wait(TIMEOUT)
        # The working thread keeps the handler alive after its suspension.
        threading.Thread(target=is_done.wait, args=[TIMEOUT]).start()
        with lock:
            return job.wait_for_signal("go")

    topic.start(handle, idle=0)
    id = topic.publish("wait").id
    cluster.wait_for_state(topic.name, id, "waiting")
    assert lock.locked()
    topic.publish("busy")
    is_busy.wait(TIMEOUT)
    topic.start(handle)
    topic.signal(id, "go", 1)
    assert topic.wait_for(id, timeout=TIMEOUT) == 1
    is_done.set()


def test_a_stopping_worker_does_not_wake_a_job_whose_handler_is_blocked(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    with topic.start(lambda job: job.wait_for_signal("go"), idle=0):
        id = topic.publish(1).id
        cluster.wait_for_state(topic.name, id, "waiting")
    assert cluster.message(topic.name, id)["state"] == "waiting"


def test_a_pool_runs_each_step_once(topic: rrmq.Topic) -> None:
    calls: list[int] = []

    def square(number: int) -> int:
        calls.append(number)
        return number**2

    def handle(job: rrmq.Job) -> int:
        with ThreadPoolExecutor(4) as pool:
            total: int = sum(pool.map(lambda at: job.step(f"square-{at}", square, at), range(20)))
        job.sleep("pause", 0.1)
        return total

    topic.start(handle, idle=0)
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == 2470
    assert sorted(calls) == list(range(20))


@pytest.mark.parametrize("copies_context", [False, True])
def test_a_stopping_worker_finishes_the_steps_of_a_pool_inside_a_step(
    topic: rrmq.Topic, copies_context: bool
) -> None:
    def send(job: rrmq.Job) -> Any:
        worker.stop()
        with ThreadPoolExecutor() as pool:
            if copies_context:
                return pool.submit(copy_context().run, lambda: job.step("send", str, "sent")).result()
            return pool.submit(job.step, "send", str, "sent").result()

    worker: rrmq.Worker = topic.start(lambda job: job.step("mail", send, job))
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == "sent"


def test_a_timed_out_function_ends_before_its_next_attempt(topic: rrmq.Topic) -> None:
    events: list[str] = []

    def handle(job: rrmq.Job) -> Any:
        def ship() -> str:
            events.append("start")
            until(lambda: job.cancelled)
            events.append("end")
            return "half done"

        policy = rrmq.StepPolicy(max_failures=2, backoff_initial=0, timeout=0.01)
        try:
            return job.with_policy(policy).step("ship", ship)
        except TimeoutError as error:
            return str(error), job.cancelled

    topic.start(handle)
    text = 'Step "ship" did not finish within its timeout of 0.01 s.'
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == (text, False)
    assert events == ["start", "end"] * 2
