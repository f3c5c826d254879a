"""An invalid durable call ends the run, so that no `except` block takes it for a failed step."""

import asyncio
from typing import Any

import pytest

import rrmq
from rrmq.testing import run_handler


def create_handler(mistake: Any, caught: list[Exception], *, is_async: bool) -> Any:
    def handle(job: rrmq.Job) -> None:
        try:
            job.step("a", int)
            mistake(job, next)
        except Exception as error:
            caught.append(error)

    async def handle_async(job: rrmq.AsyncJob) -> None:
        try:
            await job.step("a", int)
            await mistake(job, anext)
        except Exception as error:
            caught.append(error)

    return handle_async if is_async else handle


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("mistake", "text"),
    [
        (lambda job, _: job.step("a", int), "used twice"),
        (lambda job, _: job.step("b", job.sleep, "a", 1), "used twice"),
        (lambda job, _: job.step(["b"], int), "1 to 128 bytes"),
        (lambda job, _: job.step("b", 7), "needs a function"),
        (lambda job, _: job.with_policy({"max_failures": 1}).step("b", int), "StepPolicy"),
        (lambda job, _: job.with_policy(rrmq.StepPolicy(timeout=0)).step("b", int), "more than 0"),
        (lambda job, _: job.sleep("b", "1h"), "A duration"),
        (lambda job, _: job.wait_for_signal("b", 1e9), "A duration"),
        (lambda job, _: job.call("b", "", 1), "A topic name"),
        (lambda job, _: job.call("b", "child", "welcome", 1), "job.call(step_name, topic, rrmq.Message(data"),
        (lambda job, _: job.call("b", "child", rrmq.Message(1, delay=1e9)), "A duration"),
        (lambda job, _: job.call_many("b", "child", "text"), "a list of bodies"),
        (lambda job, _: job.call_many("b", "child", [1], identity="id"), "must be a function"),
        (lambda job, _: job.call_many("b", "child", [1], identity=lambda _: None), "returned None"),
        (lambda job, _: job.call_many("b" * 129, "child", [1]), "1 to 128 bytes"),
        (lambda job, _: job.call_many("a", "child", [1]), "used twice"),
        (lambda job, _: job.call_many("b", "child", [1], inherit="key"), "True or False"),
        (lambda job, _: job.call_many("b", "child", [], settle=True), "Unknown option 'settle'"),
        (lambda job, take: take(job.signals("x" * 121)), "1 to 120 bytes"),
        (lambda job, take: job.step("b", take, job.signals("m")), "outside of job.step"),
    ],
)
def test_a_misuse_fails_the_attempt_and_passes_except(mistake: Any, text: str, is_async: bool) -> None:
    caught: list[Exception] = []
    outcome = run_handler(create_handler(mistake, caught, is_async=is_async), max_failures=2)
    assert (outcome.state, outcome.failures, caught, outcome.children) == ("dead", 2, [], [])
    assert text in str(outcome.reason) and text in str(outcome.error)


def test_the_reason_shows_the_invalid_call() -> None:
    def remind(job: rrmq.Job) -> None:
        job.sleep("pause", 1e9)

    assert "in remind" in str(run_handler(remind, max_failures=1).reason)


def test_two_loops_on_one_queue_end_the_run() -> None:
    async def handle(job: rrmq.AsyncJob) -> None:
        await asyncio.gather(anext(job.signals("m")), anext(job.signals("m")), return_exceptions=True)

    assert "one loop at a time" in str(run_handler(handle, max_failures=1).reason)


@pytest.mark.parametrize("is_async", [False, True])
def test_an_invalid_body_is_the_error_of_its_call(client: rrmq.Client, is_async: bool) -> None:
    caught: list[Exception] = []
    child = client.topic("child", schema=int)
    handler = create_handler(lambda job, _: job.call("b", child, "text"), caught, is_async=is_async)
    assert (run_handler(handler).state, len(caught)) == ("completed", 1)
