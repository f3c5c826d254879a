"""Durable steps in asyncio handlers, where any call can be cancelled."""

import asyncio
import sys
import threading
import time
from collections.abc import Awaitable
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster

import rrmq
from rrmq._steps.failures import Failures

pytestmark = pytest.mark.anyio


async def race(*branches: Awaitable[Any]) -> Any:
    """Returns the result of the first listed branch that is done, and cancels the others."""
    tasks = [asyncio.ensure_future(each) for each in branches]
    done, losers = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in losers:
        task.cancel()
    return next(task for task in tasks if task in done).result()


async def finish_after_suspension(cluster: Cluster, topic: rrmq.AsyncTopic, id: str, *signals: str) -> Any:
    """Lets a new run finish a job that waits for the signal "end"."""

    async def is_waiting() -> bool:
        steps = await asyncio.to_thread(cluster.api, "GET", f"topics/{topic.name}/messages/{id}/steps")
        return any(step["name"] == "end" for step in steps["steps"])

    deadline = time.monotonic() + TIMEOUT
    while not await is_waiting():
        assert time.monotonic() < deadline
    await asyncio.to_thread(cluster.wait_for_state, topic.name, id, "waiting")
    for name in (*signals, "end"):
        await topic.signal(id, name, name)
    return await topic.wait_for(id, timeout=TIMEOUT)


async def test_a_suspension_reaches_finally_only_when_the_run_is_discarded(
    cluster: Cluster, async_topic: rrmq.AsyncTopic
) -> None:
    events: list[str] = []

    async def handle(job: rrmq.AsyncJob) -> Any:
        try:
            # The timeout keeps the handler alive after its suspension.
            return await asyncio.wait_for(job.wait_for_signal("go"), 3600)
        except Exception:
            events.append("swallowed")
        finally:
            await asyncio.sleep(0.01)
            events.append("finally")
            await job.step("cleanup", events.append, "cleanup")

    async with async_topic.start(handle, idle=0):
        id = (await async_topic.publish(1)).id
        await asyncio.to_thread(cluster.wait_for_state, async_topic.name, id, "waiting")
        assert events == []
    assert events == ["finally"]
    # Another task of the handler may have been working, so the stopping worker has woken the job.
    message = cluster.message(async_topic.name, id)
    assert (message["state"], message["failures"]) == ("ready", 0)


@pytest.mark.parametrize("anyio_backend", [("asyncio", {"use_uvloop": each}) for each in (False, True)])
@pytest.mark.parametrize("load", ["idle", "busy", "preempted"])
async def test_a_winner_that_is_nested_in_tasks_is_not_overtaken(
    async_topic: rrmq.AsyncTopic, monkeypatch: pytest.MonkeyPatch, load: str
) -> None:
    async def nest(job: rrmq.AsyncJob, depth: int) -> Any:
        value = await (asyncio.create_task(nest(job, depth - 1)) if depth else job.wait_for_signal("first"))
        if load == "busy":
            time.sleep(0.003)
        elif load == "preempted" and depth in range(4, 28, 4):
            time.sleep(0.01)  # The thread loses the CPU for longer than the SDK pauses.
        return value

    if load == "preempted":
        # The pause then seems neither late nor busy, whatever the load on this machine.
        for clock in ("monotonic", "thread_time"):
            monkeypatch.setattr(f"rrmq._steps.tasks.{clock}", lambda: 0)
    id = (await async_topic.publish(1)).id
    for name in ("first", "second"):
        await async_topic.signal(id, name, name)
    async_topic.start(lambda job: race(job.wait_for_signal("second"), nest(job, 4 if load == "busy" else 30)))
    assert await async_topic.wait_for(id, timeout=TIMEOUT) == "first"


async def test_a_loop_with_slow_turns_makes_few_of_them_between_results(async_topic: rrmq.AsyncTopic) -> None:
    async def handle(job: rrmq.AsyncJob) -> int:
        first, second = (asyncio.ensure_future(job.wait_for_signal(name)) for name in ("first", "second"))
        await first
        turns = 0
        while not second.done():
            time.sleep(0.01)
            await asyncio.sleep(0)
            turns += 1
        return turns

    id = (await async_topic.publish(1)).id
    for name in ("first", "second"):
        await async_topic.signal(id, name, name)
    async_topic.start(handle)
    assert await async_topic.wait_for(id, timeout=TIMEOUT) < 100


