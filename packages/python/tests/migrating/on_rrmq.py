"""The RRMQ side of each row. The worker command imports this module too."""

import os
import threading
import time
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import run_handler

from .stage import ZONE, Scenarios, Stage, compare_gaps, crash_once, meet, note, send_mail_slowly, take_turn

SCENARIOS = Scenarios()
row = SCENARIOS.row


class RrmqSide(Stage):
    def __init__(self, folder: Path, cluster: Cluster, settings: Mapping[str, Any]) -> None:
        super().__init__(folder)
        self.cluster, self.client, self._settings = cluster, rrmq.connect(cluster.urls), settings

    def open(self, name: str, **settings: Any) -> rrmq.Topic:
        """Returns a topic with the settings of the guide."""
        self.client.topics.ensure(f"celery-{name}", **{**self._settings, **settings})
        return self.client.topic(f"celery-{name}")

    def work(self, flags: str, function: Callable[[str, str], object] | None = None) -> rrmq.Topic:
        """Starts the worker command on a topic of its own. A short lease reveals a crash sooner."""
        tasks = self.open("".join(filter(str.isalnum, flags)), lease=3)
        target = f"{__name__}:{(function or start).__name__}"
        self.run(f"rrmq {target} {','.join(self.cluster.urls)} {tasks.name} {flags}")
        return tasks

    def list_runs(self, schedule: rrmq.Schedule) -> list[datetime]:
        """Returns the next ten run times, of which the SDK shows only the first."""
        fields = {"topic": schedule.topic, "cron": schedule.cron, "timeZone": schedule.time_zone}
        times = self.cluster.api("PUT", f"schedules/{schedule.name}?dryRun=true", **fields)["next"]
        return [datetime.fromisoformat(each.replace("Z", "+00:00")) for each in times]

    def close(self) -> None:
        super().close()
        self.client.close()


def start(urls: str, topic: str) -> rrmq.Worker:
    note("processes", os.getpid())
    handlers: dict[str, Callable[[rrmq.Job], object]] = {
        "crash": lambda job: crash_once(job.body),
        "mail": lambda job: send_mail_slowly(job.body),
        "meet": lambda job: meet(2),
        "pid": lambda job: os.getpid(),
    }
    return rrmq.connect(urls).topic(topic).start(handlers, on_dead=clean_up if "timeout" in topic else None)


def start_limited(urls: str, topic: str) -> rrmq.Worker:
    return rrmq.connect(urls).topic(topic).start(lambda job: send_mail_slowly(job.body), job_timeout=2)


def clean_up(dead: rrmq.DeadJob) -> None:
    if dead.body == "soft-limit":
        note(dead.body, "cleaned up")


def get(tasks: rrmq.Topic, receipt: rrmq.Receipt) -> Any:
    """Returns a job's result, or "failed"."""
    try:
        return tasks.wait_for(receipt.id, timeout=TIMEOUT)
    except rrmq.JobFailed:
        return "failed"


def add(job: rrmq.Job) -> object:
    return sum(job.body)


def record(tasks: rrmq.Topic, select: Callable[[rrmq.Job], object] = lambda job: job.body) -> list[Any]:
    """Starts a worker, and returns the list to which it adds a value for each job."""
    seen: list[Any] = []
    tasks.start({"record": lambda job: seen.append(select(job))})
    return seen


def fail(tasks: rrmq.Topic, **options: Any) -> list[float]:
    """Starts a worker whose handler raises, and returns the list of its start times."""
    times: list[float] = []

    def handle(job: rrmq.Job) -> None:
        times.append(time.time())
        raise ValueError("broken")

    tasks.start({"fail": handle}, **options)
    return times


@row("Run a task")
def run(side: RrmqSide) -> object:
    tasks, seen = side.open("run"), list[str]()
    tasks.start({"record": lambda job: seen.append(job.body)})
    tasks.publish("hello", name="record")
    return until(lambda: seen)


@row("Wait for a result")
def wait(side: RrmqSide) -> object:
    tasks = side.open("wait")
    tasks.start({"add": add})
    return tasks.wait_for(tasks.publish([2, 3], name="add").id, timeout=TIMEOUT)


@row("Use another queue")
def route(side: RrmqSide) -> object:
    tasks, unused = side.open("route"), side.open("unused").name
    seen = record(tasks)
    side.client.topic(unused).publish("elsewhere", name="record")
    get(tasks, tasks.publish("default", name="record"))
    return seen, side.cluster.stats(unused)["ready"] == 0


@row("Delay a task")
def delay(side: RrmqSide) -> object:
    tasks = side.open("delay")
    tasks.start({"now": lambda job: time.time()})
    begin, eta = time.time(), datetime.now(timezone.utc) + timedelta(seconds=1)
    receipts = [tasks.publish(name="now", delay=1), tasks.publish(name="now", deliver_at=eta)]
    return [compare_gaps([begin, get(tasks, each)], 1) for each in receipts]


