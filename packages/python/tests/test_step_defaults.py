"""The retries and the strictness that steps have by default, in the parts that only Python has."""

import asyncio
import logging
import threading
import time
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._common.durations import parse_timestamp
from rrmq.testing import eager, run_handler

DAY = 86_400


def fail(error: Exception) -> None:
    raise error


def count_conflicts(topic: rrmq.Topic, id: str) -> int:
    return sum(each["failures"] for each in topic.steps(id) if each["name"].startswith("rrmq:conflict:"))


def has_step(topic: rrmq.Topic, id: str, name: str) -> bool:
    return any(each["name"] == name for each in topic.steps(id))


def suspend(cluster: Cluster, topic: rrmq.Topic, handler: Any, **options: Any) -> str:
    """Returns the ID of a job that has run up to its first wait."""
    with topic.start(handler, idle=0, **options):
        id = topic.publish(1).id
        cluster.wait_for_state(topic.name, id, "waiting")
    return id


def wait_after(name: str) -> Any:
    return lambda job: [job.step(name, str, name), job.wait_for_signal("go")]


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 0.05)
    monkeypatch.setattr("rrmq._steps.conflicts.DELAY_INITIAL_MS", 50)


@pytest.mark.parametrize(
    ("backoff", "options", "seconds"),
    [
        ({"initialMs": 600_000, "maxMs": 900_000}, {}, 600),
        ({"initialMs": 1, "maxMs": 1}, {"backoff_initial": 300}, 300),
        ({"initialMs": 600_000, "maxMs": 900_000}, {"backoff_max": 120}, 120),
    ],
)
def test_a_step_takes_the_backoff_of_its_topic_or_its_job(
    cluster: Cluster, client: rrmq.Client, backoff: dict[str, int], options: Any, seconds: int
) -> None:
    topic = client.topic(cluster.create_topic(backoff=backoff))
    topic.start(lambda job: job.step("ship", fail, ConnectionError()), idle=0)
    id = topic.publish(1, **options).id
    [step] = cluster.wait_for_state(topic.name, id, "waiting")["waitsFor"]
    until_seconds = parse_timestamp(step["until"]).timestamp() - time.time()
    assert seconds - TIMEOUT < until_seconds <= seconds + 1


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("options", "error", "tries"),
    [
        ({}, ConnectionError(), 1),
        ({"max_failures": 6}, ValueError(), 6),
        ({"retry_on": ConnectionError}, ConnectionError(), 4),
        ({"retry_on": ConnectionError}, ValueError(), 1),
        ({"retry_on": ()}, rrmq.RetryLater(DAY), 4),
    ],
)
def test_a_step_obeys_its_task_and_an_eager_call_raises_its_error_at_once(
    offline: rrmq.Topic, options: Any, error: Exception, tries: int, is_async: bool
) -> None:
    effects: list[object] = []

    def ship() -> None:
        effects.append(task.job.is_last_attempt)
        raise error

    def fulfill() -> None:
        try:
            task.job.step("ship", ship)
        except Exception:
            task.job.step("refund", effects.append, "refund")
            raise

    async def fulfill_async() -> None:
        try:
            await task.job.step("ship", ship)
        except Exception:
            await task.job.step("refund", effects.append, "refund")
            raise

    function: Any = fulfill_async if is_async else fulfill
    task: Any = offline.task(function, name="fulfill", backoff_initial=3600, **options)
    with eager() as calls, pytest.raises(type(error)):
        task.enqueue()
    is_refused = isinstance(error, ValueError) and "retry_on" in options
    assert effects == [*[False] * (tries - 1), not is_refused, "refund"]
    assert calls[0].outcome and calls[0].outcome.failures == 1


