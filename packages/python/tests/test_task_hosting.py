"""Tasks inside a web application, which has its own threads, event loop and life cycle."""

import asyncio
import copy
import inspect
import pickle
import threading
from collections.abc import Callable, Iterator
from functools import update_wrapper
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import create_autospec, patch

import pytest
from asgiref.sync import async_to_sync
from blinker import Signal
from cluster import TIMEOUT, Cluster, until
from starlette.background import BackgroundTask

import rrmq
from rrmq._admin.topics import create_if_missing
from rrmq._tasks.loops import get_shared_loop
from rrmq.testing import capture, eager, redirect_tasks


@pytest.fixture
def async_jobs(cluster: Cluster, jobs: rrmq.Topic) -> Iterator[rrmq.AsyncTopic]:
    client = rrmq.connect_async(cluster.urls)
    yield client.topic(jobs.name)
    asyncio.run(client.close())


async def ship(order: int) -> int:
    return order


async def await_call(create: Callable[[], Any]) -> Any:
    return await create()


async def gather(*calls: Any) -> Any:
    return await asyncio.gather(*calls)


async def emit_with_blinker(callback: Any) -> None:
    signal = Signal()
    signal.connect(callback)
    await signal.send_async(7)


async def emit_with_socketio(callback: Any) -> None:
    client = import_module("socketio").AsyncClient(handle_sigint=False)
    client.on("order", callback)
    await client._handle_eio_message('2["order",7]')


FORMS: dict[str, Callable[[Any], Any]] = {
    "a plain call": lambda enqueue: enqueue(7).id,
    "await": lambda enqueue: asyncio.run(await_call(lambda: enqueue(7))).id,
    "await later": lambda enqueue: asyncio.run(asyncio.wait_for(enqueue(7), None)).id,
    "run": lambda enqueue: asyncio.run(enqueue(7)).id,
    "gather": lambda enqueue: asyncio.run(gather(enqueue(7)))[0].id,
    "threadsafe": lambda enqueue: asyncio.run_coroutine_threadsafe(enqueue(7), get_shared_loop()).result().id,
    "async_to_sync": lambda enqueue: async_to_sync(enqueue)(7).id,
    "BackgroundTask": lambda enqueue: asyncio.run(BackgroundTask(enqueue, 7)()),
    "Blinker": lambda enqueue: asyncio.run(emit_with_blinker(enqueue)),
    "python-socketio": lambda enqueue: asyncio.run(emit_with_socketio(enqueue)),
}


@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize("form", FORMS)
def test_each_form_of_enqueue_publishes_once(
    async_jobs: rrmq.AsyncTopic, jobs: rrmq.Topic, form: str
) -> None:
    task = async_jobs.task(ship)
    with eager() as calls:
        FORMS[form](task.enqueue)
    assert [each.args for each in calls] == [(7,)]
    FORMS[form](task.enqueue)
    assert [each.body["args"] for each in jobs.peek()] == [[7]]


@pytest.mark.parametrize("emit", [emit_with_blinker, emit_with_socketio])
def test_a_dispatcher_awaits_the_direct_call_of_an_async_task(offline: rrmq.Topic, emit: Any) -> None:
    orders: list[int] = []

    @offline.task(name="record")
    async def record(order: int) -> None:
        orders.append(order)

    asyncio.run(emit(record))
    assert orders == [7]