@row("Skip a task that is late")
def expire(side: RrmqSide) -> object:
    tasks = side.open("expire")
    receipts = [tasks.publish(each, name="record", ttl=each) for each in (0.5, 600)]
    # A ttl below the delay is refused, so a late worker stands in for Celery's countdown.
    time.sleep(1)
    seen = record(tasks)
    get(tasks, receipts[1])
    assert side.cluster.stats(tasks.name)["dead"] == 0
    return seen


@row("Cancel a waiting task")
def cancel(side: RrmqSide) -> object:
    tasks = side.open("cancel")
    receipts = [tasks.publish(each, name="record") for each in ("cancelled", "kept")]
    tasks.cancel(receipts[0].id)
    seen = record(tasks)
    get(tasks, receipts[1])
    return seen


@row("Cancel a running task")
def terminate(side: RrmqSide) -> object:
    tasks = side.work("--kill-after 1")
    receipt = tasks.publish("terminate", name="mail")
    side.read("terminate", 1)
    tasks.cancel(receipt.id)
    return side.read_after_exit("terminate")


@row("Prioritize a task")
def prioritize(side: RrmqSide) -> object:
    tasks = side.open("priority")
    for n in (9, 3, None, 6):
        tasks.publish(n, name="record", priority=9 if n is None else 9 - n)
    seen = record(tasks)
    return until(lambda: len(seen) == 4 and seen)


@row("Attach metadata")
def attach(side: RrmqSide) -> object:
    tasks = side.open("attach")
    tasks.start({"tenant": lambda job: job.attributes["tenant"]})
    return get(tasks, tasks.publish(name="tenant", attributes={"tenant": "acme"}))


@row("Use your own ID")
def identify(side: RrmqSide) -> object:
    tasks = side.open("id")
    seen = record(tasks, lambda job: job.attributes["id"])
    for _ in range(2):
        get(tasks, tasks.publish(name="record", attributes={"id": "order-7"}))
    return seen


@row("Report progress")
def progress(side: RrmqSide) -> object:
    tasks, reported = side.open("progress"), threading.Event()

    def report(job: rrmq.Job) -> None:
        job.progress({"percent": 50})
        reported.wait(TIMEOUT)

    tasks.start({"report": report})
    id = tasks.publish(name="report").id
    value = until(lambda: side.cluster.message(tasks.name, id).get("progress"))
    reported.set()
    return value


@row("Run a task in a unit test")
def run_eagerly(side: RrmqSide) -> object:
    return run_handler(add, [2, 3]).result


@row("Fail without a retry")
def give_up(side: RrmqSide) -> object:
    tasks = side.open("fail")
    times = fail(tasks)
    return get(tasks, tasks.publish(name="fail")), len(times)


@row("Retry every exception")
def retry(side: RrmqSide) -> object:
    tasks = side.open("retry")
    times = fail(tasks)
    receipt = tasks.publish(name="fail", max_failures=2 + 1, backoff_initial=1, backoff_max=1)
    return get(tasks, receipt), compare_gaps(times, 1, 1)


@row("Retry with exponential backoff")
def back_off(side: RrmqSide) -> object:
    tasks = side.open("backoff")
    times = fail(tasks)
    receipt = tasks.publish(name="fail", max_failures=2 + 1, backoff_initial=1, backoff_max=600)
    return get(tasks, receipt), compare_gaps(times, 1, 2)


@row("Retry only on request")
def retry_on_request(side: RrmqSide) -> object:
    tasks, seen = side.open("request"), list[str]()

    def call_service(job: rrmq.Job) -> None:
        seen.append(job.body)
        raise rrmq.RetryLater(0.1) if job.body == "busy" else rrmq.Reject("broken")

    tasks.start({"call": call_service})
    receipts = {each: tasks.publish(each, name="call", max_failures=2 + 1) for each in ("busy", "invalid")}
    return [(get(tasks, receipt), seen.count(body)) for body, receipt in receipts.items()]