@pytest.mark.parametrize("is_default", [False, True])
@pytest.mark.parametrize(
    ("policy", "error", "tries"),
    [
        (rrmq.StepPolicy(), ValueError(), 1),
        (rrmq.StepPolicy(), ConnectionError(), 5),
        (rrmq.StepPolicy(timeout=60), ValueError(), 1),
        (rrmq.StepPolicy(timeout=60), ConnectionError(), 5),
        (rrmq.StepPolicy(max_failures=2), ValueError(), 2),
        (rrmq.StepPolicy(backoff_initial=0), ValueError(), 3),
        (rrmq.StepPolicy(backoff_max=5), ValueError(), 3),
        (rrmq.StepPolicy(backoff_jitter=0), ConnectionError(), 3),
    ],
)
def test_only_attempts_or_a_backoff_replace_the_retries_of_a_task(
    offline: rrmq.Topic, policy: rrmq.StepPolicy, error: Exception, tries: int, is_default: bool
) -> None:
    @offline.task(name="fulfill", retry_on=ConnectionError, max_failures=5)
    def fulfill() -> None:
        steps = fulfill.job if is_default else fulfill.job.with_policy(policy)
        steps.step_with_context("ship", lambda _: fail(error))

    with eager(propagate=False, step_policy=policy if is_default else None) as calls:
        fulfill.enqueue()
    assert calls[0].outcome and len(calls[0].outcome.steps["ship"].errors) == tries


def test_each_failed_try_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    def handle(job: rrmq.Job) -> None:
        with suppress(ConnectionError):
            job.step("ship", fail, ConnectionError())

    assert run_handler(handle, max_failures=3).state == "completed"
    levels = [each.levelno for each in caplog.records if each.exc_info]
    assert levels == [logging.ERROR, logging.ERROR, logging.WARNING]


@pytest.mark.parametrize("delay", [rrmq.Snooze(DAY), rrmq.RetryLater(DAY)])
@pytest.mark.parametrize("is_nested", [False, True])
def test_a_handler_that_postpones_a_final_error_runs_the_step_again(
    delay: Exception, is_nested: bool
) -> None:
    errors = [ConnectionError() for _ in range(3)]

    def ship() -> str:
        if errors:
            raise errors.pop()
        return "shipped"

    def handle(job: rrmq.Job) -> Any:
        try:
            return job.step("outer", job.step, "ship", ship) if is_nested else job.step("ship", ship)
        except ConnectionError as error:
            raise delay from error

    outcome = run_handler(handle, max_failures=3)
    assert (outcome.result, outcome.elapsed) == ("shipped", timedelta(days=1, seconds=3))


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(("own", "shared"), [(None, None), (True, False), (False, None), (False, True)])
def test_a_task_chooses_whether_its_steps_are_strict(
    cluster: Cluster, jobs: rrmq.Topic, own: bool | None, shared: bool | None
) -> None:
    names, charges = ["charge"], list[str]()

    @jobs.task(name="fulfill", strict_steps=own)
    def fulfill() -> None:
        fulfill.job.step(names[-1], charges.append, names[-1])
        fulfill.job.wait_for_signal("go")

    rrmq.start_tasks(idle=0, strict_steps=shared)
    id = fulfill.enqueue().id
    cluster.wait_for_state(jobs.name, id, "waiting")
    names.append("pay")
    jobs.signal(id, "go", 1)
    if own is not False:
        # The task has a single attempt, which the conflicts do not use.
        until(lambda: count_conflicts(jobs, id) >= 2)
        names.pop()
    jobs.wait_for(id, timeout=TIMEOUT)
    assert charges == names


def test_an_invalid_strict_steps_is_refused(offline: rrmq.Topic) -> None:
    options: Any = {"strict_steps": "false"}
    with pytest.raises(TypeError, match="strict_steps must be True or False"):
        offline.task(fail, **options)


