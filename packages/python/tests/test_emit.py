"""`job.emit` in untidy application code, and when its requests fail."""

import asyncio
import inspect
import json
import logging
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from datetime import date
from typing import Any

import pydantic
import pytest
from cluster import TIMEOUT, Cluster

import rrmq
from rrmq._platform.http import Response
from rrmq._transport.transport import Transport
from rrmq.testing import Emitted, run_handler

RETRY = rrmq.StepPolicy(backoff_initial=0.001)
Play = Callable[..., list[Emitted]]


def read(topic: rrmq.Topic, id: str) -> list[Emitted]:
    stale: set[int] = set()
    events = list(topic.output(id, timeout=TIMEOUT, on_superseded=lambda each: stale.add(each.section)))
    return [Emitted(each.value, each.step, each.attempt, each.section in stale) for each in events]


@pytest.fixture(params=["cluster", "testing"])
def play(request: pytest.FixtureRequest, cluster: Cluster, topic: rrmq.Topic) -> Play:
    """Runs a job that must complete, on real nodes or with `rrmq.testing`, and returns its output."""

    async def run_async(handler: Any, id: str, **options: Any) -> None:
        async with rrmq.connect_async(cluster.urls) as client:
            client.topic(topic.name).start(handler, **options)
            await client.topic(topic.name).wait_for(id, timeout=TIMEOUT)

    def run(handler: Any, **options: Any) -> list[Emitted]:
        if request.param == "testing":
            outcome = run_handler(handler, **options)
            assert outcome.result is None
            return outcome.emitted
        id = topic.publish(None).id
        if inspect.iscoroutinefunction(handler):
            asyncio.run(run_async(handler, id, **options))
        else:
            topic.start(handler, **options)
            topic.wait_for(id, timeout=TIMEOUT)
        return read(topic, id)

    return run


def test_values_are_encoded_at_once_and_secrets_stay_masked(play: Play) -> None:
    class Login(pydantic.BaseModel):
        day: date = date(2020, 1, 2)
        password: pydantic.SecretStr = pydantic.SecretStr("secret")

    plain = [None, "", 0, 2**70, "a\n\ndata: b\u2028\x85ü\ud800"]

    def handle(job: rrmq.Job) -> None:
        items = [1]
        for value in (*plain, Login(), items):
            job.emit(value)
        items.append(2)
        for invalid in (object(), b"", float("nan"), json.loads("[" * 508 + "]" * 508)):
            with pytest.raises((TypeError, ValueError)):
                job.emit(invalid)

    assert [each.value for each in play(handle)] == [*plain, {"day": "2020-01-02", "password": "*" * 10}, [1]]


@pytest.mark.parametrize("is_async", [False, True])
def test_the_values_of_a_pool_belong_to_the_step_that_uses_it(play: Play, is_async: bool) -> None:
    def answer(job: Any) -> None:
        pool.submit(job.emit, "token").result()
        assert job.step_attempt == 2

    def handle(job: rrmq.Job) -> None:
        job.step("outer", job.step, "answer", answer, job)
        pool.submit(job.emit, "own").result()

    async def handle_async(job: rrmq.AsyncJob) -> None:
        await job.step("outer", job.step, "answer", answer, job)
        await asyncio.get_running_loop().run_in_executor(pool, job.emit, "own")

    with ThreadPoolExecutor(1) as pool:
        assert play(handle_async if is_async else handle, step_policy=RETRY) == [
            Emitted("token", "answer", superseded=True),
            Emitted("token", "answer", attempt=2),
            Emitted("own"),
        ]


def test_parallel_steps_pass_their_context_to_a_pool(play: Play) -> None:
    both = threading.Barrier(2, timeout=TIMEOUT)

    def work(job: rrmq.Job, name: str) -> None:
        both.wait()
        pool.submit(copy_context().run, job.emit, name).result()
        pool.submit(job.emit, "unknown").result()
        both.wait()

    def handle(job: rrmq.Job) -> None:
        list(pool.map(lambda name: job.step(name, work, job, name), "ab"))

    with ThreadPoolExecutor(4) as pool:
        assert set(play(handle)) == {Emitted("a", "a"), Emitted("b", "b"), Emitted("unknown")}


@pytest.mark.parametrize("is_async", [False, True])
def test_a_finally_block_emits_nothing_while_its_handler_is_unwound(play: Play, is_async: bool) -> None:
    def handle(job: rrmq.Job) -> None:
        job.emit("begin")
        try:
            job.sleep("pause", 0.3)
        finally:
            job.emit("end")

    async def handle_async(job: rrmq.AsyncJob) -> None:
        job.emit("begin")
        try:
            await job.sleep("pause", 0.3)
        finally:
            job.emit("end")

    assert play(handle_async if is_async else handle, idle=0) == [Emitted("begin"), Emitted("end")]