async def test_a_wait_that_timed_out_in_asyncio_times_out_on_resume(
    cluster: Cluster, async_topic: rrmq.AsyncTopic
) -> None:
    async def handle(job: rrmq.AsyncJob) -> Any:
        try:
            branch = await asyncio.wait_for(job.wait_for_signal("late"), 0.3)
        except asyncio.TimeoutError:
            branch = await job.step("fallback", str, "fallback")
        await job.wait_for_signal("end")
        return branch

    async_topic.start(handle, idle=0)
    id = (await async_topic.publish(1)).id
    assert await finish_after_suspension(cluster, async_topic, id, "late") == "fallback"


@pytest.mark.parametrize("deadline", ["durable", "asyncio"])
async def test_a_cancelled_function_does_not_start_again_on_resume(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, deadline: str
) -> None:
    starts: list[int] = []

    async def work() -> None:
        starts.append(1)
        await asyncio.Event().wait()

    async def handle(job: rrmq.AsyncJob) -> None:
        async def expire() -> None:
            while not starts:
                await asyncio.sleep(0.01)
            await (job.sleep("deadline", 0.05) if deadline == "durable" else asyncio.sleep(0.05))

        await race(job.step("work", work), expire())
        await job.wait_for_signal("end")

    async_topic.start(handle, idle=0)
    await finish_after_suspension(cluster, async_topic, (await async_topic.publish(1)).id)
    assert starts == [1]


@pytest.mark.parametrize("combinator", ["gather", "task group"])
async def test_a_redrive_repeats_only_the_steps_that_failed_or_were_cancelled(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, combinator: str
) -> None:
    if combinator == "task group" and sys.version_info < (3, 11):
        pytest.skip("Python 3.10 has no task groups.")
    calls: list[str] = []
    has_started, has_failed = asyncio.Event(), asyncio.Event()

    async def work() -> None:
        calls.append("work")
        has_started.set()
        # The function outlasts the first run of the handler, unless it is cancelled.
        await has_failed.wait()
        await asyncio.sleep(0.1)

    async def charge() -> None:
        await has_started.wait()
        calls.append("charge")
        if calls.count("charge") <= 2:
            raise ConnectionError

    async def handle(job: rrmq.AsyncJob) -> None:
        steps = [job.step("work", work), job.step("charge", charge)]
        try:
            if combinator == "gather":
                await asyncio.gather(*steps)
                return
            async with vars(asyncio)["TaskGroup"]() as group:
                for each in steps:
                    group.create_task(each)
        finally:
            has_failed.set()

    async_topic.start(handle)
    id = (await async_topic.publish(1)).id
    await asyncio.to_thread(cluster.wait_for_state, async_topic.name, id, "dead")
    await asyncio.to_thread(cluster.api, "POST", f"topics/{async_topic.name}/dead/redrive")
    await async_topic.wait_for(id, timeout=TIMEOUT)
    assert (calls.count("charge"), calls.count("work")) == (3, 1 if combinator == "gather" else 2)


async def test_a_redrive_skips_a_failed_child_whose_call_was_cancelled_before_a_refund(
    cluster: Cluster, async_topic: rrmq.AsyncTopic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[str] = []
    has_started, is_blocked, has_arrived = threading.Event(), threading.Event(), threading.Event()
    receive = Failures.receive

    def note_arrival(*args: Any) -> Any:
        has_arrived.set()
        return receive(*args)

    def ship(job: rrmq.Job) -> None:
        calls.append("ship")
        has_started.set()
        is_blocked.wait(TIMEOUT)
        raise rrmq.Reject("The carrier has refused the parcel.")

    async def handle(job: rrmq.AsyncJob) -> None:
        shipment = asyncio.ensure_future(job.call("ship", target.name, 1))
        await asyncio.to_thread(has_started.wait, TIMEOUT)
        # The failure arrives while the loop is busy, so the cancelled task never sees it.
        is_blocked.set()
        has_arrived.wait(TIMEOUT)
        shipment.cancel()
        await asyncio.wait([shipment])
        await job.step("refund", calls.append, "refund")
        if job.redrives == 0:
            raise rrmq.Reject("The report has failed.")

    monkeypatch.setattr(Failures, "receive", note_arrival)
    with target.start(ship):
        async with async_topic.start(handle, idle=TIMEOUT):
            id = (await async_topic.publish(1)).id
            await asyncio.to_thread(cluster.wait_for_state, async_topic.name, id, "dead")
            steps = await async_topic.steps(id)
            assert [(each["name"], each["phase"]) for each in steps] == [
                ("ship", "caught"),
                ("refund", "completed"),
            ]
            await asyncio.to_thread(cluster.api, "POST", f"topics/{async_topic.name}/dead/redrive")
            await async_topic.wait_for(id, timeout=TIMEOUT)
    assert calls == ["ship", "refund"]
