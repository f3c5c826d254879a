"""Runs one workload with one library, and prints its rate as JSON.

- `publish` measures the jobs per CPU second of a producer that publishes one job per call.
- `trickle` measures the jobs per CPU second of a worker, while another process publishes ten jobs a second.
- `drain` measures the jobs per CPU second of a worker that empties a backlog.
"""

import asyncio
import json
import multiprocessing
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from importlib.metadata import version
from pathlib import Path
from typing import Any

# The worker command imports this module, so the settings cannot be arguments.
WORKLOAD, LIBRARY, URL, TOPIC, BODIES_FILE = json.loads(os.environ["BENCH_SETTINGS"])
BODIES = json.loads(Path(BODIES_FILE).read_text())
WARM_UP_JOBS = max(len(BODIES) // 10, 1)
TRICKLE_SECONDS = 0.1
PID = os.getpid()
IS_SUPERVISED = __name__ != "__main__"

# The producer of `trickle` reads the worker's count from shared memory.
processes = multiprocessing.get_context("fork")
handled = processes.Value("i", 0)
times: list[float] = []
# This module is the URLconf of the Django project, whose worker imports it to find the task.
urlpatterns: list[object] = []


def read_cpu_seconds() -> float:
    """Returns the CPU time of this process and, under the worker command, of its supervisor."""
    if not IS_SUPERVISED:
        return time.process_time()
    threads = Path(f"/proc/{os.getppid()}/task").glob("*/schedstat")
    return time.process_time() + sum(int(each.read_text().split()[0]) for each in threads) / 1e9


def count(_job: object) -> None:
    with handled.get_lock():
        handled.value += 1
        number = handled.value
    if number in (WARM_UP_JOBS, len(BODIES)):
        times.append(read_cpu_seconds())
    if number == len(BODIES):
        rate = (len(BODIES) - WARM_UP_JOBS) / (times[1] - times[0])
        title = LIBRARY if LIBRARY.startswith("rrmq") else f"{LIBRARY} {version(LIBRARY)}"
        print(json.dumps({"rate": rate, "title": title}), flush=True)
        if WORKLOAD != "publish":
            os.kill(os.getppid() if IS_SUPERVISED else PID, signal.SIGTERM)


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
    def __init__(self, function: Callable[[object], object] = count) -> None:
        import rrmq

        self.task = rrmq.connect(URL).topic(TOPIC).task(name="count")(function)

    def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            self.task.enqueue(body)

    def consume(self) -> None:
        import rrmq

        rrmq.run(*rrmq.start_tasks(concurrency=1))


class RrmqCommand(RrmqTasks):
    def consume(self) -> None:
        os.chdir(Path(__file__).parent)
        os.execv(sys.executable, [sys.executable, "-m", "rrmq", "workloads"])


class RrmqDjango:
    def __init__(self, function: Callable[[object], object] = count) -> None:
        os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
        import django
        from django.tasks import task

        if not IS_SUPERVISED:
            django.setup()
        # The worker imports this module under its own name.
        function.__module__ = "workloads"
        self.task = task(queue_name=TOPIC)(function)

    def publish(self, bodies: Iterator[object]) -> None:
        from django.db import transaction

        with transaction.atomic():
            for body in bodies:
                self.task.enqueue(body)

    def consume(self) -> None:
        os.chdir(Path(__file__).parent)
        os.execv(sys.executable, [sys.executable, "-m", "django", "rrmq_worker"])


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


class Dramatiq:
    def __init__(self) -> None:
        # The worker prefetches as many jobs as Celery's.
        os.environ["dramatiq_queue_prefetch"] = "64"  # noqa: SIM112
        import dramatiq
        from dramatiq.brokers.redis import RedisBroker

        self.broker = RedisBroker(url=URL)
        self.actor = dramatiq.actor(count, broker=self.broker, queue_name=TOPIC)

    def publish(self, bodies: Iterator[object]) -> None:
        for body in bodies:
            self.actor.send(body)

    def consume(self) -> None:
        import dramatiq

        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        worker = dramatiq.Worker(self.broker, worker_threads=1)
        worker.start()
        signal.sigwait([signal.SIGTERM])
        worker.stop()


LIBRARIES: dict[str, Any] = {
    "rrmq-threads": RrmqThreads,
    "rrmq-asyncio": RrmqAsyncio,
    "rrmq-tasks": RrmqTasks,
    "rrmq-command": RrmqCommand,
    "rrmq-async-tasks": partial(RrmqCommand, count_async),
    "rrmq-django": RrmqDjango,
    "rrmq-async-django": partial(RrmqDjango, count_async),
    "celery": Celery,
    "dramatiq": Dramatiq,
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


def publish_backlog() -> None:
    library = LIBRARIES[LIBRARY]()
    if isinstance(library, RrmqTasks):
        library.task.enqueue_many(BODIES)
    elif isinstance(library, RrmqThreads | RrmqAsyncio):
        RrmqThreads().topic.publish_many(BODIES)
    else:
        library.publish(iter(BODIES))


if IS_SUPERVISED:
    LIBRARIES[LIBRARY]()
else:
    if WORKLOAD == "trickle":
        processes.Process(target=lambda: finish(LIBRARIES[LIBRARY]().publish(trickle())), daemon=True).start()
    elif WORKLOAD == "drain":
        producer = processes.Process(target=publish_backlog)
        producer.start()
        producer.join()
        if producer.exitcode:
            sys.exit("The producer failed.")
    library = LIBRARIES[LIBRARY]()
    finish(library.publish(count_each()) if WORKLOAD == "publish" else library.consume())
    if len(times) < 2:
        sys.exit(f"Only {handled.value} of {len(BODIES)} jobs were counted.")
