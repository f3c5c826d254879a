"""The application whose handlers outlast their timeouts or hold the GIL. Side effects wait for `gate`."""

import asyncio
import ctypes
import os
import time
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from kill_after_app import TIMEOUT_SECONDS, convert, convert_in_many_ways, freeze, note, wait_for_file
from processes import is_alive

import rrmq
from rrmq.testing import run_handler

# A native call outlasts two leases.
NATIVE_SECONDS = 7


def call_native() -> None:
    """Holds the GIL until the file `native-gate` exists. The loop also ends after a failed test."""
    ctypes.PyDLL(None).system(b"for _ in $(seq 1200); do [ -e native-gate ] && break; sleep .1; done")


async def work_async(name: str) -> None:
    note(name)
    if name == "block":
        convert()
    elif name == "thread":
        await asyncio.to_thread(convert)
    elif name == "ignore":
        while True:
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(120)
    elif name == "obey":
        try:
            await asyncio.sleep(120)
        finally:
            await asyncio.sleep(0.1)
            note("cleaned")


def start(urls: str, topic: str, **options: Any) -> list[rrmq.Worker]:
    jobs = rrmq.connect(urls).topic(topic)

    def obey() -> None:
        while not slow.job.cancelled:
            time.sleep(0.02)
        time.sleep(0.1)
        note("cleaned")

    work: dict[str, Callable[[], object]] = {
        "convert": convert,
        "many": convert_in_many_ways,
        "step": lambda: slow.job.step("convert", convert),
        "freeze": freeze,
        "native": call_native,
        "obey": obey,
        "sleep": lambda: time.sleep(120),
    }

    @jobs.task(name="slow", timeout=TIMEOUT_SECONDS)
    def slow(name: str) -> None:
        note(name)
        work[name]()

    jobs.task(name="slow-async", timeout=TIMEOUT_SECONDS)(work_async)
    jobs.task(name="patient", timeout=6)(slow.func)
    jobs.task(name="untimed")(slow.func)

    @jobs.task(name="neighbor")
    def neighbor() -> None:
        if note("neighbor") == 1:
            wait_for_file("neighbor-gate")

    @jobs.task(name="probe")
    def probe() -> list[int]:
        """Returns this process, and those that have run a slow job or its subprocess and still exist."""
        files = (each for each in Path().glob("*.started") if each.stem != "neighbor")
        pids = {int(pid) for each in files for pid in each.read_text().split()}
        return [os.getpid(), *filter(is_alive, pids)]

    @jobs.task(name="in-memory")
    def run_in_memory() -> object:
        return run_handler(lambda job: job.step("step", lambda: 7), None).result

    return rrmq.start_tasks(**{"concurrency": 2, **options})


def start_single(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, concurrency=1, prefetch=5)


def start_wide(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, concurrency=70)


def start_with_hook(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, on_failed=lambda job, error: note(type(error).__name__))


def start_with_hung_hook(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, on_failed=lambda job, error: time.sleep(120))


def start_unanswered(urls: str, topic: str) -> rrmq.Worker:
    """Starts a worker whose extension fails right after a freeze, as one that was in flight can."""

    def handle(job: rrmq.Job[object]) -> None:
        async def refuse(*_: object, **__: object) -> None:
            # The worker's own extension may have succeeded since the freeze.
            job._delivery.confirmed_at = job._delivery.started_at
            raise rrmq.RrmqError("The request has timed out.", "timeout", retryable=True)

        note("native")
        ctypes.PyDLL(None).sleep(NATIVE_SECONDS)
        leases: Any = copy(job._consumer.leases.extender)
        leases._transport = SimpleNamespace(request=refuse, worker_header={})
        asyncio.run(leases.extend([job._delivery], 1))
        if not job.cancelled:
            note("continued")

    return rrmq.connect(urls).topic(topic).start(handle)


async def start_async(urls: str, topic: str) -> rrmq.AsyncWorker:
    async def handle(job: rrmq.AsyncJob[Any]) -> list[int]:
        await work_async(*job.body["args"] or ["quick"])
        return [os.getpid()]

    return rrmq.connect_async(urls).topic(topic).start(handle, job_timeout=TIMEOUT_SECONDS)
