"""The forms of `retry_on` that only Python has. The shared scenarios cover the rules."""

from typing import Any

import pytest

import rrmq
from rrmq.testing import eager, run_handler


class ProviderError(Exception):
    def __init__(self, status: int) -> None:
        super().__init__(f"The provider answered with {status}.")
        self.status = status


class Group(Exception):
    def __init__(self, *members: Exception) -> None:
        self.exceptions = members


def is_outage(error: Any) -> bool:
    return bool(error.status >= 500)


@pytest.mark.parametrize(
    ("retry_on", "attempts"),
    [(ProviderError, 4), ([KeyError, ProviderError], 4), ((KeyError,), 1), ((), 1), (is_outage, 1)],
)
def test_a_step_replaces_the_retry_on_of_its_task(offline: rrmq.Topic, retry_on: Any, attempts: int) -> None:
    calls: list[int] = []
    caught: list[int] = []

    def ask() -> None:
        calls.append(1)
        raise ProviderError(400)

    @offline.task(name="answer", retry_on=(), max_failures=1)
    def answer() -> None:
        try:
            answer.job.with_policy(rrmq.StepPolicy(retry_on=retry_on)).step("ask", ask)
        except ProviderError as error:
            caught.append(error.status)

    with eager():
        answer.enqueue()
    assert (len(calls), set(caught)) == (attempts, {400})


@pytest.mark.parametrize(
    ("error", "attempts", "is_logged"),
    [
        (ProviderError(503), 4, False),
        (ProviderError(400), 1, False),
        (Group(ProviderError(400), ProviderError(503)), 4, False),
        (Group(ProviderError(400)), 1, False),
        (KeyError(), 4, True),
    ],
)
def test_a_task_takes_a_predicate(
    offline: rrmq.Topic, caplog: pytest.LogCaptureFixture, error: Exception, attempts: int, is_logged: bool
) -> None:
    @offline.task(name="fail", retry_on=is_outage, timeout=600)
    def fail() -> None:
        raise error

    with eager() as calls, pytest.raises(type(error)):
        fail.enqueue()
    assert calls[0].outcome and calls[0].outcome.runs == attempts
    assert ("retry_on raised an exception" in caplog.text) == is_logged


def test_the_handler_catches_the_whole_cause_of_the_last_delay() -> None:
    def ask() -> None:
        error = ProviderError(429)
        error.args = ("x" * 500,)
        raise rrmq.RetryLater(30) from error

    def handle(job: rrmq.Job[Any]) -> object:
        try:
            return job.with_policy(rrmq.StepPolicy(retry_on=())).step("ask", ask)
        except ProviderError as error:
            return [error.status, len(str(error))]

    assert run_handler(handle, None).result == [429, 500]


async def decide(_: Exception) -> bool:
    return True


@pytest.mark.parametrize("retry_on", ["OSError", int, [is_outage], decide])
def test_a_policy_refuses_an_invalid_retry_on(retry_on: Any) -> None:
    with pytest.raises(TypeError, match="exception classes or a synchronous function"):
        rrmq.StepPolicy(retry_on=retry_on)
