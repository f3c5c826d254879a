"""Tests `rrmq.testing`. The shared scenario table checks that it follows the rules of durable steps."""

import asyncio
import re
import sqlite3
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from datetime import timedelta
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import anyio
import pydantic
import pytest
from cluster import ROOT, TIMEOUT, Cluster

import rrmq
from rrmq.testing import Published, Signal, Step, run_handler, run_handler_async
from rrmq.testing._activity import Activity

DAY = 86_400


class Order(pydantic.BaseModel):
    cents: int


def fail(*_: object) -> None:
    raise ConnectionError("The provider is down.")


def test_the_examples_of_the_guide_pass(tmp_path: Path) -> None:
    guide = (ROOT / "docs/guides/python-testing.md").read_text()
    # A call that escapes the fixture must not reach a developer's own cluster.
    examples = re.findall(r"```python\n(.*?)```", guide.replace(":7001", ":1"), re.S)
    [fixture] = [each for each in examples if "autouse" in each]
    examples.remove(fixture)
    examples.append("def test_is_captured():\n    assert fulfill.enqueue('tea').id\n")
    (tmp_path / "conftest.py").write_text(fixture)
    (tmp_path / "test_examples.py").write_text("\n".join(examples))
    source = f"pythonpath={ROOT / 'packages/python/src'}"
    command = [sys.executable, "-m", "pytest", "-W", "error", "-o", source]
    assert "6 passed" in subprocess.check_output(command, cwd=tmp_path, text=True, timeout=TIMEOUT)


@pytest.mark.parametrize("body", [{"cents": [5]}, None, b"\xff"])
def test_a_handler_sees_the_same_job_as_on_a_cluster(
    cluster: Cluster, client: rrmq.Client, body: object
) -> None:
    topic = client.topic(cluster.create_topic(retention={"completedMs": 60_000}))

    def handle(job: rrmq.Job) -> object:
        if job.attempt == 1:
            raise rrmq.RetryLater(0)
        fields = (job.topic, job.key, job.dedup_id, job.priority, job.attributes, job.content_type)
        state = (job.attempt, job.is_last_attempt, job.cancelled, job.published_at.tzname())
        return [repr(job.body), *fields, *state, job.step("pair", lambda: (1, job.step_attempt))]

    options: Any = {"key": "k", "dedup_id": "d", "attributes": {"a": "b"}, "max_failures": 2}
    with topic.start(handle):
        expected = topic.publish_and_wait(body, timeout=TIMEOUT, **options)
    assert run_handler(handle, body, topic=topic, **options).result == expected


def test_schemas_apply_to_the_body_the_result_and_the_children() -> None:
    with rrmq.connect("http://127.0.0.1:1") as client:
        prices = client.topic("prices", schema=Order, result=Order)

    def handle(job: rrmq.Job[Order]) -> Order:
        return job.call("price", prices, job.body, delay=2)

    def double(job: rrmq.Job[Order]) -> Order:
        return Order(cents=job.body.cents * 2)

    for child in (double, Order(cents=10)):
        outcome = run_handler(handle, Order(cents=5), schema=Order, result=Order, children={prices: child})
        assert outcome.result == Order(cents=10)
        assert outcome.children == [Published("prices", {"cents": 5}, {"delay": 2})]
        assert outcome.elapsed == timedelta(seconds=2)
    with pytest.raises(ValueError, match="cents"):
        run_handler(handle, {"cents": "many"}, schema=Order)


def test_a_published_message_has_its_backoff_options() -> None:
    options = rrmq.ChildOptions(priority=9, backoff_initial=2, backoff_max=30, backoff_jitter=0.5)

    def handle(job: rrmq.Job) -> None:
        job.call("price", "prices", 1, **options)
        job.publish("emails", 2, **options)

    outcome = run_handler(handle, children={"prices": None})
    assert [dict(each.options) for each in (*outcome.children, *outcome.follow_ups)] == [dict(options)] * 2


def test_signals_results_and_dependencies_keep_their_secrets() -> None:
    class Login(pydantic.BaseModel):
        password: pydantic.SecretStr

    def handle(job: rrmq.Job) -> object:
        return [job.wait_for_signal("a"), job.call("a", "a", 1), job.dependencies()["a"]]

    given = {"a": Login(password=pydantic.SecretStr("tea"))}
    outcome = run_handler(handle, signals=given, children=given, dependencies=given)
    assert outcome.result == [{"password": "tea"}] * 3


def test_a_failing_job_gets_the_attempts_and_backoffs_of_a_new_topic() -> None:
    outcome = run_handler(fail)

    assert (outcome.state, outcome.runs, outcome.failures) == ("dead", 10, 10)
    assert outcome.elapsed == timedelta(seconds=1 + 2 + 4 + 8 + 16 + 32 + 3 * 60)
    with pytest.raises(AssertionError, match="ConnectionError: The provider is down") as raised:
        _ = outcome.result
    assert isinstance(raised.value.__cause__, ConnectionError)


