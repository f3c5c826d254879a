"""The helpers that run, capture and redirect tasks."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import date, timedelta
from typing import Any

import flask
import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import capture, eager, redirect_tasks

DAY = date(2027, 1, 1)


def test_an_eager_task_has_its_job_steps_retries_and_children(offline: rrmq.Topic) -> None:
    threads: list[int] = []

    @offline.task(name="label")
    async def label(day: date) -> int:
        await label.job.sleep("print", 3600)
        return day.year

    @offline.task(name="ship", max_failures=2)
    def ship() -> object:
        ship.job.step("charge", threads.append, threading.get_ident())
        values = [ship.job.call("label", label, DAY), ship.job.wait_for_signal("paid"), ship.job.id]
        if ship.job.attempt == 1:
            raise rrmq.RetryLater(3600)
        return values

    with eager(signals={"paid": 5}) as calls:
        receipt = ship.enqueue()
        assert offline.wait_for(receipt.id) == [2027, 5, receipt.id]
    assert calls[0].outcome and calls[0].outcome.elapsed == timedelta(hours=2)
    assert threads == [threading.get_ident()]
    with pytest.raises(rrmq.RrmqError):
        ship.enqueue()


def test_a_nested_failure_reaches_the_test_but_not_the_enclosing_task(offline: rrmq.Topic) -> None:
    dead: list[rrmq.DeadCall] = []

    @offline.task(name="fail", on_dead=dead.append)
    def fail(day: date) -> None:
        raise KeyError(day)

    @offline.task(name="parent", max_failures=3)
    def parent() -> None:
        fail.enqueue(DAY)

    with eager() as calls, pytest.raises(KeyError):
        parent.enqueue()
    assert [each.outcome and each.outcome.failures for each in calls] == [0, 1]
    assert [each.args for each in dead] == [(DAY,)]


@pytest.mark.anyio
async def test_async_tasks_use_the_awaiting_loop_and_never_a_blocked_one(offline: rrmq.Topic) -> None:
    loops = []

    @offline.task(name="descend")
    async def descend(depth: int, is_awaited: bool) -> None:
        loops.append(asyncio.get_running_loop())
        if depth and is_awaited:
            await descend.aenqueue(depth - 1, is_awaited)
        elif depth:
            descend.enqueue(depth - 1, is_awaited)

    with eager():
        await descend.aenqueue(10, True)
        assert loops == [asyncio.get_running_loop()] * 11
        descend.enqueue(1, False)
        assert len(set(loops)) == 3


@pytest.mark.anyio
async def test_start_tasks_needs_no_server_and_supplies_the_loop_and_the_middleware(
    offline: rrmq.Topic,
) -> None:
    loop = asyncio.get_running_loop()

    @offline.task(name="check")
    async def check() -> bool:
        return asyncio.get_running_loop() is loop

    with eager():
        [worker] = rrmq.start_tasks(middleware=[lambda job, call_next: [call_next()]])
        receipt = await loop.run_in_executor(None, check.enqueue)
        assert offline.wait_for(receipt.id) == [True]
        worker.stop()


def test_a_task_that_always_enqueues_itself_ends_the_test(
    offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq.testing._eager.DEPTH_MAX", 3)

    @offline.task(name="poll", max_failures=5)
    def poll() -> None:
        poll.using(delay=60).enqueue()

    with eager(), pytest.raises(BaseException, match="3 levels deep"):
        poll.enqueue()


def test_capture_records_valid_calls_and_runs_nothing(offline: rrmq.Topic) -> None:
    @offline.task(name="remind", key="{day}")
    def remind(day: date, *, text: str) -> None:
        raise AssertionError

    with eager() as ran, capture() as calls:
        remind.using(delay=60).enqueue(DAY, text="hi")
        with pytest.raises(rrmq.RrmqError, match="priority"):
            remind.using(priority=99).enqueue(DAY, text="hi")
    [call] = calls
    assert (call.name, call.args, call.kwargs) == ("remind", (DAY,), {"text": "hi"})
    assert (call.options, ran) == ({"key": "2027-01-01", "delay": 60}, [])


@pytest.mark.anyio
async def test_redirected_tasks_use_the_server_until_the_block_ends(
    offline: rrmq.Topic, cluster: Cluster
) -> None:
    def square(value: int) -> int:
        return value**2

    early, urls = offline.task(square, name="early"), offline._transport.urls
    with capture(), redirect_tasks(",".join(cluster.urls)):
        late = rrmq.connect_async(urls).topic(offline.name).task(name="late")(square)
        [worker] = rrmq.start_tasks()
        receipts = [early.enqueue(2), await early.aenqueue(3), await late.enqueue(4)]
        assert [offline.wait_for(each.id, timeout=TIMEOUT) for each in receipts] == [4, 9, 16]
    worker.wait()
    with pytest.raises(rrmq.RrmqError):
        early.enqueue(2)


def test_a_topic_answers_for_the_calls_of_a_test_without_a_server(offline: rrmq.Topic) -> None:
    @offline.task(name="invert")
    def invert(value: int) -> float:
        invert.job.progress(50)
        return 1 / value

    with eager(propagate=False):
        done, dead = (offline.message(invert.enqueue(each).id) for each in (2, 0))
        assert (done.state, done.name, done.result, done.progress) == ("completed", invert.name, 0.5, 50)
        assert dead.state == "dead" and "ZeroDivisionError" in str(dead.reason)
        with pytest.raises(rrmq.RrmqError, match="already completed"):
            offline.cancel(done.id)
        for method, rest in (("signal", ["paid"]), ("steps", []), ("output", [])):
            with pytest.raises(rrmq.RrmqError, match="kept from the cluster"):
                getattr(offline, method)(done.id, *rest)
    with pytest.raises(rrmq.RrmqError, match="has no job"):
        offline.message(done.id)


def test_a_test_reaches_a_real_call_only_by_its_own_id(jobs: rrmq.Topic, topic: rrmq.Topic) -> None:
    @jobs.task(name="remind")
    def remind() -> object:
        return remind.job.id

    @jobs.task(name="parent")
    def parent() -> object:
        return parent.job.call("child", remind)

    later = remind.using(dedup_id="a", delay=600)
    real = later.enqueue().id
    plain = topic.publish(dedup_id="a").id
    with eager():
        for id in ("dedup:a", jobs.wait_for(parent.enqueue().id)):
            with pytest.raises(rrmq.RrmqError, match="among the calls"):
                jobs.cancel(id)
        assert later.enqueue().id == jobs.wait_for("dedup:a")
    with capture() as calls:
        assert jobs.message(later.enqueue().id).state == "delayed"
        jobs.cancel("dedup:a")
        assert calls[0].cancelled
        assert (jobs.message(real).state, topic.message("dedup:a").id) == ("delayed", plain)
    assert jobs.message("dedup:a").id == real


def test_an_eager_hook_lacks_the_context_of_its_caller_as_on_a_worker(jobs: rrmq.Topic) -> None:
    web = flask.Flask("shop")
    seen: list[bool] = []

    def with_app_context(job: rrmq.Job, call_next: Callable[[], object]) -> object:
        with web.app_context():
            return call_next()

    @jobs.task(name="fail", on_dead=lambda call: seen.append(flask.has_app_context()))
    def fail() -> None:
        seen.append(flask.has_app_context())
        raise KeyError

    with eager(propagate=False, middleware=[with_app_context]), web.app_context():
        fail.enqueue()
    rrmq.start_tasks(middleware=[with_app_context])
    fail.enqueue()
    until(lambda: len(seen) == 4)
    assert seen == [True, False] * 2


@pytest.mark.parametrize("block", [eager, capture])
def test_no_call_changes_a_real_cluster_inside_a_block(
    client: rrmq.Client, topic: rrmq.Topic, cluster: Cluster, block: Any
) -> None:
    id = topic.publish(1).id
    client.schedules.put(topic.name, topic, every=3600)

    async def purge() -> None:
        async with rrmq.connect_async(cluster.urls) as other:
            await other.topics.purge(topic.name)

    writes: list[Any] = [
        lambda: client.topics.purge(topic),
        lambda: asyncio.run(purge()),
        lambda: client.topics.ensure(f"{topic.name}-new"),
        lambda: topic.cancel(id),
        lambda: topic.publish(2),
        lambda: topic.signal(id, "go"),
        lambda: topic.start(lambda job: None).wait(),
        lambda: client.schedules.put(topic.name, topic, every=60),
        lambda: client.schedules.pause(topic.name),
        lambda: client.schedules.run(topic.name),
        lambda: client.schedules.delete(topic.name),
    ]
    with block(), ThreadPoolExecutor() as pool:
        errors = [pool.submit(each).exception(TIMEOUT) for each in writes]
        assert [getattr(each, "code", each) for each in errors] == ["not-simulated"] * len(writes)
        assert topic.count() == client.topics.purge(topic, dry_run=True).purged == 1
    assert client.topics.purge(topic).purged == 1
