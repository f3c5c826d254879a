"""The RRMQ side of each row. The worker command imports this module too."""

import os
import subprocess
import threading
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq
from rrmq._tasks.calls import TOPIC_DEFAULTS
from rrmq._tasks.task import declared
from rrmq.testing import eager

from .stage import ZONE, Scenarios, Stage, compare_gaps, crash_once, meet, note, send_mail_slowly, take_turn

SCENARIOS = Scenarios()
row = SCENARIOS.row


class RrmqSide(Stage):
    def __init__(self, folder: Path, cluster: Cluster) -> None:
        super().__init__(folder)
        self.cluster, self.client = cluster, rrmq.connect(cluster.urls)

    def open(self, name: str) -> rrmq.Topic:
        """Returns a topic, which its first call or worker creates."""
        return self.client.topic(f"celery-{name}")

    def work(
        self, flags: str, function: Callable[[str, str], object] | None = None, lease: int = TIMEOUT
    ) -> rrmq.Topic:
        """Starts the worker command on a topic of its own. A short lease reveals a crash sooner."""
        tasks = self.open("".join(filter(str.isalnum, flags)))
        settings: dict[str, Any] = {**TOPIC_DEFAULTS, "lease": lease}
        self.client.topics.ensure(tasks.name, **settings)
        target = f"{__name__}:{(function or start).__name__}"
        self.run(f"rrmq {target} {','.join(self.cluster.urls)} {tasks.name} {flags}")
        return tasks

    def list_runs(self, tasks: rrmq.Topic) -> list[datetime]:
        """Returns the next ten run times of a topic's periodic task, and deletes its schedule."""
        rrmq.start_tasks([tasks.name])
        [schedule] = self.client.schedules.list(tasks)
        self.client.schedules.delete(schedule.name)
        # The SDK shows only the first run time.
        fields = {"topic": schedule.topic, "cron": schedule.cron, "timeZone": schedule.time_zone}
        times = self.cluster.api("PUT", f"schedules/{tasks.name}?dryRun=true", **fields)["next"]
        return [datetime.fromisoformat(each.replace("Z", "+00:00")) for each in times]

    def close(self) -> None:
        super().close()
        self.client.close()
        declared.clear()


def get_pid() -> int:
    return os.getpid()


def clean_up(call: rrmq.DeadCall) -> None:
    note(call.arguments["name"], "cleaned up")


def declare_crash(tasks: rrmq.Topic) -> rrmq.Task[[str], str]:
    return tasks.task(crash_once, name="crash", max_crashes=1)


def declare_recovery(tasks: rrmq.Topic) -> rrmq.Task[[str], str]:
    return tasks.task(crash_once, name="recovery")


def declare_limit(tasks: rrmq.Topic) -> rrmq.Task[[str], None]:
    return tasks.task(send_mail_slowly, name="limit", timeout=2)


def declare_soft_limit(tasks: rrmq.Topic) -> rrmq.Task[[str], None]:
    return tasks.task(send_mail_slowly, name="soft-limit", timeout=2, on_dead=clean_up)


def start(urls: str, topic: str) -> list[rrmq.Worker]:
    note("processes", os.getpid())
    tasks = rrmq.connect(urls).topic(topic)
    for function in (send_mail_slowly, meet, get_pid):
        tasks.task(function)
    for declare in (declare_crash, declare_recovery, declare_limit, declare_soft_limit):
        declare(tasks)
    return rrmq.start_tasks()


def get(tasks: rrmq.Topic, receipt: rrmq.Receipt) -> Any:
    """Returns a call's result, or "failed"."""
    try:
        return tasks.wait_for(receipt.id, timeout=TIMEOUT)
    except rrmq.JobFailed:
        return "failed"


def add_numbers(x: int, y: Any) -> Any:
    return x + y


def declare_record(tasks: rrmq.Topic) -> tuple[rrmq.Task[[Any], None], list[Any]]:
    """Returns a task, and the list to which it adds its argument."""
    seen: list[Any] = []

    @tasks.task(name="record")
    def record(value: Any) -> None:
        seen.append(value)

    return record, seen


def declare_failure(tasks: rrmq.Topic, **options: Any) -> tuple[rrmq.Task[[], None], list[float]]:
    """Returns a task that raises, and the list of its start times."""
    times: list[float] = []

    @tasks.task(name="fail", **options)
    def fail() -> None:
        times.append(time.time())
        raise ValueError("broken")

    return fail, times


@row("Run a task")
def run(side: RrmqSide) -> object:
    tasks = side.open("run")
    record, seen = declare_record(tasks)
    record.enqueue("hello")
    rrmq.start_tasks([tasks.name])
    return until(lambda: seen)


