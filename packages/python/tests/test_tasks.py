"""The tasks of `topic.task`, and their schedules."""

import asyncio
import pickle
import shlex
import subprocess
from collections.abc import Callable
from datetime import date
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from starlette.background import BackgroundTask

import rrmq
from rrmq._tasks.task import declared
from rrmq.testing import eager


def finish(topic: rrmq.Topic, receipt: rrmq.Receipt) -> Any:
    return topic.wait_for(receipt.id, timeout=TIMEOUT)


def test_a_task_stays_callable_and_its_job_has_the_body_of_a_django_task(jobs: rrmq.Topic) -> None:
    @jobs.task(name="add", key="sum-{a}", priority=7)
    def add(a: int, *, b: int = 1) -> int:
        """Adds two numbers."""
        return a + b

    assert (add(1, b=2), add.__doc__) == (3, "Adds two numbers.")
    receipt = add.enqueue(2, b=3)
    job = jobs.message(receipt.id)
    assert (job.name, job.key, job.priority) == ("add", "sum-2", 7)
    assert job.body == {"args": [2], "kwargs": {"b": 3}}
    assert jobs.message(add.using(delay=600).enqueue(9).id).state == "delayed"
    rrmq.start_tasks()
    assert finish(jobs, receipt) == 5


def test_an_invalid_call_publishes_nothing(jobs: rrmq.Topic) -> None:
    @jobs.task(name="remind")
    def remind(value: int) -> None: ...

    # mypy reports an unused comment if it accepts one of these calls.
    with pytest.raises(TypeError, match="cannot take these arguments"):
        remind.enqueue(1, 2)  # type: ignore[call-arg]
    with pytest.raises(TypeError, match="must be JSON values"):
        remind.enqueue(date.today())  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="would arrive as a string"):
        remind.enqueue({1: 2})  # type: ignore[arg-type]
    with pytest.raises(rrmq.RrmqError, match="does not exist"):
        jobs.count()


def first() -> None: ...


def second(order: int) -> None: ...


@pytest.mark.parametrize(
    ("declare", "text"),
    [
        (lambda jobs: jobs.task("welcome"), "Expected a function"),
        (lambda jobs: jobs.task(max_retries=3)(first), "Use max_failures"),
        (lambda jobs: jobs.task(autoretry_for=())(first), "Use retry_on"),
        (lambda jobs: jobs.task(retry_on=["OSError"])(first), "exception classes"),
        (lambda jobs: jobs.task(timeout=0)(first), "more than 0"),
        (lambda jobs: jobs.task(on_dead="alert")(first), "must be a function"),
        (lambda jobs: jobs.task(key="{id}")(second), "not a parameter"),
        (lambda jobs: [jobs.task(name="a")(each) for each in (first, second)], "already belongs"),
        (lambda jobs: rrmq.periodic(cron="* * * * *", every=1), "either cron or every"),
        (lambda jobs: rrmq.start_tasks(), "No imported module declares a task"),
    ],
)
def test_an_invalid_declaration_raises(jobs: rrmq.Topic, declare: Callable[[Any], object], text: str) -> None:
    with pytest.raises((TypeError, ValueError, LookupError), match=text):
        declare(jobs)


def test_only_a_task_with_max_failures_is_retried_and_it_keeps_its_steps(jobs: rrmq.Topic) -> None:
    charges: list[int] = []

    def fulfill(order: int) -> object:
        job = retried.job
        job.step("charge", charges.append, order)
        if job.attempt == 1:
            raise ConnectionError
        return job.attempt

    retried = jobs.task(name="retried", max_failures=2, backoff_initial=0.001)(fulfill)
    once = jobs.task(name="once")(fulfill)
    rrmq.start_tasks()
    assert finish(jobs, retried.enqueue(1)) == 2
    with pytest.raises(rrmq.JobFailed, match="ConnectionError"):
        finish(jobs, once.enqueue(2))
    assert charges == [1, 2]
    with pytest.raises(RuntimeError, match="only while a worker runs it"):
        retried(3)


@pytest.mark.anyio
async def test_async_tasks_share_a_loop_and_have_steps(jobs: rrmq.Topic, cluster: Cluster) -> None:
    async with rrmq.connect_async(cluster.urls) as client:
        topic, loops = client.topic(jobs.name), set()

        @topic.task(name="double")
        async def double(value: int) -> int:
            loops.add(asyncio.get_running_loop())
            await double.job.sleep("pause", 0.01)
            return 2 * value

        @jobs.task(name="negate")
        def negate(value: int) -> int:
            return -value

        receipts = [await double.enqueue(1), await double.aenqueue(2), await negate.aenqueue(3)]
        [worker] = rrmq.start_tasks(concurrency=2)
        assert [await topic.wait_for(each.id, timeout=TIMEOUT) for each in receipts] == [2, 4, -3]
        assert loops == {asyncio.get_running_loop()}
        worker.stop()


