"""`topic.watch` and `task.watch` in both APIs."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from queue import Queue
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from typing_extensions import assert_type

import rrmq
from rrmq._platform.network import WAITS_MAX
from rrmq._waiting.event_stream import EventParser
from rrmq.testing import capture, eager

pytestmark = pytest.mark.anyio

Status = rrmq.JobStatus[Any]
JOB = "dedup:export"


@dataclass
class Invoice:
    total: Decimal


@pytest.fixture
def reports(topic: rrmq.Topic) -> Iterator[Queue[int | None]]:
    """Starts a job that reports the items of the queue as its progress, until it gets `None`."""
    reports: Queue[int | None] = Queue()

    def handle(job: rrmq.Job) -> str:
        for each in iter(reports.get, None):
            job.progress(each)
        return "done"

    topic.start(handle, lease=TIMEOUT)
    topic.publish(1, dedup_id="export")
    yield reports
    reports.put(None)


def reach(statuses: Iterator[Status], **fields: object) -> Status:
    return next(each for each in statuses if fields.items() <= vars(each).items())


def run_program(cluster: Cluster, topic: rrmq.Topic, code: str) -> str:
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    command = [sys.executable, "-c", code, ",".join(cluster.urls), topic.name]
    return subprocess.check_output(command, env=env, text=True, timeout=TIMEOUT, stderr=subprocess.STDOUT)


async def test_a_watch_has_the_progress_children_steps_and_typed_result(
    client: rrmq.Client, topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, target: rrmq.Topic
) -> None:
    def handle(job: rrmq.Job) -> Invoice:
        job.progress({"percent": 50})
        return Invoice(Decimal(sum(job.call_many("lines", target, [1, 2]))))

    typed = client.topic(topic.name, result=Invoice)
    id = topic.publish(1).id
    statuses = typed.watch(id, timeout=TIMEOUT)
    first = next(statuses)
    assert (first.id, first.topic, first.state, first.is_finished) == (id, topic.name, "ready", False)
    assert (first.progress, first.children, first.steps, first.result) == (None, None, [], None)
    topic.start(handle)
    reach(statuses, progress={"percent": 50}, children=rrmq.ChildCounts(2, 0, 0))
    target.start(lambda job: job.body)
    *_, last = statuses
    assert (last.state, last.result, last.is_finished) == ("completed", Invoice(Decimal(3)), True)
    assert last.children == rrmq.ChildCounts(2, 2, 0)
    assert [(each["name"], each["state"]) for each in last.steps] == [("lines", "completed")]
    [brief] = [each async for each in async_topic.watch(id, steps=False)]
    assert (brief.steps, brief.children, brief.result) == ([], last.children, {"total": Decimal(3)})


async def test_a_task_watches_its_calls_with_either_client(cluster: Cluster, jobs: rrmq.Topic) -> None:
    @jobs.task(name="bill")
    def bill(total: int) -> Invoice:
        return Invoice(Decimal(total))

    async with rrmq.connect_async(cluster.urls) as async_client:

        @async_client.topic(f"{jobs.name}-async").task(name="bill")
        async def bill_async(total: int) -> Invoice:
            return Invoice(Decimal(total))

        id, async_id = bill.enqueue(1).id, (await bill_async.enqueue(2)).id
        rrmq.start_tasks([jobs.name, f"{jobs.name}-async"])
        results = [
            assert_type([each async for each in bill.awatch(id)][-1].result, Invoice | None),
            assert_type([each async for each in bill_async.awatch(async_id)][-1].result, Invoice | None),
            assert_type(next(bill.watch(id)).result, Invoice | None),
            assert_type(next(bill_async.watch(async_id)).result, Invoice | None),
        ]
    assert results == [Invoice(Decimal(total)) for total in (1, 2, 1, 2)]


async def test_a_watch_of_an_eager_call_has_its_outcome(offline: rrmq.Topic) -> None:
    @offline.task(name="bill")
    def bill(total: str) -> Invoice:
        bill.job.progress(100)
        return Invoice(bill.job.step("parse", Decimal, total))

    with eager(propagate=False):
        [done] = bill.watch(bill.enqueue("3").id)
        [dead] = [each async for each in bill.awatch(bill.enqueue("three").id, steps=False)]
    assert (done.state, done.progress, done.result) == ("completed", 100, Invoice(Decimal(3)))
    assert done.steps == [{"name": "parse", "kind": "run", "phase": "completed", "state": "completed"}]
    assert (dead.state, dead.steps) == ("dead", []) and "InvalidOperation" in str(dead.reason)
    with capture(), pytest.raises(rrmq.RrmqError) as raised:
        list(bill.watch(bill.enqueue("3").id))
    assert raised.value.code == "not-simulated"


@pytest.mark.parametrize("has_dead_letter_topic", [False, True])
def test_a_watch_follows_the_retries_until_the_job_is_dead(
    client: rrmq.Client, topic: rrmq.Topic, target: rrmq.Topic, has_dead_letter_topic: bool
) -> None:
    if has_dead_letter_topic:
        topic = client.topic(f"{topic.name}-source")
        client.topics.ensure(topic.name, max_failures=2, backoff_initial=0, dead_letter_to=target)
    gate: Queue[None] = Queue()

    def handle(job: rrmq.Job) -> None:
        gate.get(timeout=TIMEOUT)
        raise ValueError("out of paper")

    topic.start(handle, lease=TIMEOUT)
    id = topic.publish(1).id
    next(statuses := topic.watch(id, timeout=TIMEOUT))
    gate.put(None)
    reach(statuses, state="leased", failures=1)
    gate.put(None)
    *_, last = statuses
    assert (last.id, last.state, last.failures) == (id, "dead", 2) and "out of paper" in str(last.reason)
    assert last.failure and "out of paper" in last.failure.message
    assert last.topic == (target if has_dead_letter_topic else topic).name


def test_a_watch_follows_a_move(cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic) -> None:
    id = topic.publish(1).id
    next(statuses := topic.watch(id, timeout=TIMEOUT))
    cli = ["node", str(ROOT / "apps/cli/bin/rrmq.js"), "move", "start", topic.name, "--to", target.name]
    subprocess.run([*cli, "--url", cluster.urls[0]], check=True, timeout=TIMEOUT)
    reach(statuses, topic=target.name)
    target.start(lambda job: "moved")
    *_, last = statuses
    assert (last.id, last.result) == (id, "moved")


def test_a_canceled_job_is_removed_and_an_unknown_one_raises(topic: rrmq.Topic) -> None:
    id = topic.publish(1).id
    next(statuses := topic.watch(id, timeout=TIMEOUT))
    topic.cancel(id)
    [last] = statuses
    assert (last.state, last.reason, last.is_finished) == ("removed", "The job was cancelled.", True)
    with pytest.raises(rrmq.RrmqError) as raised:
        list(topic.watch("dedup:none", timeout=TIMEOUT))
    assert raised.value.code == "unknown-message"


def test_a_result_that_was_not_stored_is_reported(topic: rrmq.Topic) -> None:
    topic.start(lambda job: "x" * 2**24)
    *_, last = topic.watch(topic.publish(1).id, timeout=TIMEOUT)
    assert (last.state, last.result) == ("completed", None) and last.dropped_result


async def test_the_largest_result_arrives(topic: rrmq.Topic, async_topic: rrmq.AsyncTopic) -> None:
    result = "x" * (2**23 - 2)
    topic.start(lambda job: result)
    id = topic.publish(1).id
    assert {[*topic.watch(id)][-1].result, [each async for each in async_topic.watch(id)][-1].result} == {
        result
    }


def test_the_parser_copies_a_long_line_only_once() -> None:
    # Copying the unfinished line for each chunk would move a terabyte.
    parser = EventParser()
    parser.feed(b"data: ")
    for _ in range(2**18):
        parser.feed(b"x" * 32)
    assert [len(each[b"data"]) for each in parser.feed(b"\n\n")] == [2**23]


def test_a_slow_loop_skips_to_the_newest_status(
    topic: rrmq.Topic, reports: Queue[int | None], streams: list[str]
) -> None:
    slow, quick = topic.watch(JOB, timeout=TIMEOUT), topic.watch(JOB, timeout=TIMEOUT)
    next(slow)
    for percent in (10, 20, 30):
        reports.put(percent)
        reach(quick, progress=percent)
    reports.put(None)
    until(lambda: not streams)
    assert [(each.progress, each.result) for each in slow] == [(30, "done")]


def test_a_job_that_ends_between_two_connections_keeps_its_last_progress(
    cluster: Cluster, client: rrmq.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    topic = client.topic(cluster.create_topic(retention=None))
    finish: Queue[None] = Queue()
    reconnect: Queue[None] = Queue()
    stream, is_cut = client._sender.stream, False

    async def cut_once(_: object, path: str, feed: Any) -> None:
        nonlocal is_cut
        if is_cut:
            reconnect.get(timeout=TIMEOUT)
        is_cut = True
        await stream(path, lambda chunk: feed(chunk) or b'"progress"' in chunk)

    def handle(job: rrmq.Job) -> None:
        job.progress(50)
        finish.get(timeout=TIMEOUT)

    monkeypatch.setattr(type(client._sender), "stream", cut_once)
    with topic.start(handle, lease=TIMEOUT):
        id = topic.publish(1, dedup_id="export", dedup_until="finished").id
        reach(statuses := topic.watch(JOB, timeout=TIMEOUT), progress=50)
        finish.put(None)
    # A newer job takes the dedup ID.
    assert not topic.publish(2, dedup_id="export").duplicate
    reconnect.put(None)
    assert [(each.id, each.state, each.progress) for each in statuses] == [(id, "completed", 50)]


def test_a_partial_status_keeps_the_last_progress_and_failures(
    offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A real node sends a partial status only after a job has been gone for a minute.
    event = b'event: change\ndata: {"id":"1-1","topic":"a","steps":[],%b}\n\n'

    async def stream(_: object, path: str, feed: Any) -> None:
        feed(event % b'"state":"leased","failures":1,"progress":50')
        feed(event % b'"state":"completed","failures":0,"partial":true' + b"event: done\ndata: {}\n\n")

    monkeypatch.setattr(type(offline._sender), "stream", stream)
    *_, last = offline.watch("1-1", timeout=TIMEOUT)
    assert (last.state, last.partial, last.progress, last.failures) == ("completed", True, 50, 1)


async def test_leaving_the_loop_closes_the_stream(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, streams: list[str]
) -> None:
    id = topic.publish(1).id
    for _ in topic.watch(id):
        assert streams
        break
    async for _ in async_topic.watch(id):
        break
    with suppress(KeyError):
        async for _ in async_topic.watch(id):
            raise KeyError
    await anext(cancelled := async_topic.watch(id))
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(anext(cancelled), 0.05)
    await anext(closed := async_topic.watch(id))
    await closed.aclose()
    await asyncio.to_thread(until, lambda: not streams)


async def test_a_timeout_ends_a_watch_during_an_outage(offline: rrmq.Topic) -> None:
    async with rrmq.connect_async(offline._transport.urls) as client:
        with pytest.raises(rrmq.RrmqError, match="did not end in time"):
            list(offline.watch("1-1", timeout=0.1))
        with pytest.raises(rrmq.RrmqError, match="did not end in time"):
            await anext(client.topic(offline.name).watch("1-1", timeout=0.1))


async def test_closing_the_client_ends_its_watches(cluster: Cluster, topic: rrmq.Topic) -> None:
    async with rrmq.connect_async(cluster.urls) as client:
        await anext(statuses := client.topic(topic.name).watch(topic.publish(1).id, timeout=TIMEOUT))
    with pytest.raises(rrmq.RrmqError, match="client is closed"):
        await anext(statuses)


async def test_many_watches_hold_up_no_other_call(async_topic: rrmq.AsyncTopic) -> None:
    receipts = await async_topic.publish_many(range(2 * WAITS_MAX))
    watches = [async_topic.watch(each.id, timeout=TIMEOUT) for each in receipts]
    assert [each.id for each in await asyncio.gather(*map(anext, watches))] == [each.id for each in receipts]

    async def echo(job: rrmq.AsyncJob) -> object:
        return job.body

    async_topic.start(echo, concurrency=8)
    assert await async_topic.publish_and_wait("other", timeout=TIMEOUT) == "other"
    for body, watch in enumerate(watches):
        assert [each async for each in watch][-1].result == body


AT_FILE_LIMIT = """
import asyncio, logging, resource, sys, rrmq