@row("Fail after a crash")
def fail_after_crash(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --hard-timeout 2")
    return get(tasks, tasks.publish("crash", name="crash")), side.read("crash")


@row("Run again after a crash")
def recover(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --hard-timeout 2")
    return get(tasks, tasks.publish("recovery", name="crash", max_crashes=5)), side.read("recovery")


@row("Stop a slow task")
def stop(side: RrmqSide) -> object:
    tasks = side.work("", start_limited)
    return get(tasks, tasks.publish("limit", name="mail")), side.read_after_exit("limit")


@row("Stop a slow task and clean up")
def stop_softly(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --hard-timeout 2")
    # The function `start` passes `on_dead`, which runs at least once.
    return get(tasks, tasks.publish("soft-limit", name="mail")), side.read("soft-limit", 2)[:2]


@row("Limit the rate")
def limit_rate(side: RrmqSide) -> object:
    tasks = side.open("rate", rate=rrmq.Rate(2, period=1))
    record(tasks)
    begin = time.time()
    for receipt in tasks.publish_many([None] * 4, name="record"):
        get(tasks, receipt)
    return compare_gaps([begin, time.time()], 1)


@row("Run several processes")
def run_processes(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1")
    return len({get(tasks, each) for each in tasks.publish_many([None] * 2, name="meet")})


def start_both(urls: str, topic: str) -> list[rrmq.Worker]:
    client = rrmq.connect(urls)
    return [client.topic(name).start(lambda job: take_turn()) for name in (topic, "celery-right")]


@row("Share threads among queues")
def share_threads(side: RrmqSide) -> object:
    right = side.open("right")
    for tasks in (right, side.work("--max-concurrency 1", start_both)):
        tasks.publish(name="turn")
    return side.read("turns", 4)


@row("Replace used processes")
def replace_processes(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1")
    return len({get(tasks, tasks.publish(name="pid")) for _ in range(3)})


@row("Initialize each process")
def initialize(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1")
    return get(tasks, tasks.publish(name="pid")) in side.read("processes")


@row("Run code around each task")
def wrap(side: RrmqSide) -> object:
    tasks, seen = side.open("wrap"), list[str]()

    def around(job: rrmq.Job, call_next: Callable[[], object]) -> object:
        seen.append("before")
        try:
            return call_next()
        finally:
            seen.append("after")

    tasks.start({"wrapped": lambda job: seen.append("task")}, middleware=[around])
    get(tasks, tasks.publish(name="wrapped"))
    return seen


@row("React to failures")
def react(side: RrmqSide) -> object:
    tasks, last_attempts, dead = side.open("react"), list[bool](), list[rrmq.DeadJob]()
    fail(tasks, on_failed=lambda job, error: last_attempts.append(job.is_last_attempt), on_dead=dead.append)
    tasks.publish(name="fail", max_failures=2)
    until(lambda: dead and len(last_attempts) == 2)
    return {"retried": last_attempts.count(False), "final": len(dead)}


@row("Start a task after another")
def follow_up(side: RrmqSide) -> object:
    tasks, seen = side.open("link"), list[str]()

    def first(job: rrmq.Job) -> None:
        job.publish(tasks, f"after a {job.body}", name="record")
        if job.body == "failure":
            raise ValueError("broken")

    tasks.start({"first": first, "record": lambda job: seen.append(job.body)})
    for outcome in ("failure", "success"):
        get(tasks, tasks.publish(outcome, name="first"))
    return until(lambda: seen)


@row("Run tasks in sequence")
def run_in_sequence(side: RrmqSide) -> object:
    tasks = side.open("chain")

    def chain(job: rrmq.Job) -> object:
        first = job.call("first", tasks, rrmq.Message([2, 3], name="add"))
        return job.call("second", tasks, rrmq.Message([first, 10], name="add"))

    tasks.start({"add": add, "chain": chain})
    return get(tasks, tasks.publish(name="chain"))


@row("Run tasks in parallel")
def run_in_parallel(side: RrmqSide) -> object:
    tasks = side.open("group")
    tasks.start({"add": add})
    return [get(tasks, each) for each in tasks.publish_many([[x, 1] for x in range(3)], name="add")]


@row("Combine parallel results")
def combine(side: RrmqSide) -> object:
    tasks = side.open("chord")

    def chord(job: rrmq.Job) -> object:
        return sum(job.call_many("parts", tasks, [rrmq.Message([x, 1], name="add") for x in range(3)]))

    tasks.start({"add": add, "chord": chord})
    return get(tasks, tasks.publish(name="chord"))


@row("Handle a failed parallel task")
def combine_with_failure(side: RrmqSide) -> object:
    tasks, parts = side.open("failed-chord"), [rrmq.Message([1, x], name="add") for x in (1, None)]

    def chord(job: rrmq.Job) -> object:
        first, second = job.call_many("outcomes", tasks, parts, return_exceptions=True)
        if first != 2 or not isinstance(second, rrmq.JobFailed):
            return "wrong outcomes"
        return sum(job.call_many("parts", tasks, parts))

    tasks.start({"add": add, "chord": chord})
    return get(tasks, tasks.publish(name="chord"))


@row("Repeat at an interval")
def repeat(side: RrmqSide) -> object:
    tasks = side.open("tick")
    seen = record(tasks)
    side.client.schedules.put("celery-tick", tasks, rrmq.Message(name="record"), every=1)
    until(lambda: len(seen) >= 2)
    side.client.schedules.delete("celery-tick")
    return len(seen[:2])


@row("Repeat at a local time")
def repeat_locally(side: RrmqSide) -> object:
    schedule = side.client.schedules.put(
        "celery-daily", side.open("cron"), cron="0 7 * * MON-FRI", time_zone=ZONE, dry_run=True
    )
    return {f"{each:%a %H:%M}" for each in side.list_runs(schedule)}


@row("Repeat on a month's first Saturday")
def repeat_monthly(side: RrmqSide) -> object:
    schedule = side.client.schedules.put(
        "celery-monthly", side.open("cron"), cron="0 7 * * SAT", time_zone=ZONE, dry_run=True
    )
    return [each for each in side.list_runs(schedule) if each.astimezone(ZoneInfo(ZONE)).day <= 7][:2]