def test_a_unique_id_holds_until_the_task_has_finished(jobs: rrmq.Topic) -> None:
    task = jobs.task(dedup_id="{order}")(second)
    receipt = task.enqueue(1)
    assert [task.enqueue(order=each).duplicate for each in (1, 2)] == [True, False]
    rrmq.start_tasks()
    finish(jobs, receipt)
    assert not task.enqueue(1).duplicate


def test_a_job_runs_a_moved_task_but_no_function_or_task_of_another_topic(
    jobs: rrmq.Topic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._tasks.runner.UNKNOWN_TASK_SECONDS", 0)
    monkeypatch.setitem(globals(), "moved", jobs.task(first))
    monkeypatch.setitem(globals(), "foreign", target.task(name="foreign")(first))
    rrmq.start_tasks([jobs.name])
    assert finish(jobs, jobs.publish(name=f"{__name__}.moved")) is None
    for name in ("foreign", f"{__name__}.foreign", f"{__name__}.second", "builtins.print"):
        with pytest.raises(rrmq.JobFailed, match="has no task"):
            finish(jobs, jobs.publish(name=name))
    with pytest.raises(rrmq.JobFailed, match="not a valid call"):
        finish(jobs, jobs.publish([1], name=f"{__name__}.moved"))


def test_a_worker_stores_schedules_and_reports_those_that_are_left_over(
    jobs: rrmq.Topic, client: rrmq.Client, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    @rrmq.periodic(every=3600, kwargs={"kind": "hourly"}, name="hourly")
    @jobs.task(name="report", key="{kind}")
    @rrmq.periodic(cron="0 7 * * *", args=["daily"])
    def report(kind: str) -> object:
        return [kind, report.job.key]

    monkeypatch.setenv("TZ", "Asia/Tokyo")
    rrmq.start_tasks()
    daily, hourly = client.schedules.list(jobs)
    assert (daily.time_zone, hourly.name) == ("Asia/Tokyo", f"task:{jobs.name}:report:hourly")
    assert jobs.wait_for(client.schedules.run(daily.name), timeout=TIMEOUT) == ["daily", "daily"]
    client.schedules.pause(daily.name)
    rrmq.start_tasks()
    assert client.schedules.get(daily.name).paused and caplog.messages == []

    declared.clear()
    jobs.task(name="known")(first)
    for name in ("known", "mistyped"):
        client.schedules.put(f"{name}-{jobs.name}", jobs, rrmq.Message(name=name), every=3600)
    rrmq.start_tasks()
    assert [each.split("'")[1] for each in caplog.messages] == [
        f"mistyped-{jobs.name}",
        daily.name,
        hourly.name,
    ]
    assert len(client.schedules.list(jobs)) == 4


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({"cron": "soon", "args": [1]}, "refused the schedule of"),
        ({"every": 60}, "cannot take these arguments"),
    ],
)
def test_an_invalid_schedule_stops_the_start(jobs: rrmq.Topic, given: Any, text: str) -> None:
    @jobs.task(name="report")
    @rrmq.periodic(**given)
    def report(shop: int) -> None: ...

    with pytest.raises((TypeError, ValueError), match=text):
        rrmq.start_tasks()


