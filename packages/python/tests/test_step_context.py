"""What is particular to the argument of a step function in Python."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context, copy_context
from typing import Any

import pytest
from cluster import until

import rrmq
from rrmq.testing import run_handler

TWICE = rrmq.StepPolicy(max_failures=2)


def test_a_context_precedes_the_arguments_and_emits_for_its_attempt_on_any_thread() -> None:
    contexts: list[rrmq.StepContext] = []

    def work(step: rrmq.StepContext, text: str, *, name: str) -> list[bool]:
        contexts.append(step)
        with ThreadPoolExecutor() as pool:
            for each in contexts:
                pool.submit(each.emit, f"{text} {name} {each.attempt}").result()
        if step.attempt == 1:
            raise ConnectionError
        return [each.cancelled for each in contexts]

    def handle(job: rrmq.Job) -> Any:
        return job.with_policy(TWICE).step_with_context("café (1):a", work, "to", name="ada")

    outcome = run_handler(handle)
    assert (outcome.result, outcome.output) == ([True, False], ["to ada 2"])
    [key] = {each.idempotency_key for each in contexts}
    assert key.split(":")[2:] == ["0", "caf%C3%A9%20(1)%3Aa"]


def test_a_thread_learns_that_its_attempt_has_timed_out() -> None:
    async def handle(job: rrmq.AsyncJob) -> Any:
        def work(step: rrmq.StepContext) -> asyncio.Future[Any]:
            waiting = asyncio.get_running_loop().run_in_executor(None, until, lambda: step.cancelled)
            threads.append(waiting)
            return asyncio.shield(waiting)

        threads: list[asyncio.Future[Any]] = []
        with pytest.raises(TimeoutError):
            await job.with_policy(rrmq.StepPolicy(max_failures=1, timeout=0.05)).step_with_context("a", work)
        return await asyncio.gather(*threads)

    assert run_handler(handle).result == [True]


def test_output_in_the_context_of_a_failed_attempt_is_reported_once(caplog: pytest.LogCaptureFixture) -> None:
    contexts: list[Context] = []

    def work(job: rrmq.Job) -> None:
        if not contexts:
            contexts.append(copy_context())
            raise ConnectionError
        for letter in "ab":
            contexts[0].run(job.emit, letter)

    assert run_handler(lambda job: job.with_policy(TWICE).step("a", work, job)).output == []
    assert caplog.text.count("dropped a value") == 1
