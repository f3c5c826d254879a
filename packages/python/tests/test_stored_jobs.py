"""Reading, listing, counting and canceling jobs."""

import signal
import threading
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq


def decide(job: rrmq.Job[str]) -> str:
    job.progress(50)
    if job.body == "bad":
        raise ValueError("The body is bad.")
    return job.body.upper()


def test_a_message_shows_each_state_of_its_job(cluster: Cluster, topic: rrmq.Topic) -> None:
    good = topic.publish("good", name="mail", key="k", priority=7, dedup_id="d").id
    bad, late = topic.publish("bad").id, topic.publish(b"\x00", delay=600).id
    found = topic.message("dedup:d")
    assert (found.id, found.state, found.name, found.key, found.priority) == (good, "ready", "mail", "k", 7)
    assert (found.body, found.result, found.history, found.finished_at) == ("good", None, [], None)
    found = topic.message(late)
    assert (found.state, found.body) == ("delayed", b"\x00")
    assert found.until == found.published_at + timedelta(seconds=600)

    with topic.start(decide):
        cluster.wait_for_state(topic.name, bad, "dead")
    found = topic.message(good)
    assert (found.state, found.result, found.progress, found.reason) == ("completed", "GOOD", 50, None)
    assert found.worker and found.started_at and found.finished_at
    assert found.published_at <= found.started_at <= found.finished_at
    found = topic.message(bad)
    assert (found.failures, [each.kind for each in found.history]) == (2, ["nack", "nack"])
    assert str(found.reason).startswith("ValueError: The body is bad.")
    assert found.finished_at == found.history[-1].at

    cluster.api("POST", f"topics/{topic.name}/dead/redrive", ids=[bad])
    found = topic.message(bad)
    assert (found.state, found.id, found.original_id, found.redrives) == ("ready", bad, bad, 1)


@pytest.mark.anyio
async def test_listings_and_counts_select_the_same_jobs(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, async_topic: rrmq.AsyncTopic
) -> None:
    ended = topic.publish_many(["a", "b", "bad"], name="old")
    with topic.start(decide):
        cluster.wait_for_state(topic.name, ended[-1].id, "dead")
    # These jobs fill more than one page.
    topic.publish_many(rrmq.Message(at, name="a&b=c" if at % 2 else "even") for at in range(120))
    topic.publish("late", delay=600, key="k", attributes={"tenant": "7"})
    future = datetime.now(timezone(timedelta(hours=2))) + timedelta(hours=1)
    cases: list[tuple[Any, rrmq.JobFilter, list[object]]] = [
        ("ready", {}, [*range(120)]),
        ("ready", {"name": "a&b=c"}, [*range(1, 120, 2)]),
        ("all", {}, ["bad", *range(120), "late"]),
        ("all", {"key": "k"}, ["late"]),
        ("all", {"attribute": "tenant=7"}, ["late"]),
        ("all", {"search": "LATE", "until": future}, ["late"]),
        ("all", {"since": future}, []),
        ("completed", {"name": None}, ["b", "a"]),
        ("dead", {"reason": "is bad"}, ["bad"]),
        ("waiting", {}, []),
    ]
    for state, filters, bodies in cases:
        assert [each.body for each in topic.peek(state, **filters)] == bodies
        assert [each.body async for each in async_topic.peek(state, **filters)] == bodies
        assert topic.count(state, **filters) == await async_topic.count(state, **filters) == len(bodies)
    assert client.topics.get(topic).stats["delayed"] == 1