@pytest.mark.usefixtures("impatient")
def test_a_conflict_becomes_a_dead_letter_that_a_redrive_continues(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._steps.conflicts.WAIT_MAX", timedelta(milliseconds=1))
    id = suspend(cluster, topic, wait_after("charge"))
    with topic.start(wait_after("pay")):
        topic.signal(id, "go", 1)
        with pytest.raises(rrmq.JobFailed, match=r'24 hours.*"pay" instead of the recorded step "charge"'):
            topic.wait_for(id, timeout=TIMEOUT)
    cluster.api("POST", f"topics/{topic.name}/dead/redrive")
    topic.start(wait_after("charge"))
    assert cluster.wait_for_state(topic.name, id, "completed")["result"] == ["charge", 1]


@pytest.mark.parametrize("handler", [wait_after("pay"), lambda job: job.step("charge", str)])
def test_a_stopping_worker_does_not_wait_for_a_missing_call(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, handler: Any
) -> None:
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 3600)
    id = suspend(cluster, topic, wait_after("charge"))
    topic.signal(id, "go", 1)
    has_started = threading.Event()

    def handle(job: rrmq.Job) -> None:
        has_started.set()
        handler(job)

    with topic.start(handle):
        assert has_started.wait(TIMEOUT)
    message = cluster.message(topic.name, id)
    assert (message["state"], message["failures"]) == ("ready", 0)


def test_conflicts_do_not_keep_a_full_worker_from_other_jobs(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 0.2)
    monkeypatch.setattr("rrmq._steps.conflicts.Conflicts.count", lambda *_: 10)
    for id in [suspend(cluster, topic, wait_after("charge")) for _ in range(3)]:
        topic.signal(id, "go", 1)
    topic.start(lambda job: job.step("pay", str, "paid"), max_waiting=2)
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == "paid"


@pytest.mark.parametrize("change", ["added", "removed"])
def test_a_guard_covers_call_many_through_a_deploy_and_its_rollback(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, target: rrmq.Topic, change: str
) -> None:
    typed = client.topic(target.name, result=int)

    def plain(job: rrmq.Job) -> Any:
        if change == "removed":
            job.call_many("pages", typed, [1, 2])
        return next(job.signals("go"))

    def guarded(job: rrmq.Job) -> Any:
        if job.guard("pages", removed=True) if change == "removed" else job.guard("pages", before="go"):
            job.call_many("pages", typed, [1, 2])
        return next(job.signals("go"))

    target.start(lambda job: job.body)
    for first, second in [(plain, guarded), (guarded, plain), (guarded, guarded)]:
        with topic.start(first, idle=0):
            id = topic.publish(1).id
            until(partial(has_step, topic, id, "go#1"))
            cluster.wait_for_state(topic.name, id, "waiting")
        before = topic.steps(id)
        topic.signal(id, "go", "done", append=True)
        with topic.start(second):
            assert topic.wait_for(id, timeout=TIMEOUT) == "done"
        assert len(topic.steps(id)) == len(before)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("name", "options", "text"),
    [
        ("", {}, "1 to 128 bytes"),
        ("rrmq:conflict:1", {}, "must not start with"),
        ("a", {"before": 1}, "Use job.guard"),
        ("a", {"before": [1]}, "A name in before"),
        ("a", {"before": "b", "removed": True}, "both before and removed"),
    ],
)
def test_an_invalid_guard_ends_the_run(name: str, options: Any, text: str, is_async: bool) -> None:
    def handle(job: rrmq.Job) -> None:
        with suppress(Exception):
            job.guard(name, **options)

    async def handle_async(job: rrmq.AsyncJob) -> None:
        with suppress(Exception):
            await job.guard(name, **options)

    assert text in str(run_handler(handle_async if is_async else handle, max_failures=1).reason)


@pytest.mark.usefixtures("impatient")
def test_a_slow_handler_gets_more_time_in_a_test_too() -> None:
    async def handle(job: rrmq.AsyncJob) -> str:
        async def approve() -> str:
            runs.append(None)
            await asyncio.sleep(1 if len(runs) == 2 else 0)
            return str(await job.step("approve", str, "approved"))

        tasks = [asyncio.ensure_future(each) for each in (approve(), job.sleep("deadline", 60))]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await job.sleep("cool off", DAY)
        return str(done.pop().result())

    runs: list[None] = []
    outcome = run_handler(handle, max_failures=1)
    assert (outcome.result, outcome.failures) == ("approved", 0)
    assert outcome.steps["rrmq:conflict:1"].phase == "completed"
