"""Durable steps in both kinds of handler. The rules that all SDKs share are in `handler-rules.test.ts`."""

import asyncio
import builtins
import sys
from contextlib import suppress
from datetime import date, timedelta
from typing import Any

import httpx
import pydantic
import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._handlers.failures import flatten, list_causes
from rrmq._handlers.step_errors import dump_error, load_error
from rrmq._messages.codec import encode


class Declined(Exception):
    def __init__(self, *, code: int) -> None:
        super().__init__(f"declined with {code}")
        self.code = code


def decline(calls: list[str]) -> None:
    calls.append("charge")
    raise Declined(code=51)


def test_a_resumed_job_sees_the_same_values_and_errors(cluster: Cluster, topic: rrmq.Topic) -> None:
    calls: list[str] = []
    seen: list[object] = []

    def handle(job: rrmq.Job) -> Any:
        seen.append(job.step("go", lambda: (date(2020, 1, 1), len(seen))))
        try:
            job.step("charge", decline, calls)
        except Declined as error:
            seen.append((error.code, str(error)))
        job.progress("waiting")
        with suppress(Exception):
            return job.wait_for_signal("go")
        calls.append("swallowed")

    topic.start(handle, idle=0)
    id = topic.publish(1).id
    assert cluster.wait_for_state(topic.name, id, "waiting")["progress"] == "waiting"
    assert topic.signal(id, "go", "yes")
    assert topic.wait_for(id, timeout=TIMEOUT) == "yes"
    assert seen == [(date(2020, 1, 1), 0), (51, "declined with 51")] * 2
    assert calls == ["charge"] * 2


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_an_error_that_escapes_is_final(topic: rrmq.Topic, is_wrapped: bool) -> None:
    calls: list[str] = []

    def handle(job: rrmq.Job) -> None:
        try:
            job.step("charge", decline, calls)
        except Declined as error:
            job.step("notify", calls.append, "notify")
            if is_wrapped:
                raise RuntimeError("The payment failed.") from error
            raise

    topic.start(handle)
    with pytest.raises(rrmq.JobFailed) as raised:
        topic.publish_and_wait(1, timeout=TIMEOUT)
    assert "declined with 51" in raised.value.reason
    assert "in decline" in raised.value.reason
    assert calls == ["charge", "charge", "notify"]


@pytest.mark.parametrize("is_raised", [False, True])
def test_a_snooze_in_a_step_passes_except_exception(topic: rrmq.Topic, is_raised: bool) -> None:
    snoozes = [rrmq.Snooze(0)]

    def ship() -> object:
        if snoozes and is_raised:
            raise snoozes.pop()
        return snoozes.pop() if snoozes else "shipped"

    def handle(job: rrmq.Job) -> Any:
        try:
            return job.step("ship", ship), job.attempt
        except Exception:
            return "refunded"

    topic.start(handle)
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == ("shipped", 1)


def test_a_step_with_a_policy_gets_every_keyword(topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job) -> Any:
        def work(**keywords: int) -> object:
            return keywords if job.step_attempt == 4 else ConnectionError()

        steps = job.with_policy(rrmq.StepPolicy(max_failures=4))
        return steps.step("work", work, name=1, timeout=2, function=3)

    topic.start(handle, step_policy=rrmq.StepPolicy(max_failures=1, backoff_initial=0))
    assert topic.publish_and_wait(1, timeout=TIMEOUT) == {"name": 1, "timeout": 2, "function": 3}


def test_a_step_that_runs_out_of_attempts_ends_its_job_after_a_refund(topic: rrmq.Topic) -> None:
    calls: list[str] = []

    def ship() -> None:
        calls.append("ship")
        raise ConnectionError("The carrier is down.")

    def handle(job: rrmq.Job) -> None:
        try:
            job.with_policy(rrmq.StepPolicy(max_failures=2, backoff_initial=0)).step("ship", ship)
        except ConnectionError:
            job.step("refund", calls.append, "refund")
            raise

    topic.start(handle)
    with pytest.raises(rrmq.JobFailed, match='Step "ship" ran out of attempts: The carrier is down'):
        topic.publish_and_wait(1, timeout=TIMEOUT)
    assert calls == ["ship", "ship", "refund"]


