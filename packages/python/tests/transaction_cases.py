"""The cases of test_django_transactions.py. They configure Django, so they need a process of their own."""

import asyncio
import os
import sys
import threading
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager, nullcontext, suppress
from functools import partial
from inspect import iscoroutinefunction
from typing import Any

import django
import pytest
from asgiref.sync import async_to_sync, sync_to_async
from cluster import TIMEOUT
from django.conf import settings
from django.db import connections, transaction
from django.test import override_settings

import rrmq
from rrmq._tasks.task import declared
from rrmq.testing import eager, run_handler

URLS = os.environ["RRMQ_URL"].split(",")
POSTGRESQL = {"ENGINE": "django.db.backends.postgresql", "USER": "postgres", "NAME": "postgres"}
settings.configure(
    INSTALLED_APPS=os.environ["APPS"].split(),
    DATABASES={
        "default": POSTGRESQL,
        "other": {**POSTGRESQL, "CONN_MAX_AGE": None},
        "manual": {**POSTGRESQL, "AUTOCOMMIT": False},
        "sqlite": {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{os.environ['PGHOST']}/sqlite"},
    },
    RRMQ={"URLS": URLS},
)
django.setup()

REFUSAL = "is inside a transaction on database"
Block = Callable[[], AbstractContextManager[object]]
Body = Callable[[Any], Any]
Play = Callable[..., object]


def query(alias: str = "default", sql: str = "SELECT 1") -> None:
    with connections[alias].cursor() as cursor:
        cursor.execute(sql)


@contextmanager
def without_autocommit() -> Iterator[None]:
    transaction.set_autocommit(False)
    try:
        yield
    finally:
        transaction.rollback()
        transaction.set_autocommit(True)


@contextmanager
def begun_by(alias: str, sql: str) -> Iterator[None]:
    query(alias, sql)
    try:
        yield
    finally:
        connections[alias].rollback()


BLOCKS: dict[str, tuple[str, Block]] = {
    "atomic": ("default", transaction.atomic),
    "a second database": ("other", partial(transaction.atomic, "other")),
    "SQLite": ("sqlite", partial(transaction.atomic, "sqlite")),
    "set_autocommit": ("default", without_autocommit),
    "a raw BEGIN": ("default", partial(begun_by, "default", "BEGIN")),
    "the setting AUTOCOMMIT": ("manual", partial(begun_by, "manual", "SELECT 1")),
}


@asynccontextmanager
async def entered(block: Block = transaction.atomic) -> AsyncIterator[None]:
    """Keeps a transaction open in the thread that runs the queries of async code."""
    manager = block()
    await sync_to_async(manager.__enter__)()
    try:
        yield
    finally:
        await sync_to_async(manager.__exit__)(None, None, None)


def play_handler(topic: rrmq.Topic, body: Body, **options: Any) -> object:
    with topic.start(body, **options):
        return topic.publish_and_wait(None, timeout=TIMEOUT)


def play_async_handler(topic: rrmq.Topic, body: Body, **options: Any) -> object:
    async def main() -> object:
        async with rrmq.connect_async(URLS) as client:
            client.topic(topic.name).start(body, **options)
            return await client.topic(topic.name).publish_and_wait(None, timeout=TIMEOUT)

    return asyncio.run(main())


def declare(topic: rrmq.Topic, body: Body) -> Any:
    def call() -> object:
        return body(task.job)

    async def call_async() -> object:
        return await body(task.job)

    function: Any = call_async if iscoroutinefunction(body) else call
    task: Any = topic.task(function, name="task")
    return task


def play_task(topic: rrmq.Topic, body: Body, **options: Any) -> object:
    task = declare(topic, body)
    [worker] = rrmq.start_tasks(**options)
    with worker:
        return topic.wait_for(task.enqueue().id, timeout=TIMEOUT)


def play_eagerly(topic: rrmq.Topic, body: Body, **options: Any) -> object:
    with eager(propagate=False, **options):
        return topic.wait_for(declare(topic, body).enqueue().id)


def play_django_task(topic: rrmq.Topic, body: Body, **options: Any) -> object:
    tasks = pytest.importorskip("django.tasks")
    if not settings.INSTALLED_APPS:
        pytest.skip("The backend needs the app.")

    def call(context: Any) -> object:
        return body(context.job)

    async def call_async(context: Any) -> object:
        return await body(context.job)

    function = call_async if iscoroutinefunction(body) else call
    function.__name__ = function.__qualname__ = f"task_{topic.name}"
    backend = {"BACKEND": "rrmq.django.tasks.Backend", "QUEUES": [topic.name]}
    with override_settings(TASKS={"default": backend | {"OPTIONS": {"TOPIC_PREFIX": ""}}}):
        task = tasks.task(function, takes_context=True, queue_name=topic.name)
        setattr(sys.modules[__name__], function.__name__, task)
        [worker] = tasks.task_backends["default"].start_workers((), **options)
        with worker:
            return task.get_backend().get_topic(topic.name).wait_for(task.enqueue().id, timeout=TIMEOUT)


KINDS: dict[str, tuple[Play, bool]] = {
    "a handler": (play_handler, False),
    "an async handler": (play_async_handler, True),
    "a task": (play_task, False),
    "an async task": (play_task, True),
    "an eager task": (play_eagerly, False),
    "an eager async task": (play_eagerly, True),
    "a Django task": (play_django_task, False),
    "an async Django task": (play_django_task, True),
}
ASYNC_KINDS = [name for name, (_, is_coroutine) in KINDS.items() if is_coroutine]


@pytest.fixture
def topic() -> Iterator[rrmq.Topic]:
    with rrmq.connect(URLS) as client:
        client.topics.ensure(name := uuid.uuid4().hex, max_failures=1, retention=60)
        yield client.topic(name)
    declared.clear()


def play(kind: str, topic: rrmq.Topic, call: Body, block: Block = nullcontext, **options: Any) -> object:
    """Runs a job that makes `call` inside `block`. Returns its result, or the reason for its failure."""

    def handle(job: rrmq.Job) -> object:
        # The refusal must not look like the failure of a step.
        with block(), suppress(Exception):
            return call(job)
        return "caught"

    async def handle_async(job: rrmq.AsyncJob) -> object:
        async with entered(block):
            with suppress(Exception):
                return await call(job)
        return "caught"

    run, is_coroutine = KINDS[kind]
    return settle(partial(run, topic, handle_async if is_coroutine else handle, **options))


def settle(run: Callable[[], object]) -> object:
    try:
        return run()
    except rrmq.JobFailed as error:
        return error.reason


@pytest.mark.parametrize("block", BLOCKS)
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_handler_is_refused_before_its_step_runs(
    topic: rrmq.Topic, kind: str, block: str
) -> None:
    effects: list[int] = []
    alias, opener = BLOCKS[block]
    reason = play(kind, topic, lambda job: job.step("reserve", effects.append, 1), opener)
    assert f'"reserve" {REFUSAL} "{alias}"' in str(reason)
    assert effects == []


def read_signal(job: Any) -> object:
    return (anext if isinstance(job, rrmq.AsyncJob) else next)(job.signals("it", 0))


CALLS: dict[str, Body] = {
    "a policy": lambda job: job.with_policy(rrmq.StepPolicy()).step_with_context("it", str),
    "call": lambda job: job.call("it", job.topic, 1),
    "call_many": lambda job: job.call_many("it", job.topic, [1]),
    "sleep": lambda job: job.sleep("it", 0),
    "wait_for_signal": lambda job: job.wait_for_signal("it", 0),
    "signals": read_signal,
    "guard": lambda job: job.guard("it"),
}


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("kind", ["a handler", "an async handler"])
def test_every_durable_call_is_refused(topic: rrmq.Topic, kind: str, call: str) -> None:
    assert f'"it" {REFUSAL}' in str(play(kind, topic, CALLS[call], transaction.atomic))


def test_a_race_is_refused(topic: rrmq.Topic) -> None:
    reason = play(
        "an async handler", topic, lambda job: job.race("it", {"a": asyncio.sleep(0)}), transaction.atomic
    )
    assert f'"it" {REFUSAL}' in str(reason)


@pytest.mark.parametrize("kind", KINDS)
def test_a_transaction_in_middleware_counts(topic: rrmq.Topic, kind: str) -> None:
    def wrap(_: object, call_next: Callable[[], object]) -> object:
        with transaction.atomic():
            return call_next()

    async def wrap_async(_: object, call_next: Callable[[], Awaitable[object]]) -> object:
        async with entered():
            return await call_next()

    middleware = [wrap_async if kind == "an async handler" else wrap]
    assert REFUSAL in str(play(kind, topic, lambda job: job.step("a", int), middleware=middleware))


@pytest.mark.parametrize("is_inside", [True, False])
@pytest.mark.parametrize("kind", KINDS)
def test_a_step_may_have_a_transaction_but_no_call_inside_it(
    topic: rrmq.Topic, kind: str, is_inside: bool
) -> None:
    def work(job: Any) -> object:
        with transaction.atomic():
            query()
            if is_inside:
                job.step("inside", int)
        return job.step("after", int, 7)

    async def work_async(job: Any) -> object:
        async with entered():
            await sync_to_async(query)()
            if is_inside:
                await job.step("inside", int)
        return await job.step("after", int, 7)

    outcome = play(kind, topic, lambda job: job.step("outer", work_async if KINDS[kind][1] else work, job))
    assert f'"inside" {REFUSAL}' in str(outcome) if is_inside else outcome == 7


@pytest.mark.parametrize("kind", ASYNC_KINDS)
def test_a_call_from_an_atomic_function_of_async_code_is_refused(topic: rrmq.Topic, kind: str) -> None:
    @transaction.atomic
    def reserve(job: Any) -> object:
        return async_to_sync(job.step)("reserve", int)

    assert REFUSAL in str(play(kind, topic, sync_to_async(reserve)))


@pytest.mark.parametrize("is_step", [True, False])
@pytest.mark.parametrize("kind", ASYNC_KINDS)
def test_the_transaction_of_a_parallel_branch_does_not_count(
    topic: rrmq.Topic, kind: str, is_step: bool
) -> None:
    has_begun, may_commit = threading.Event(), threading.Event()

    @sync_to_async
    @transaction.atomic
    def save() -> None:
        has_begun.set()
        assert may_commit.wait(TIMEOUT)

    async def call(job: Any) -> object:
        saving = asyncio.ensure_future(job.step("save", save) if is_step else save())
        await asyncio.to_thread(has_begun.wait, TIMEOUT)
        if not is_step:
            asyncio.get_running_loop().call_later(0.05, may_commit.set)
        value = await job.step("other", int, 7)
        may_commit.set()
        await saving
        return value

    assert play(kind, topic, call) == 7


# A Django task would not be published before the commit.
@pytest.mark.parametrize("kind", [each for each in KINDS if "Django" not in each])
def test_a_transaction_around_the_job_or_in_another_thread_does_not_count(
    topic: rrmq.Topic, kind: str
) -> None:
    # This is what a `TestCase`, or a view with `ATOMIC_REQUESTS`, does around an eager task.
    with transaction.atomic("other"):
        assert play(kind, topic, lambda job: job.step("a", int, 7)) == 7


@pytest.mark.parametrize("kind", ["an eager task", "an eager async task"])
def test_a_test_case_sees_the_refusal_that_a_worker_would(topic: rrmq.Topic, kind: str) -> None:
    with transaction.atomic(), transaction.atomic():
        assert REFUSAL in str(play(kind, topic, lambda job: job.step("a", int), transaction.atomic))


def test_run_handler_shares_the_transaction_of_its_test() -> None:
    with transaction.atomic():
        assert run_handler(lambda job: job.step("a", int, 7), resume=True).result == 7


def test_a_database_without_autocommit_allows_steps_that_commit(topic: rrmq.Topic) -> None:
    def save() -> None:
        query("manual")
        transaction.commit("manual")

    assert play("a handler", topic, lambda job: [job.step(name, save) for name in "ab"]) == [None, None]
