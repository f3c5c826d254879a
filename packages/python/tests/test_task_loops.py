"""The event loop and the threads on which tasks, middleware and hooks run."""

import asyncio
import threading
import time
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

import pytest
from cluster import TIMEOUT, until

import rrmq
from rrmq._tasks.loops import ping_task_loops
from rrmq.testing import eager

trail: ContextVar[str] = ContextVar("trail", default="")


async def finish(topic: rrmq.Topic, receipt: rrmq.Receipt) -> Any:
    return await asyncio.to_thread(topic.wait_for, receipt.id, timeout=TIMEOUT)


@pytest.mark.anyio
async def test_both_kinds_of_middleware_surround_both_kinds_of_task(jobs: rrmq.Topic) -> None:
    owners: list[object] = []
    hook_loops: asyncio.Queue[object] = asyncio.Queue()

    async def outer(job: rrmq.Job, call_next: Callable[[], Any]) -> object:
        trail.set("outer")
        owners[:] = [asyncio.current_task()]
        return [*await call_next(), asyncio.get_running_loop() is loop]

    def inner(job: rrmq.Job, call_next: Callable[[], Any]) -> object:
        trail.set(f"{trail.get()} inner")
        owners.append(threading.current_thread())
        return call_next()

    async def on_completed(job: rrmq.Job, result: object) -> None:
        hook_loops.put_nowait(asyncio.get_running_loop())

    @jobs.task(name="on_loop")
    async def on_loop() -> object:
        await on_loop.job.sleep("pause", 0.1)
        return [trail.get(), asyncio.current_task() in owners]

    @jobs.task(name="in_thread")
    def in_thread() -> object:
        in_thread.job.sleep("pause", 0.1)
        return [trail.get(), threading.current_thread() in owners]

    loop = asyncio.get_running_loop()
    [worker] = rrmq.start_tasks(middleware=[outer, inner], on_completed=on_completed, idle=0.01)
    for task in (on_loop, in_thread):
        assert await finish(jobs, await task.aenqueue()) == ["outer inner", True, True]
        assert await asyncio.wait_for(hook_loops.get(), TIMEOUT) is loop
    await asyncio.to_thread(worker.stop)


async def skip(job: rrmq.Job, call_next: Callable[[], Any]) -> None: ...


async def detach(job: rrmq.Job, call_next: Callable[[], Any]) -> None:
    asyncio.ensure_future(call_next()).add_done_callback(id)


async def limit(job: rrmq.Job, call_next: Callable[[], Any]) -> None:
    await asyncio.wait_for(call_next(), 0.05)


@pytest.mark.parametrize(
    ("middleware", "text"), [(skip, "did not call"), (detach, "did not call"), (limit, "TimeoutError")]
)
def test_async_middleware_cannot_ack_unfinished_work(offline: rrmq.Topic, middleware: Any, text: str) -> None:
    @offline.task(name="hang")
    async def hang() -> None:
        await asyncio.sleep(TIMEOUT)

    with eager(propagate=False, middleware=[middleware]), pytest.raises(rrmq.JobFailed, match=text):
        offline.wait_for(hang.enqueue().id)


@pytest.mark.parametrize("ending", ["return", "stop", "pause"])
def test_a_task_that_loses_its_loop_runs_again_without_a_failure(jobs: rrmq.Topic, ending: str) -> None:
    started = asyncio.Event()

    @jobs.task(name="work")
    async def work() -> object:
        if not started.is_set():
            started.set()
            await asyncio.sleep(TIMEOUT)
        return [work.job.attempt, threading.current_thread().name]

    async def main() -> None:
        [worker] = rrmq.start_tasks()
        await started.wait()
        if ending != "return":
            getattr(worker, ending)()

    receipt = work.enqueue()
    asyncio.run(main())
    if ending != "return":
        rrmq.start_tasks()
    assert jobs.wait_for(receipt.id, timeout=TIMEOUT) == [1, "rrmq-tasks"]


def test_canceling_every_task_of_the_shared_loop_releases_the_job_each_time(jobs: rrmq.Topic) -> None:
    attempts: list[int] = []

    @jobs.task(name="work")
    async def work() -> list[int]:
        attempts.append(work.job.attempt)
        if len(attempts) < 3:
            for each in asyncio.all_tasks():
                each.cancel()
            await asyncio.sleep(TIMEOUT)
        return attempts

    rrmq.start_tasks()
    assert jobs.wait_for(work.enqueue().id, timeout=TIMEOUT) == [1, 1, 1]


@pytest.mark.anyio
async def test_a_finished_task_leaves_nothing_on_the_applications_loop(jobs: rrmq.Topic) -> None:
    @jobs.task(name="work")
    async def work() -> None: ...

    before = asyncio.all_tasks()
    rrmq.start_tasks()
    await finish(jobs, await work.aenqueue())
    assert asyncio.all_tasks() <= before


def test_an_asyncio_task_that_a_job_creates_last_starts_before_the_job_ends(
    jobs: rrmq.Topic, target: rrmq.Topic
) -> None:
    async def notify() -> None:
        # This gives the job's thread the time to end the job, if it may.
        time.sleep(0.2)
        work.job.publish(target, "done")

    @jobs.task(name="work")
    async def work() -> None:
        asyncio.ensure_future(notify()).add_done_callback(id)

    rrmq.start_tasks()
    jobs.wait_for(work.enqueue().id, timeout=TIMEOUT)
    assert [each.body for each in target.peek()] == ["done"]


@pytest.mark.anyio
async def test_a_loop_that_blocks_in_run_leaves_its_tasks_to_the_shared_loop(jobs: rrmq.Topic) -> None:
    @jobs.task(name="work")
    async def work() -> str:
        worker.stop()
        return "done"

    [worker] = rrmq.start_tasks()
    receipt = work.enqueue()
    rrmq.run(worker)
    assert await finish(jobs, receipt) == "done"


@pytest.mark.anyio
@pytest.mark.parametrize("error", [SystemExit, asyncio.CancelledError])
async def test_a_task_cannot_end_the_loop(jobs: rrmq.Topic, error: type[BaseException]) -> None:
    @jobs.task(name="work")
    async def work() -> None:
        raise error

    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed, match=error.__name__):
        await finish(jobs, await work.aenqueue())


def test_a_task_that_blocks_the_shared_loop_holds_up_the_heartbeat(jobs: rrmq.Topic) -> None:
    started, gate = threading.Event(), threading.Event()

    @jobs.task(name="block")
    async def block() -> None:
        started.set()
        gate.wait(TIMEOUT)

    async def ping() -> None:
        done, pending = await asyncio.wait([asyncio.create_task(ping_task_loops())], timeout=0.05)
        gate.set()
        assert not done
        await pending.pop()

    block.enqueue()
    rrmq.start_tasks()
    until(started.is_set)
    asyncio.run(ping())
