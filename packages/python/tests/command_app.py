"""The application that the tests of the worker command run. Each job notes its start in a file."""

import asyncio
import ctypes
import fcntl
import multiprocessing
import os
import subprocess
import time
from importlib import import_module
from pathlib import Path

import rrmq


def note(job: rrmq.Job | rrmq.AsyncJob) -> None:
    with Path(f"{job.body}.started").open("a") as file:
        print(os.getpid(), file=file)


def is_first_run(job: rrmq.Job | rrmq.AsyncJob) -> bool:
    return len(Path(f"{job.body}.started").read_text().split()) == 1


def start_subprocesses() -> None:
    """Starts processes that keep the command's stderr open, and one that has left on purpose."""
    subprocess.Popen(["sh", "-c", "trap '' TERM; sleep 600"])
    subprocess.Popen(["sleep", "600"], preexec_fn=os.setpgrp)
    multiprocessing.get_context("fork").Process(target=time.sleep, args=[600], daemon=True).start()
    detached = subprocess.Popen(["sleep", "60"], start_new_session=True, stderr=subprocess.DEVNULL)
    Path("detached.started").write_text(str(detached.pid))


def handle(job: rrmq.Job[str]) -> object:
    note(job)
    if job.body == "spin":
        # This call holds the GIL without taking the CPU from the other scenarios.
        ctypes.PyDLL(None).sleep(600)
    elif job.body == "hang" or (job.body == "innocent" and is_first_run(job)):
        time.sleep(600)
    elif job.body == "crash" and is_first_run(job):
        os._exit(3)
    elif job.body == "step":
        return job.step("step", os.getpid)
    elif job.body == "parent":
        start_subprocesses()
    elif job.body == "wait":
        job.sleep("outer", 2.2)
        job.step("step", job.sleep, "inner", 2.2)
    while job.body.startswith(("gated", "parent")) and not Path("gate").exists():
        time.sleep(0.01)
    if job.body == "gated-step":
        job.step("after the gate", os.getpid)
    return os.getpid()


async def handle_async(job: rrmq.AsyncJob[str]) -> object:
    note(job)
    if job.body == "spin":
        time.sleep(600)
    elif is_first_run(job):
        await asyncio.sleep(600)
    return os.getpid()


def start(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(handle, concurrency=2)


def start_impatient(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(handle, concurrency=2, shutdown_timeout=0)


def start_exclusive(urls: str, topic: str) -> rrmq.Worker:
    """Fails while another process runs, like a function that opens a port for metrics."""
    fcntl.flock(os.open("lock", os.O_CREAT), fcntl.LOCK_EX | fcntl.LOCK_NB)
    return start(urls, topic)


async def start_async(urls: str, topic: str) -> list[rrmq.AsyncWorker]:
    return [rrmq.connect_async(urls).topic(topic).start(handle_async, concurrency=2)]


def start_with_hooks(urls: str, topic: str) -> rrmq.Worker:
    def on_dead(dead: rrmq.DeadJob) -> None:
        Path("dead").write_text(dead.reason)

    def on_completed(job: rrmq.Job[str], result: object) -> None:
        time.sleep(600)

    return rrmq.connect(urls).topic(topic).start(handle, on_completed=on_completed, on_dead=on_dead)


def start_and_hang(urls: str, topic: str) -> None:
    """Never returns, like a setup that waits for an unreachable cluster after it has started one worker."""
    start(urls, topic)
    time.sleep(600)


def start_missing(urls: str, topic: str) -> rrmq.Worker:
    return start(urls, "missing")


def forget_to_return(urls: str, topic: str) -> None:
    start(urls, topic)


def start_patched(urls: str, topic: str) -> rrmq.Worker:
    import_module("gevent.monkey").patch_all(ssl=False)
    return start(urls, topic)
