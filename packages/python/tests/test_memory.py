"""A failure frees the variables of its frames at once. A rare full collection must not be needed."""

import asyncio
import gc
import logging
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, ClassVar, NoReturn
from weakref import WeakSet

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import run_handler

JOBS = 3
POLICY = rrmq.StepPolicy(max_failures=2, backoff_initial=0.001, timeout=TIMEOUT)


class Picture:
    alive: ClassVar["WeakSet[Picture]"] = WeakSet()
    created = 0

    def __init__(self) -> None:
        Picture.alive.add(self)
        Picture.created += 1


@pytest.fixture(autouse=True)
def without_collector() -> Iterator[None]:
    Picture.alive.clear()
    Picture.created = 0
    # pytest keeps each log record with its exception.
    logging.disable()
    gc.disable()
    yield
    gc.enable()
    logging.disable(logging.NOTSET)


def upload(*_: object) -> NoReturn:
    _picture = Picture()
    raise ConnectionError("The storage is down.")


def return_error(_: object) -> object:
    try:
        return upload()
    except ConnectionError as error:
        return error


async def upload_async(*_: object) -> None:
    upload()


async def pass_on(job: object, call_next: Callable[[], Any]) -> object:
    return await call_next()


# Each case has its work, the worker's hook that fails too, and the number of pictures that a job loads.
CASES: dict[str, tuple[Callable[[Any], Any], str | None, int]] = {
    "raise": (upload, None, 2),
    "return": (return_error, None, 2),
    "step": (lambda job: job.step("upload", upload), None, 2),
    "policy": (lambda job: job.with_policy(POLICY).step("upload", upload), None, 3),
    "misuse": (lambda job: job.step("", upload), None, 1),
    "on_completed": (lambda job: None, "on_completed", 2),
    "on_failed": (upload, "on_failed", 3),
    "on_dead": (upload, "on_dead", 3),
}


@pytest.mark.anyio
@pytest.mark.parametrize("kind", ["thread", "asyncio", "task", "async task"])
@pytest.mark.parametrize("case", CASES)
async def test_a_failed_job_keeps_no_variables(
    cluster: Cluster, client: rrmq.Client, jobs: rrmq.Topic, target: rrmq.Topic, kind: str, case: str
) -> None:
    work, hook, pictures = CASES[case]

    def handle(job: Any = None) -> object:
        _picture = Picture()
        return work(job or task.job)

    async def handle_async(job: Any = None) -> object:
        _picture = Picture()
        if case in ("step", "policy", "misuse"):
            return await work(job or task.job)
        return work(job)

    client.topics.ensure(jobs, max_failures=1, copy_dead_to=target)
    task = jobs.task(handle_async if kind == "async task" else handle, name="handle")
    options: Any = {hook: upload if kind == "thread" else upload_async} if hook else {}
    if case == "policy":
        # A suspension during a slow retry would run the handler again, which would load another picture.
        options["idle"] = TIMEOUT
    async with rrmq.connect_async(cluster.urls) as other:
        if kind == "thread":
            jobs.start(handle, middleware=[lambda job, call_next: call_next()], **options)
        elif kind == "asyncio":
            other.topic(jobs.name).start(handle_async, middleware=[pass_on], **options)
        else:
            rrmq.start_tasks(middleware=[pass_on], **options)
        jobs.publish_many([None] * JOBS, name=task.name)
        await asyncio.to_thread(until, lambda: Picture.created == JOBS * pictures and not Picture.alive)


def test_a_running_job_keeps_the_variables_of_only_its_latest_failed_steps() -> None:
    def handle(job: rrmq.Job) -> int:
        for at in range(10):
            with suppress(ConnectionError):
                job.step(f"upload-{at}", upload)
        return len(Picture.alive)

    assert run_handler(handle).result == 2


@pytest.mark.anyio
@pytest.mark.parametrize("is_race", [False, True])
async def test_a_failed_branch_keeps_no_variables(async_topic: rrmq.AsyncTopic, is_race: bool) -> None:
    async def handle(job: rrmq.AsyncJob) -> None:
        step = job.step("upload", upload)
        await (job.race("first", {"upload": step}) if is_race else asyncio.gather(step))

    async_topic.start(handle)
    await async_topic.publish(max_failures=1)
    await asyncio.to_thread(until, lambda: Picture.created and not Picture.alive)