@pytest.mark.parametrize(
    "fields", [{"max_failures": 0}, {"max_failures": 1.5}, {"timeout": 0}, {"backoff_jitter": 2}]
)
def test_an_invalid_policy_names_its_field(fields: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=next(iter(fields))):
        rrmq.StepPolicy(**fields)


def test_a_signal_is_loaded_into_its_schema(topic: rrmq.Topic) -> None:
    id = topic.publish(1).id
    topic.signal(id, "due", "soon")
    topic.signal(id, "due", "2020-01-02")
    topic.start(lambda job: job.wait_for_signal("due", schema=date).day)
    assert topic.wait_for(id, timeout=TIMEOUT) == 2


def test_an_early_signal_is_kept_and_a_wait_can_time_out(topic: rrmq.Topic) -> None:
    def handle(job: rrmq.Job) -> Any:
        early = job.wait_for_signal("early")
        with pytest.raises(rrmq.SignalTimeout):
            job.wait_for_signal("never", 0.01)
        return early

    id = topic.publish(1).id
    assert [topic.signal(id, "early", 1), topic.signal(id, "early", 2)] == [True, False]
    topic.start(handle)
    assert topic.wait_for(id, timeout=TIMEOUT) == 1


def test_a_fan_out_can_exceed_one_request(topic: rrmq.Topic) -> None:
    topic.start(
        lambda job: job.call_many("n", topic, range(1100)) if job.body is None else job.body, concurrency=20
    )
    assert topic.publish_and_wait(None, timeout=TIMEOUT) == list(range(1100))


@pytest.mark.parametrize("redrives_child", [False, True])
def test_a_failed_child_rejects_its_parent_until_a_redrive(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, redrives_child: bool
) -> None:
    target.start(lambda job: rrmq.Reject("broken") if job.redrives == 0 else "fixed")
    topic.start(lambda job: job.call("child", target, 1))
    id = topic.publish(1).id
    with pytest.raises(rrmq.JobFailed, match="broken"):
        topic.wait_for(id, timeout=TIMEOUT)
    assert cluster.message(topic.name, id)["death"]["reason"] == "rejected"
    cluster.api("POST", f"topics/{(target if redrives_child else topic).name}/dead/redrive")
    assert cluster.wait_for_state(topic.name, id, "completed")["result"] == "fixed"


