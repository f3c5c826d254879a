"""Calls whose producer and worker run different releases of the application or of the SDK."""

import json
from dataclasses import make_dataclass
from enum import Enum
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT, until
from pydantic import create_model
from released_calls import VALUES, describe

import rrmq
from rrmq._tasks.task import declared

OldPlan = Enum("OldPlan", "PRO")
NewPlan = Enum("NewPlan", "PRO TEAM")


def deploy(topic: rrmq.Topic, kind: type, **options: Any) -> rrmq.Task[..., object]:
    def record(value: Any, fails: bool = False) -> object:
        if fails:
            raise TypeError("The task has a bug.")
        return repr(value)

    declared.clear()
    record.__annotations__["value"] = kind
    return topic.task(record, **options)


@pytest.fixture(autouse=True)
def short_snoozes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rrmq._tasks.running.SNOOZE_SECONDS_MAX", 0.05)


@pytest.mark.parametrize(
    ("old", "value"),
    [
        (OldPlan, NewPlan.TEAM),
        (make_dataclass("Order", ["id"]), make_dataclass("Order", ["id", "note"])(1, None)),
        (create_model("User", __config__={"extra": "forbid"}), create_model("User", age=(int, 0))(age=1)),
    ],
)
def test_a_call_waits_for_a_worker_that_can_restore_it(
    jobs: rrmq.Topic, caplog: pytest.LogCaptureFixture, old: type, value: object
) -> None:
    id = deploy(jobs, type(value)).enqueue(value).id
    deploy(jobs, old)
    with rrmq.start_tasks()[0]:
        until(lambda: "accepts its arguments" in caplog.text)
    deploy(jobs, type(value))
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == repr(value)


def test_a_call_waits_for_a_worker_with_its_new_parameter(
    jobs: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    def record(value: int, note: str = "") -> str:
        return note

    id = jobs.task(record, name="record").enqueue(1, note="new").id
    deploy(jobs, int, name="record")
    with rrmq.start_tasks()[0]:
        until(lambda: "unexpected keyword argument 'note'" in caplog.text)
    declared.clear()
    jobs.task(record, name="record")
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == "new"


def test_on_dead_waits_for_a_worker_that_can_restore_the_call(
    jobs: rrmq.Topic, target: rrmq.Topic, client: rrmq.Client, caplog: pytest.LogCaptureFixture
) -> None:
    dead: list[rrmq.DeadCall] = []
    client.topics.ensure(jobs, max_failures=1, retention=600, copy_dead_to=target)
    id = deploy(jobs, NewPlan).enqueue(NewPlan.TEAM, fails=True).id
    with rrmq.start_tasks()[0], pytest.raises(rrmq.JobFailed, match="has a bug"):
        jobs.wait_for(id, timeout=TIMEOUT)
    deploy(jobs, OldPlan, on_dead=dead.append)
    with rrmq.start_tasks()[0]:
        until(lambda: "can restore its arguments" in caplog.text)
    deploy(jobs, NewPlan, on_dead=dead.append)
    rrmq.start_tasks()
    assert until(lambda: dead)[0].args == (NewPlan.TEAM,)


def test_an_unset_field_keeps_the_default_of_its_producer(jobs: rrmq.Topic) -> None:
    old, new = (create_model("Order", region=(str, each)) for each in ("eu", "us"))
    id = deploy(jobs, old).enqueue(old()).id
    deploy(jobs, new)
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == "Order(region='eu')"


def test_released_calls_run_and_new_calls_add_only_what_released_workers_ignore(jobs: rrmq.Topic) -> None:
    def read_shape(attributes: Any) -> object:
        return json.loads(attributes.get("rrmq-types", "{}")) | {"fieldsSet": None}

    task = jobs.task(describe, name="describe")
    rrmq.start_tasks()
    calls = json.loads(Path(__file__).with_name("released_calls.json").read_text())
    for value, old in zip(VALUES, calls, strict=True):
        assert jobs.publish_and_wait(old["body"], attributes=old["attributes"], timeout=TIMEOUT) == repr(
            value
        )
        new = jobs.message(task.enqueue(value).id)
        assert (new.body, read_shape(new.attributes)) == (old["body"], read_shape(old["attributes"]))