def test_a_root_logging_handler_does_not_feed_on_its_own_requests(
    play: Play, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)

    def handle(job: rrmq.Job) -> None:
        class JobLog(logging.Handler):
            def emit(self, record: logging.LogRecord) -> None:
                # The test itself sends requests from the main thread.
                if record.name != "httpx" or record.threadName != "MainThread":
                    job.emit(record.getMessage())

        logging.root.addHandler(handler := JobLog())
        try:
            job.step("work", logging.info, "working")
            logging.info("x" * 1_100_000)
        finally:
            logging.root.removeHandler(handler)

    first, warning = play(handle)
    assert first == Emitted("working", "work")
    assert "emitted a value of 1100002 bytes" in warning.value


def test_a_retry_supersedes_the_values_of_a_plain_handler(play: Play) -> None:
    def handle(job: rrmq.Job) -> None:
        job.emit("try")
        assert job.attempt == 2

    assert play(handle) == [Emitted("try", superseded=True), Emitted("try", attempt=2)]


def test_a_job_that_passes_the_limit_completes(play: Play, caplog: pytest.LogCaptureFixture) -> None:
    def handle(job: rrmq.Job) -> None:
        for _ in range(20):
            job.emit("x" * 1_000_000)

    assert len(play(handle)) == 8
    assert caplog.text.count("has reached the output limit") == 1


def test_a_stopping_worker_sends_the_output_of_all_its_jobs(cluster: Cluster, topic: rrmq.Topic) -> None:
    started = threading.Barrier(5, timeout=TIMEOUT)

    def handle(job: rrmq.Job) -> None:
        started.wait()
        for at in range(1500):
            job.emit(at)

    receipts = topic.publish_many(range(4))
    with topic.start(handle, concurrency=4):
        started.wait()
    for each in receipts:
        assert cluster.message(topic.name, each.id)["state"] == "completed"
        assert read(topic, each.id) == [Emitted(at) for at in range(1500)]


def test_a_value_that_the_cluster_refuses_fails_only_its_job(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._consuming.job.VALUE_DEPTH_MAX", 600)
    bad, good = topic.publish_many([600, 1])
    topic.start(lambda job: job.emit(json.loads("[" * job.body + "]" * job.body)), concurrency=2)
    assert read(topic, good.id) == [Emitted([])]
    with pytest.raises(rrmq.JobFailed, match="output was not stored"):
        topic.wait_for(bad.id, timeout=TIMEOUT)


@pytest.mark.parametrize("fault", ["timeout", "disk-full"])
def test_the_offset_stays_right_after_a_fault(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    request, has_failed = Transport.request, threading.Event()

    async def disturb(self: Transport, path: str, *args: Any, **options: Any) -> Response:
        response = await request(self, path, *args, **options)
        if has_failed.is_set() or not path.endswith("/output"):
            return response
        has_failed.set()
        if fault == "timeout":
            raise rrmq.RrmqError("The response was lost.", fault, retryable=True, outcome="unknown")
        return Response(200, {}, b'{"jobs":[{"status":"%b"}]}' % fault.encode())

    def handle(job: rrmq.Job) -> None:
        job.emit("a")
        has_failed.wait(TIMEOUT)
        job.emit("b")

    monkeypatch.setattr(Transport, "request", disturb)
    topic.start(handle)
    assert read(topic, topic.publish(1).id) == [Emitted("a"), Emitted("b")]


def test_the_output_of_a_nested_step_does_not_record_it_first(cluster: Cluster, topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job) -> None:
        job.step("first", int)
        # The backlog delays the record of the outer step.
        for at in range(5500):
            job.emit(at)
        job.step("outer", job.step, "inner", job.emit, "token")

    topic.start(handle)
    topic.wait_for(id := topic.publish(1).id, timeout=TIMEOUT)
    # A redrive from a step forgets only the steps that were recorded after it.
    steps = cluster.api("GET", f"topics/{topic.name}/messages/{id}/steps")["steps"]
    assert [each["name"] for each in steps] == ["first", "outer", "inner"]


def test_a_changing_value_is_not_repeated_before_an_interrupted_step(topic: rrmq.Topic) -> None:
    runs: list[None] = []

    def work(job: rrmq.Job) -> None:
        job.emit("token")
        # The value records the step, and the nested step confirms the handler's own value.
        next(each for each in topic.output(job.id, timeout=TIMEOUT) if each.step)
        job.step("inner", int)
        if len(runs) == 1:
            raise rrmq.Snooze(0)

    def handle(job: rrmq.Job) -> None:
        runs.append(None)
        job.step("first", int)
        job.emit(len(runs))
        job.step("outer", work, job)

    topic.start(handle)
    assert [each.value for each in read(topic, topic.publish(1).id) if not each.superseded] == [1, "token"]
