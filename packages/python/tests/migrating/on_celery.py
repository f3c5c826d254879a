"""The Celery side of each row. Celery's workers import this module too."""

import os
import time
from collections.abc import Callable
from contextlib import closing
from datetime import datetime, timedelta, timezone
from importlib import import_module
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

from cluster import TIMEOUT, until

from .stage import ZONE, Scenarios, Stage, compare_gaps, crash_once, meet, note, send_mail_slowly, take_turn

# Celery has no type annotations.
celery, exceptions, schedules, signals = (
    import_module(f"celery{each}") for each in ("", ".exceptions", ".schedules", ".signals")
)
app = celery.Celery("migrating")
app.conf.timezone = ZONE
app.conf.beat_schedule = {"tick": {"task": f"{__name__}.tick", "schedule": timedelta(seconds=1)}}
task: Callable[..., Callable[[Callable[..., object]], Any]] = app.task

SCENARIOS = Scenarios()
row = SCENARIOS.row


class CelerySide(Stage):
    def work(self, flags: str) -> None:
        self.run(f"celery --app {__name__} --quiet worker --without-mingle --without-gossip {flags}")


def play(folder: Path, redis_url: str) -> dict[str, object]:
    os.environ.update(CELERY_BROKER_URL=f"{redis_url}/8", CELERY_RESULT_BACKEND=f"{redis_url}/9")
    with closing(CelerySide(folder)) as side:
        side.work("--concurrency 4 --beat")
        # A worker that has not started would miss a revocation, and would hide the delays.
        get(now.delay())
        return SCENARIOS.play(side)


def get(result: Any) -> Any:
    """Returns a task's result, or "failed"."""
    until(result.ready)
    return result.result if result.successful() else "failed"


@task()
def add(x: int, y: int) -> int:
    return x + y


@task()
def record(name: str, value: object = None) -> None:
    note(name, value)


@task()
def now() -> float:
    return time.time()


@task()
def fail(name: str) -> None:
    note(name)
    raise ValueError("broken")


@row("Run a task")
def run(side: CelerySide) -> object:
    record.delay("run", "hello")
    return side.read("run", 1)


@row("Wait for a result")
def wait(side: CelerySide) -> object:
    # While the eager scenario runs, Celery assumes that every thread is inside a task.
    return app.AsyncResult(add.delay(2, 3).id).get(timeout=TIMEOUT, disable_sync_subtasks=False)


@row("Use another queue")
def route(side: CelerySide) -> object:
    elsewhere = record.apply_async(["route", "elsewhere"], queue="unused")
    get(record.delay("route", "default"))
    return side.read("route"), elsewhere.ready()


@row("Delay a task")
def delay(side: CelerySide) -> object:
    start, eta = time.time(), datetime.now(timezone.utc) + timedelta(seconds=1)
    results = [now.apply_async(countdown=1), now.apply_async(eta=eta)]
    return [compare_gaps([start, get(each)], 1) for each in results]


@row("Skip a task that is late")
def expire(side: CelerySide) -> object:
    results = [record.apply_async(["expire", each], countdown=1, expires=each) for each in (0.5, 600)]
    list(map(get, results))
    return side.read("expire")


@row("Cancel a waiting task")
def cancel(side: CelerySide) -> object:
    results = [record.apply_async(["cancel", each], countdown=3) for each in ("cancelled", "kept")]
    app.AsyncResult(results[0].id).revoke()
    list(map(get, results))
    return side.read("cancel")


@task()
def send_mail(name: str) -> None:
    send_mail_slowly(name)


@row("Cancel a running task")
def terminate(side: CelerySide) -> object:
    result = send_mail.delay("terminate")
    side.read("terminate", 1)
    app.AsyncResult(result.id).revoke(terminate=True)
    return side.read_after_exit("terminate")


@row("Prioritize a task")
def prioritize(side: CelerySide) -> object:
    for n in (9, 3, None, 6):
        record.apply_async(["priority", n], queue="priorities", priority=n)
    side.work("--queues priorities --hostname priorities --pool solo")
    return side.read("priority", 4)


@task(bind=True)
def read_tenant(self: Any) -> object:
    return self.request.headers["tenant"]


@row("Attach metadata")
def attach(side: CelerySide) -> object:
    return get(read_tenant.apply_async(headers={"tenant": "acme"}))