def test_a_failing_step_gets_the_attempts_and_backoffs_of_its_job() -> None:
    outcome = run_handler(lambda job: job.step("charge", fail))

    assert (outcome.state, outcome.failures) == ("dead", 1)
    assert outcome.elapsed == timedelta(seconds=1 + 2 + 4 + 8 + 16 + 32 + 3 * 60)
    assert outcome.steps == {"charge": Step("run", "exhausted", None, ["The provider is down."] * 10)}
    assert isinstance(outcome.error, ConnectionError)


@pytest.mark.parametrize("child", [fail, ConnectionError("The provider is down.")])
def test_a_child_can_fail(child: object) -> None:
    outcome = run_handler(lambda job: job.call("charge", "cards", 1), children={"cards": child})

    assert isinstance(outcome.error, rrmq.JobFailed)
    assert outcome.error.reason.startswith("ConnectionError: The provider is down.")


def test_handlers_and_their_children_share_the_transaction_of_the_test() -> None:
    # SQLite refuses a connection in any other thread.
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("create table orders (id)")

        def insert(job: rrmq.Job) -> None:
            job.step("insert", lambda: database.execute("insert into orders values (?)", [job.body]).rowcount)

        def handle(job: rrmq.Job) -> None:
            insert(job)
            job.call_many("copies", "copies", [2, 3])

        run_handler(handle, 1, children={"copies": insert})
        assert database.in_transaction
        assert database.execute("select id from orders").fetchall() == [(1,), (2,), (3,)]


def test_only_the_given_middleware_surrounds_every_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rrmq._consuming.middleware.HOST_MIDDLEWARE", [fail])
    runs = []

    def note(job: rrmq.Job, call_next: Callable[[], object]) -> object:
        runs.append(job.dependencies())
        return call_next()

    run_handler(lambda job: job.sleep("nap", DAY), middleware=[note], dependencies={"fetch": 1})
    assert runs == [{"fetch": 1}] * 2


async def wait_for_both(job: rrmq.AsyncJob) -> None:
    await asyncio.gather(job.wait_for_signal("paid"), job.sleep("nap", DAY))


def sleep_after_random_step(job: rrmq.Job) -> None:
    job.step(str(uuid.uuid4()), int)
    job.sleep(str(uuid.uuid4()), DAY)


def step_at_random(job: rrmq.Job) -> None:
    job.step(str(uuid.uuid4()), int)


def snooze(job: rrmq.Job) -> None:
    raise rrmq.Snooze(60)


@pytest.mark.parametrize(
    ("handler", "options", "message"),
    [
        (lambda job: job.wait_for_signal("paid"), {"signals": {"payed": 1}}, 'the signal "paid". Pass'),
        (lambda job: job.step("outer", job.wait_for_signal, "paid"), {}, 'the signal "paid"'),
        (lambda job: job.wait_for_signal("paid", schema=int), {"signals": {"paid": "x"}}, "was invalid"),
        (wait_for_both, {}, 'the signal "paid"'),
        (lambda job: job.call("label", "labels", 1), {}, 'a child in topic "labels". Pass'),
        (lambda job: job.call("a", "cards", 1), {"children": {"cards": wait_for_both}}, "gets no signals"),
        (lambda job: job.call("again", job.topic, 1), {}, "generations of children"),
        (snooze, {}, "retried or snoozed"),
        (
            lambda job: job.step("a", fail),
            {"step_policy": rrmq.StepPolicy(max_failures="unlimited")},
            "never",
        ),
        (sleep_after_random_step, {}, "instead of the recorded step"),
        (step_at_random, {"resume": True}, "instead of the recorded step"),
        (sleep_after_random_step, {"strict_steps": False}, "did not call the recorded step"),
        (step_at_random, {"strict_steps": False, "resume": True}, "did not call the recorded step"),
    ],
)
def test_a_job_that_cannot_end_fails_the_test(
    handler: Any, options: Any, message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq.testing._cluster.REPEATS_MAX", 20)
    monkeypatch.setattr("rrmq.testing._execution.REPEATS_MAX", 20)
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 0.01)
    with pytest.raises(AssertionError, match=message):
        run_handler(handler, **options)


def test_resuming_repeats_only_the_code_outside_of_steps() -> None:
    effects: list[str] = []

    async def handle(job: rrmq.AsyncJob) -> None:
        effects.append("before")
        job.publish("emails", 1)
        await asyncio.gather(*(job.step(name, effects.append, name) for name in "abc"))
        job.progress(50)
        with suppress(ConnectionError):
            await job.step("optional", fail)
        await job.sleep("nap", 0.5)
        effects.append("after")

    outcome = run_handler(handle, resume=True)

    assert [effects.count(name) for name in ("a", "b", "c", "after")] == [1, 1, 1, 2]
    assert effects.count("before") == outcome.runs >= 4
    assert (outcome.follow_ups, outcome.failures) == ([Published("emails", 1)], 0)
    assert len(outcome.steps["optional"].errors) == 10


