"""The application whose batch handlers run under the worker command. A job's body says what it does."""

import asyncio
import ctypes
import os
import time
from dataclasses import dataclass
from typing import Any

from kill_after_app import note

import rrmq


def work(bodies: list[str]) -> None:
    if "crash" in bodies:
        os._exit(9)
    if "freeze" in bodies:
        ctypes.PyDLL(None).sleep(120)
    if "hang" in bodies:
        note("hang")
        time.sleep(120)


def handle(jobs: list[Any]) -> None:
    for job in jobs:
        if job.body == "ack":
            job.ack()
    work([job.body for job in jobs])


def start(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start_batch(handle)


def start_timed(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start_batch(handle, job_timeout=1)


def start_by_key(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start_batch(handle, job_timeout=1, by_key=True)


async def start_async(urls: str, topic: str) -> rrmq.AsyncWorker:
    async def handle_async(jobs: list[Any]) -> None:
        await asyncio.to_thread(handle, jobs)

    return rrmq.connect_async(urls).topic(topic).start_batch(handle_async, job_timeout=1)


@dataclass
class Order:
    body: str


def start_tasks(urls: str, topic: str) -> list[rrmq.Worker]:
    @rrmq.connect(urls).topic(topic).batch_task(Order, name="work", timeout=1)
    def run(calls: list[rrmq.Call[Order]]) -> None:
        work([call.args.body for call in calls])

    return rrmq.start_tasks()
