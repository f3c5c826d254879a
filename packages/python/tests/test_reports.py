"""How jobs appear in the log and in Sentry."""

import json
import logging
import os
import re
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster

import rrmq


def charge() -> None:
    raise ConnectionError("The provider is down.")


def wrap(error: Exception) -> None:
    try:
        charge()
    except ConnectionError as cause:
        raise error from cause


@pytest.mark.parametrize(
    ("handler", "attempt", "original"),
    [
        (lambda job: charge(), 2, "in charge"),
        (lambda job: wrap(rrmq.RetryLater(0)), 2, "in charge"),
        (lambda job: wrap(rrmq.Reject("No card.")), 1, "in charge"),
        (lambda job: job.with_policy(rrmq.StepPolicy(max_failures=1)).step("pay", charge), 1, "in charge"),
        (lambda job: job.publish("missing"), 2, "were not published"),
    ],
    ids=["an exception", "RetryLater", "Reject", "a step", "a refused ack"],
)
def test_a_dead_letter_is_logged_once_with_its_name_and_its_original_error(
    topic: rrmq.Topic,
    handler: Callable[[rrmq.Job], object],
    attempt: int,
    original: str,
    caplog: pytest.LogCaptureFixture,
) -> None:
    with topic.start(handler), pytest.raises(rrmq.JobFailed) as failed:
        topic.publish_and_wait(name="bill", timeout=TIMEOUT)
    [record] = [each for each in caplog.records if "dead letter" in each.getMessage()]
    job = f"Job {failed.value.id} named 'bill' in '{topic.name}'"
    assert record.getMessage() == f"{job} failed on attempt {attempt}, and becomes a dead letter."
    assert record.levelname == "ERROR"
    assert original in logging.Formatter().format(record)


@pytest.mark.parametrize("level", ["INFO", "DEBUG"])
def test_a_worker_logs_one_line_per_run_on_request(
    topic: rrmq.Topic, level: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(level, "rrmq.jobs")
    outcomes = [rrmq.Snooze(0), rrmq.RetryLater(0, "busy"), KeyError(), None]
    with topic.start(lambda job: outcomes.pop(0)), suppress(rrmq.JobFailed):
        topic.publish_and_wait(max_failures=3, timeout=TIMEOUT)
    lines = [re.sub(r"^Job \S+ in \S+ | after [\d.]+ s", "", each) for each in caplog.messages]
    every = ["was snoozed.", "failed on attempt 1, and is retried later: busy", "failed on attempt 2."]
    assert lines == ([*every, "completed."] if level == "DEBUG" else every[2:])


def run_monitored(*arguments: str) -> Any:
    command = [sys.executable, str(ROOT / "packages/python/tests/monitored_worker.py"), *arguments]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    return json.loads(subprocess.check_output(command, env=env, timeout=TIMEOUT))


@pytest.mark.parametrize(("kind", "logs"), [("threads", "logs"), ("asyncio", "defaults")])
def test_sentry_gets_one_event_per_failure_with_the_tags_of_its_own_job(
    cluster: Cluster, topic: rrmq.Topic, kind: str, logs: str
) -> None:
    events = run_monitored("sentry", kind, cluster.urls[0], topic.name, logs)
    assert [
        (
            each["transaction"],
            each["level"],
            each["tags"]["rrmq.job.dead"],
            *(error["type"] for error in each["exception"]["values"]),
        )
        for each in events
    ] == [
        ("raise", "error", "false", "ConnectionError"),
        ("raise", "error", "true", "ConnectionError"),
        ("reject", "error", "true", "KeyError", "Reject"),
        ("retry", "warning", "false", "ConnectionError", "RetryLater"),
        ("retry", "error", "true", "ConnectionError", "RetryLater"),
        ("unsent", "error", "false", "RuntimeError"),
        ("unsent", "error", "true", "RuntimeError"),
        ("late", "error", "true", "TimeoutError"),
    ]
    for event in events:
        tags = event["tags"]
        own = {name: value for name, value in tags.items() if not name.startswith("rrmq.")}
        assert own == {"region": "eu", f"own.{tags['rrmq.job.name']}": tags["rrmq.job.id"]}
        assert (tags["rrmq.topic"], event.get("user")) == (topic.name, None)
    assert len({each["contexts"]["trace"]["trace_id"] for each in events}) == len(events)


LOG_AND_RAISE = """
import logging, sys, rrmq, sentry_sdk
from rrmq.sentry import RrmqIntegration
from sentry_sdk.integrations.logging import LoggingIntegration

class Printer(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            print(event["tags"].get("rrmq.job.dead"))

def charge(job=None):
    try:
        raise ValueError("declined")
    except ValueError:
        if job:
            logging.exception("The charge failed.")
        raise

kind, url, name = sys.argv[1:]
if kind == "django":
    import django.conf
    backend = {"BACKEND": "rrmq.django.tasks.Backend", "QUEUES": [name]}
    django.conf.settings.configure(
        INSTALLED_APPS=["rrmq.django"], RRMQ={"URLS": url}, TASKS={"default": backend}
    )
    django.setup()
# Sentry 2 turns logged errors into events by default.
integrations = [RrmqIntegration(), LoggingIntegration(event_level=logging.ERROR)]
sentry_sdk.init("http://key@127.0.0.1/1", transport=Printer, integrations=integrations)
with rrmq.connect(url) as client:
    topic = client.topic(name)
    if kind == "django":
        from django.tasks import default_task_backend, task
        id = task(queue_name=name)(charge).enqueue().id
        topic = default_task_backend.get_topic(name)
        [worker] = default_task_backend.start_workers()
    else:
        id, worker = topic.publish().id, topic.start(charge)
    try:
        topic.wait_for(id)
    except rrmq.JobFailed:
        worker.stop()
"""


@pytest.mark.parametrize(("kind", "tags"), [("handler", ["None", "true"]), ("django", ["true"])])
def test_sentry_marks_a_dead_letter_whose_error_is_also_logged(
    cluster: Cluster, target: rrmq.Topic, kind: str, tags: list[str]
) -> None:
    if kind == "django":
        pytest.importorskip("django.tasks")
    command = [sys.executable, "-c", LOG_AND_RAISE, kind, cluster.urls[0], target.name]
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    assert subprocess.check_output(command, env=env, text=True, timeout=TIMEOUT).split() == tags
