"""The tasks of one transaction share requests, but behave as if each had its own."""

import pytest

pytest.importorskip("django.tasks")

import json
import random
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from cluster import Cluster
from django.db import connections, transaction
from django.tasks import signals, task
from django.tasks.exceptions import TaskResultDoesNotExist
from django.test import override_settings
from test_django_tasks import App, app, project, reach

import rrmq
from rrmq._transport.transport import Transport
from rrmq.django.tasks import Backend, enqueue_on_commit, options

__all__ = ["app", "project"]


@pytest.fixture
def requests(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Lists the number of messages in each publish request."""
    counts: list[int] = []
    request = Transport.request

    def track(self: Transport, path: str, body: bytes | None = None, **options: Any) -> Any:
        if body and path.partition("?")[0].endswith("/messages"):
            counts.append(len(json.loads(body)["messages"]))
        return request(self, path, body, **options)

    monkeypatch.setattr(Transport, "request", track)
    return counts


def list_published(app: App, queue: str = "default") -> list[object]:
    return [each.body["args"][0] for each in app.backend.get_topic(queue).peek()]


def test_consecutive_tasks_of_one_queue_share_a_request(app: App, requests: list[int]) -> None:
    app.configure(("default", "slow"))
    echo, seen = app.tasks.echo, []
    app.connect(signals.task_enqueued, lambda task_result, **_: seen.append(task_result.args[0]))
    with transaction.atomic("orders"):
        results = [echo.enqueue(1), app.tasks.echo_async.enqueue(2)]
        enqueue_on_commit(echo, 3)
        transaction.on_commit(lambda: seen.append(list_published(app)), "orders")
        results += [echo.enqueue(4), echo.enqueue(5), echo.using(queue_name="slow").enqueue(6)]
        ids = [each.id for each in results]
    assert requests == [3, 2, 1]
    assert seen == [1, 2, 3, [1, 2, 3], 4, 5, 6]
    assert (list_published(app), list_published(app, "slow")) == ([1, 2, 3, 4, 5], [6])
    assert [each.id for each in results] == ids and all(each.enqueued_at for each in results)
    assert [app.backend.get_result(id).args for id in ids] == [[1], [2], [4], [5], [6]]


def test_a_task_goes_to_the_topic_that_a_subclass_returns(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    class Renaming(Backend):
        def get_topic(self, queue_name: str = "default") -> rrmq.Topic:
            return super().get_topic(f"renamed.{queue_name}")

    monkeypatch.setattr(app.tasks, "Renaming", Renaming, raising=False)
    app.configure(path="billing.tasks.Renaming")
    app.tasks.echo.enqueue(1)
    with transaction.atomic("orders"):
        app.tasks.echo.enqueue(2)
        app.tasks.echo.enqueue(3)
    assert list_published(app) == [1, 2, 3]


def flagged(value: object = None, *, flag: bool = False) -> None: ...


@pytest.mark.parametrize("value", [1.0, "é\ud83d", {"b": [None], "a": (1, 2)}, {1: b"x"}])
def test_a_task_in_a_transaction_has_the_job_that_it_has_outside(app: App, value: object) -> None:
    def enqueue_all() -> None:
        for priority, failures in ((0, 7), (60, 7), (0, 3)):
            task(priority=priority)(options(max_failures=failures)(flagged)).enqueue(value, flag=True)

    enqueue_all()
    with transaction.atomic("orders"):
        enqueue_all()
        with pytest.raises(TypeError, match="cannot take these arguments"):
            task(flagged).enqueue(value, True)  # type: ignore[call-arg]
    stored = sorted(app.backend.get_topic().peek(), key=lambda each: int(each.id.partition("-")[2]))
    jobs = [(each.name, each.body, each.priority, each._fields["maxFailures"]) for each in stored]
    assert jobs[:3] == jobs[3:]
    assert [job[2:] for job in jobs[3:]] == [(4, 7), (9, 7), (4, 3)]


def test_rows_with_their_own_savepoints_share_a_request(app: App, requests: list[int]) -> None:
    with transaction.atomic("orders"):
        for row in range(6):
            with transaction.atomic("orders"):
                result = app.tasks.echo.enqueue(row)
                transaction.set_rollback(row in (2, 5), "orders")
        with pytest.raises(TaskResultDoesNotExist):
            result.refresh()
    assert (list_published(app), requests) == ([0, 1, 3, 4], [4])


def test_tasks_follow_the_plain_hooks_of_a_random_transaction(app: App) -> None:
    seed = random.randrange(2**32)
    print(f"The seed is {seed}.")
    source, numbers = random.Random(seed), iter(range(10_000))
    # Django's hooks on a second database are the oracle.
    expected: list[object] = []
    seen: list[object] = []
    # A dropped hook can outlive its rollback, as it does in the frames of a traceback.
    kept: list[object] = []
    app.configure(DATABASE="orders")
    app.connect(signals.task_enqueued, lambda task_result, **_: seen.append(task_result.args[0]))

    def add(events: list[object], event: object) -> Callable[[], None]:
        return lambda: events.append(event)

    def run_block(depth: int) -> None:
        for _ in range(source.randrange(2, 6)):
            choice, number = source.random(), next(numbers)
            if choice < 0.45 and depth < 4:
                with suppress(KeyError), transaction.atomic("orders"), transaction.atomic("audit"):
                    run_block(depth + 1)
                    if choice < 0.2:
                        raise KeyError
            elif choice < 0.95:
                app.tasks.echo.enqueue(number)
                kept.append(connections["orders"].run_on_commit[-1])
                transaction.on_commit(add(expected, number), "audit")
            else:
                transaction.on_commit(add(seen, "hook"), "orders")
                transaction.on_commit(add(expected, "hook"), "audit")

    for _ in range(10):
        with transaction.atomic("orders"), transaction.atomic("audit"):
            run_block(0)
    assert seen == expected
    assert list_published(app) == [each for each in expected if each != "hook"]


def decline(order: str) -> None:
    raise ValueError(order)


def test_duplicates_and_dead_letters_affect_only_their_own_calls(
    app: App, caplog: pytest.LogCaptureFixture
) -> None:
    unique = task(options(dedup_id="{order}", dedup_until=None)(decline))
    [worker] = app.start()
    reach(unique.enqueue("dead"))
    worker.stop()
    seen = app.record_signals()
    caplog.clear()
    with transaction.atomic("orders"):
        first, second = app.tasks.archive.enqueue(7), app.tasks.archive.enqueue(7)
        skipped = unique.enqueue("dead")
        app.tasks.echo.enqueue(8)
    assert (list_published(app), len(seen)) == ([7, 8], 2)
    assert first.id == second.id and skipped.enqueued_at is None
    assert sum("was not published after its transaction" in each for each in caplog.messages) == 1


@pytest.mark.parametrize("code", ["topic-full", "message-too-large"])
def test_a_refused_task_fails_after_the_earlier_ones_are_published(
    app: App, cluster: Cluster, code: str
) -> None:
    seen, hooks = app.record_signals(), []
    limits = {"maxMessages": 2} if code == "topic-full" else {"maxMessageBytes": 100}
    with (
        override_settings(RRMQ={"URLS": cluster.urls, "TIMEOUT": 5}),
        pytest.raises(rrmq.RrmqError) as caught,
        transaction.atomic("orders"),
    ):
        results = [app.tasks.echo.enqueue(each) for each in (1, 2, "x" * 200, 4)]
        transaction.on_commit(lambda: hooks.append("skipped"), "orders")
        cluster.api("PATCH", f"topics/{app.prefix}default", limits=limits)
    assert (caught.value.code, caught.value.outcome, caught.value.published) == (code, "none", [])
    assert (list_published(app), len(seen), hooks) == ([1, 2], 2, [])
    assert [each.enqueued_at is not None for each in results] == [True, True, False, False]


def test_an_outage_fails_the_first_unpublished_task_without_another_request(
    app: App, monkeypatch: pytest.MonkeyPatch, requests: list[int]
) -> None:
    monkeypatch.setattr("rrmq._publishing.producer.MESSAGES_PER_CALL_MAX", 2)
    seen, request = app.record_signals(), Transport.request

    async def lose_second_response(*args: Any, **options: Any) -> Any:
        response = await request(*args, **options)
        if len(requests) == 2:
            raise rrmq.RrmqError("The response is lost.", "timeout", retryable=True, outcome="unknown")
        return response

    monkeypatch.setattr(Transport, "request", lose_second_response)
    with pytest.raises(rrmq.RrmqError) as caught, transaction.atomic("orders"):
        results = [app.tasks.echo.enqueue(each) for each in range(5)]
    assert (caught.value.outcome, caught.value.published, requests, len(seen)) == ("unknown", [], [2, 2], 2)
    assert [each.enqueued_at is not None for each in results] == [True, True, False, False, False]
