import asyncio
import signal
import subprocess
import sys
import threading
from datetime import date
from itertools import count
from typing import Any

import pydantic
import pytest
from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq
import rrmq._consuming.lease_extender


@pytest.mark.parametrize("is_raised", [True, False])
@pytest.mark.parametrize(
    ("error", "state", "failures"),
    [
        (rrmq.Snooze(600), "delayed", 0),
        (rrmq.RetryLater(600), "delayed", 1),
        (rrmq.Reject("no"), "dead", 1),
        (KeyError("\ud800" * 9000), "dead", 2),
        (SystemExit(1), "dead", 2),
    ],
)
def test_an_exception_settles_the_job(
    cluster: Cluster, topic: rrmq.Topic, error: BaseException, state: str, failures: int, is_raised: bool
) -> None:
    def handle(job: rrmq.Job) -> object:
        if is_raised:
            raise error
        return error

    topic.start(handle)
    assert len(cluster.wait_for_state(topic.name, topic.publish(1).id, state)["history"]) == failures


def test_a_backlog_is_handled_once_with_mixed_outcomes(cluster: Cluster, client: rrmq.Client) -> None:
    topic = client.topic(cluster.create_topic(retention=None))
    topic.publish_many(range(3000))
    seen: list[int] = []

    def handle(job: rrmq.Job[int]) -> object:
        seen.append(job.body)
        return rrmq.Reject() if job.body % 100 == 0 else None

    with topic.start(handle, concurrency=3):
        until(lambda: len(seen) >= 3000)
    assert sorted(seen) == list(range(3000))
    assert {"acked": 2970, "dead": 30, "leased": 0}.items() <= cluster.stats(topic.name).items()


def test_a_slow_job_returns_the_prefetched_jobs(cluster: Cluster, topic: rrmq.Topic) -> None:
    topic.publish_many(range(200))
    # The slow job is chosen by count, because a stall releases prefetched jobs and so changes their order.
    finish, calls = threading.Event(), count()
    topic.start(lambda job: next(calls) == 50 and finish.wait(TIMEOUT))
    until(lambda: {"acked": 50, "leased": 1}.items() <= cluster.stats(topic.name).items())
    finish.set()
    until(lambda: cluster.stats(topic.name)["acked"] == 200)


def test_invalid_bodies_and_results_fail_only_their_own_job(client: rrmq.Client, topic: rrmq.Topic) -> None:
    invalid_result: Any = "many"
    typed = client.topic(topic.name, schema=date, result=int)
    typed.start(lambda job: job.body.year if job.body.day == 1 else invalid_result, concurrency=2)
    # This is valid JSON, but Python refuses to parse such a long integer.
    topic.publish(b"9" * 5000, content_type="application/json")
    invalid = topic.publish_many(["never", "2020-01-02"])
    for receipt, part in zip(invalid, ["body", "result"], strict=True):
        with pytest.raises(rrmq.JobFailed, match=f"The {part} is invalid"):
            topic.wait_for(receipt.id, timeout=TIMEOUT)
    assert typed.publish_and_wait(date(2020, 1, 1), timeout=TIMEOUT) == 2020


@pytest.mark.parametrize(
    ("result", "reason"),
    [(object(), None), (["x" * 8_400_000], "8400004 bytes"), (float("nan"), "float"), ({"a": 1j}, "complex")],
    ids=["object", "large", "nan", "complex"],
)
def test_a_result_that_cannot_be_stored_fails_only_a_flow_step(
    cluster: Cluster, topic: rrmq.Topic, result: object, reason: str | None, caplog: pytest.LogCaptureFixture
) -> None:
    topic.start(lambda job: result)
    if reason is None:
        assert topic.publish_and_wait(1, timeout=TIMEOUT) is None
        assert "completed, but its result was not stored" in caplog.text
    else:
        with pytest.raises(
            rrmq.RrmqError, match=f"completed, but its result was not stored.*{reason}"
        ) as raised:
            topic.publish_and_wait(1, timeout=TIMEOUT)
        assert (raised.value.code, raised.value.retryable) == ("result-dropped", False)
        assert cluster.api("GET", f"topics/{topic.name}/messages/{raised.value.message_id}")["failures"] == 0
    flow = cluster.api("POST", "flows", messages=[{"name": "a", "topic": topic.name, "body": 1}])
    with pytest.raises(rrmq.JobFailed, match=r"^Job \d+-\d+ in topic .*result is invalid"):
        topic.wait_for(flow["messages"][0]["id"], timeout=TIMEOUT)