@task(bind=True)
def record_id(self: Any) -> None:
    note("id", self.request.id)


@row("Use your own ID")
def identify(side: CelerySide) -> object:
    for _ in range(2):
        record_id.apply_async(task_id="order-7")
    return side.read("id", 2)


@task(bind=True)
def report(self: Any) -> None:
    self.update_state(state="PROGRESS", meta={"percent": 50})
    until(lambda: os.path.exists("reported"))


@row("Report progress")
def progress(side: CelerySide) -> object:
    result = report.delay()
    info = until(lambda: result.info)
    (side.folder / "reported").touch()
    return info


@row("Run a task in a unit test")
def run_eagerly(side: CelerySide) -> object:
    eager = celery.Celery(set_as_current=False)
    eager.conf.task_always_eager = True
    return eager.task(add.run, shared=False).delay(2, 3).get()


@row("Fail without a retry")
def give_up(side: CelerySide) -> object:
    return get(fail.delay("fail")), len(side.read("fail"))


@task(autoretry_for=(Exception,), max_retries=2, default_retry_delay=1)
def fail_at_intervals() -> None:
    note("intervals", time.time())
    raise ValueError("broken")


@row("Retry every exception")
def retry(side: CelerySide) -> object:
    return get(fail_at_intervals.delay()), compare_gaps(side.read("intervals"), 1, 1)


@task(autoretry_for=(Exception,), max_retries=2, retry_backoff=1, retry_jitter=False)
def fail_with_backoff() -> None:
    note("backoff", time.time())
    raise ValueError("broken")


@row("Retry with exponential backoff")
def back_off(side: CelerySide) -> object:
    return get(fail_with_backoff.delay()), compare_gaps(side.read("backoff"), 1, 2)


@task(autoretry_for=(OSError,), default_retry_delay=0.1)
def connect(answer: str) -> None:
    note(answer)
    raise OSError("down") if answer == "down" else ValueError("broken")


@row("Retry some exceptions")
def retry_some(side: CelerySide) -> object:
    return [(get(connect.delay(each)), len(side.read(each))) for each in ("down", "malformed")]


@task(bind=True, max_retries=2)
def call_service(self: Any, answer: str) -> None:
    note(answer)
    if answer == "busy":
        raise self.retry(countdown=0.1)
    raise ValueError("broken")


@row("Retry only on request")
def retry_on_request(side: CelerySide) -> object:
    return [(get(call_service.delay(each)), len(side.read(each))) for each in ("busy", "invalid")]


@task()
def crash() -> str:
    return crash_once("crash")


@row("Fail after a crash")
def fail_after_crash(side: CelerySide) -> object:
    return get(crash.delay()), side.read("crash")


@task(acks_late=True, reject_on_worker_lost=True)
def crash_and_recover() -> str:
    return crash_once("recovery")


@row("Run again after a crash")
def recover(side: CelerySide) -> object:
    return get(crash_and_recover.delay()), side.read("recovery")


@task(time_limit=2)
def exceed_limit() -> None:
    send_mail_slowly("limit")


@row("Stop a slow task")
def stop(side: CelerySide) -> object:
    return get(exceed_limit.delay()), side.read_after_exit("limit")


@task(soft_time_limit=2)
def exceed_soft_limit() -> None:
    try:
        send_mail_slowly("soft-limit")
    except exceptions.SoftTimeLimitExceeded:
        note("soft-limit", "cleaned up")
        raise


@row("Stop a slow task and clean up")
def stop_softly(side: CelerySide) -> object:
    return get(exceed_soft_limit.delay()), side.read("soft-limit")


@task(rate_limit="2/s")
def do_nothing() -> None:
    pass


@row("Limit the rate")
def limit_rate(side: CelerySide) -> object:
    start = time.time()
    list(map(get, [do_nothing.delay() for _ in range(4)]))
    return compare_gaps([start, time.time()], 1)


@task()
def meet_another() -> int:
    return meet(2)


@row("Run several processes")
def run_processes(side: CelerySide) -> object:
    side.work("--queues used --hostname used --concurrency 2 --max-tasks-per-child 1")
    return len(set(map(get, [meet_another.apply_async(queue="used") for _ in range(2)])))


@task()
def turn() -> None:
    take_turn()


@row("Share threads among queues")
def share_threads(side: CelerySide) -> object:
    for queue in ("left", "right"):
        turn.apply_async(queue=queue)
    side.work("--queues left,right --hostname shared --pool threads -c 1")
    return side.read("turns", 4)