def test_a_caught_child_failure_survives_a_redrive_of_the_child(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    def handle(job: rrmq.Job) -> Any:
        try:
            return job.call("child", target, 1)
        except rrmq.JobFailed as error:
            reasons.append(error.reason)
            return job.wait_for_signal("go")

    reasons: list[str] = []
    target.start(lambda job: rrmq.Reject("broken") if job.redrives == 0 else "fixed")
    topic.start(handle, idle=0)
    id = topic.publish(1).id
    until(lambda: reasons)
    cluster.wait_for_state(topic.name, id, "waiting")
    cluster.api("POST", f"topics/{target.name}/dead/redrive", includeAnswered=True)
    until(lambda: cluster.stats(target.name)["acked"])
    topic.signal(id, "go", "fallback")
    assert topic.wait_for(id, timeout=TIMEOUT) == "fallback"
    assert set(reasons) == {"broken"}


def test_a_paused_child_topic_suspends_the_job_without_a_failure(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    cluster.api("POST", f"topics/{target.name}/pause", publishing=True)
    topic.start(lambda job: job.call("child", target, 1), idle=0)
    assert cluster.wait_for_state(topic.name, topic.publish(1).id, "waiting")["failures"] == 0


def test_a_stopping_worker_hands_the_job_over_between_steps(topic: rrmq.Topic) -> None:
    worker: rrmq.Worker = topic.start(lambda job: [job.step("a", worker.stop), job.step("b", lambda: "old")])
    id = topic.publish(1).id
    worker.wait()
    topic.start(lambda job: [job.step("a", lambda: "new"), job.step("b", lambda: "new"), job.attempt])
    assert topic.wait_for(id, timeout=TIMEOUT) == [None, "new", 1]


def test_a_worker_without_strict_steps_warns_once_of_a_missing_step(
    cluster: Cluster, topic: rrmq.Topic, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 0.05)
    with topic.start(lambda job: [job.step("old", int), job.wait_for_signal("go")], idle=0):
        ids = [each.id for each in topic.publish_many([1, 2])]
        for id in ids:
            cluster.wait_for_state(topic.name, id, "waiting")
    topic.start(lambda job: [job.step("new", int), job.wait_for_signal("go")], strict_steps=False)
    for id in ids:
        topic.signal(id, "go", 1)
        assert topic.wait_for(id, timeout=TIMEOUT) == [0, 1]
    assert caplog.text.count('"old" is recorded') == 1


def test_the_handler_of_a_dead_letter_topic_has_its_own_key_and_is_warned(
    cluster: Cluster, client: rrmq.Client, target: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    keys: list[str] = []

    def handle(job: rrmq.Job) -> None:
        job.step_with_context("charge", lambda step: keys.append(step.idempotency_key))
        raise rrmq.Reject("The carrier is down.")

    orders = client.topic(cluster.create_topic(deadLetterTo={"topic": target.name}))
    orders.start(handle)
    target.start(handle)
    orders.publish(1)
    until(lambda: len(keys) == 2)
    assert keys[1] == keys[0].replace(":charge", f":{target.name}:charge")
    assert caplog.text.count('"charge" has completed in another topic') == 1


@pytest.mark.parametrize(
    ("handler", "text"),
    [
        (lambda job: job.step_attempt, "inside a step function"),
        (lambda job: job.step("a", job.publish, "b", 1), "outside of job.step"),
        (lambda job: job.step("a", object), "Stop using or returning the value"),
        (lambda job: job.step("a", asyncio.sleep, 0), "connect_async"),
        (lambda job: job.call("a", "missing", 1), "missing"),
    ],
)
def test_a_mistake_fails_the_job_with_an_explanation(target: rrmq.Topic, handler: Any, text: str) -> None:
    target.start(handler)
    with pytest.raises(rrmq.JobFailed, match=text):
        target.publish_and_wait(1, timeout=TIMEOUT)


@pytest.mark.parametrize(
    "error",
    [
        KeyError("a"),
        Exception("\0" * 9000),
        FileNotFoundError(2, "missing"),
        httpx.ReadTimeout("slow"),
        pydantic.ValidationError.from_exception_data("Page", []),
        rrmq.RetryLater(timedelta(seconds=1)),
        UnicodeDecodeError("utf8", b"\xff", 0, 1, "invalid"),
    ],
)
def test_a_recorded_error_keeps_its_class(error: Exception) -> None:
    stored = dump_error(error)
    assert len(encode(stored)) <= 8192
    assert type(load_error(stored)) is type(error)


def test_a_recorded_error_keeps_its_causes_and_codes() -> None:
    error = Declined(code=51)
    error.__cause__ = FileNotFoundError(2, "missing", "card.txt")
    restored = load_error(dump_error(error))
    assert isinstance(restored, Declined) and isinstance(restored.__cause__, FileNotFoundError)
    assert (restored.code, restored.__cause__.errno) == (51, 2)
    assert str(restored.__cause__) == str(error.__cause__)


def test_large_causes_fit_into_a_recorded_error() -> None:
    errors = [Declined(code=code) for code in range(10)]
    for error, cause in zip(errors, [*errors[1:], errors[0]], strict=True):
        error.args, error.__cause__ = ("\0" * 9000,), cause
        vars(error).update({f"field{at}": "x" * 50 for at in range(100)})
    stored = dump_error(errors[0])
    assert len(encode(stored)) <= 8192
    assert [vars(each)["code"] for each in list_causes(load_error(stored))] == [1, 2, 3, 4, 5]


@pytest.mark.skipif(sys.version_info < (3, 11), reason="Python 3.10 has no exception groups.")
def test_a_recorded_group_keeps_its_members() -> None:
    group = vars(builtins)["ExceptionGroup"]("Two tasks failed", [KeyError("a"), Declined(code=51)])
    restored = load_error(dump_error(group))
    assert str(restored) == str(group)
    assert [type(each) for each in flatten(restored)] == [type(group), KeyError, Declined]