def test_a_model_in_a_result_keeps_its_value_or_rejects_the_job(topic: rrmq.Topic) -> None:
    class Login(pydantic.BaseModel):
        password: pydantic.SecretStr
        note: str = pydantic.Field("", exclude=True)

    def handle(job: rrmq.Job) -> object:
        login = Login(password=pydantic.SecretStr("secret"), note=job.body["note"])
        return job.step("log in", lambda: login) if job.body["in_step"] else login

    topic.start(handle)
    for in_step in (False, True):
        assert topic.publish_and_wait({"note": "", "in_step": in_step}) == {"password": "secret"}
        with pytest.raises(rrmq.JobFailed, match="note"):
            topic.publish_and_wait({"note": "lost", "in_step": in_step})


def test_a_flow_step_reads_its_dependencies(cluster: Cluster, topic: rrmq.Topic) -> None:
    topic.start(lambda job: job.dependencies() or 5)
    step = {"topic": topic.name, "body": 1}
    flow = cluster.api(
        "POST", "flows", messages=[{"name": "a", **step}, {"name": "b", "after": ["a"], **step}]
    )
    assert topic.wait_for(flow["messages"][1]["id"], timeout=TIMEOUT) == {"a": 5}


def test_a_blocked_follow_up_does_not_repeat_the_handler(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.api("POST", f"topics/{target.name}/pause", publishing=True)
    topic.start(lambda job: job.publish(target, 1))
    id = topic.publish(1).id
    until(lambda: "paused" in caplog.text)
    cluster.api("POST", f"topics/{target.name}/resume", publishing=True)
    assert cluster.wait_for_state(topic.name, id, "completed")["deliveries"] == 1
    assert cluster.stats(target.name)["published"] == 1


def test_a_refused_follow_up_fails_only_its_own_job(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    scopes = [f"receive:{topic.name}", f"publish:{target.name}", "publish:missing"]
    token = cluster.api("POST", "tokens", name="worker", scopes=scopes)["token"]
    *refused, valid = topic.publish_many(
        [["missing", 1], [topic.name, 1], [target.name, 99], [target.name, 1]]
    )
    with rrmq.connect(cluster.urls, token=token) as client:
        client.topic(topic.name).start(
            lambda job: job.publish(job.body[0], 1, priority=job.body[1]), concurrency=4
        )
        for each in refused:
            with pytest.raises(rrmq.JobFailed, match="follow-ups"):
                topic.wait_for(each.id, timeout=TIMEOUT)
        assert cluster.wait_for_state(topic.name, valid.id, "completed")["failures"] == 0


@pytest.mark.anyio
async def test_a_blocked_loop_extends_its_lease_and_notices_cancellation(
    cluster: Cluster, async_topic: rrmq.AsyncTopic
) -> None:
    cancelled = asyncio.Event()

    async def handle(job: rrmq.AsyncJob) -> None:
        first = cluster.message(job.topic, job.id)["until"]
        job.progress({"pages": 1})
        until(lambda: cluster.message(job.topic, job.id).get("progress") == {"pages": 1})
        until(lambda: cluster.message(job.topic, job.id)["until"] > first)
        cluster.api("DELETE", f"topics/{job.topic}/messages/{job.id}")
        until(lambda: job.cancelled)
        try:
            await asyncio.sleep(TIMEOUT)
        except asyncio.CancelledError:
            cancelled.set()

    async_topic.start(handle, lease=2)
    await async_topic.publish(1, max_failures=100)
    await asyncio.wait_for(cancelled.wait(), TIMEOUT)


def test_a_job_timeout_fails_the_attempt(target: rrmq.Topic) -> None:
    target.start(lambda job: until(lambda: job.cancelled), job_timeout=0.01)
    with pytest.raises(rrmq.JobFailed, match="job timeout"):
        target.publish_and_wait(1, timeout=TIMEOUT)


def test_the_job_timeout_does_not_count_a_slow_announcement(
    target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    extend = rrmq._consuming.lease_extender.LeaseExtender.extend

    async def extend_slowly(*args: Any, **kwargs: Any) -> bool:
        await asyncio.sleep(2)
        return await extend(*args, **kwargs)

    monkeypatch.setattr("rrmq._consuming.lease_extender.LeaseExtender.extend", extend_slowly)
    target.start(lambda job: job.body, job_timeout=1.5)
    assert target.publish_and_wait(1, timeout=TIMEOUT) == 1


def test_a_stop_timeout_releases_the_running_jobs(cluster: Cluster, topic: rrmq.Topic) -> None:
    started = threading.Barrier(4, timeout=TIMEOUT)
    worker = topic.start(lambda job: (started.wait(), until(lambda: job.cancelled)), concurrency=3)
    receipts = topic.publish_many(range(5))
    started.wait()
    assert cluster.stats(topic.name)["leased"] == 3
    worker.stop(timeout=0)
    for each in receipts:
        assert {"state": "ready", "failures": 0}.items() <= cluster.message(topic.name, each.id).items()


def test_a_permanent_error_stops_every_worker_of_a_run(client: rrmq.Client, topic: rrmq.Topic) -> None:
    with pytest.raises(rrmq.RrmqError) as raised:
        rrmq.run(topic.start(print), client.topic("missing").start(print))
    assert raised.value.code == "unknown-topic"


def test_the_end_of_the_event_loop_releases_the_running_job(cluster: Cluster, topic: rrmq.Topic) -> None:
    started = asyncio.Event()

    async def handle(job: rrmq.AsyncJob) -> None:
        started.set()
        await asyncio.sleep(TIMEOUT)

    async def main() -> None:
        client.topic(topic.name).start(handle)
        await asyncio.wait_for(started.wait(), TIMEOUT)

    id, client = topic.publish(1).id, rrmq.connect_async(cluster.urls)
    asyncio.run(main())
    asyncio.run(client.close())
    assert cluster.wait_for_state(topic.name, id, "ready")["failures"] == 0


WORKERS = {
    "threads": """
def handle(job):
    # The job can arrive before the main thread has installed its signal handler.
    while signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        time.sleep(0.01)
    os.kill(os.getpid(), job.body)
    time.sleep(0.2)
    return "finished"
rrmq.connect(sys.argv[1]).topic(sys.argv[2]).consume(handle, lease=int(sys.argv[3]))
""",
    "asyncio": """
async def handle(job):
    os.kill(os.getpid(), job.body)
    return await asyncio.sleep(0.2, "finished")
asyncio.run(rrmq.connect_async(sys.argv[1]).topic(sys.argv[2]).consume(handle))
""",
}


def run_worker(cluster: Cluster, topic: rrmq.Topic, kind: str, lease: int = 30) -> int:
    script = "import asyncio, os, signal, sys, time, rrmq" + WORKERS[kind]
    command = [sys.executable, "-c", script, ",".join(cluster.urls), topic.name, str(lease)]
    return subprocess.run(command, cwd=ROOT / "packages/python/src", timeout=TIMEOUT).returncode


@pytest.mark.parametrize("kind", WORKERS)
def test_sigterm_lets_the_handler_finish(cluster: Cluster, topic: rrmq.Topic, kind: str) -> None:
    id = topic.publish(signal.SIGTERM).id
    assert run_worker(cluster, topic, kind) == 0
    assert cluster.message(topic.name, id)["result"] == "finished"


def test_a_job_that_crashes_its_worker_becomes_a_dead_letter(cluster: Cluster, target: rrmq.Topic) -> None:
    id = target.publish(signal.SIGKILL).id
    assert run_worker(cluster, target, "threads", lease=1) == -signal.SIGKILL
    with pytest.raises(rrmq.JobFailed, match="lease of the last attempt"):
        target.wait_for(id, timeout=TIMEOUT)