@row("Wait for a result")
def wait(side: RrmqSide) -> object:
    tasks = side.open("wait")
    add = tasks.task(add_numbers)
    rrmq.start_tasks([tasks.name])
    return tasks.wait_for(add.enqueue(2, 3).id, timeout=TIMEOUT)


@row("Use another queue")
def route(side: RrmqSide) -> object:
    tasks, unused = side.open("route"), side.client.topic("celery-unused")
    record, seen = declare_record(tasks)
    elsewhere = unused.task(record.func, name="record")
    rrmq.start_tasks([tasks.name])
    elsewhere.enqueue("elsewhere")
    get(tasks, record.enqueue("default"))
    return seen, side.cluster.stats(unused.name)["ready"] == 0


@row("Delay a task")
def delay(side: RrmqSide) -> object:
    tasks = side.open("delay")

    @tasks.task(name="now")
    def now() -> float:
        return time.time()

    rrmq.start_tasks([tasks.name])
    begin, eta = time.time(), datetime.now(timezone.utc) + timedelta(seconds=1)
    receipts = [now.using(delay=1).enqueue(), now.using(deliver_at=eta).enqueue()]
    return [compare_gaps([begin, get(tasks, each)], 1) for each in receipts]


@row("Skip a task that is late")
def expire(side: RrmqSide) -> object:
    tasks = side.open("expire")
    record, seen = declare_record(tasks)
    receipts = [record.using(ttl=each).enqueue(each) for each in (0.5, 600)]
    # A ttl below the delay is refused, so a late worker stands in for Celery's countdown.
    time.sleep(1)
    rrmq.start_tasks([tasks.name])
    assert [get(tasks, each) for each in receipts] == ["failed", None]
    return seen


@row("Cancel a waiting task")
def cancel(side: RrmqSide) -> object:
    tasks = side.open("cancel")
    record, seen = declare_record(tasks)
    receipts = record.enqueue_many(["cancelled", "kept"])
    tasks.cancel(receipts[0].id)
    rrmq.start_tasks([tasks.name])
    get(tasks, receipts[1])
    return seen


@row("Cancel a running task")
def terminate(side: RrmqSide) -> object:
    tasks = side.work("--kill-after 1")
    receipt = tasks.task(send_mail_slowly).enqueue("terminate")
    side.read("terminate", 1)
    tasks.cancel(receipt.id)
    return side.read_after_exit("terminate")


@row("Prioritize a task")
def prioritize(side: RrmqSide) -> object:
    tasks = side.open("priority")
    record, seen = declare_record(tasks)
    for n in (9, 3, None, 6):
        record.using(priority=9 if n is None else 9 - n).enqueue(n)
    rrmq.start_tasks([tasks.name])
    return until(lambda: len(seen) == 4 and seen)


@row("Attach metadata")
def attach(side: RrmqSide) -> object:
    tasks = side.open("attach")

    @tasks.task(name="tenant")
    def read_tenant() -> Any:
        return read_tenant.job.attributes["tenant"]

    rrmq.start_tasks([tasks.name])
    return get(tasks, read_tenant.using(attributes={"tenant": "acme"}).enqueue())


@row("Use your own ID")
def identify(side: RrmqSide) -> object:
    tasks = side.open("id")

    @tasks.task(name="id")
    def read_id() -> Any:
        return read_id.job.attributes["id"]

    rrmq.start_tasks([tasks.name])
    return [get(tasks, read_id.using(attributes={"id": "order-7"}).enqueue()) for _ in range(2)]


@row("Report progress")
def progress(side: RrmqSide) -> object:
    tasks, reported = side.open("progress"), threading.Event()

    @tasks.task(name="report")
    def report() -> None:
        report.job.progress({"percent": 50})
        reported.wait(TIMEOUT)

    rrmq.start_tasks([tasks.name])
    id = report.enqueue().id
    value = next(each.progress for each in report.watch(id, timeout=TIMEOUT) if each.progress)
    reported.set()
    return value


def note_eager_result(url: str) -> None:
    tasks = rrmq.connect(url).topic("celery-eager")
    add = tasks.task(add_numbers)
    with eager():
        note("eager", get(tasks, add.enqueue(2, 3)))


@row("Run a task in a unit test")
def run_eagerly(side: RrmqSide) -> object:
    # `rrmq.testing.eager` applies to all threads, so it would also take the calls of the other scenarios.
    side.call(note_eager_result, side.cluster.urls[0])
    return side.read("eager")[0]


@row("Fail without a retry")
def give_up(side: RrmqSide) -> object:
    tasks = side.open("fail")
    fail, times = declare_failure(tasks)
    rrmq.start_tasks([tasks.name])
    return get(tasks, fail.enqueue()), len(times)