def test_a_worker_that_may_not_store_schedules_still_runs_tasks(
    jobs: rrmq.Topic, topic: rrmq.Topic, cluster: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    token = cluster.api("POST", "tokens", name="test", scopes=[f"receive:{topic.name}"])["token"]
    with rrmq.connect(cluster.urls, token=token) as client:

        @client.topic(topic.name).task(name="report")
        @rrmq.periodic(every=60)
        def report() -> str:
            return "done"

        rrmq.start_tasks()
        assert finish(topic, topic.publish(name="report")) == "done"
    assert until(lambda: "Cannot store the schedule" in caplog.text)


@pytest.mark.parametrize(
    ("error", "attempts"), [(ConnectionResetError(), 4), (rrmq.RetryLater(1), 4), (KeyError(), 1)]
)
def test_retry_on_selects_the_exceptions_to_retry(
    offline: rrmq.Topic, error: Exception, attempts: int
) -> None:
    @offline.task(name="fail", retry_on=ConnectionError)
    def fail() -> None:
        raise error

    with eager() as calls, pytest.raises(type(error)):
        fail.enqueue()
    assert calls[0].outcome and calls[0].outcome.runs == attempts


def test_a_task_has_its_own_timeout_and_hook(jobs: rrmq.Topic) -> None:
    dead: list[object] = []

    async def give_up(call: rrmq.DeadCall) -> None:
        dead.append((call.kwargs, call.death))

    @jobs.task(name="hang", timeout=0.05, retry_on=(), on_dead=give_up)
    async def hang(day: date) -> None:
        await asyncio.sleep(TIMEOUT)

    @jobs.task(name="outlast", timeout=TIMEOUT)
    async def outlast() -> None:
        await asyncio.sleep(1.2)
        raise KeyError

    rrmq.start_tasks(job_timeout=1, on_dead=lambda job: dead.append(job.name))
    with pytest.raises(rrmq.JobFailed, match=r"timeout of 0\.05 s"):
        finish(jobs, hang.enqueue(day=date.min))
    with pytest.raises(rrmq.JobFailed, match="KeyError"):
        finish(jobs, outlast.enqueue())
    until(lambda: "outlast" in dead)
    assert dead == [({"day": date.min}, "rejected"), "hang", "outlast"]


def test_a_job_calls_a_task_with_its_options(jobs: rrmq.Topic) -> None:
    @jobs.task(name="greet", key="{name}", dedup_id="{name}", max_failures=2, backoff_initial=0.001)
    def greet(day: date, name: str) -> object:
        assert greet.job.attempt == 2
        return [day.year, greet.job.key, greet.job.priority]

    @jobs.task(name="parent")
    def parent() -> object:
        job: rrmq.Job = parent.job
        with pytest.raises(TypeError, match="cannot take these arguments"):
            job.call("invalid", greet)  # type: ignore[call-overload]
        return [job.call(step, greet.using(priority=9), date.min, name="Ada") for step in "ab"]

    rrmq.start_tasks()
    assert finish(jobs, parent.enqueue()) == [[1, "Ada", 9]] * 2


def test_other_libraries_can_call_a_task_like_a_function(
    offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    ran = []

    @offline.task(name="note")
    async def note() -> None:
        ran.append(True)

    asyncio.run(BackgroundTask(note)())
    monkeypatch.setitem(globals(), "first", task := offline.task(first))
    assert ran and pickle.loads(pickle.dumps(task)) is task


def test_the_advised_command_moves_only_the_calls_of_a_task_with_a_new_topic(
    jobs: rrmq.Topic, target: rrmq.Topic, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def export(day: date) -> int:
        return day.year

    monkeypatch.setattr("rrmq._tasks.runner.UNKNOWN_TASK_SECONDS", 0)
    jobs.task(name="removed")(first).enqueue()
    receipt = jobs.task(export, name="export").enqueue(date.min)
    declared.clear()
    jobs.task(first)
    target.task(export, name="export")
    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed) as failure:
        finish(jobs, receipt)
    advice = shlex.split(failure.value.reason.partition("with: rrmq")[2])
    subprocess.run(["node", ROOT / "apps/cli/bin/rrmq.js", *advice, "--url", cluster.urls[0]], check=True)
    assert until(lambda: [each.result for each in target.peek("completed")]) == [1]
    assert [each.name for each in jobs.peek("dead")] == ["removed"]


def deploy_report(jobs: rrmq.Topic, name: str, cron: str = "0 7 * * *", alias: str = "unused") -> None:
    declared.clear()

    @jobs.task(name=f"{__name__}.{name}")
    @rrmq.periodic(cron=cron, name="daily")
    def report() -> None: ...

    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(globals(), alias, report)
        rrmq.start_tasks()[0].stop()


def test_a_moved_periodic_task_keeps_one_schedule_and_each_change_is_logged(
    jobs: rrmq.Topic, client: rrmq.Client, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "rrmq")
    deploy_report(jobs, "old")
    name = client.schedules.pause(client.schedules.list(jobs)[0].name).name
    # An old worker restarts during the deploy, and a later release removes the old import.
    moved = ("new", "0 8 * * *", "old")
    for release in (moved, ("old", "0 7 * * *"), moved, moved[:2]):
        deploy_report(jobs, *release)
        assert [(each.name, each.cron, each.paused) for each in client.schedules.list(jobs)] == [
            (name, release[1], True)
        ]
    assert [each.split()[0] for each in caplog.messages] == ["Created", *["Changed"] * 3]
    assert "cron from '0 8 * * *' to '0 7 * * *'" in caplog.messages[2]


def test_a_worker_deletes_the_second_schedule_of_a_moved_task(jobs: rrmq.Topic, client: rrmq.Client) -> None:
    deploy_report(jobs, "old")
    deploy_report(jobs, "new")
    new, _ = client.schedules.list(jobs)
    deploy_report(jobs, "new", alias="old")
    assert [each.name for each in client.schedules.list(jobs)] == [new.name]


@pytest.mark.parametrize(
    ("variable", "zone"),
    [
        ("CET", "CET"),
        ("Japan", "Japan"),
        (":/usr/share/zoneinfo/Asia/Tokyo", "Asia/Tokyo"),
        ("BST", "UTC"),
        ("JST-9", "UTC"),
    ],
)
def test_a_schedule_uses_tz_or_warns(
    jobs: rrmq.Topic, client: rrmq.Client, caplog: pytest.LogCaptureFixture, variable: str, zone: str
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", variable)
        deploy_report(jobs, "report")
    assert client.schedules.list(jobs)[0].time_zone == zone
    assert (f"uses UTC, because TZ={variable}" in caplog.text) == (zone == "UTC")


def test_a_job_maps_a_task_over_its_arguments(jobs: rrmq.Topic) -> None:
    @jobs.task(name="greet", key="{name}", dedup_id="{name}")
    def greet(day: date, name: str = "all") -> object:
        return [day.year, greet.job.key, greet.job.priority]

    @jobs.task(name="in_thread")
    def in_thread() -> object:
        job: rrmq.Job = in_thread.job
        with pytest.raises(ValueError, match="same length"):
            job.call_many("invalid", greet, [date.min], [])
        return job.call_many("greet", greet, [date.min, date.max], ["Ada", "Bo"], priority=9)

    @jobs.task(name="on_loop")
    async def on_loop() -> object:
        return await on_loop.job.call_many("greet", greet.using(priority=1), iter([date.min]))

    rrmq.start_tasks()
    assert finish(jobs, in_thread.enqueue()) == [[1, "Ada", 9], [9999, "Bo", 9]]
    assert finish(jobs, on_loop.enqueue()) == [[1, "all", 1]]


def test_a_schedule_takes_a_task_with_its_options(jobs: rrmq.Topic, client: rrmq.Client) -> None:
    @jobs.task(name="report", key="{shop}", dedup_id="{shop}")
    def report(day: date, shop: str) -> object:
        return [day.year, report.job.key, report.job.attributes["tenant"]]

    with pytest.raises(TypeError, match="cannot take these arguments"):
        client.schedules.put(jobs.name, report, every=3600)
    with pytest.raises(TypeError, match=r"args=\[42\]"):
        client.schedules.put(jobs.name, report, [date.min, "a"], every=3600)
    schedule = client.schedules.put(
        jobs.name, report, args=[date.min], kwargs={"shop": "a"}, every=3600, attributes={"tenant": "t"}
    )
    assert (schedule.topic, schedule.overlap) == (jobs.name, "skip")
    rrmq.start_tasks()
    assert jobs.wait_for(client.schedules.run(schedule.name), timeout=TIMEOUT) == [1, "a", "t"]


@pytest.mark.parametrize("owner", ["task", "another task", "another service"])
def test_a_periodic_task_replaces_only_its_own_schedule(
    jobs: rrmq.Topic, client: rrmq.Client, target: rrmq.Topic, owner: str
) -> None:
    @jobs.task(name="nightly")
    @rrmq.periodic(cron="@daily")
    def nightly() -> None: ...

    name = f"task:{jobs.name}:nightly"
    topic = jobs if owner == "another task" else target
    attributes = {} if owner == "another service" else {"rrmq-periodic": "true"}
    message: Any = rrmq.Message(name="other" if owner == "another task" else "nightly", attributes=attributes)
    client.topics.ensure(jobs)
    before = client.schedules.put(name, topic, message, every=3600)
    if owner == "task":
        rrmq.start_tasks([jobs.name])
        assert jobs.message(client.schedules.run(name)).attributes["rrmq-periodic"] == "true"
    else:
        with pytest.raises(ValueError, match="does not belong to this task"):
            rrmq.start_tasks([jobs.name])
        assert client.schedules.get(name) == before


@pytest.mark.parametrize("is_async", [False, True])
def test_a_unique_task_can_enqueue_itself(jobs: rrmq.Topic, is_async: bool) -> None:
    duplicates: list[bool] = []

    @jobs.task(name="sync", dedup_id="{account}")
    def sync(account: int, page: int) -> None:
        duplicates.append(page < 3 and sync.enqueue(account, page + 1).duplicate)

    @jobs.task(name="sync-async", dedup_id="{account}")
    async def sync_async(account: int, page: int) -> None:
        duplicates.append(page < 3 and (await sync_async.aenqueue(account, page + 1)).duplicate)

    task = sync_async if is_async else sync
    assert [task.enqueue(7, 1).duplicate for _ in range(2)] == [False, True]
    rrmq.start_tasks(concurrency=3)
    until(lambda: len(duplicates) == 3)
    assert not any(duplicates)
