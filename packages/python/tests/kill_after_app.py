"""The application that the tests of `--kill-after` run. Side effects wait for the file `gate`."""

import asyncio
import ctypes
import os
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import rrmq
from rrmq._consuming.settler import Settler

TIMEOUT_SECONDS = 0.5
# The loop also ends if a failed test leaves it behind.
SCRIPT = "echo $$ >> shell.started; for _ in $(seq 1200); do [ -e gate ] && break; sleep .1; done; >effect"


def note(name: str) -> int:
    """Records the start of a job, and returns the number of its starts."""
    with Path(f"{name}.started").open("a+") as file:
        print(os.getpid(), file=file)
        file.seek(0)
        return len(file.readlines())


def wait_for_file(name: str) -> None:
    while not Path(name).exists():
        time.sleep(0.02)


def convert() -> None:
    subprocess.run(SCRIPT, shell=True)
    Path("effect").touch()


def convert_in_many_ways() -> None:
    subprocess.Popen(SCRIPT, shell=True, preexec_fn=os.setpgrp)
    # The inner shell is a grandchild in the first case, and an orphan in the second.
    subprocess.Popen(["sh", "-c", 'sh -c "$0"; >effect', SCRIPT], start_new_session=True)
    subprocess.Popen(["sh", "-c", '(sh -c "$0" &); sleep 120', SCRIPT], start_new_session=True)
    convert()


def freeze() -> None:
    """Holds the GIL without taking the CPU from the other scenarios."""
    ctypes.PyDLL(None).sleep(120)


def clean_up(job: rrmq.Job[str]) -> None:
    while not job.cancelled:
        time.sleep(0.02)
    note("interrupted")
    wait_for_file("gate")
    note("cleaned")


def ignore_unwinding(job: rrmq.Job[str]) -> None:
    with suppress(BaseException):
        job.sleep("nap", 600)
    note("unwound")
    convert()


WORK: dict[str, Callable[[rrmq.Job[str]], object]] = {
    "convert": lambda job: convert(),
    "many": lambda job: convert_in_many_ways(),
    "step": lambda job: job.step("convert", convert),
    "freeze": lambda job: freeze(),
    "tidy": clean_up,
    "nap": ignore_unwinding,
}


def handle(job: rrmq.Job[str]) -> int:
    starts = note(job.body)
    if job.body == "neighbor" and starts == 1:
        wait_for_file("gate")
    elif job.body in WORK:
        WORK[job.body](job)
    return os.getpid()


async def handle_async(job: rrmq.AsyncJob[str]) -> int:
    starts = note(job.body)
    if job.body == "convert":
        convert()
    elif job.body == "obey" or (job.body == "neighbor" and starts == 1):
        await asyncio.sleep(120)
    return os.getpid()


def start(urls: str, topic: str, **options: Any) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(handle, **{"concurrency": 2, **options})


async def start_async(urls: str, topic: str) -> rrmq.AsyncWorker:
    return rrmq.connect_async(urls).topic(topic).start(handle_async, concurrency=2)


def start_prefetching(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, concurrency=1, prefetch=5)


def start_single(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, concurrency=1, prefetch=0)


def start_napping(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, idle=600)


def start_timed(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, concurrency=1, job_timeout=TIMEOUT_SECONDS)


def start_patient(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, job_timeout=5)


def start_evicting(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, topic, max_waiting=1)


def start_tasks(urls: str, topic: str, **options: Any) -> list[rrmq.Worker]:
    jobs = rrmq.connect(urls).topic(topic)

    @jobs.task(name="slow", timeout=TIMEOUT_SECONDS)
    def slow(name: str) -> None:
        note(name)
        {"convert": convert, "freeze": freeze}[name]()

    jobs.task(name="slow-once", timeout=TIMEOUT_SECONDS, retry_on=())(slow.func)
    jobs.task(name="untimed-once", retry_on=())(slow.func)

    @jobs.task(name="neighbor")
    def neighbor() -> None:
        note("neighbor")
        wait_for_file("gate")

    return rrmq.start_tasks(concurrency=2, **options)


def start_two_queues(urls: str, topic: str) -> list[rrmq.Worker]:
    other = rrmq.connect(urls).topic(f"{topic}-other")

    @other.task(name="wait")
    def wait() -> None:
        wait.job.sleep("nap", 600)

    @other.task(name="sleep")
    async def sleep() -> None:
        note("sleep")
        await asyncio.sleep(120)

    return start_tasks(urls, topic, idle=600)


def start_timed_tasks(urls: str, topic: str) -> list[rrmq.Worker]:
    return start_tasks(urls, topic, job_timeout=TIMEOUT_SECONDS)


def start_unheard(urls: str, topic: str) -> list[rrmq.Worker]:
    """Starts a worker whose settlements never reach the cluster."""

    async def send_forever(*_: object) -> None:
        await asyncio.Future()

    patched: Any = Settler
    patched._send = send_forever
    return start_tasks(urls, topic)
