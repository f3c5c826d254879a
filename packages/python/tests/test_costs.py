"""Costs and shared rates. `handler-rules/costs.json` has the rules that both SDKs share."""

import os
import subprocess
import sys
import uuid
from pathlib import Path
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import run_handler

DAY = 86_400
RATES = [
    rrmq.Rate(1000, period=DAY, burst=1000, unit="calls"),
    rrmq.Rate(10_000, period=DAY, burst=10_000, unit="tokens", default_cost=100),
]


@pytest.fixture
def topic(client: rrmq.Client) -> rrmq.Topic:
    owner, name = client.topic(uuid.uuid4().hex), uuid.uuid4().hex
    client.topics.ensure(owner, rate=RATES)
    client.topics.ensure(name, rate_from=owner, retention=600, max_failures=1)
    return client.topic(name)


def list_used(client: rrmq.Client, topic: rrmq.Topic) -> list[int]:
    usage = client.topics.get(topic).rate_usage
    assert usage is not None
    return [each["used"] for each in usage["rates"]]


def list_tokens(topic: rrmq.Topic) -> list[object]:
    return [each.cost and each.cost["tokens"] for each in topic.peek()]


def test_a_cost_travels_with_each_kind_of_publish(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    topic.publish(None, cost={"tokens": 1})
    topic.publish_many([None, rrmq.Message(None, cost={"tokens": 3})], cost={"tokens": 2})
    client.schedules.put(topic.name, topic, None, every=DAY, cost={"tokens": 4})
    cluster.api("POST", f"schedules/{topic.name}/run")
    with target.start(lambda job: job.publish(topic, None, cost=job.cost)):
        target.publish_and_wait(None, cost={"tokens": 20_000}, timeout=TIMEOUT)
    assert list_tokens(topic) == [1, 2, 3, 4, 20_000]
    with pytest.raises(rrmq.RrmqError) as caught:
        topic.publish(None, cost={"tokens": 20_000})
    assert caught.value.code == "cost-above-limit"


def test_a_task_computes_its_cost_from_its_arguments(topic: rrmq.Topic) -> None:
    @topic.task(name="summarize", cost=lambda text, factor: {"tokens": len(text) * factor} if text else None)
    def summarize(text: str, factor: int = 2) -> None: ...

    @topic.task(name="classify", cost={"tokens": 9})
    def classify() -> None: ...

    summarize.enqueue("a", factor=5)
    summarize.enqueue_many(["ab", "abc", ""])
    summarize.using(cost={"tokens": 8}).enqueue("a")
    classify.enqueue()
    assert list_tokens(topic) == [5, 4, 6, None, 8, 9]
    with pytest.raises(ValueError, match="whole numbers"):
        summarize.enqueue("a", factor=-1)
    with pytest.raises(ValueError, match="whole numbers"):
        topic.task(name="invalid", cost={"Tokens": 1})(classify.func)


@pytest.mark.parametrize("cost", [{"tokens": float("nan")}, {"tokens": True}, {"tokens": None}, {1: 1}, 712])
def test_an_invalid_report_is_logged(cost: Any, caplog: pytest.LogCaptureFixture) -> None:
    outcome = run_handler(lambda job: job.report_cost(cost))
    assert (outcome.state, outcome.costs) == ("completed", [])
    assert "The cost of job" in caplog.text


@pytest.mark.parametrize("is_async", [False, True])
def test_the_test_helper_lists_each_report_once(is_async: bool) -> None:
    parts: list[Any] = [rrmq.Message(None, cost={"tokens": 5})]

    def handle(job: rrmq.Job[Any]) -> None:
        job.report_cost({"tokens": 1})
        job.step("ask", lambda: job.report_cost({"tokens": 2}))
        job.call_many("parts", "model", parts)
        job.report_cost({"tokens": 3})
        job.sleep("rest", DAY)
        job.report_cost({"tokens": 4})

    async def handle_async(job: rrmq.AsyncJob[Any]) -> None:
        async def ask() -> None:
            job.report_cost({"tokens": 2})

        job.report_cost({"tokens": 1})
        await job.step("ask", ask)
        await job.call_many("parts", "model", parts)
        job.report_cost({"tokens": 3})
        await job.sleep("rest", DAY)
        job.report_cost({"tokens": 4})

    outcome = run_handler(handle_async if is_async else handle, children={"model": "text"})
    assert outcome.runs > 1
    assert outcome.costs == [{"tokens": amount} for amount in (1, 2, 3, 4)]
    assert [each.options for each in outcome.children] == [{"cost": {"tokens": 5}}]


def test_a_handler_can_fail_after_a_few_snoozes(topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job[Any]) -> None:
        if job.deliveries <= 3:
            raise rrmq.Snooze(0.01, scope="topic")
        raise RuntimeError("The provider responded with 429.")

    assert run_handler(handle, max_failures=1).runs == 4
    id = topic.publish(None).id
    with topic.start(handle):
        until(lambda: topic.message(id).state == "dead")
    assert (topic.message(id).deliveries, topic.message(id).failures) == (4, 1)


def test_a_worker_process_reports_a_cost_while_its_handler_runs(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, tmp_path: Path
) -> None:
    (tmp_path / "app.py").write_text(f"""
import os, time, rrmq

def handle(job):
    job.report_cost({{"tokens": 7}})
    while not os.path.exists("gate"):
        time.sleep(0.01)
    job.report_cost({{"tokens": 12}})

def start():
    return rrmq.connect({cluster.urls}).topic({topic.name!r}).start(handle)
""")
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    id = topic.publish(None).id
    command = [sys.executable, "-m", "rrmq", "app:start", "--processes", "2"]
    with subprocess.Popen(command, cwd=tmp_path, env=env) as worker:
        try:
            until(lambda: list_used(client, topic) == [1, 7])
            (tmp_path / "gate").touch()
            topic.wait_for(id, timeout=TIMEOUT)
        finally:
            (tmp_path / "gate").touch()
            worker.terminate()
    assert list_used(client, topic) == [1, 12]


def test_ensure_warns_only_if_the_rates_differ(client: rrmq.Client, caplog: pytest.LogCaptureFixture) -> None:
    name = uuid.uuid4().hex
    client.topics.ensure(name, rate=rrmq.Rate(5, unit="calls"))
    client.topics.ensure(name, rate=rrmq.Rate(5, unit="calls"))
    client.topics.ensure(name, rate=[rrmq.Rate(5, unit="calls")])
    assert not caplog.records
    client.topics.ensure(name, rate=[rrmq.Rate(6, unit="calls")])
    assert "rate.0.limit is 5 instead of 6" in caplog.text
