"""Runs one workload with one library, and prints its rate as JSON.

- `publish` measures the jobs per CPU second of a producer that publishes one job per call.
- `trickle` measures the jobs per CPU second of a worker, while another process publishes ten jobs a second.
"""

import asyncio
import json
import multiprocessing
import os
import signal
import sys
import time
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path
from typing import Any

WORKLOAD, LIBRARY, URL, TOPIC = sys.argv[1:5]
BODIES = json.loads(Path(sys.argv[5]).read_text())
WARM_UP_JOBS = max(len(BODIES) // 10, 1)
TRICKLE_SECONDS = 0.1
PID = os.getpid()

# The producer of `trickle` reads the worker's count from shared memory.
processes = multiprocessing.get_context("fork")
handled = processes.Value("i", 0)
times = processes.Array("d", 2)


def count(_job: object) -> None:
    with handled.get_lock():
        handled.value += 1
        if handled.value == WARM_UP_JOBS:
            times[0] = time.process_time()
        if handled.value == len(BODIES):
            times[1] = time.process_time()
            if WORKLOAD != "publish":
                os.kill(PID, signal.SIGTERM)


async def count_async(job: object) -> None:
    count(job)


class RrmqThreads:
    def __init__(self) -> None:
        import rrmq

        self.topic = rrmq.connect(URL).topic(TOPIC)

    def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            self.topic.publish(body)

    def consume(self) -> None:
        self.topic.consume(count, concurrency=1)


class RrmqAsyncio:
    def __init__(self) -> None:
        import rrmq

        self.topic = rrmq.connect_async(URL).topic(TOPIC)

    async def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            await self.topic.publish(body)

    async def consume(self) -> None:
        await self.topic.consume(count_async, concurrency=1)


class RrmqTasks:
    def __init__(self) -> None:
        import rrmq

        self.task = rrmq.connect(URL).topic(TOPIC).task(count)

    def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            self.task.enqueue(body)

    def consume(self) -> None:
        import rrmq

        rrmq.run(*rrmq.start_tasks(concurrency=1))


class Celery:
    def __init__(self) -> None:
        import celery

        self.app = celery.Celery(broker=URL)
        # Like the other workers, Celery acks a job after its handler and keeps no result.
        self.app.conf.update(
            task_default_queue=TOPIC,
            task_acks_late=True,
            task_ignore_result=True,
            worker_prefetch_multiplier=64,
            worker_redirect_stdouts=False,
        )
        self.task = self.app.task(name="count")(count)

    def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            self.task.delay(body)

    def consume(self) -> None:
        self.app.Worker(
            pool="solo",
            concurrency=1,
            quiet=True,
            without_mingle=True,
            without_gossip=True,
            without_heartbeat=True,
        ).start()


LIBRARIES: dict[str, Any] = {
    "rrmq-threads": RrmqThreads,
    "rrmq-asyncio": RrmqAsyncio,
    "rrmq-tasks": RrmqTasks,
    "celery": Celery,
}


def finish(coroutine: Any) -> None:
    """Runs the result of a call if the library is asynchronous."""
    if coroutine:
        asyncio.run(coroutine)


def count_each() -> Iterator[object]:
    for body in BODIES:
        yield body
        count(body)


def trickle() -> Iterator[object]:
    for body in BODIES:
        yield body
        time.sleep(TRICKLE_SECONDS)
        # No backlog may form while the worker is starting.
        while not handled.value and os.getppid() == PID:
            time.sleep(TRICKLE_SECONDS)


if __name__ == "__main__":
    if WORKLOAD == "trickle":
        processes.Process(target=lambda: finish(LIBRARIES[LIBRARY]().publish(trickle())), daemon=True).start()
    library = LIBRARIES[LIBRARY]()
    finish(library.publish(count_each()) if WORKLOAD == "publish" else library.consume())
    if not times[1]:
        sys.exit(f"Only {handled.value} of {len(BODIES)} jobs were counted.")
    rate = (len(BODIES) - WARM_UP_JOBS) / (times[1] - times[0])
    print(json.dumps({"rate": rate, "version": version(LIBRARY.partition("-")[0])}))