def test_enqueue_can_be_mocked_and_inspected_like_an_async_method(
    async_jobs: rrmq.AsyncTopic, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = async_jobs.task(ship)
    for mock in (create_autospec(task), create_autospec(rrmq.AsyncTask, instance=True)):
        asyncio.run(mock.enqueue())
        mock.enqueue.assert_awaited_once_with()
    with patch.object(rrmq.AsyncTask, "enqueue", autospec=True) as enqueue:
        asyncio.run(task.enqueue(7))
    enqueue.assert_awaited_once_with(task, 7)
    with patch.object(task, "enqueue") as enqueue:
        asyncio.run(task.enqueue(7))
    enqueue.assert_awaited_once_with(7)
    assert inspect.iscoroutinefunction(task.using(delay=1).enqueue)
    assert list(inspect.signature(task.enqueue).parameters) == ["args", "kwargs"]
    assert list(inspect.signature(task).parameters) == ["order"]
    monkeypatch.setitem(globals(), "ship", task)
    assert pickle.loads(pickle.dumps(task.enqueue)) == task.enqueue


def test_enqueue_can_be_copied_and_decorated_like_a_function(async_jobs: rrmq.AsyncTopic) -> None:
    class Decorator:
        def __init__(self, function: Callable[..., object]) -> None:
            self._function = function
            update_wrapper(self, function)

        def __call__(self, order: int) -> object:
            return self._function(order)

    method, task = rrmq.AsyncTask.enqueue, async_jobs.task(ship)
    # cloudpickle sends a bound method as its function and its object.
    assert pickle.loads(pickle.dumps(method)) is copy.deepcopy(method) is method
    with capture() as calls:
        Decorator(task.enqueue)(7)
    assert [each.args for each in calls] == [(7,)]


def test_a_regular_task_records_and_returns_receipts(async_jobs: rrmq.AsyncTopic, jobs: rrmq.Topic) -> None:
    child = async_jobs.task(ship)

    @jobs.task(name="parent")
    def parent() -> object:
        return [parent.job.step("first", child.enqueue, 1), child.enqueue(2)]

    rrmq.start_tasks()
    receipts = jobs.wait_for(parent.enqueue().id, timeout=TIMEOUT)
    assert [jobs.wait_for(each["id"], timeout=TIMEOUT) for each in receipts] == [1, 2]


@pytest.mark.anyio
@pytest.mark.usefixtures("offline")
async def test_an_application_starts_during_an_outage_and_its_workers_follow(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    @rrmq.periodic(every=3600)
    def report() -> None: ...

    @rrmq.periodic(cron="soon")
    def mistyped() -> None: ...

    monkeypatch.setattr("rrmq._tasks.workers.BLOCKING_SECONDS_MAX", 0.1)
    with Cluster(tmp_path) as cluster:
        cluster.__exit__()
        async with rrmq.connect_async(cluster.urls) as client:
            client.topic("broken").task(mistyped, name="mistyped")
            client.topic("reports").task(report, name="report", on_dead=print)
            task = client.topic("orders").task(ship)
            broken, *_ = rrmq.start_tasks()
            cluster.restart()
            until(lambda: "'broken' has stopped: The cluster refused the schedule" in caplog.text)
            with pytest.raises(ValueError, match="refused the schedule"):
                broken.wait()
            [schedule] = until(lambda: cluster.api("GET", "schedules")["schedules"])
            id = await client.schedules.run(schedule["name"])
            await client.topic("reports").wait_for(id, timeout=TIMEOUT)
            assert await client.topic("orders").wait_for((await task.aenqueue(7)).id, timeout=TIMEOUT) == 7


@pytest.mark.anyio
async def test_an_application_stops_during_an_outage(offline: rrmq.Topic) -> None:
    offline.task(ship)
    [worker] = rrmq.start_tasks()
    await asyncio.wait_for(asyncio.to_thread(worker.stop), TIMEOUT)


@pytest.mark.anyio
async def test_a_lifespan_that_closes_its_client_can_run_again(cluster: Cluster, jobs: rrmq.Topic) -> None:
    client = rrmq.connect_async(cluster.urls)
    topic = client.topic(jobs.name)
    task = topic.task(ship)
    for order in range(2):
        async with client:
            rrmq.start_tasks()
            assert await topic.wait_for((await task.aenqueue(order)).id, timeout=TIMEOUT) == order
    # This application only publishes.
    with redirect_tasks(cluster.urls[0]):
        for order in range(2):
            async with client:
                await task.aenqueue(order)
    assert jobs.count() == 2
    with pytest.raises(rrmq.RrmqError, match="closed"):
        await task.aenqueue(0)


@pytest.mark.anyio
async def test_no_request_overtakes_a_setup_that_continues_in_the_background(
    cluster: Cluster,
    client: rrmq.Client,
    jobs: rrmq.Topic,
    target: rrmq.Topic,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    @rrmq.periodic(every=3600)
    def report() -> None: ...

    is_back = threading.Event()

    async def create_after_outage(*args: Any) -> None:
        if not is_back.is_set():
            raise rrmq.RrmqError("The cluster has no leader.", "unreachable", retryable=True)
        await create_if_missing(*args)

    monkeypatch.setattr("rrmq._tasks.workers.create_if_missing", create_after_outage)
    # A request stops waiting for the setup when this much of its timeout is left.
    monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", 3)
    async with rrmq.connect_async(cluster.urls) as own:
        topic = own.topic(jobs.name)
        topic.task(report, name="report")
        rrmq.start_tasks()
        requests = asyncio.gather(
            own.schedules.list(topic),
            own.topics.ensure(topic, max_failures=2),
            own.topics.ensure(target.name, copy_dead_to=topic),
            topic.publish(delay=3600),
            topic.count(),
            asyncio.to_thread(client.schedules.put, jobs.name, jobs, every=3600),
        )
        target.publish(1)
        with rrmq.connect(cluster.urls, timeout=6) as hasty, pytest.raises(rrmq.RrmqError) as failure:
            await asyncio.to_thread(hasty.topics.get, jobs)
        assert failure.value.code == "unknown-topic"
        is_back.set()
        schedules, *_ = await requests
        assert any("report" in each.name for each in schedules)
        assert client.topics.get(jobs).settings["retention"]


@pytest.mark.anyio
async def test_an_unfinished_setup_fails_no_call_that_the_cluster_would_accept(
    cluster: Cluster, client: rrmq.Client, jobs: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: object) -> None:
        raise rrmq.RrmqError("The cluster has no leader.", "unreachable", retryable=True)

    client.topics.ensure(jobs)
    monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", 3)
    async with rrmq.connect_async(cluster.urls, timeout=6) as own:
        task = own.topic(jobs.name).task(ship)
        monkeypatch.setattr("rrmq._tasks.workers.create_if_missing", fail)
        rrmq.start_tasks()
        assert (await task.enqueue(7)).id