@row("Retry every exception")
def retry(side: RrmqSide) -> object:
    tasks = side.open("retry")
    fail, times = declare_failure(tasks, max_failures=2 + 1, backoff_initial=1, backoff_max=1)
    rrmq.start_tasks([tasks.name])
    return get(tasks, fail.enqueue()), compare_gaps(times, 1, 1)


@row("Retry with exponential backoff")
def back_off(side: RrmqSide) -> object:
    tasks = side.open("backoff")
    fail, times = declare_failure(tasks, max_failures=2 + 1, backoff_initial=1, backoff_max=600)
    rrmq.start_tasks([tasks.name])
    return get(tasks, fail.enqueue()), compare_gaps(times, 1, 2)


@row("Retry some exceptions")
def retry_some(side: RrmqSide) -> object:
    tasks, seen = side.open("some"), list[str]()

    @tasks.task(name="connect", retry_on=(OSError,), backoff_initial=0.1)
    def connect(answer: str) -> None:
        seen.append(answer)
        raise OSError("down") if answer == "down" else ValueError("broken")

    rrmq.start_tasks([tasks.name])
    return [(get(tasks, connect.enqueue(each)), seen.count(each)) for each in ("down", "malformed")]


@row("Retry only on request")
def retry_on_request(side: RrmqSide) -> object:
    tasks, seen = side.open("request"), list[str]()

    @tasks.task(name="call", max_failures=2 + 1, retry_on=())
    def call_service(answer: str) -> None:
        seen.append(answer)
        raise rrmq.RetryLater(0.1) if answer == "busy" else ValueError("broken")

    rrmq.start_tasks([tasks.name])
    return [(get(tasks, call_service.enqueue(each)), seen.count(each)) for each in ("busy", "invalid")]


@row("Fail after a crash")
def fail_after_crash(side: RrmqSide) -> object:
    tasks = side.work("--processes 2", lease=3)
    return get(tasks, declare_crash(tasks).enqueue("crash")), side.read("crash")


@row("Run again after a crash")
def recover(side: RrmqSide) -> object:
    tasks = side.work("--processes 2", lease=3)
    return get(tasks, declare_recovery(tasks).enqueue("recovery")), side.read("recovery")


@row("Stop a slow task")
def stop(side: RrmqSide) -> object:
    tasks = side.work("")
    return get(tasks, declare_limit(tasks).enqueue("limit")), side.read_after_exit("limit")


@row("Stop a slow task and clean up")
def stop_softly(side: RrmqSide) -> object:
    # The flag separates the two slow tasks. If they shared a process that stalls, both would run again.
    tasks = side.work("--processes 1")
    # The hook runs at least once.
    return get(tasks, declare_soft_limit(tasks).enqueue("soft-limit")), side.read("soft-limit", 2)[:2]


@row("Limit the rate")
def limit_rate(side: RrmqSide) -> object:
    tasks = side.open("mail")
    record, _ = declare_record(tasks)
    rrmq.start_tasks([tasks.name])
    line = f"topic set {tasks.name} --rate 2/1s --url {side.cluster.urls[0]}"
    subprocess.run(["node", ROOT / "apps/cli/bin/rrmq.js", *line.split()], check=True, timeout=TIMEOUT)
    begin = time.time()
    for receipt in record.enqueue_many(range(4)):
        get(tasks, receipt)
    return compare_gaps([begin, time.time()], 1)


