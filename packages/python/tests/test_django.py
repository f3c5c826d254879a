"""Runs Django in this process, against a real PostgreSQL server."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from contextvars import copy_context
from typing import Any

import django
import pydantic
import pytest
from asgiref.sync import async_to_sync, sync_to_async
from cluster import ROOT, TIMEOUT, Cluster, until
from django.conf import settings
from django.core.cache import caches
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import DatabaseError, connections, transaction
from django.test import TestCase, override_settings
from django.utils import timezone, translation
from django.utils.module_loading import autodiscover_modules, import_string
from postgres import Postgres, start_postgres

import rrmq
from rrmq._consuming.middleware import ASYNC_HOST_MIDDLEWARE, HOST_MIDDLEWARE
from rrmq.django import get_async_client, get_client, publish_on_commit
from rrmq.testing import eager

DATABASES: dict[str, dict[str, object]] = {
    "default": {},
    "persistent": {"CONN_MAX_AGE": None},
    "pooled": {"CONN_HEALTH_CHECKS": True, "OPTIONS": {"pool": {"min_size": 1, "max_size": 1}}},
    "manual": {"AUTOCOMMIT": False, "CONN_MAX_AGE": None},
}
CONNECTED = ["default", "persistent", "pooled"]
HAS_POOLS = django.VERSION >= (5, 1)
needs_pools = pytest.mark.skipif(not HAS_POOLS, reason="Connection pools need Django 5.1.")


@pytest.fixture(autouse=True)
def skip_missing_pools(request: pytest.FixtureRequest) -> None:
    if not HAS_POOLS and "alias" in request.fixturenames and request.getfixturevalue("alias") == "pooled":
        pytest.skip("Connection pools need Django 5.1.")


@pytest.fixture(scope="module", autouse=True)
def postgres(cluster: Cluster) -> Iterator[Postgres]:
    with start_postgres() as postgres:
        base = {"ENGINE": "django.db.backends.postgresql", "HOST": postgres.folder, "PORT": 5432}
        base |= {"USER": "postgres", "NAME": "postgres"}
        sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{postgres.folder}/sqlite"}
        settings.configure(
            DEBUG=True,
            LOGGING_CONFIG=None,
            INSTALLED_APPS=["rrmq.django"],
            DATABASES={"sqlite": sqlite, **{alias: base | each for alias, each in DATABASES.items()}},
            RRMQ={"URLS": cluster.urls},
        )
        django.setup()
        for alias in ("default", "sqlite"):
            query(alias, "CREATE TABLE notes (id text)")
        yield postgres
        get_client().close()
        connections.close_all()
        if HAS_POOLS:
            connections["pooled"].close_pool()  # type: ignore[attr-defined]
    # The other test modules run without Django.
    HOST_MIDDLEWARE.clear()
    ASYNC_HOST_MIDDLEWARE.clear()


def query(alias: str, sql: str = "SELECT pg_backend_pid()", *params: Any) -> Any:
    with connections[alias].cursor() as cursor:
        cursor.execute(sql, params)
        return cursor.fetchone()[0] if cursor.description else None


def terminate(postgres: Postgres, pid: int) -> None:
    postgres.query("SELECT pg_terminate_backend(%s)", pid)
    until(lambda: not is_connected(postgres, pid))


def is_connected(postgres: Postgres, pid: int) -> bool:
    return bool(postgres.query("SELECT pid FROM pg_stat_activity WHERE pid = %s", pid))


def run(topic: rrmq.Topic, body: object = None) -> Any:
    """Returns the result of a job that gets only one attempt."""
    return topic.publish_and_wait(body, max_failures=1, timeout=TIMEOUT)


@pytest.mark.parametrize("alias", CONNECTED)
def test_a_connection_dropped_between_jobs_fails_no_job(
    postgres: Postgres, topic: rrmq.Topic, alias: str
) -> None:
    # The topic belongs to a plain client, which must get the middleware too.
    topic.start(lambda job: query(alias))
    first = run(topic)
    terminate(postgres, first)
    assert run(topic) != first


@pytest.mark.parametrize("alias", CONNECTED)
@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_connection_dropped_during_a_job_fails_only_that_job(
    postgres: Postgres, topic: rrmq.Topic, alias: str, is_atomic: bool
) -> None:
    def handle(job: rrmq.Job[bool]) -> Any:
        if job.body:
            terminate(postgres, query(alias))
        return query(alias, "SELECT 7")

    topic.start(transaction.atomic(alias)(handle) if is_atomic else handle)
    with pytest.raises(rrmq.JobFailed, match="connection"):
        run(topic, True)
    assert run(topic, False) == 7


@pytest.mark.parametrize("alias", CONNECTED)
def test_the_next_attempt_of_a_step_reconnects(postgres: Postgres, topic: rrmq.Topic, alias: str) -> None:
    def handle(job: rrmq.Job) -> Any:
        job.step("drop", terminate, postgres, query(alias))
        return job.step("read", lambda: query(alias, "SELECT %s", job.step_attempt))

    topic.start(handle, idle=TIMEOUT, step_policy=rrmq.StepPolicy(max_failures=2, backoff_initial=0.01))
    assert run(topic) == 2


@needs_pools
def test_connections_live_as_long_as_their_settings_say(postgres: Postgres, topic: rrmq.Topic) -> None:
    topic.start(lambda job: {alias: query(alias) for alias in CONNECTED})
    first, second = run(topic), run(topic)
    assert [alias for alias in CONNECTED if first[alias] == second[alias]] == ["persistent", "pooled"]
    until(lambda: not is_connected(postgres, second["default"]))
    # The pool's only connection is available to other threads.
    assert query("pooled") == second["pooled"]
    connections["pooled"].close()


@pytest.mark.anyio
@pytest.mark.parametrize("is_async", [False, True])
async def test_the_connections_of_hooks_are_closed(
    postgres: Postgres, topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, is_async: bool
) -> None:
    # The references keep the garbage collector from closing the connections.
    opened: list[tuple[int, object]] = []

    def hook(*_: object) -> None:
        opened.append((query("default"), connections["default"].connection))

    async def echo(job: rrmq.AsyncJob) -> object:
        return job.body

    if is_async:
        async_topic.start({"a": echo}, on_completed=sync_to_async(hook), on_dead=sync_to_async(hook))
    else:
        topic.start({"a": lambda job: job.body}, on_completed=hook, on_dead=hook)
    topic.publish_many([rrmq.Message(1, name="a"), rrmq.Message(2, name="unknown")])
    await asyncio.to_thread(
        until, lambda: len(opened) == 2 and not any(is_connected(postgres, pid) for pid, _ in opened)
    )


@pytest.mark.parametrize("alias", CONNECTED)
def test_the_connections_of_waiting_parents_follow_the_concurrency(
    postgres: Postgres, topic: rrmq.Topic, alias: str
) -> None:
    used: list[Any] = []
    counts: list[int] = []

    def handle(job: rrmq.Job[int]) -> Any:
        query(alias)
        used.append(connections[alias].connection)
        counts.append(len({id(each) for each in used.copy() if not each.closed}))
        return job.call("child", topic, 0, max_failures=1) if job.body else "done"

    receipts = topic.publish_many(range(1, 13), max_failures=1)
    with topic.start(handle):
        assert {topic.wait_for(each.id, timeout=TIMEOUT) for each in receipts} == {"done"}
    assert max(counts) <= 4
    if alias != "pooled":
        until(lambda: all(each.closed for each in used))


@pytest.mark.anyio
@pytest.mark.parametrize("alias", ["pooled"])
@pytest.mark.parametrize("is_async", [False, True])
async def test_a_waiting_step_function_leaves_its_connection_to_the_child(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, target: rrmq.Topic, alias: str, is_async: bool
) -> None:
    starts: list[int] = []

    def work(job: rrmq.Job) -> Any:
        starts.append(query(alias, "SELECT 1"))
        return job.call("child", target, 1) + query(alias, "SELECT 3")

    async def work_async(job: rrmq.AsyncJob) -> Any:
        starts.append(await sync_to_async(query)(alias, "SELECT 1"))
        return await job.call("child", target.name, 1) + await sync_to_async(query)(alias, "SELECT 3")

    target.start(lambda _: query(alias, "SELECT 2"))
    if is_async:
        async_topic.start(lambda job: job.step("work", work_async, job))
    else:
        topic.start(lambda job: job.step("work", work, job))
    assert (await asyncio.to_thread(run, topic), starts) == (5, [1])


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT pg_advisory_lock(1)",
        "SET app.tenant = 'a'",
        "SELECT set_config('app.tenant', 'a', false)",
        "CREATE TEMPORARY TABLE drafts (id int)",
        "SELECT version()",
        "an open cursor",
    ],
)
def test_a_waiting_step_function_keeps_a_session_that_may_have_state(
    topic: rrmq.Topic, statement: str
) -> None:
    def work(job: rrmq.Job) -> bool:
        with connections["default"].cursor() as cursor:
            cursor.execute("SELECT 1" if statement == "an open cursor" else statement)
            before = query("default")
            if statement != "an open cursor":
                cursor.close()
            job.sleep("pause", 0.01)
            return bool(query("default") == before)

    topic.start(lambda job: job.step("work", work, job))
    assert run(topic) is True


@pytest.mark.parametrize("alias", ["default", "sqlite"])
def test_a_waiting_step_function_keeps_a_cursor_that_it_has_not_used_yet(
    topic: rrmq.Topic, alias: str
) -> None:
    def work(job: rrmq.Job) -> Any:
        with connections[alias].cursor() as cursor:
            job.sleep("pause", 0.01)
            cursor.execute("SELECT 7")
            return cursor.fetchone()[0]

    topic.start(lambda job: job.step("work", work, job))
    assert run(topic) == 7


def test_a_waiting_step_function_keeps_the_lock_of_a_procedure(topic: rrmq.Topic) -> None:
    def work(job: rrmq.Job) -> Any:
        with connections["default"].cursor() as cursor:
            cursor.callproc("pg_advisory_lock", [2])
        job.sleep("pause", 0.01)
        return query("default", "SELECT pg_advisory_unlock(2)")

    topic.start(lambda job: job.step("work", work, job))
    assert run(topic) is True


@pytest.mark.anyio
async def test_a_deadline_in_a_step_function_does_not_wait_for_a_slow_query(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic
) -> None:
    has_started, may_finish = threading.Event(), threading.Event()

    def query_slowly() -> bool:
        has_started.set()
        return may_finish.wait(TIMEOUT / 2)

    async def work(job: rrmq.AsyncJob) -> bool:
        slow = asyncio.ensure_future(sync_to_async(query_slowly)())
        await asyncio.to_thread(has_started.wait, TIMEOUT)
        await job.sleep("deadline", 0.01)
        may_finish.set()
        return await slow

    async_topic.start(lambda job: job.step("work", work, job))
    assert await asyncio.to_thread(run, topic) is True


def test_each_job_starts_with_an_empty_query_log(topic: rrmq.Topic) -> None:
    topic.start(lambda job: query("persistent") and len(connections["persistent"].queries))
    assert [run(topic), run(topic)] == [1, 1]


OPENERS: dict[str, Callable[[str], object]] = {
    "atomic": lambda alias: transaction.atomic(alias).__enter__(),
    "autocommit": lambda alias: transaction.set_autocommit(False, alias),
    "begin": lambda alias: query(alias, "BEGIN"),
}


@pytest.mark.parametrize("alias", ["persistent", "pooled", "sqlite"])
@pytest.mark.parametrize("opener", OPENERS)
def test_an_open_transaction_fails_its_job_and_not_the_next(
    topic: rrmq.Topic, alias: str, opener: str
) -> None:
    def handle(job: rrmq.Job[str]) -> None:
        if job.body == "lost":
            OPENERS[opener](alias)
        query(alias, "INSERT INTO notes VALUES (%s)", topic.name + job.body)

    topic.start(handle)
    with pytest.raises(rrmq.JobFailed, match=f'left a transaction open on database "{alias}"'):
        run(topic, "lost")
    run(topic, "kept")
    reader, count = "sqlite" if alias == "sqlite" else "default", "SELECT count(*) FROM notes WHERE id = %s"
    assert [query(reader, count, topic.name + body) for body in ("lost", "kept")] == [0, 1]


@pytest.mark.parametrize("alias", ["persistent", "manual"])
def test_a_committed_manual_transaction_succeeds(topic: rrmq.Topic, alias: str) -> None:
    def handle(job: rrmq.Job) -> bool:
        autocommit = transaction.get_autocommit(alias)
        transaction.set_autocommit(False, alias)
        query(alias)
        transaction.commit(alias)
        return autocommit

    topic.start(handle)
    assert [run(topic), run(topic)] == [alias == "persistent"] * 2


def test_a_worker_in_an_async_test_case_leaves_its_transaction_open(topic: rrmq.Topic) -> None:
    async def test() -> Any:
        jobs = get_async_client().topic(topic.name)
        async with jobs.start(lambda job: sync_to_async(query)("default", "SELECT txid_current()")):
            return await jobs.publish_and_wait(None, max_failures=1, timeout=TIMEOUT)

    # Django's `TestCase` runs an async test method in this way.
    with transaction.atomic():
        assert async_to_sync(test)() == query("default", "SELECT txid_current()")


async def await_enqueue(task: Any, *args: object) -> None:
    await task.enqueue(*args)


async def enqueue_in_thread(task: Any, *args: object) -> None:
    await asyncio.to_thread(task.enqueue, *args)


async def pass_on(_job: object, call_next: Any) -> object:
    return await call_next()


ENQUEUES: dict[str, Callable[..., object]] = {
    "a plain call": lambda task, *args: task.enqueue(*args),
    "async_to_sync": lambda task, *args: async_to_sync(task.enqueue)(*args),
    "await": lambda task, *args: async_to_sync(await_enqueue)(task, *args),
    "to_thread": lambda task, *args: async_to_sync(enqueue_in_thread)(task, *args),
}


@pytest.mark.parametrize("middleware", [[], [pass_on]])
@pytest.mark.parametrize("form", ENQUEUES)
def test_an_eager_async_task_and_its_calls_stay_in_the_transaction_of_the_test(
    offline: rrmq.Topic, form: str, middleware: list[Any]
) -> None:
    seen: list[int] = []

    @rrmq.connect_async(offline._transport.urls).topic(offline.name).task(name="record")
    async def record(depth: int) -> None:
        seen.append(await asyncio.create_task(sync_to_async(query)("default", "SELECT txid_current()")))
        if depth:
            await record.enqueue(depth - 1)
            # A receiver of Django's `post_save` signal enqueues from such a function.
            await sync_to_async(ENQUEUES[form])(record, depth - 1)

    with transaction.atomic(), eager(middleware=middleware):
        ENQUEUES[form](record, 2)
        assert seen == [query("default", "SELECT txid_current()")] * 7


DISPATCHES: dict[str, Callable[..., object]] = {
    "enqueue": lambda task, *args: task.enqueue(*args),
    "async_to_sync": lambda task, *args: async_to_sync(task.aenqueue)(*args),
    "asyncio.run": lambda task, *args: asyncio.run(task.aenqueue(*args)),
}


@pytest.mark.parametrize("middleware", [[], [pass_on]])
@pytest.mark.parametrize(("is_awaited", "form"), [*((True, each) for each in DISPATCHES), (False, "enqueue")])
def test_a_regular_task_keeps_its_async_subtasks_in_the_transaction_of_an_async_test(
    offline: rrmq.Topic, is_awaited: bool, form: str, middleware: list[Any]
) -> None:
    seen: list[int] = []

    @offline.task(name="record")
    async def record(depth: int) -> None:
        seen.append(await sync_to_async(query)("default", "SELECT txid_current()"))
        if depth:
            await dispatch.aenqueue(depth - 1)
            await sync_to_async(dispatch.enqueue)(depth - 1, form="enqueue")

    @offline.task(name="dispatch")
    def dispatch(depth: int, form: str = form, relays: int = 1) -> None:
        if relays:
            dispatch.enqueue(depth, form, relays - 1)
        else:
            DISPATCHES[form](record, depth)

    async def test() -> None:
        if is_awaited:
            await dispatch.aenqueue(1)
        else:
            dispatch.enqueue(1)

    with transaction.atomic(), eager(middleware=middleware):
        async_to_sync(test)()
        assert seen == [query("default", "SELECT txid_current()")] * 3


@pytest.mark.parametrize("middleware", [[], [pass_on]])
@pytest.mark.parametrize("is_test_async", [False, True])
def test_tasks_that_are_enqueued_through_threads_stay_in_the_transaction_of_the_test(
    offline: rrmq.Topic, is_test_async: bool, middleware: list[Any]
) -> None:
    seen: list[int] = []

    @offline.task(name="record")
    async def record() -> None:
        seen.append(await sync_to_async(query)("default", "SELECT txid_current()"))

    @offline.task(name="regular")
    def regular() -> None:
        seen.append(query("default", "SELECT txid_current()"))
        record.enqueue()

    @offline.task(name="dispatch")
    async def dispatch() -> None:
        await asyncio.gather(*map(enqueue_in_thread, [record, regular, record, regular]))

    with transaction.atomic(), eager(middleware=middleware):
        (async_to_sync(dispatch.aenqueue) if is_test_async else dispatch.enqueue)()
        assert seen == [query("default", "SELECT txid_current()")] * 6


def enqueue_in_pool(task: Any) -> None:
    with ThreadPoolExecutor() as pool:
        pool.submit(copy_context().run, task.enqueue).result()


@pytest.mark.parametrize("middleware", [[], [pass_on]])
@pytest.mark.parametrize("enqueue", [enqueue_in_pool, lambda task: asyncio.run(task.aenqueue())])
def test_an_eager_call_does_not_wait_for_a_thread_that_waits_for_it(
    offline: rrmq.Topic, enqueue: Callable[[Any], None], middleware: list[Any]
) -> None:
    @offline.task(name="count")
    async def count() -> int:
        return await sync_to_async(int)()

    @offline.task(name="dispatch")
    def dispatch() -> None:
        enqueue(count)

    async def test() -> None:
        await sync_to_async(enqueue)(count)

    with eager(middleware=middleware) as calls:
        dispatch.enqueue()
        async_to_sync(test)()
    assert [each.outcome and each.outcome.state for each in calls] == ["completed"] * 3


def localize(_job: object, call_next: Callable[[], object]) -> object:
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        return call_next()


async def localize_async(_job: object, call_next: Any) -> object:
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        return await call_next()


@pytest.mark.parametrize("is_eager", [False, True])
@pytest.mark.parametrize(
    "middleware", [[localize], [localize_async], [localize, pass_on], [pass_on, localize]]
)
def test_every_task_has_the_language_and_the_time_zone_of_its_middleware(
    jobs: rrmq.Topic, middleware: list[Any], is_eager: bool
) -> None:
    def describe() -> list[str]:
        return [translation.gettext("Monday"), timezone.get_current_timezone_name()]

    async def describe_async() -> list[str]:
        assert await sync_to_async(describe)() == describe()
        return describe()

    tasks: list[Any] = [jobs.task(describe, name="regular"), jobs.task(describe_async, name="async")]
    with eager() if is_eager else nullcontext():
        rrmq.start_tasks(middleware=middleware)
        results = [jobs.wait_for(each.enqueue().id, timeout=TIMEOUT) for each in tasks]
    assert results == [["Montag", "Asia/Tokyo"]] * 2


def test_async_tasks_reuse_their_cache_clients(jobs: rrmq.Topic) -> None:
    clients: list[object] = []

    @jobs.task(name="read")
    async def read() -> None:
        clients.append(caches["default"])

    rrmq.start_tasks()
    for _ in range(2):
        jobs.wait_for(read.enqueue().id, timeout=TIMEOUT)
    assert clients[0] is clients[1]


def test_eager_tasks_keep_their_loop_and_leave_asgiref_as_it_was(offline: rrmq.Topic) -> None:
    loops: list[object] = []
    ended, outliving = threading.Event(), []

    async def note_loop() -> None:
        await sync_to_async(query)("default")
        loops.append(asyncio.get_running_loop())

    async def outlive() -> None:
        await asyncio.to_thread(ended.wait, TIMEOUT)
        await sync_to_async(int)()

    @offline.task(name="record")
    async def record() -> None:
        await note_loop()
        outliving.append(asyncio.create_task(outlive()))

    with transaction.atomic(), eager():
        record.enqueue()
        record.enqueue()
        async_to_sync(note_loop)()
    ended.set()
    assert loops[0] is loops[1] is not loops[2]
    until(lambda: all(each.done() and each.result() is None for each in outliving))


@pytest.mark.anyio
@pytest.mark.parametrize("alias", CONNECTED)
async def test_an_asyncio_worker_recovers_from_a_dropped_connection(
    postgres: Postgres, topic: rrmq.Topic, alias: str
) -> None:
    async def handle(job: rrmq.AsyncJob[str]) -> Any:
        pid = await sync_to_async(query)(alias)
        if job.body == "drop":
            await asyncio.to_thread(terminate, postgres, pid)
        if job.body == "open":
            await sync_to_async(OPENERS["atomic"])(alias)
        return await sync_to_async(query)(alias)

    async with get_async_client().topic(topic.name).start(handle):
        for body, reason in [("drop", "connection"), ("open", "left a transaction open")]:
            with pytest.raises(rrmq.JobFailed, match=reason):
                await asyncio.to_thread(run, topic, body)
            pid = await asyncio.to_thread(run, topic)
    until(lambda: is_connected(postgres, pid) == (alias == "pooled"))


@pytest.mark.anyio
async def test_concurrent_asyncio_jobs_have_their_own_connections(async_topic: rrmq.AsyncTopic) -> None:
    barrier = threading.Barrier(3, timeout=TIMEOUT)

    def meet() -> Any:
        barrier.wait()
        return query("default")

    async_topic.start(lambda job: sync_to_async(meet)(), concurrency=3)
    assert len(set(await asyncio.gather(*(async_topic.publish_and_wait(at) for at in range(3))))) == 3


@pytest.mark.anyio
@needs_pools
async def test_a_cancelled_asyncio_job_returns_its_pooled_connection(async_topic: rrmq.AsyncTopic) -> None:
    async def handle(job: rrmq.AsyncJob[bool]) -> None:
        await sync_to_async(query)("pooled")
        if job.body:
            await asyncio.Event().wait()

    async with async_topic.start(handle, job_timeout=0.3):
        with pytest.raises(rrmq.JobFailed):
            await async_topic.publish_and_wait(True, max_failures=1)
    async_topic.start(handle)
    assert await async_topic.publish_and_wait(False, max_failures=1) is None


@pytest.mark.parametrize("using", [None, "persistent"])
def test_only_committed_messages_are_published_as_they_were_at_the_call(
    cluster: Cluster, topic: rrmq.Topic, using: str | None
) -> None:
    with suppress(DatabaseError), transaction.atomic(using):
        publish_on_commit(topic, "rolled back", using=using)
        query(using or "default", "SELECT 1 / 0")
    with transaction.atomic(using):
        body = ["original"]
        publish_on_commit(topic, body, using=using, dedup_id="kept")
        body.clear()
        with transaction.atomic(using):
            publish_on_commit(topic, "rolled back to a savepoint", using=using)
            transaction.set_rollback(True, using)
        assert cluster.stats(topic.name)["published"] == 0
    assert cluster.stats(topic.name)["published"] == 1
    assert cluster.message(topic.name, "dedup:kept")["body"] == ["original"]
    publish_on_commit(topic, "outside a transaction", using=using)
    assert cluster.stats(topic.name)["published"] == 2


def test_a_dead_letter_does_not_stop_the_other_messages_of_a_commit(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    id = topic.publish("wrong", dedup_id="dead").id
    [job] = cluster.api("POST", f"topics/{topic.name}/receive", max=1)["messages"]
    cluster.api("POST", f"topics/{topic.name}/reject", tokens=[job["token"]])
    with transaction.atomic():
        publish_on_commit(topic, "right", dedup_id="dead")
        publish_on_commit(topic, "other")
    assert (cluster.stats(topic.name)["ready"], f'"{id}"' in caplog.text) == (1, True)
    with pytest.raises(rrmq.RrmqError, match=id):
        publish_on_commit(topic, "outside a transaction", dedup_id="dead")


def test_mistakes_are_reported_before_the_commit(cluster: Cluster, topic: rrmq.Topic) -> None:
    numbers: Any = get_client().topic(topic.name, schema=int)
    with transaction.atomic():
        with pytest.raises(pydantic.ValidationError):
            publish_on_commit(numbers, "seven")
        with pytest.raises(TypeError, match="JSON"):
            publish_on_commit(topic, object())
        with pytest.raises(TypeError, match="countdown"):
            publish_on_commit(topic, 1, countdown=1)  # type: ignore[call-arg]
        with pytest.raises(TypeError, match="get_client"):
            publish_on_commit(get_async_client().topic(topic.name), 1)  # type: ignore[arg-type]
    with transaction.atomic("persistent"), pytest.raises(DatabaseError, match='using="persistent"'):
        publish_on_commit(topic, 1)
    assert cluster.stats(topic.name)["published"] == 0


def test_a_message_that_the_cluster_would_refuse_rolls_its_row_back(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    small = get_client().topic(cluster.create_topic(limits={"maxMessageBytes": 5}))
    cases: list[tuple[rrmq.Topic, object, rrmq.MessageOptions, str]] = [
        (topic, 1, {"priority": 10}, "invalid-body"),
        (get_client().topic("missing"), 1, {}, "unknown-topic"),
        (small, "four", {}, "message-too-large"),
        (get_client().topic(cluster.create_topic(limits={"maxBytes": 5})), "four", {}, "message-too-large"),
    ]
    for target, body, options, code in cases:
        with pytest.raises(rrmq.RrmqError) as raised, transaction.atomic():
            query("default", "INSERT INTO notes VALUES (%s)", topic.name)
            publish_on_commit(target, body, **options)
        assert raised.value.code == code
    assert query("default", "SELECT count(*) FROM notes WHERE id = %s", topic.name) == 0
    cluster.api("PATCH", f"topics/{small.name}", limits={"maxMessageBytes": 6})
    with transaction.atomic():
        publish_on_commit(small, "four")
    assert small.count() == 1


@pytest.mark.parametrize(
    "scope", ["admin", "publish:{}", "publish:*", "manage:{}", "receive:*", "publish:{}x*"]
)
def test_a_token_is_refused_before_the_commit_exactly_if_it_cannot_publish(
    cluster: Cluster, topic: rrmq.Topic, scope: str
) -> None:
    token = cluster.api("POST", "tokens", name="test", scopes=[scope.format(topic.name)])["token"]
    with rrmq.connect(cluster.urls, token=token) as client:
        with suppress(rrmq.RrmqError):
            client.topic(topic.name).publish(1)
        may_publish = topic.count() == 1
        with (
            transaction.atomic(),
            nullcontext() if may_publish else pytest.raises(rrmq.RrmqError, match="scope"),
        ):
            publish_on_commit(client.topic(topic.name), 2)
    assert topic.count() == 2 * may_publish


def test_an_outage_before_the_commit_refuses_nothing(cluster: Cluster, topic: rrmq.Topic) -> None:
    with transaction.atomic():
        for node in cluster.nodes:
            node.send_signal(signal.SIGSTOP)
        try:
            publish_on_commit(topic, 1)
        finally:
            for node in cluster.nodes:
                node.send_signal(signal.SIGCONT)
    assert topic.count() == 1


def test_a_test_case_needs_no_topic() -> None:
    class Case(TestCase):
        def runTest(self) -> None:
            with self.captureOnCommitCallbacks() as callbacks, transaction.atomic():
                publish_on_commit(get_client().topic("missing"), 1)
            assert len(callbacks) == 1

    result = unittest.TestSuite([Case()]).run(unittest.TestResult())
    assert (result.testsRun, result.errors, result.failures) == (1, [], [])


@pytest.mark.parametrize("robust", [False, True])
def test_a_failed_publish_leaves_the_transaction_committed(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, caplog: pytest.LogCaptureFixture, robust: bool
) -> None:
    with caplog.at_level("ERROR") if robust else pytest.raises(rrmq.RrmqError), transaction.atomic():
        query("default", "INSERT INTO notes VALUES (%s)", topic.name)
        publish_on_commit(get_client().topic("missing") if robust else target, 1, robust=robust)
        publish_on_commit(topic, 2)
        cluster.api("DELETE", f"topics/{target.name}")
    assert query("default", "SELECT count(*) FROM notes WHERE id = %s", topic.name) == 1
    assert cluster.stats(topic.name)["published"] == robust
    assert ("missing" in caplog.text) == robust


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "has no URLS"),
        ("http://127.0.0.1:1", "has no URLS"),
        ({"URLS": "127.0.0.1:1"}, "http://"),
        ({"URLS": "http://127.0.0.1:1", "token": "secret"}, "Unknown option 'token'.*TOKEN"),
        ({"URLS": "http://127.0.0.1:1", "TIMEOUT": 0}, "timeout must be"),
    ],
)
def test_an_invalid_setting_is_explained(value: object, text: str) -> None:
    assert get_client() is get_client()
    with override_settings(RRMQ=value), pytest.raises(ImproperlyConfigured, match=text):
        get_client()


def test_the_client_requires_the_app(cluster: Cluster) -> None:
    changed = override_settings(INSTALLED_APPS=[], RRMQ={"URLS": cluster.urls})
    with changed, pytest.raises(ImproperlyConfigured, match="INSTALLED_APPS"):
        get_client()


def test_the_task_backend_does_not_break_the_discovery_of_other_queues() -> None:
    # Celery and Huey find their tasks in this way.
    autodiscover_modules("tasks")
    if django.VERSION < (6, 0):
        with pytest.raises(ImportError, match="needs Django 6"):
            import_string("rrmq.django.tasks.Backend")
    with pytest.raises(CommandError, match="pass MODULE:FUNCTION"):
        call_command("rrmq_worker")


WITHOUT_EXTRAS = """
import sys
sys.modules.update(dict.fromkeys(["django", "asgiref", "pydantic", "pydantic_core"]))
import rrmq
with rrmq.connect(sys.argv[1]) as client:
    topic = client.topic(sys.argv[2])
    topic.start(lambda job: job.body["number"] + 1)
    print(topic.publish_and_wait({"number": 1}))
try:
    import rrmq.django
except ImportError as error:
    print(error)
"""


def test_the_sdk_works_without_django_and_pydantic(cluster: Cluster, topic: rrmq.Topic) -> None:
    command = [sys.executable, "-c", WITHOUT_EXTRAS, cluster.urls[0], topic.name]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    output = subprocess.check_output(command, env=env, text=True, timeout=TIMEOUT)
    assert output == "2\nrrmq.django needs Django. Run `pip install django`.\n"
