"""The application whose subprocesses get the stop signal of their service."""

import asyncio
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

from kill_after_app import note, wait_for_file

import rrmq
from rrmq._platform.service_stop import SIGNAL_SECONDS

MIRRORS = 12

# Like ffmpeg, the program handles the signal and exits with an error.
SCRIPT = """
trap 'exit 255' TERM INT
echo $$ >> subprocess.started
for _ in $(seq 1200); do [ -e gate ] && exit 0; [ -e error-gate ] && exit 1; sleep .1; done
"""


def convert() -> None:
    subprocess.run(["sh", "-c", SCRIPT], check=True)


def compute() -> None:
    note("subprocess")
    wait_for_file("gate")


def use_pool(job: rrmq.Job[str]) -> None:
    with ProcessPoolExecutor(1) as pool:
        pool.submit(compute).result()


def reject(job: rrmq.Job[str]) -> None:
    try:
        convert()
    except subprocess.CalledProcessError as error:
        raise rrmq.Reject("The video is invalid.") from error


def fail_alone(job: rrmq.Job[str]) -> None:
    subprocess.run("true", check=True)
    time.sleep(2)
    note("subprocess")
    wait_for_file("error-gate")
    raise ValueError("The handler has failed.")


def try_mirrors(job: rrmq.Job[str]) -> None:
    for index in range(MIRRORS):
        with suppress(Exception):
            job.step(f"mirror-{index}", lambda: subprocess.run("false", check=True))


WORK: dict[str, Callable[[rrmq.Job[str]], object]] = {
    "run": lambda job: convert(),
    "step": lambda job: job.step("convert", convert),
    "pool": use_pool,
    "reject": reject,
    "alone": fail_alone,
    "mirrors": try_mirrors,
}


def handle(job: rrmq.Job[str]) -> None:
    note("handler")
    WORK[job.body](job)


async def convert_async() -> None:
    if await (await asyncio.create_subprocess_exec("sh", "-c", SCRIPT)).wait():
        raise RuntimeError("The conversion has failed.")


async def handle_async(job: rrmq.AsyncJob[str]) -> None:
    note("handler")
    await (job.step("convert", convert_async) if job.body == "step" else convert_async())


def handle_batch(jobs: list[rrmq.BatchJob[str]]) -> None:
    note("handler")
    try:
        convert()
    except subprocess.CalledProcessError as error:
        if jobs[0].body != "nack":
            raise
        for job in jobs:
            job.nack(error)


def note_failure(*_: Any) -> None:
    note("hook")


def start(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(handle, on_failed=note_failure)


def start_timed(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(handle, job_timeout=(MIRRORS - 1) * SIGNAL_SECONDS)


async def start_parallel(urls: str, topic: str) -> rrmq.AsyncWorker:
    async def handle(job: rrmq.AsyncJob[str]) -> None:
        fetch = partial(asyncio.to_thread, subprocess.run, "false", check=True)
        steps = (job.step(f"mirror-{index}", lambda: fetch()) for index in range(MIRRORS))
        await asyncio.gather(*steps, return_exceptions=True)

    return rrmq.connect_async(urls).topic(topic).start(handle)


async def start_async(urls: str, topic: str) -> rrmq.AsyncWorker:
    return rrmq.connect_async(urls).topic(topic).start(handle_async, on_failed=note_failure)


def start_batches(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start_batch(handle_batch, max_size=2)


def start_key_batches(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start_batch(handle_batch, max_size=2, by_key=True)
