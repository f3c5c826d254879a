"""Publishes small jobs in one of several ways, and prints what that cost in milliseconds."""

import json
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import rrmq

URL, TOPIC, METHOD, SIZE = sys.argv[1:5]
QUESTIONS = 12
POLL_SECONDS = 0.02


def answer(cell: dict[str, Any]) -> None:
    """Is never called, because no worker receives the jobs."""


def declare_django_task() -> Any:
    import django
    from django.conf import settings

    backend = {"BACKEND": "rrmq.django.tasks.Backend", "QUEUES": [TOPIC]}
    settings.configure(
        INSTALLED_APPS=["rrmq.django"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        RRMQ={"URLS": [URL]},
        TASKS={"default": backend},
    )
    django.setup()
    from django.tasks import task

    return task(queue_name=TOPIC)(answer)


def measure(work: Callable[[], object]) -> float:
    started = time.process_time()
    work()
    return time.process_time() - started


def enqueue_in_transaction(cells: list[Any]) -> float:
    task = declare_django_task()
    from django.db import transaction

    from rrmq.django import get_client

    def enqueue_all() -> None:
        with transaction.atomic():
            for cell in cells:
                task.enqueue(cell)

    # Like the baseline, this client has its connection before the measurement.
    get_client().topic(TOPIC).count()
    return measure(enqueue_all)


def call_many(client: rrmq.Client, target: Any, cells: list[Any]) -> float:
    """Measures a worker from the publish of a parent until its last child is published."""
    parents = client.topic(f"{TOPIC}-parents")
    client.topics.ensure(parents)
    with parents.start(lambda job: job.call_many("cells", target, cells) if job.body else job.step("a", int)):
        # The first job loads the code for steps, and opens the connections.
        parents.publish(False)
        while parents.count("all"):
            time.sleep(POLL_SECONDS)
        # This thread only polls, so its time does not count.
        started = time.process_time() - time.thread_time()
        parents.publish(True)
        while client.topic(TOPIC).count() < len(cells):
            time.sleep(POLL_SECONDS)
        return time.process_time() - time.thread_time() - started


if __name__ == "__main__":
    cells = [
        {"index": index, "document": f"document-{index // QUESTIONS}", "question": index % QUESTIONS}
        for index in range(int(SIZE))
    ]
    started_at = time.perf_counter()
    with rrmq.connect(URL) as client:
        topic = client.topic(TOPIC)
        topic.count()
        methods: dict[str, Callable[[], float]] = {
            "enqueue-many": lambda: measure(partial(topic.task(answer).enqueue_many, cells)),
            "call-tasks": lambda: call_many(client, topic.task(answer), cells),
            "call-django-tasks": lambda: call_many(client, declare_django_task(), cells),
            "call-topic": lambda: call_many(client, topic, cells),
            "django-commit": lambda: enqueue_in_transaction(cells),
        }
        cpu_seconds = methods[METHOD]()
    print(json.dumps({"time": (time.perf_counter() - started_at) * 1000, "client CPU": cpu_seconds * 1000}))