async def race_tasks(job: rrmq.AsyncJob) -> bool:
    deadline = asyncio.create_task(job.sleep("deadline", DAY))
    await asyncio.sleep(0.2)
    await job.step("quote", int)
    return deadline.done()


def race_threads(job: rrmq.Job) -> bool:
    pool = ThreadPoolExecutor()
    deadline = pool.submit(job.sleep, "deadline", DAY)
    pool.submit(time.sleep, 0.2).result()
    job.step("quote", int)
    pool.shutdown(wait=False)
    return deadline.done()


@pytest.mark.parametrize("handler", [race_tasks, race_threads])
def test_the_clock_waits_for_ordinary_work_beside_a_wait(handler: Any) -> None:
    outcome = run_handler(handler)

    assert (outcome.result, outcome.elapsed, outcome.runs) == (False, timedelta(), 1)


def test_concurrent_waits_do_not_count_as_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("asyncio.sleep", AsyncMock())
    # One wait that counts as work then takes longer than any stall.
    monkeypatch.setattr(Activity.WORKING, "_value_", TIMEOUT)

    async def wait_in_tasks(job: rrmq.AsyncJob) -> None:
        await asyncio.gather(job.sleep("a", DAY), job.sleep("b", DAY))
        await asyncio.wait([asyncio.create_task(job.sleep("c", DAY))])
        async with anyio.create_task_group() as group:
            group.start_soon(job.sleep, "d", DAY)

    def wait_in_threads(job: rrmq.Job) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(job.sleep, "ab", [DAY, 3 * DAY]))

    started_at = time.monotonic()
    assert run_handler(wait_in_tasks).elapsed == run_handler(wait_in_threads).elapsed == timedelta(days=3)
    assert time.monotonic() - started_at < Activity.WORKING.value


def test_a_frozen_clock_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    def fake() -> float:
        return real()

    # Like freezegun, this replaces the function in the modules that have imported it too.
    real = time.monotonic
    monkeypatch.setattr("time.monotonic", fake)
    monkeypatch.setattr("rrmq.testing._setup.monotonic", fake)
    with pytest.raises(RuntimeError, match="freeze_time"):
        run_handler(fail)


def test_a_long_polling_loop_ends_with_a_late_signal() -> None:
    def poll(job: rrmq.Job) -> int:
        for hour in count():
            with suppress(rrmq.SignalTimeout):
                job.wait_for_signal(f"done {hour}", 3600)
                break
        return hour

    assert run_handler(poll, signals=[Signal("done 30", after=30.5 * 3600)]).result == 30


@pytest.mark.anyio
async def test_an_async_handler_runs_on_the_loop_of_the_test() -> None:
    loop = asyncio.get_running_loop()

    async def handle(extra: int, job: rrmq.AsyncJob) -> object:
        await job.sleep("nap", DAY)
        return [asyncio.get_running_loop() is loop, await job.call("add", "sums", job.body + extra)]

    children = {"sums": lambda job: job.step("add", lambda: job.body + 1)}
    runs = (run_handler_async(partial(handle, 10), body, children=children) for body in (1, 2))
    assert [each.result for each in await asyncio.gather(*runs)] == [[True, 12], [True, 13]]
    assert run_handler(lambda job: job.step("one", lambda: 1)).result == 1
    with pytest.raises(RuntimeError, match="run_handler_async"):
        run_handler(wait_for_both)


@pytest.mark.anyio
async def test_cancelling_the_test_cancels_the_handler() -> None:
    started, ended = asyncio.Event(), asyncio.Event()

    async def hang(job: rrmq.AsyncJob) -> None:
        try:
            await job.step("start", started.set)
            await asyncio.Event().wait()
        finally:
            ended.set()

    test = asyncio.create_task(run_handler_async(hang))
    await started.wait()
    test.cancel()
    await asyncio.wait_for(ended.wait(), TIMEOUT)
    assert test.cancelled()


@pytest.mark.parametrize("kind", [KeyboardInterrupt, pytest.fail.Exception])
def test_an_exception_that_ends_a_test_is_not_retried(kind: type[BaseException]) -> None:
    def interrupt() -> None:
        raise kind

    with pytest.raises(kind):
        run_handler(lambda job: job.step("interrupted", interrupt))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"signal": {}}, "Unknown option 'signal'"),
        ({"signals": ["paid"]}, "list of Signal objects"),
        ({"children": [fail]}, "children must be a dict"),
        ({"middleware": [wait_for_both]}, "must be a regular function"),
    ],
)
def test_invalid_options_are_refused(options: Any, message: str) -> None:
    with pytest.raises(TypeError, match=message):
        run_handler(fail, **options)
