"""What only Python's batches have. The rules of all SDKs are in the client's `batch-rules.test.ts`."""

import asyncio
import logging
import subprocess
import sys
import threading
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import date
from typing import Any, NamedTuple
from uuid import UUID, uuid4

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from pydantic import BaseModel, PositiveInt

import rrmq
from rrmq._messages.delivery import current_call
from rrmq._transport.transport import Transport
from rrmq.testing import capture, eager


@dataclass
class Visit:
    user: UUID
    day: "date"
    page: str = "/"


class Reading(NamedTuple):
    value: int
    day: date | None = None


class Amount(BaseModel):
    value: PositiveInt
    day: date | None = None


def test_an_invalid_body_never_reaches_the_handler(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    ids = [each.id for each in topic.publish_many([{"value": 1}, {"value": -1}, {"value": 2}])]
    batches: list[list[int]] = []
    typed = client.topic(topic.name, schema=Amount, result=int)
    with typed.start_batch(lambda jobs: batches.append([job.body.value for job in jobs])):
        for id, state in zip(ids, ("completed", "dead", "completed"), strict=True):
            cluster.wait_for_state(topic.name, id, state)
    assert batches == [[1, 2]]


def test_each_job_has_its_own_hooks_and_follow_ups_but_a_batch_logs_one_traceback(
    topic: rrmq.Topic, target: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    def handle(jobs: list[rrmq.BatchJob[int]]) -> None:
        jobs[0].publish(target, "sent")
        jobs[0].ack("done")
        jobs[1].publish(target, "dropped")
        jobs.clear()
        raise ValueError("The batch failed.")

    ends: dict[int, object] = {}

    def note(job: rrmq.BatchJob[int], end: object) -> None:
        ends[job.body] = str(end)

    topic.publish_many([0, 1, 2], max_failures=1)
    with topic.start_batch(handle, on_completed=note, on_failed=note):
        until(lambda: len(ends) == 3)
    assert ends == {0: "done", 1: "The batch failed.", 2: "The batch failed."}
    assert [each.body for each in target.peek()] == ["sent"]
    assert len([each for each in caplog.records if each.levelno == logging.ERROR]) == 1


@pytest.mark.anyio
@pytest.mark.parametrize("style", ["gather", "wait", "pool"])
async def test_a_returned_failure_fails_the_batch(async_topic: rrmq.AsyncTopic, style: str) -> None:
    async def invert(body: int) -> float:
        return 1 / body

    async def handle(jobs: list[rrmq.AsyncBatchJob[int]]) -> object:
        if style == "pool":
            with ThreadPoolExecutor() as pool:
                return [pool.submit(divmod, 1, job.body) for job in jobs]
        tasks = [asyncio.create_task(invert(job.body)) for job in jobs]
        return (
            asyncio.gather(*tasks, return_exceptions=True) if style == "gather" else await asyncio.wait(tasks)
        )

    good, bad = await async_topic.publish_many([1, 0])
    async with async_topic.start_batch(handle):
        with pytest.raises(rrmq.JobFailed, match=r"job\.nack\(\)"):
            await async_topic.wait_for(bad.id, timeout=TIMEOUT)
        await async_topic.wait_for(good.id, timeout=TIMEOUT)
    assert (await async_topic.message(good.id)).failures == 1


def test_a_refused_ack_keeps_the_later_jobs_of_its_key_from_completing(topic: rrmq.Topic) -> None:
    batches: list[list[int]] = []

    def handle(jobs: list[rrmq.BatchJob[int]]) -> None:
        batches.append([job.body for job in jobs])
        if len(batches) == 1:
            jobs[1].publish("missing-topic", 1)

    *_, last = topic.publish_many([0, 1, 2], key="key", max_failures=3)
    with topic.start_batch(handle, by_key=True):
        topic.wait_for(last.id, timeout=TIMEOUT)
    assert batches == [[0, 1, 2], [1], [2]]


def test_a_call_that_waits_for_a_deploy_holds_back_its_key(jobs: rrmq.Topic) -> None:
    seen: list[int] = []

    @jobs.batch_task(Reading, name="add", key="tenant", by_key=True)
    def add(calls: list[rrmq.Call[Reading]]) -> None:
        seen.extend(call.args.value for call in calls)

    first = add.enqueue(1)
    unfit = jobs.publish({"kwargs": {"value": 2, "unit": "m"}}, name="add", key="tenant")
    last = add.enqueue(3)
    with rrmq.start_tasks()[0]:
        jobs.wait_for(first.id, timeout=TIMEOUT)
        assert seen == [1]
        jobs.cancel(unfit.id)
        jobs.wait_for(last.id, timeout=TIMEOUT)
    assert seen == [1, 3]


def test_a_failed_job_is_not_acked_after_an_outage(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_down = threading.Event()
    request = Transport.request

    async def fail(self: Transport, *args: Any, **kwargs: Any) -> Any:
        if is_down.is_set():
            raise rrmq.RrmqError("The cluster is down.", "unavailable", retryable=True)
        return await request(self, *args, **kwargs)

    def handle(jobs: list[rrmq.BatchJob[int]]) -> None:
        is_down.set()
        jobs[0].nack()
        until(lambda: jobs[0]._delivery.interruption)
        may_ack.append(jobs[0]._may_ack_late)
        worker.stop()
        is_down.clear()

    may_ack: list[bool] = []
    monkeypatch.setattr(Transport, "request", fail)
    worker = topic.start_batch(handle, lease=1)
    topic.publish(1)
    worker.wait()
    assert may_ack == [False]


def test_a_call_that_never_reached_its_task_is_not_acked_late(jobs: rrmq.Topic) -> None:
    seen: list[int] = []
    loads: list[int] = []

    @dataclass
    class Slow:
        value: int

        def __post_init__(self) -> None:
            loads.append(self.value)
            if len(loads) == 1 and (batch := current_call.get()):
                # An outage has this effect if it outlasts the lease while the arguments are loaded.
                batch.deliveries[0].interrupt(has_expired=True)

    @jobs.batch_task(Slow, name="add")
    def add(calls: list[rrmq.Call[Slow]]) -> None:
        seen.extend(call.args.value for call in calls)

    receipts = [add.enqueue(1), add.enqueue(2)]
    with rrmq.start_tasks()[0]:
        for each in receipts:
            jobs.wait_for(each.id, timeout=TIMEOUT)
    assert sorted(seen) == [1, 2]


def test_stop_waits_for_a_handler_that_has_settled_all_of_its_jobs(topic: rrmq.Topic) -> None:
    ended = threading.Event()

    def handle(jobs: list[rrmq.BatchJob[int]]) -> None:
        jobs[0].ack()
        threading.Event().wait(2)
        ended.set()

    with topic.start_batch(handle):
        topic.publish_and_wait(1, timeout=TIMEOUT)
    assert ended.is_set()


def test_a_batch_is_full_at_16_mib(cluster: Cluster, topic: rrmq.Topic) -> None:
    topic.publish_many([bytes(2**19)] * 40)
    sizes: list[int] = []
    with topic.start_batch(lambda jobs: sizes.append(len(jobs)), max_wait=3600):
        until(lambda: sizes)
    assert sizes == [32]


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"max_size": 0}, "max_size must be an integer from 1 to 1000"),
        ({"max_size": "5"}, "max_size must be an integer from 1 to 1000"),
        ({"max_wait": 3601}, "max_wait must be at most 3600 seconds"),
        ({"max_size": 500, "concurrency": 21}, "concurrency must be an integer from 1 to 20"),
        ({"by_key": "yes"}, "by_key must be True or False"),
        ({"by_key": True, "prefetch": 5}, "Remove the option prefetch"),
        ({"batch_size": 5}, "Use max_size"),
        ({"middleware": []}, "Wrap the batch handler instead"),
        ({"step_policy": {}}, "Durable steps do not work in a batch"),
    ],
)
def test_invalid_options_are_refused(offline: rrmq.Topic, options: Any, text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        offline.start_batch(print, **options)


def test_a_wrong_call_shows_the_right_one(offline: Any) -> None:
    with pytest.raises(TypeError, match="use consume_batch"):
        offline.start(print, max_size=5)
    with pytest.raises(TypeError, match="takes a list of jobs"):
        offline.start_batch({"welcome": print})
    with pytest.raises(TypeError, match=r"batch_task\(Row"):
        offline.batch_task(lambda calls: None)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_batch_task_gets_the_typed_arguments_of_single_calls(jobs: rrmq.Topic, is_async: bool) -> None:
    batches: list[list[Visit]] = []

    def record(calls: list[rrmq.Call[Visit]]) -> None:
        batches.append([call.args for call in calls])
        for call in calls:
            call.job.ack(call.job.key)

    async def record_async(calls: list[rrmq.Call[Visit]]) -> None:
        record(calls)

    task = jobs.batch_task(Visit, name="record", key="{page}")(record_async if is_async else record)
    user, day = uuid4(), date(2027, 1, 5)
    receipts = [task.enqueue(user, day), task.enqueue(page="/a", day=day, user=user)]
    with pytest.raises(TypeError, match="missing a required argument: 'day'"):
        task.enqueue(user)  # type: ignore[call-arg]
    with rrmq.start_tasks(concurrency=500)[0]:
        assert [jobs.wait_for(each.id, timeout=TIMEOUT) for each in receipts] == ["/", "/a"]
    assert batches == [[Visit(user, day), Visit(user, day, "/a")]]


def test_a_bad_call_fails_no_other_call(cluster: Cluster, jobs: rrmq.Topic) -> None:
    dead: list[object] = []

    @jobs.batch_task(
        Amount, name="add", backoff_initial=0, retry_on=OSError, on_dead=lambda c: dead.append(c.kwargs)
    )
    def add(calls: list[rrmq.Call[Amount]]) -> None:
        if any(call.args.value == 13 for call in calls):
            raise ValueError("The amount is unlucky.")

    good = add.enqueue(value=1)
    add.enqueue(value=-1)
    add.enqueue(value=13)
    unfit = jobs.publish({"kwargs": {"value": 2}}, name="newer")
    with rrmq.start_tasks()[0]:
        jobs.wait_for(good.id, timeout=TIMEOUT)
        until(lambda: len(dead) == 2)
    assert dead == [{"value": -1}, {"value": 13}]
    assert jobs.message(unfit.id).failures == 0


def test_a_batch_task_needs_its_own_topic_and_no_middleware(offline: rrmq.Topic) -> None:
    @offline.batch_task(Reading, name="add")
    def add(calls: list[rrmq.Call[Reading]]) -> None: ...

    def other() -> None: ...

    with pytest.raises(ValueError, match="needs a topic of its own"):
        offline.task(name="other")(other)
    with pytest.raises(TypeError, match="Start that topic by itself"):
        rrmq.start_tasks(middleware=[lambda job, call_next: call_next()])


@pytest.mark.parametrize("is_async", [False, True])
def test_eager_runs_each_call_in_a_batch_of_its_own(offline: rrmq.Topic, is_async: bool) -> None:
    def invert(calls: list[rrmq.Call[Reading]]) -> None:
        [call] = calls
        if call.args.value < 0:
            call.job.reject("The value is negative.")
        elif call.args.day is None:
            call.job.ack(1 / call.args.value)

    async def invert_async(calls: list[rrmq.Call[Reading]]) -> None:
        invert(calls)

    task = offline.batch_task(Reading, name="invert", max_wait=3600)(invert_async if is_async else invert)
    with eager():
        assert offline.wait_for(task.enqueue(4).id) == 0.25
        assert offline.wait_for(task.enqueue(4, date.today()).id) is None
        with pytest.raises(ZeroDivisionError):
            task.enqueue(0)
        with pytest.raises(rrmq.JobFailed, match="negative"):
            task.enqueue(-1)
    with capture() as calls:
        task.enqueue(1, day=date(2027, 1, 5))
    assert (calls[0].args, calls[0].kwargs) == ((1,), {"day": date(2027, 1, 5)})


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("style", ["calls", "jobs", "in place"])
def test_a_task_that_returns_only_some_calls_completes_none(
    jobs: rrmq.Topic, cluster: Cluster, style: str, is_async: bool
) -> None:
    def add(calls: list[rrmq.Call[Reading]]) -> object:
        if style == "in place":
            calls.pop()
            return calls
        return [call if style == "calls" else call.job for call in calls[:-1]]

    async def add_async(calls: list[rrmq.Call[Reading]]) -> object:
        return add(calls)

    task = jobs.batch_task(Reading, name="add")(add_async if is_async else add)
    receipts = [task.enqueue(1), task.enqueue(2)]
    with rrmq.start_tasks()[0]:
        for each, relation in zip(receipts, ("including", "without"), strict=True):
            with pytest.raises(rrmq.JobFailed, match=rf"{relation} this one.*job\.nack\(\)"):
                jobs.wait_for(each.id, timeout=TIMEOUT)
            cluster.wait_for_state(jobs.name, each.id, "dead")


class Summary(NamedTuple):
    inserted: int


class LazyRows:
    """Like a Django `QuerySet`, this would run a query if it were read."""

    def __len__(self) -> int:
        raise AssertionError("The rows were read.")


@pytest.mark.parametrize(
    ("value", "is_result"),
    [
        ([[0.5]], True),
        (deque([1]), True),
        ({"text": 1}.values(), True),
        (LazyRows(), False),
        ("x", False),
        (b"x", False),
        ((1,), True),
        (Summary(1), False),
    ],
)
def test_eager_fails_a_child_whose_task_returns_its_result(
    client: rrmq.Client, jobs: rrmq.Topic, value: object, is_result: bool
) -> None:
    @client.topic(f"{jobs.name}-children").batch_task(Reading, name="child")
    def child(calls: list[rrmq.Call[Reading]]) -> object:
        return value

    @jobs.task(name="parent")
    def parent() -> str:
        try:
            return repr(parent.job.call("embed", child, 1))
        except rrmq.JobFailed as error:
            return str(error)

    with eager():
        assert ("job.ack(result)" if is_result else "None") in jobs.wait_for(parent.enqueue().id)


DJANGO_PROGRAM = """
import sys
from dataclasses import dataclass

import django
from django.conf import settings
from django.db import connection

urls, name = sys.argv[1:]
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}
settings.configure(INSTALLED_APPS=["rrmq.django"], RRMQ={"URLS": urls}, DATABASES={"default": database})
django.setup()

import rrmq
from rrmq.django import get_client

topic = get_client().topic(name)

@dataclass
class Row:
    value: int

@topic.batch_task(Row, name="insert", backoff_initial=0)
def insert(calls):
    cursor = connection.cursor()
    if calls[0].job.attempt == 1:
        cursor.execute("BEGIN")
    cursor.executemany("INSERT INTO numbers VALUES (%s)", [[call.args.value] for call in calls])

connection.cursor().execute("CREATE TABLE numbers (value)")
receipts = [insert.enqueue(value) for value in range(3)]
with rrmq.start_tasks()[0]:
    for each in receipts:
        topic.wait_for(each.id)
print([topic.message(each.id).failures for each in receipts])
print(connection.cursor().execute("SELECT count(*) FROM numbers").fetchone()[0])
"""


def test_django_fails_a_batch_that_leaves_a_transaction_open(cluster: Cluster, tmp_path: Any) -> None:
    (tmp_path / "rrmq").symlink_to(ROOT / "packages/python/src/rrmq")
    command = [sys.executable, "-c", DJANGO_PROGRAM, ",".join(cluster.urls), uuid4().hex]
    assert subprocess.check_output(command, cwd=tmp_path, text=True, timeout=TIMEOUT) == "[1, 1, 1]\n3\n"