def test_an_invalid_body_does_not_end_a_listing(client: rrmq.Client, topic: rrmq.Topic) -> None:
    topic.publish_many(["today", "2030-01-02T00:00:00Z"])
    invalid, valid = client.topic(topic.name, schema=datetime).peek()
    assert valid.body == datetime(2030, 1, 2, tzinfo=timezone.utc)
    with pytest.raises(ValueError, match="datetime"):
        _ = invalid.body


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"state": "failed"}, "one of ready"),
        ({"limit": 5}, "Unknown option 'limit'"),
        ({"name": ""}, "non-empty string"),
        ({"key": 7}, "non-empty string"),
        ({"name": "a", "attribute": "b"}, "cannot be combined"),
        ({"since": datetime(2030, 1, 1)}, "time zone"),
    ],
)
def test_an_invalid_filter_raises_at_the_call(client: rrmq.Client, arguments: Any, text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        client.topic("unused").peek(**arguments)


@pytest.mark.anyio
async def test_cancel_removes_a_job_and_tells_its_handler(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic
) -> None:
    await async_topic.cancel(topic.publish(1, dedup_id="kept").id, free_dedup_id=False)
    topic.cancel(topic.publish(2, dedup_id="freed").id)
    assert topic.publish(3, dedup_id="kept").duplicate
    id = topic.publish(4, dedup_id="freed").id
    started, stopped = threading.Event(), threading.Event()

    def handle(job: rrmq.Job) -> None:
        started.set()
        until(lambda: job.cancelled)
        stopped.set()

    topic.start(handle)
    assert started.wait(TIMEOUT)
    assert (await async_topic.message(id)).state == "leased"
    topic.cancel(id)
    assert stopped.wait(TIMEOUT)
    for call in (topic.cancel, topic.message):
        with pytest.raises(rrmq.RrmqError) as raised:
            call(id)
        assert raised.value.code == "unknown-message"


@pytest.mark.anyio
@pytest.mark.parametrize("timeout", [0, -1, 0.001])
async def test_a_wait_without_time_reports_the_current_outcome(
    cluster: Cluster, topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, timeout: float
) -> None:
    good, bad, late = topic.publish_many(["good", "bad", rrmq.Message("late", delay=600)])
    with topic.start(decide):
        cluster.wait_for_state(topic.name, bad.id, "dead")
    assert topic.wait_for(good.id, timeout=timeout) == "GOOD"
    assert await async_topic.wait_for(good.id, timeout=timeout) == "GOOD"
    with pytest.raises(rrmq.JobFailed):
        topic.wait_for(bad.id, timeout=timeout)
    with pytest.raises(rrmq.RrmqError, match="did not finish in time") as raised:
        topic.wait_for(late.id, timeout=timeout)
    assert (raised.value.code, raised.value.message_id) == ("timeout", late.id)


def test_a_status_poll_does_not_mistake_an_outage_for_an_unfinished_job(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    id = topic.publish(1).id
    for node in cluster.nodes:
        node.send_signal(signal.SIGSTOP)
    try:
        with (
            rrmq.connect(cluster.urls, timeout=0.2) as client,
            pytest.raises(rrmq.RrmqError, match="request"),
        ):
            client.topic(topic.name).wait_for(id, timeout=0)
    finally:
        for node in cluster.nodes:
            node.send_signal(signal.SIGCONT)


def test_waiting_jobs_are_listed_by_what_they_wait_for(cluster: Cluster, topic: rrmq.Topic) -> None:
    is_fixed = threading.Event()

    def charge() -> None:
        if not is_fixed.is_set():
            raise ValueError("The provider is down.")

    def fulfill(job: rrmq.Job[str]) -> None:
        if job.body == "unpaid":
            job.with_policy(rrmq.StepPolicy(max_failures=2, backoff_initial=3600)).step("charge", charge)
        job.wait_for_signal("approved")

    paid, unpaid = topic.publish("paid").id, topic.publish("unpaid").id
    with topic.start(fulfill, job_timeout=600):
        until(lambda: topic.count("waiting") == 2)
        [job] = topic.peek(waits_for="approved")
        assert (job.id, job.waits_for) == (paid, [rrmq.OpenStep("approved", "signal", None, None)])
        [job] = topic.peek("step-retrying")
        assert job.id == unpaid and "The provider is down." in str(job.waits_for[0].error)
        assert (topic.count(waits_for="charge"), topic.count("step-retrying")) == (1, 1)

        is_fixed.set()
        cluster.api("POST", f"topics/{topic.name}/bulk", action="run-now", state="step-retrying")
        until(lambda: topic.count(waits_for="approved") == 2)
