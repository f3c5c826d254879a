"""A suspended handler is unwound once none of its code is working, and never before."""

import asyncio
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed, wait
from contextlib import contextmanager, suppress
from typing import Any

import anyio
import pytest
from cluster import TIMEOUT, Cluster, until
from sentry_sdk.integrations.asyncio import patch_asyncio

import rrmq
from rrmq._steps.inspections import Inspection, inspect_soon
from rrmq._steps.own_tasks import Survey
from rrmq._steps.run_activity import PROVISIONAL_INSPECTIONS, RunActivity
from rrmq._steps.run_suspender import RunSuspender

SHARED_POOL = ThreadPoolExecutor(4)
LOOPS = [("asyncio", {"use_uvloop": each}) for each in (False, True)]


class Runs:
    """Counts the runs of a handler that have started and ended."""

    def __init__(self) -> None:
        self.started = self.ended = 0

    @contextmanager
    def counting(self) -> Iterator[None]:
        self.started += 1
        try:
            yield
        finally:
            self.ended += 1


@pytest.fixture
def is_seen_working(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Is set once a handler has been inspected several times, and was working each time."""
    event, conclude = threading.Event(), RunActivity._conclude

    def observe(activity: RunActivity, inspection: object, is_blocked: bool) -> None:
        conclude(activity, inspection, is_blocked)
        if not is_blocked and activity._inspections > PROVISIONAL_INSPECTIONS:
            event.set()

    monkeypatch.setattr(RunActivity, "_conclude", observe)
    return event


@pytest.fixture
def resumes(monkeypatch: pytest.MonkeyPatch) -> list[RunSuspender]:
    """Lists the runs that have taken their suspended job back, which counts as a delivery each time."""
    runs: list[RunSuspender] = []
    resume = RunSuspender._resume

    async def observe(suspender: RunSuspender) -> None:
        runs.append(suspender)
        await resume(suspender)

    monkeypatch.setattr(RunSuspender, "_resume", observe)
    return runs


def retry_later(job: rrmq.Job) -> None:
    job.with_policy(rrmq.StepPolicy(backoff_initial=3600, backoff_max=3600)).step("fail", int, "x")


def map_in_pool(job: rrmq.Job) -> None:
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(job.wait_for_signal, "abcde"))


def leave_pool(job: rrmq.Job) -> None:
    with ThreadPoolExecutor(2) as pool:
        for name in "abc":
            pool.submit(job.wait_for_signal, name)


def join_thread(job: rrmq.Job) -> None:
    def work() -> None:
        with suppress(BaseException):
            job.wait_for_signal("a")

    thread = threading.Thread(target=work)
    thread.start()
    thread.join()


def use_pool_first(job: rrmq.Job) -> None:
    with ThreadPoolExecutor() as pool:
        pool.submit(int).result()
        job.sleep("a", 3600)


THREADED_WAITS: dict[str, Callable[[rrmq.Job, rrmq.Topic], object]] = {
    "call": lambda job, target: job.call("a", target, 1),
    "call_many": lambda job, target: job.call_many("a", target, [1, 2]),
    "sleep": lambda job, _: job.sleep("a", 3600),
    "signal": lambda job, _: job.wait_for_signal("a"),
    "signals": lambda job, _: next(job.signals("a")),
    "retry": lambda job, _: retry_later(job),
    "map": lambda job, _: map_in_pool(job),
    "shutdown": lambda job, _: leave_pool(job),
    "join": lambda job, _: join_thread(job),
    "idle pool": lambda job, _: use_pool_first(job),
    "wait": lambda job, _: wait([SHARED_POOL.submit(job.wait_for_signal, name) for name in "ab"]),
    "as_completed": lambda job, _: next(as_completed([SHARED_POOL.submit(job.sleep, "a", 3600)])).result(),
}

# Without an idle period, the first thread's call can suspend the job before the second thread makes its own.
WAITS_WITH_TWO_THREADS = ("map", "shutdown", "wait")


@pytest.mark.parametrize("kind", THREADED_WAITS)
def test_a_thread_that_only_waits_is_unwound(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, resumes: list[RunSuspender], kind: str
) -> None:
    runs = Runs()

    def handle(job: rrmq.Job) -> None:
        with runs.counting():
            THREADED_WAITS[kind](job, target)

    with topic.start(handle, idle=0):
        id = topic.publish(1).id
        until(lambda: runs.ended)
    message = cluster.message(topic.name, id)
    assert len(resumes) <= (1 if kind in WAITS_WITH_TWO_THREADS else 0)
    assert (runs.started, message["deliveries"], message["failures"]) == (1, 1 + len(resumes), 0)
    assert message["state"] not in ("ready", "completed")


def test_a_thread_that_waits_after_the_suspension_takes_the_job_back_once(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    runs = Runs()

    def handle(job: rrmq.Job) -> None:
        def wait_late() -> None:
            cluster.wait_for_state(topic.name, job.id, "waiting")
            job.wait_for_signal("b")

        with runs.counting(), ThreadPoolExecutor(2) as pool:
            pool.submit(job.wait_for_signal, "a")
            pool.submit(wait_late)
            pool.submit(job.wait_for_signal, "c")

    with topic.start(handle, idle=0):
        id = topic.publish(1).id
        until(lambda: runs.ended)
    message = cluster.message(topic.name, id)
    assert (runs.started, message["deliveries"], message["failures"]) == (1, 2, 0)
    assert message["state"] == "waiting"


@pytest.mark.parametrize("kind", ["thread", "grandchild", "pool", "shared pool", "own thread", "timeout"])
def test_a_handler_with_a_working_thread_stays_alive(
    cluster: Cluster, topic: rrmq.Topic, is_seen_working: threading.Event, kind: str
) -> None:
    runs, may_finish = Runs(), threading.Event()
    events: list[str] = []

    def handle(job: rrmq.Job) -> None:
        def work() -> None:
            may_finish.wait(TIMEOUT)
            job.step("save", events.append, f"saved after {runs.ended} ended runs")

        with runs.counting(), ThreadPoolExecutor() as pool:
            if kind in ("own thread", "timeout"):
                waiting = pool.submit(job.wait_for_signal, "go")
                while kind == "timeout" and not may_finish.is_set():
                    wait([waiting], timeout=0.2)
                work()
                waiting.result()
                return
            if kind == "thread":
                threading.Thread(target=work).start()
            elif kind == "grandchild":
                pool.submit(lambda: threading.Thread(target=work).start()).result()
            else:
                (pool if kind == "pool" else SHARED_POOL).submit(work)
            job.wait_for_signal("go")

    topic.start(handle, idle=0)
    id = topic.publish(1).id
    cluster.wait_for_state(topic.name, id, "waiting")
    assert is_seen_working.wait(TIMEOUT)
    may_finish.set()
    until(lambda: runs.ended)
    assert (runs.started, events) == (1, ["saved after 0 ended runs"])


async def wait_in_group(job: rrmq.AsyncJob) -> None:
    if sys.version_info < (3, 11):
        return await wait_in_anyio(job)
    async with vars(asyncio)["TaskGroup"]() as group:
        for name in "ab":
            group.create_task(job.wait_for_signal(name))


async def wait_in_anyio(job: rrmq.AsyncJob) -> None:
    async with anyio.create_task_group() as group:
        for name in "ab":
            group.start_soon(job.wait_for_signal, name)


async def wait_beside_a_timer(job: rrmq.AsyncJob) -> None:
    asyncio.get_running_loop().call_later(3600, print, "A pool expires its connection.")
    await asyncio.to_thread(int)
    await job.sleep("a", 3600)


ASYNC_WAITS: dict[str, Callable[[rrmq.AsyncJob], Awaitable[object]]] = {
    "signal": lambda job: job.wait_for_signal("a"),
    "signals": lambda job: anext(job.signals("a")),
    "gather": lambda job: asyncio.gather(job.sleep("a", 3600), asyncio.gather(job.wait_for_signal("b"))),
    "wait": lambda job: asyncio.wait([asyncio.ensure_future(job.wait_for_signal(name)) for name in "ab"]),
    "race": lambda job: job.race("r", {"a": job.sleep("a", 3600), "b": job.wait_for_signal("b")}),
    "task group": wait_in_group,
    "anyio": wait_in_anyio,
    "unrelated timer": wait_beside_a_timer,
}


@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", LOOPS)
@pytest.mark.parametrize("kind", ASYNC_WAITS)
async def test_a_coroutine_that_only_waits_is_unwound(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, kind: str
) -> None:
    runs = Runs()

    async def handle(job: rrmq.AsyncJob) -> None:
        with runs.counting():
            await ASYNC_WAITS[kind](job)

    async with async_topic.start(handle, idle=0):
        id = (await async_topic.publish(1)).id
        await asyncio.to_thread(until, lambda: runs.ended)
    message = cluster.message(async_topic.name, id)
    assert (runs.started, message["state"], message["failures"]) == (1, "waiting", 0)


@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", LOOPS)
@pytest.mark.parametrize("kind", ["task", "gather", "race", "thread", "wait_for", "wait", "scope", "timer"])
async def test_a_coroutine_with_other_work_or_a_timeout_stays_alive(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, is_seen_working: threading.Event, kind: str
) -> None:
    runs, may_finish, loop = Runs(), threading.Event(), asyncio.get_running_loop()
    never = loop.create_future()

    async def handle(job: rrmq.AsyncJob) -> None:
        with runs.counting():
            waiting = job.wait_for_signal("go")
            if kind == "task":
                work = asyncio.create_task(asyncio.sleep(3600))
                try:
                    await waiting
                finally:
                    work.cancel()
            elif kind == "gather":
                await asyncio.gather(waiting, never)
            elif kind == "race":
                await job.race("r", {"a": waiting, "b": never})
            elif kind == "thread":
                loop.run_in_executor(None, may_finish.wait, TIMEOUT)
                await waiting
            elif kind == "wait_for":
                await asyncio.wait_for(waiting, 3600)
            elif kind == "wait":
                await asyncio.wait([asyncio.ensure_future(waiting)], timeout=3600)
            elif kind == "scope":
                with anyio.move_on_after(3600):
                    await waiting
            else:
                loop.call_later(3600, lambda: job.emit("late"))
                await waiting

    async with async_topic.start(handle, idle=0):
        id = (await async_topic.publish(1)).id
        await asyncio.to_thread(cluster.wait_for_state, async_topic.name, id, "waiting")
        assert await asyncio.to_thread(is_seen_working.wait, TIMEOUT)
        assert runs.ended == 0
        may_finish.set()
        if kind == "thread":
            await asyncio.to_thread(until, lambda: runs.ended)


@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", LOOPS)
async def test_a_busy_neighbor_does_not_keep_a_coroutine_alive(async_topic: rrmq.AsyncTopic) -> None:
    runs = Runs()

    async def handle(job: rrmq.AsyncJob) -> None:
        with runs.counting():
            await job.wait_for_signal("go")

    async with async_topic.start(handle, idle=0):
        await async_topic.publish(1)
        has_ended = asyncio.ensure_future(asyncio.to_thread(until, lambda: runs.ended))
        # This task is ready to run during every inspection.
        while not has_ended.done():
            await asyncio.sleep(0)
            time.sleep(0.001)
        await has_ended


@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", LOOPS)
async def test_many_handlers_share_the_surveys_of_their_loop() -> None:
    surveys: set[Survey] = set()
    verdicts: asyncio.Queue[bool] = asyncio.Queue()

    def find_waiters(survey: Survey) -> object:
        surveys.add(survey)
        return "unchanged"

    for _ in range(1000):
        inspect_soon(Inspection(find_waiters, verdicts.put_nowait))
    assert all([await verdicts.get() for _ in range(1000)])
    assert len(surveys) == 2


def test_a_branch_that_sentry_has_wrapped_keeps_its_handler_alive(
    cluster: Cluster, topic: rrmq.Topic, is_seen_working: threading.Event
) -> None:
    runs, may_finish = Runs(), asyncio.Event()

    async def handle(job: rrmq.AsyncJob) -> None:
        with runs.counting():
            await asyncio.gather(job.wait_for_signal("go"), may_finish.wait())

    async def main() -> None:
        patch_asyncio()
        async with rrmq.connect_async(cluster.urls) as client, client.topic(topic.name).start(handle, idle=0):
            await client.topic(topic.name).publish(1)
            await asyncio.to_thread(until, lambda: is_seen_working.is_set() or runs.ended)
            assert runs.ended == 0
            may_finish.set()
            await asyncio.to_thread(until, lambda: runs.ended)

    asyncio.run(main())


@pytest.mark.parametrize("is_async", [False, True])
def test_a_task_with_async_middleware_is_unwound(jobs: rrmq.Topic, is_async: bool) -> None:
    runs = Runs()

    async def count(_: object, call_next: Callable[[], Awaitable[object]]) -> object:
        with runs.counting():
            return await call_next()

    def wait_in_thread() -> None:
        task.job.sleep("a", 3600)

    async def wait_in_task() -> None:
        await task.job.sleep("a", 3600)

    task: Any = jobs.task(wait_in_task if is_async else wait_in_thread, name="wait")
    rrmq.start_tasks(idle=0, middleware=[count])
    task.enqueue()
    until(lambda: runs.ended)


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_backlog_keeps_few_handlers_alive(topic: rrmq.Topic, target: rrmq.Topic, is_shared: bool) -> None:
    alive: set[rrmq.Job] = set()
    counts: list[int] = []

    def handle(job: rrmq.Job) -> None:
        alive.add(job)
        counts.append(len(alive))
        try:
            job.wait_for_signal("go")
        finally:
            alive.remove(job)

    options: Any = {"slots": rrmq.SharedSlots(2)} if is_shared else {"concurrency": 2}
    topics = [topic, target] if is_shared else [topic]
    for each in topics:
        each.publish_many(range(20))
        each.start(handle, **options)
    until(lambda: len(counts) >= 20 * len(topics) and not alive)
    assert max(counts) <= 5 + is_shared


def test_a_quick_child_lets_its_parent_continue_in_place(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    # On a stalled machine, no child is quick.
    monkeypatch.setattr("rrmq._steps.host.IDLE_SECONDS", TIMEOUT)
    monkeypatch.setattr("rrmq._steps.waiting_room.CROWDED_IDLE_SECONDS", TIMEOUT)
    depths: list[int] = []

    def handle(job: rrmq.Job[int]) -> None:
        depths.append(job.body)
        for name in "ab" if job.body else ():
            job.call(name, topic, job.body - 1)

    topic.start(handle)
    topic.publish_and_wait(2, timeout=TIMEOUT)
    assert depths == [2, 1, 0, 0, 1, 0, 0]