@row("Run several processes")
def run_processes(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1")
    return len({get(tasks, each) for each in tasks.task(meet).enqueue_many([2, 2])})


def start_both(urls: str, topic: str) -> list[rrmq.Worker]:
    client = rrmq.connect(urls)
    for name in (topic, "celery-right"):
        client.topic(name).task(take_turn)
    return rrmq.start_tasks()


@row("Share threads among queues")
def share_threads(side: RrmqSide) -> object:
    side.open("right").task(take_turn).enqueue()
    side.work("--max-concurrency 1", start_both).task(take_turn).enqueue()
    return side.read("turns", 4)


@row("Replace used processes")
def replace_processes(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1")
    return len({get(tasks, tasks.task(get_pid).enqueue()) for _ in range(3)})


@row("Initialize each process")
def initialize(side: RrmqSide) -> object:
    tasks = side.work("--processes 2 --max-jobs 1", start)
    return get(tasks, tasks.task(get_pid).enqueue()) in side.read("processes")


@row("Run code around each task")
def wrap(side: RrmqSide) -> object:
    tasks = side.open("wrap")
    record, seen = declare_record(tasks)

    def around(job: rrmq.Job, call_next: Callable[[], object]) -> object:
        seen.append("before")
        try:
            return call_next()
        finally:
            seen.append("after")

    rrmq.start_tasks([tasks.name], middleware=[around])
    get(tasks, record.enqueue("task"))
    return seen


@row("React to failures")
def react(side: RrmqSide) -> object:
    tasks, last_attempts, dead = side.open("react"), list[bool](), list[rrmq.DeadCall]()
    fail, _ = declare_failure(tasks, max_failures=2, on_dead=dead.append)
    rrmq.start_tasks([tasks.name], on_failed=lambda job, error: last_attempts.append(job.is_last_attempt))
    fail.enqueue()
    until(lambda: dead and len(last_attempts) == 2)
    return {"retried": last_attempts.count(False), "final": len(dead)}


@row("Start a task after another")
def follow_up(side: RrmqSide) -> object:
    tasks = side.open("link")
    record, seen = declare_record(tasks)

    @tasks.task(name="first")
    def first(outcome: str) -> None:
        first.job.publish(record, f"after a {outcome}")
        if outcome == "failure":
            raise ValueError("broken")

    rrmq.start_tasks([tasks.name])
    for outcome in ("failure", "success"):
        get(tasks, first.enqueue(outcome))
    return until(lambda: seen)


@row("Run tasks in sequence")
def run_in_sequence(side: RrmqSide) -> object:
    tasks = side.open("chain")
    add = tasks.task(add_numbers)

    @tasks.task(name="chain")
    def chain() -> Any:
        return chain.job.call("second", add, chain.job.call("first", add, 2, 3), 10)

    rrmq.start_tasks([tasks.name])
    return get(tasks, chain.enqueue())


@row("Run tasks in parallel")
def run_in_parallel(side: RrmqSide) -> object:
    tasks = side.open("group")
    add = tasks.task(add_numbers)
    rrmq.start_tasks([tasks.name])
    return [get(tasks, each) for each in add.enqueue_many(range(3), [1, 1, 1])]


def declare_chord(tasks: rrmq.Topic) -> rrmq.Task[[list[Any]], Any]:
    """Returns a task that adds 1 to each number in a child, and sums the results."""
    add = tasks.task(add_numbers)

    @tasks.task(name="chord")
    def chord(numbers: list[Any]) -> Any:
        return sum(chord.job.call_many("parts", add, [1] * len(numbers), numbers))

    return chord


@row("Combine parallel results")
def combine(side: RrmqSide) -> object:
    tasks = side.open("chord")
    chord = declare_chord(tasks)
    rrmq.start_tasks([tasks.name])
    return get(tasks, chord.enqueue([0, 1, 2]))


@row("Handle a failed parallel task")
def combine_with_failure(side: RrmqSide) -> object:
    tasks = side.open("failed-chord")
    chord, add = declare_chord(tasks), tasks.task(add_numbers)

    @tasks.task(name="collect")
    def collect() -> bool:
        first, second = collect.job.call_many("parts", add, [1, 1], [1, None], return_exceptions=True)
        return first == 2 and isinstance(second, rrmq.JobFailed)

    rrmq.start_tasks([tasks.name])
    assert get(tasks, collect.enqueue()) is True
    return get(tasks, chord.enqueue([1, None]))


@row("Count the completed tasks")
def count_completed(side: RrmqSide) -> object:
    tasks = side.open("count")
    chord = declare_chord(tasks)
    rrmq.start_tasks([tasks.name])
    receipt = chord.enqueue([0, 1, 2])
    get(tasks, receipt)
    children = tasks.message(receipt.id).children
    assert [each.children for each in tasks.watch(receipt.id, timeout=TIMEOUT)] == [children]
    return children and children.completed


def declare_periodic(tasks: rrmq.Topic, **options: Any) -> list[float]:
    """Declares a periodic task, and returns the list of its start times."""
    times: list[float] = []

    @tasks.task(name="tick")
    @rrmq.periodic(**options)
    def tick() -> None:
        times.append(time.time())

    return times


@row("Repeat at an interval")
def repeat(side: RrmqSide) -> object:
    tasks = side.open("tick")
    times = declare_periodic(tasks, every=1)
    rrmq.start_tasks([tasks.name])
    until(lambda: len(times) >= 2)
    [schedule] = side.client.schedules.list(tasks)
    side.client.schedules.delete(schedule.name)
    return len(times[:2])


@row("Repeat at a local time")
def repeat_locally(side: RrmqSide) -> object:
    tasks = side.open("daily")
    declare_periodic(tasks, cron="0 7 * * MON-FRI", time_zone=ZONE)
    return {f"{each:%a %H:%M}" for each in side.list_runs(tasks)}


@row("Repeat on a month's first Saturday")
def repeat_monthly(side: RrmqSide) -> object:
    tasks = side.open("monthly")
    declare_periodic(tasks, cron="0 7 * * SAT", time_zone=ZONE)
    return [each for each in side.list_runs(tasks) if each.astimezone(ZoneInfo(ZONE)).day <= 7][:2]