@task()
def get_pid() -> int:
    return os.getpid()


@row("Replace used processes")
def replace_processes(side: CelerySide) -> object:
    side.work("--queues used --hostname used --concurrency 2 --max-tasks-per-child 1")
    return len({get(get_pid.apply_async(queue="used")) for _ in range(3)})


def note_process(**_: object) -> None:
    note("processes", os.getpid())


signals.worker_process_init.connect(note_process)


@row("Initialize each process")
def initialize(side: CelerySide) -> object:
    # Only the receiver of `worker_process_init` writes these notes.
    return get(get_pid.delay()) in side.read("processes")


def note_signal(name: str, sender: Any) -> Any:
    def receive(**_: object) -> None:
        note(sender.__name__, name)

    return getattr(signals, name).connect(receive, sender=sender, weak=False)


@task()
def wrapped() -> None:
    note("wrapped", "task")


@row("Run code around each task")
def wrap(side: CelerySide) -> object:
    wrapped.delay()
    names = {"task_prerun": "before", "task": "task", "task_postrun": "after"}
    return [names[each] for each in side.read("wrapped", 3)]


@task(autoretry_for=(Exception,), max_retries=1, default_retry_delay=0.5)
def watched() -> None:
    raise ValueError("broken")


@row("React to failures")
def react(side: CelerySide) -> object:
    watched.delay()
    notes = side.read("watched", 2)
    return {"retried": notes.count("task_retry"), "final": notes.count("task_failure")}


for name in ("task_prerun", "task_postrun"):
    note_signal(name, app.tasks[wrapped.name])
for name in ("task_retry", "task_failure"):
    note_signal(name, app.tasks[watched.name])


@row("Start a task after another")
def follow_up(side: CelerySide) -> object:
    get(fail.apply_async(["link-failure"], link=record.si("link", "after a failure")))
    add.apply_async([2, 3], link=record.si("link", "after a success"))
    return side.read("link", 1)


@row("Run tasks in sequence")
def run_in_sequence(side: CelerySide) -> object:
    return get(celery.chain(add.s(2, 3), add.s(10))())


@row("Run tasks in parallel")
def run_in_parallel(side: CelerySide) -> object:
    return list(map(get, celery.group(add.s(each, 1) for each in range(3))().results))


@task()
def total(values: list[int]) -> int:
    return sum(values)


@row("Combine parallel results")
def combine(side: CelerySide) -> object:
    return get(celery.chord(add.s(each, 1) for each in range(3))(total.s()))


@row("Handle a failed parallel task")
def combine_with_failure(side: CelerySide) -> object:
    result = celery.chord([add.s(1, 1), add.s(1, None)])(total.s())
    until(result.ready)
    return "failed" if isinstance(result.result, celery.exceptions.ChordError) else repr(result.result)


@row("Count the completed tasks")
def count_completed(side: CelerySide) -> object:
    result = celery.group(add.s(each, 1) for each in range(3))()
    until(result.ready)
    return result.completed_count()


@task()
def tick() -> None:
    note("tick")


@row("Repeat at an interval")
def repeat(side: CelerySide) -> object:
    assert app.conf.beat_schedule["tick"]["schedule"] == timedelta(seconds=1)
    return len(side.read("tick", 2)[:2])


def list_runs(schedule: Any, count: int) -> list[datetime]:
    """Asks a schedule for its next runs, in the way that Celery's scheduler does."""
    runs = [datetime.now(ZoneInfo(ZONE))]
    for _ in range(count):
        schedule.nowfun = lambda: runs[-1]
        last, delta, _now = schedule.remaining_delta(runs[-1])
        runs.append(last + delta)
    return runs[1:]


@row("Repeat at a local time")
def repeat_locally(side: CelerySide) -> object:
    assert app.conf.timezone == ZONE
    runs = list_runs(schedules.crontab(minute=0, hour=7, day_of_week="mon-fri", app=app), 10)
    return {f"{each.astimezone(timezone.utc):%a %H:%M}" for each in runs}


@row("Repeat on a month's first Saturday")
def repeat_monthly(side: CelerySide) -> object:
    schedule = schedules.crontab(minute=0, hour=7, day_of_month="1-7", day_of_week="sat", app=app)
    return list_runs(schedule, 2)
