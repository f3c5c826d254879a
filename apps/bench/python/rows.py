"""The worker and the producer of the benchmark that inserts rows. `src/compare/python-rows.ts` runs them."""

import json
import sys
from dataclasses import dataclass
from functools import cache
from typing import Any

import psycopg

SETTINGS = json.loads(sys.argv[1])
SENSORS = [f"sensor-{number % 100}" for number in range(SETTINGS["rows"])]
VALUES = range(SETTINGS["rows"])

INSERT_ONE = "INSERT INTO readings VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"
INSERT_MANY = """INSERT INTO readings
    SELECT * FROM unnest(%s::text[], %s::text[], %s::integer[]) ON CONFLICT DO NOTHING"""


@dataclass
class Reading:
    sensor: str
    value: int


@cache
def connect() -> psycopg.Connection[Any]:
    """Returns the connection of this process."""
    return psycopg.connect(SETTINGS["database"], autocommit=True)


def insert_many(rows: list[tuple[str, str, int]]) -> None:
    connect().execute(INSERT_MANY, [list(column) for column in zip(*rows, strict=True)])


def run_handler(is_worker: bool) -> None:
    import rrmq

    topic = rrmq.connect(SETTINGS["url"]).topic(SETTINGS["topic"])

    def insert(jobs: list[rrmq.BatchJob[Any]]) -> None:
        insert_many([(job.id, job.body["sensor"], job.body["value"]) for job in jobs])

    if is_worker:
        topic.consume_batch(insert, max_size=SETTINGS["size"], max_wait=1)
    else:
        topic.publish_many({"sensor": SENSORS[value], "value": value} for value in VALUES)


def run_task(is_worker: bool) -> None:
    import rrmq

    topic = rrmq.connect(SETTINGS["url"]).topic(SETTINGS["topic"])

    @topic.batch_task(Reading, name="insert", max_size=SETTINGS["size"], max_wait=1)
    def insert(calls: list[rrmq.Call[Reading]]) -> None:
        insert_many([(call.job.id, call.args.sensor, call.args.value) for call in calls])

    if is_worker:
        rrmq.run(*rrmq.start_tasks())
    else:
        insert.enqueue_many(SENSORS, VALUES)


def run_celery(is_worker: bool) -> None:
    import celery

    app = celery.Celery(broker=SETTINGS["url"].replace("http://", "redis://"))
    # Like the other workers, Celery acks a job after its handler. Short tasks need a large prefetch.
    app.conf.update(task_acks_late=True, worker_prefetch_multiplier=64, worker_redirect_stdouts=False)

    def insert(task: Any, sensor: str, value: int) -> None:
        connect().execute(INSERT_ONE, (task.request.id, sensor, value))

    task = app.task(name="insert", bind=True, ignore_result=True)(insert)
    if is_worker:
        # The default pool has one process for each core.
        app.Worker(quiet=True, without_mingle=True, without_gossip=True, without_heartbeat=True).start()
    else:
        for value in VALUES:
            task.delay(SENSORS[value], value)


if __name__ == "__main__":
    run = {"handler": run_handler, "task": run_task, "celery": run_celery}[SETTINGS["system"]]
    run(SETTINGS["role"] == "worker")
