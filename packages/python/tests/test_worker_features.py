"""Unique and named jobs, hooks and worker control. The shared scenarios check the rules of both SDKs."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from queue import Queue
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._consuming.consumer import Consumer
from rrmq._platform.loop import submit
from rrmq._transport.transport import Transport
from rrmq.testing import run_handler


def test_a_duplicate_replaces_a_job_until_it_starts(topic: rrmq.Topic) -> None:
    options = rrmq.MessageOptions(dedup_id="d", dedup_until="started", on_duplicate="replace")
    first = topic.publish(rrmq.Message(1, delay=600.0005), **options)
    assert topic.publish(rrmq.Message(2, delay=-1), **options) == rrmq.Receipt(
        first.id, duplicate=True, replaced=True
    )
    topic.start(lambda job: topic.publish(3, **options).id if job.body == 2 else job.body)
    assert topic.wait_for(topic.wait_for(first.id, timeout=TIMEOUT), timeout=TIMEOUT) == 3


def test_a_prefetched_job_runs_with_the_latest_body(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    options = rrmq.MessageOptions(dedup_id="d", dedup_until="started", on_duplicate="replace")
    bodies = []

    def handle(job: rrmq.Job[str]) -> None:
        bodies.append(job.body)
        if job.body == "replace":
            topic.publish("new", **options)

    # Keys take turns, and the debounced job has one.
    earlier = [rrmq.Message(body, key=body) for body in ("warm up", "replace")]
    receipts = topic.publish_many([*earlier, rrmq.Message("old", **options)])
    with topic.start(handle):
        cluster.wait_for_state(topic.name, receipts[2].id, "completed")
    assert (bodies, caplog.messages) == (["warm up", "replace", "new"], [])


def test_an_unknown_name_is_retried_even_if_its_body_is_invalid(
    client: rrmq.Client, topic: rrmq.Topic
) -> None:
    typed = client.topic(topic.name, schema=int)
    typed.start({"a": lambda job: [job.name, job.crashes, job.attributes["x"]], "b": lambda job: None})
    assert typed.publish_and_wait(1, name="a", attributes={"x": "y"}, max_crashes=2) == ["a", 0, "y"]
    with pytest.raises(rrmq.JobFailed, match=r'unknown name "c"\. The known names .* are "a", "b"\.'):
        topic.publish_and_wait("text", name="c")


def test_a_child_can_have_a_name_but_cannot_be_unique(topic: rrmq.Topic) -> None:
    def parent(job: rrmq.Job) -> object:
        return job.call("step", topic, rrmq.Message(1, name="child", **job.body))

    topic.start({"parent": parent, "child": lambda job: job.name})
    assert topic.publish_and_wait({}, name="parent", timeout=TIMEOUT) == "child"
    unique = {"dedup_id": "d", "dedup_until": "started"}
    with pytest.raises(rrmq.JobFailed, match="dedup_until"):
        topic.publish_and_wait(unique, name="parent", max_failures=1, timeout=TIMEOUT)


@pytest.mark.parametrize(
    ("handler", "options"),
    [
        ({}, {}),
        ({"a": 1}, {}),
        ({1: print}, {}),
        (print, {"on_dead": 1}),
        (print, {"on_completed": asyncio.sleep}),
    ],
)
def test_invalid_handlers_and_hooks_are_refused(topic: rrmq.Topic, handler: Any, options: Any) -> None:
    with pytest.raises(TypeError, match="must be"):
        topic.start(handler, **options)


def test_an_update_changes_only_later_attempts(client: rrmq.Client, topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job[Any]) -> object:
        if job.attempt == 2:
            return [job.body, job.priority]
        with pytest.raises(ValueError, match="integer"):
            job.update(body="text")
        job.update(body=2)
        job.update(priority=9)
        assert job.body == 1
        return rrmq.RetryLater(-1)

    client.topic(topic.name, schema=int).start(handle)
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == [2, 9]
    assert run_handler({"a": handle}, 1, name="a", schema=int).result == [2, 9]


@pytest.mark.anyio
async def test_an_update_takes_a_suspended_job_back(cluster: Cluster, async_topic: rrmq.AsyncTopic) -> None:
    async def handle(job: rrmq.AsyncJob[int]) -> object:
        waiting = asyncio.ensure_future(job.wait_for_signal("go"))
        if job.body == 1:
            await asyncio.to_thread(cluster.wait_for_state, job.topic, job.id, "waiting")
            await job.update(body=2)
            await async_topic.signal(job.id, "go")
        await waiting
        return job.body if job.body == 2 else rrmq.Snooze(0)

    async_topic.start(handle, idle=0)
    assert await async_topic.publish_and_wait(1, timeout=TIMEOUT) == 2


def test_on_completed_takes_no_slot_and_delays_the_stop(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    seen: list[tuple[int, str]] = []

    def on_completed(job: rrmq.Job[int], result: int) -> None:
        if result == 1:
            topic.publish_and_wait(2, timeout=TIMEOUT)
            worker.stop()
        seen.append((result, cluster.message(topic.name, job.id)["state"]))
        raise OSError("The hook failed.")

    worker = topic.start(lambda job: job.body, on_completed=on_completed)
    topic.publish(1)
    worker.wait()
    assert seen == [(1, "completed"), (2, "completed")]
    assert caplog.text.count("on_completed failed") == 2


def test_on_dead_gets_an_invalid_body_and_is_retried(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._consuming.dead_hook.CHECK_SECONDS", 0.05)
    calls: list[rrmq.DeadJob] = []

    def on_dead(dead: rrmq.DeadJob) -> None:
        calls.append(dead)
        if len(calls) == 1:
            raise rrmq.RetryLater(0)

    receipt = topic.publish("text", name="a", key="k", dedup_id="d")
    with client.topic(topic.name, schema=int).start(lambda job: None, on_dead=on_dead):
        until(lambda: len(calls) == 2)
        cluster.api("PATCH", f"topics/{topic.name}", copyDeadTo=None)
        until(lambda: "copyDeadTo" in cluster.api("GET", f"topics/{topic.name}")["settings"])
    fields = (receipt.id, topic.name, "a", "text", "k", {"name": "a"}, "d")
    assert calls == [rrmq.DeadJob(*fields, "rejected", calls[0].reason)] * 2
    assert calls[0].reason.startswith("The body is invalid")
    assert cluster.api("GET", f"topics/{topic.name}.dead")["settings"]["maxFailures"] is None


def test_on_failed_gets_the_exception_of_each_attempt_and_dead_letters_are_logged(
    client: rrmq.Client, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    failures: list[tuple[str, type]] = []

    def handle(job: rrmq.Job[str]) -> None:
        if job.body == "slow":
            until(lambda: job.cancelled)
        elif job.body == "follow-up":
            job.publish("missing", 1)
        else:
            raise rrmq.RetryLater(0) if job.body == "busy" else rrmq.Reject("Invalid.")

    busy, rejected = topic.publish_many(["busy", "bad"], max_failures=2)
    slow, refused, invalid = topic.publish_many(["slow", "follow-up", 1], max_failures=1)
    with client.topic(topic.name, schema=str).start(
        handle, job_timeout=1, on_failed=lambda job, error: failures.append((job.id, type(error)))
    ):
        until(lambda: len(failures) == 6)
    assert dict(failures) == {
        busy.id: rrmq.RetryLater,
        rejected.id: rrmq.Reject,
        slow.id: TimeoutError,
        refused.id: RuntimeError,
        invalid.id: rrmq.Reject,
    }
    logged = [each.split()[1] for each in caplog.messages if "becomes a dead letter" in each]
    assert sorted(logged) == sorted(dict(failures))


def test_the_test_helper_calls_on_failed_before_on_dead() -> None:
    calls: list[object] = []
    run_handler(
        lambda job: rrmq.RetryLater(60),
        max_failures=2,
        on_failed=lambda job, error: calls.append(job.attempt),
        on_dead=lambda dead: calls.append(dead.death),
    )
    assert calls == [1, 2, "failures"]


def test_on_dead_unblocks_a_key_in_the_target_of_an_earlier_release(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._consuming.dead_hook.CHECK_SECONDS", 0.05)
    cluster.api("PUT", f"topics/{topic.name}.dead", maxFailures="unlimited")
    bodies: Queue[str] = Queue()

    def on_dead(dead: rrmq.DeadJob) -> None:
        if dead.body == "deleted":
            raise rrmq.RetryLater(0.1)
        bodies.put(dead.body)

    topic.publish_many(["deleted", "later"], key="k")
    with topic.start(lambda job: rrmq.Reject("Invalid."), on_dead=on_dead):
        assert bodies.get(timeout=TIMEOUT) == "later"


def test_a_worker_with_on_dead_runs_its_jobs_on_a_full_disk(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    request, has_space = Transport.request, threading.Event()
    dead: Queue[rrmq.DeadJob] = Queue()

    async def refuse(self: Transport, path: str, *args: Any, **options: Any) -> object:
        if options.get("method") in ("PUT", "PATCH") and not has_space.is_set():
            raise rrmq.RrmqError("The disk is full.", "disk-full")
        return await request(self, path, *args, **options)

    monkeypatch.setattr(Transport, "request", refuse)
    with topic.start(lambda job: job.body or rrmq.Reject("Invalid."), on_dead=dead.put):
        assert topic.publish_and_wait(1, timeout=TIMEOUT) == 1
        has_space.set()
        until(lambda: "copyDeadTo" in cluster.api("GET", f"topics/{topic.name}")["settings"])
        assert topic.publish(0).id == dead.get(timeout=TIMEOUT).id
    assert caplog.text.count("Cannot set up on_dead") == 1


def test_a_worker_outlasts_a_leader_that_refuses_every_write(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    request, refusals = Transport.request, {"receive": 2, "settle": 2}

    async def refuse(self: Transport, path: str, *args: Any, **options: Any) -> object:
        if refusals.get(action := path.rpartition("/")[2]):
            refusals[action] -= 1
            raise rrmq.RrmqError("The disk is full.", "disk-full")
        return await request(self, path, *args, **options)

    monkeypatch.setattr(Transport, "request", refuse)
    with topic.start(lambda job: rrmq.Reject("Invalid."), lease=3600), pytest.raises(rrmq.JobFailed):
        topic.publish_and_wait(1, timeout=TIMEOUT)
    assert refusals == {"receive": 0, "settle": 0}


def test_on_dead_stops_its_worker_if_the_setup_fails(cluster: Cluster, client: rrmq.Client) -> None:
    # The name leaves no room for the suffix ".dead".
    topic = client.topic(client.topics.ensure("d" * 4096).name)
    receipt = topic.publish(1)
    with pytest.raises(rrmq.RrmqError, match="on_dead needs the topic"):
        topic.start(print, on_dead=print).wait()
    assert cluster.message(topic.name, receipt.id)["deliveries"] == 0


@pytest.mark.anyio
async def test_on_dead_can_be_set_up_before_start_returns(
    async_topic: rrmq.AsyncTopic, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_set_up, set_companions = threading.Event(), Consumer.set_companions

    def set_and_report(consumer: Consumer, companions: list[Consumer]) -> None:
        try:
            set_companions(consumer, companions)
        finally:
            is_set_up.set()

    def submit_and_stall(work: Any) -> object:
        future = submit(work)
        if threading.current_thread().name != "rrmq-io":
            assert is_set_up.wait(TIMEOUT)
        return future

    async def handle(job: rrmq.AsyncJob[int]) -> None:
        await worker.stop()

    monkeypatch.setattr(Consumer, "set_companions", set_and_report)
    monkeypatch.setattr("rrmq._consuming.consumer.submit", submit_and_stall)
    receipt = await async_topic.publish(1)
    worker = async_topic.start(handle, on_dead=print)
    await asyncio.wait_for(worker.wait(), TIMEOUT)
    await async_topic.wait_for(receipt.id, timeout=TIMEOUT)


def test_a_worker_pauses_resumes_and_changes_its_concurrency(cluster: Cluster, topic: rrmq.Topic) -> None:
    started: Queue[int] = Queue()
    gate = threading.Semaphore(0)

    def handle(job: rrmq.Job[int]) -> None:
        started.put(job.body)
        assert gate.acquire(timeout=TIMEOUT)

    topic.publish_many(range(5))
    worker = topic.start(handle)
    with pytest.raises(ValueError, match="positive integer"):
        worker.set_concurrency(0)
    worker.set_concurrency(3)
    until(lambda: started.qsize() == 3)
    worker.set_concurrency(1)
    pausing = threading.Thread(target=worker.pause)
    pausing.start()
    until(lambda: worker.is_paused)
    assert pausing.is_alive()
    gate.release(5)
    pausing.join(TIMEOUT)
    assert (started.qsize(), cluster.stats(topic.name)["ready"]) == (3, 2)
    worker.resume()
    until(lambda: started.qsize() == 5)


@pytest.mark.anyio
async def test_asyncio_hooks_can_pause_and_stop_their_worker(async_topic: rrmq.AsyncTopic) -> None:
    events: asyncio.Queue[object] = asyncio.Queue()

    async def double(job: rrmq.AsyncJob[int]) -> int:
        return job.body * 2

    async def on_completed(job: rrmq.AsyncJob[int], result: int) -> None:
        await worker.pause()
        events.put_nowait(result)

    async def on_dead(dead: rrmq.DeadJob) -> None:
        await worker.stop()
        events.put_nowait((dead.name, dead.death))

    worker = async_topic.start({"double": double}, on_completed=on_completed, on_dead=on_dead)
    await async_topic.publish(2, name="double")
    assert (await asyncio.wait_for(events.get(), TIMEOUT), worker.is_paused) == (4, True)
    await worker.pause()
    await async_topic.publish(2)
    worker.resume()
    await asyncio.wait_for(worker.wait(), TIMEOUT)
    assert events.get_nowait() == (None, "failures")


@pytest.mark.parametrize("method", ["pause", "stop"])
def test_the_pool_of_a_handler_can_pause_and_stop_its_worker(
    topic: rrmq.Topic, method: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rrmq._consuming.sync_worker.DEADLOCK_HINT_SECONDS", 0)

    def handle(job: rrmq.Job) -> bool:
        pool.submit(getattr(worker, method), wait=False).result(TIMEOUT)
        waiting = pool.submit(getattr(worker, method))
        until(lambda: "pass wait=False" in caplog.text)
        return waiting.done()

    with ThreadPoolExecutor() as pool:
        worker = topic.start(handle)
        assert topic.publish_and_wait(1, timeout=TIMEOUT) is False


@pytest.mark.anyio
@pytest.mark.parametrize("method", ["pause", "stop"])
async def test_an_executor_can_pause_and_stop_an_asyncio_worker(
    async_topic: rrmq.AsyncTopic, method: str
) -> None:
    loop = asyncio.get_running_loop()

    def control() -> None:
        asyncio.run_coroutine_threadsafe(getattr(worker, method)(wait=False), loop).result(TIMEOUT)

    async def handle(job: rrmq.AsyncJob) -> None:
        await loop.run_in_executor(None, control)

    worker = async_topic.start(handle)
    await async_topic.publish_and_wait(1, timeout=TIMEOUT)


def test_ensure_warns_once_of_each_difference(
    client: rrmq.Client, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    client.topics.ensure(
        topic,
        max_failures=2,
        delay=0,
        late_acks=False,
        dedup_strict=False,
        on_copied="keep",
        on_expiry="dead-letter",
        overflow="reject",
        key_concurrency=1,
        backoff_jitter=0,
        tags={},
    )
    assert caplog.messages == []
    for _ in range(2):
        client.topics.ensure(topic, max_failures=3, retention=600, dead_retention_max_messages=0)
    [message] = caplog.messages
    assert "maxFailures is 2 instead of 3, deadRetention.maxMessages is not set instead of 0." in message


def test_a_long_backoff_keeps_doubling_and_a_test_runs_the_hooks() -> None:
    calls: list[object] = []
    policy = rrmq.StepPolicy(max_failures=4, backoff_initial=60)
    outcome = run_handler(
        lambda job: job.step("a", int, "x"), step_policy=policy, on_dead=lambda dead: calls.append(dead.death)
    )
    assert outcome.elapsed.total_seconds() == 60 + 120 + 240
    outcome = run_handler(lambda job: int("x"), max_failures=4, backoff_initial=60)
    assert outcome.elapsed.total_seconds() == 60 + 120 + 240
    run_handler(lambda job: 7, resume=True, on_completed=lambda job, result: calls.append(result))
    assert calls == ["rejected", 7]