async def main():
    client = rrmq.connect_async(sys.argv[1])
    topic = client.topic(sys.argv[2])
    id = (await topic.publish(1)).id
    warned, loop = asyncio.Event(), asyncio.get_running_loop()
    logging.getLogger("rrmq").addFilter(lambda _: loop.call_soon_threadsafe(warned.set))
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
    first = asyncio.ensure_future(anext(topic.watch(id)))
    await warned.wait()
    print(len(client._transport._nodes.failed))
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    print((await first).state)

asyncio.run(main())
"""


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no limit on open files.")
def test_a_watch_at_the_limit_on_open_files_warns_and_waits(cluster: Cluster, topic: rrmq.Topic) -> None:
    printed = run_program(cluster, topic, AT_FILE_LIMIT)
    assert "ulimit -n" in printed and {"0", "ready"} <= set(printed.splitlines())


UNDER_GEVENT = """
from gevent import monkey
monkey.patch_all()
import asyncio, sys, rrmq

@rrmq.connect(sys.argv[1]).topic(sys.argv[2]).task(name="rest")
def rest(): ...

async def main():
    id = rest.enqueue().id
    print(next(rest.watch(id)).state, (await anext(rest.awatch(id))).state)

asyncio.run(main())
"""


def test_both_loops_work_under_gevent(cluster: Cluster, topic: rrmq.Topic) -> None:
    assert run_program(cluster, topic, UNDER_GEVENT) == "ready ready\n"
