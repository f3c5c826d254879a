"""The parts of `call_many` that only Python has. The shared scenarios cover the rules of both SDKs."""

import asyncio
import itertools
from collections import Counter
from contextlib import nullcontext, suppress
from datetime import date
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import eager, run_handler


@pytest.mark.parametrize("is_eager", [False, True])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_task_collects_the_outcomes_of_children_that_inherit(
    jobs: rrmq.Topic, is_async: bool, is_eager: bool
) -> None:
    @jobs.task(name="cell")
    def cell(tenant: str, id: int) -> object:
        if id == 1:
            raise KeyError(id)
        return [tenant, id, cell.job.key, cell.job.priority, cell.job.attributes]

    def describe(outcomes: list[Any]) -> object:
        return [each.reason.split(":")[0] if isinstance(each, rrmq.JobFailed) else each for each in outcomes]

    def extract(day: date) -> object:
        job: rrmq.Job = task.job
        tenants = itertools.repeat("acme")
        outcomes = job.call_many("cells", cell, tenants, range(2), return_exceptions=True, inherit=True)
        return describe([*outcomes, job.call("last", cell.using(priority=1), "acme", id=2, inherit=True)])

    async def extract_async(day: date) -> object:
        job: rrmq.AsyncJob = task.job
        tenants = itertools.repeat("acme")
        outcomes = await job.call_many("cells", cell, tenants, range(2), return_exceptions=True, inherit=True)
        last = await job.call("last", cell.using(priority=1), "acme", id=2, inherit=True)
        return describe([*outcomes, last])

    task: Any = jobs.task(extract_async if is_async else extract, name="extract", key="acme", priority=9)
    attributes = {"plan": "pro", "traceparent": "00-1-2-01", "rrmq-own": "1"}
    with eager() if is_eager else nullcontext():
        rrmq.start_tasks()
        id = task.using(attributes=attributes).enqueue(date.min).id
        inherited = {"plan": "pro", "name": "cell"}
        expected = [["acme", 0, "acme", 9, inherited], "KeyError", ["acme", 2, "acme", 1, inherited]]
        assert jobs.wait_for(id, timeout=TIMEOUT) == expected
        assert jobs.message(id).children == rrmq.ChildCounts(total=3, completed=2, failed=1)


def test_a_task_keeps_its_own_parameter_named_inherit(offline: rrmq.Topic) -> None:
    @offline.task(name="copy")
    def copy(inherit: str) -> object:
        return [inherit, copy.job.key]

    @offline.task(name="parent", key="acme")
    def parent() -> object:
        return parent.job.call("copy", copy, inherit="styles")

    with eager():
        assert offline.wait_for(parent.enqueue().id) == ["styles", None]


@pytest.mark.parametrize(
    ("columns", "expected"),
    [
        (lambda: (itertools.count(), ["a"]), [[0, "a"]]),
        (lambda: (iter([1, 2, 3]), itertools.cycle([0, 1])), [[1, 0], [2, 1], [3, 0]]),
        (lambda: (itertools.repeat(1, 2), itertools.repeat(2)), [[1, 2], [1, 2]]),
        (lambda: (itertools.repeat(1), []), []),
        (lambda: (iter([1, 2]), iter([1])), "same length"),
        (lambda: (itertools.repeat(1, 1), [1, 2]), "same length"),
        (lambda: (itertools.repeat(1), itertools.count()), "at most 3"),
    ],
)
def test_the_arguments_are_mapped_but_never_dropped(
    offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, columns: Any, expected: object
) -> None:
    monkeypatch.setattr("rrmq._steps.caller.CHILDREN_MAX", 3)
    monkeypatch.setattr("rrmq._steps.children.CHILDREN_MAX", 3)

    @offline.task(name="pair")
    def pair(left: object, right: object) -> object:
        return [left, right]

    @offline.task(name="parent")
    def parent() -> object:
        return parent.job.call_many("pairs", pair, *columns())

    with eager(propagate=False) as calls:
        parent.enqueue()
    assert (outcome := calls[0].outcome)
    if isinstance(expected, str):
        assert expected in str(outcome.reason) and outcome.children == []
    else:
        assert outcome.result == expected


@pytest.mark.parametrize(
    ("last", "text"),
    [
        (rrmq.Message(1, priority=10), "Child 1500 of step"),
        ("x" * 200, "limit"),
        (object(), "cannot be converted"),
    ],
    ids=["an invalid option", "a body above the topic's limit", "a body that is not JSON"],
)
def test_one_invalid_child_keeps_all_from_being_published(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, last: object, text: str
) -> None:
    small = client.topic(cluster.create_topic(limits={"maxMessageBytes": 100}))
    topic.start(lambda job: job.call_many("cells", small, [*range(1500), last]))
    with pytest.raises(rrmq.JobFailed, match=text):
        topic.publish_and_wait(max_failures=1, timeout=TIMEOUT)
    assert small.count("all") == 0


@pytest.mark.parametrize("has_cause", [False, True])
def test_a_redrive_repeats_the_dead_children_if_the_handler_has_answered_them_with_an_error(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, has_cause: bool
) -> None:
    runs: Counter[int] = Counter()

    def answer(job: rrmq.Job[int]) -> object:
        runs[job.body] += 1
        return rrmq.Reject(f"cell {job.body}") if job.body % 2 and not job.redrives else job.body

    def handle(job: rrmq.Job) -> object:
        outcomes = job.call_many("cells", target, range(4), return_exceptions=True)
        if isinstance(outcomes[3], rrmq.JobFailed):
            raise RuntimeError("The last cell is required.") from (outcomes[3] if has_cause else None)
        return outcomes

    target.start(answer)
    topic.start(handle)
    id = topic.publish().id
    with pytest.raises(rrmq.JobFailed, match="cell 3" if has_cause else "is required"):
        topic.wait_for(id, timeout=TIMEOUT)
    cluster.api("POST", f"topics/{topic.name}/dead/redrive")
    until(lambda: topic.message(id).state == "completed")
    assert (topic.message(id).result, runs) == ([0, 1, 2, 3], {0: 1, 1: 2, 2: 1, 3: 2})


def test_a_changed_number_of_children_is_a_conflict() -> None:
    counts = itertools.count(2)

    def handle(job: rrmq.Job) -> None:
        job.call_many("cells", "cells", range(next(counts)))

    with pytest.raises(AssertionError, match="recorded with 2 children"):
        run_handler(handle, children={"cells": 1}, resume=True)


def test_a_task_cannot_pair_a_set_with_another_iterable(offline: rrmq.Topic) -> None:
    @offline.task(name="assign")
    def assign(user: str, code: str) -> str:
        return user + code

    def run(codes: Any) -> Any:
        def handle(job: rrmq.Job) -> object:
            with suppress(Exception):
                return job.call_many("cells", assign, ["a", "b"], codes)
            return "caught"

        return run_handler(handle, children={offline: "done"}, max_failures=1)

    refused = run({"x", "y"})
    assert (refused.state, refused.children) == ("dead", []) and "sorted(ids)" in refused.reason
    assert run(dict.fromkeys("xy").keys()).result == ["done", "done"]


def test_the_iterator_of_the_bodies_can_make_durable_calls() -> None:
    def handle(job: rrmq.Job) -> object:
        pages = (job.step(f"upload:{at}", str, at) for at in range(3))
        return job.call_many("cells", "cells", pages)

    outcome = run_handler(handle, children={"cells": lambda job: job.body}, resume=True)
    assert outcome.result == ["0", "1", "2"]


def test_the_results_have_the_type_of_their_topic(client: rrmq.Client) -> None:
    days = client.topic("days", result=date)

    def handle(job: rrmq.Job) -> object:
        return {each.year for each in job.call_many("days", days, range(2500))}.pop()

    outcome = run_handler(handle, children={days: date.max})
    assert (outcome.result, len(outcome.children), list(outcome.steps)) == (9999, 2500, ["days"])


@pytest.mark.anyio
@pytest.mark.parametrize("is_async", [False, True])
async def test_a_call_that_was_recorded_as_single_steps_repeats_no_child(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic, target: rrmq.Topic, is_async: bool
) -> None:
    async def earlier_release(job: rrmq.AsyncJob) -> object:
        await job.step("cells", int)
        return await asyncio.gather(*(job.call(f"cells:{at}", target, at) for at in range(3)))

    def handle(job: rrmq.Job) -> object:
        job.step("cells", int)
        return list(map(str, job.call_many("cells", target, range(4), return_exceptions=True)))

    async def handle_async(job: rrmq.AsyncJob) -> object:
        await job.step("cells", int)
        return list(map(str, await job.call_many("cells", target, range(4), return_exceptions=True)))

    id = topic.publish().id
    async with async_topic.start(earlier_release, idle=0):
        await asyncio.to_thread(until, lambda: topic.message(id).state == "waiting")
    seen: list[int] = []

    def answer(job: rrmq.Job[int]) -> object:
        seen.append(job.body)
        return rrmq.Reject("refused") if job.body == 1 else job.body

    target.start(answer)
    async_topic.start(handle_async) if is_async else topic.start(handle)
    first, failure, *rest = await async_topic.wait_for(id, timeout=TIMEOUT)
    assert (first, rest, sorted(seen)) == ("0", ["2", "3"], [0, 1, 2, 3]) and "refused" in failure


def test_children_that_need_the_key_of_their_parent_can_exceed_the_room_in_its_topic(
    cluster: Cluster, client: rrmq.Client
) -> None:
    small = client.topic(cluster.create_topic(limits={"maxMessages": 3}))
    seen: list[int] = []

    def handle(job: rrmq.Job) -> object:
        if job.body is None:
            return job.call_many("cells", small, range(7), inherit=True)
        seen.append(job.body)
        return job.body

    small.start(handle)
    assert small.publish_and_wait(key="acme", timeout=TIMEOUT) == seen == list(range(7))


def test_a_step_without_digests_refuses_a_set(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    cells = client.topic(cluster.create_topic())
    id = topic.publish().id
    path = f"topics/{topic.name}"
    # Release 0.1.0 records the step without digests.
    plan = {"topic": cells.name, "total": 2}
    [job] = cluster.api("POST", f"{path}/receive", max=1)["messages"]
    steps = [{"name": "cells", "kind": "calls", "children": plan, "after": 0}]
    cluster.api("POST", f"{path}/steps", token=job["token"], steps=steps)
    cluster.api("POST", f"{path}/settle", release=[job["token"]])
    cells.start(lambda job: job.body)
    with topic.start(lambda job: job.call_many("cells", cells, {1, 2})):
        until(lambda: "cannot take a set" in str(cluster.api("GET", f"{path}/messages/{id}/steps")))
    topic.start(lambda job: job.call_many("cells", cells, [1, 2]))
    assert topic.wait_for(id, timeout=TIMEOUT) == [1, 2]


def test_another_worker_publishes_the_remaining_children(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    small = client.topic(cluster.create_topic(limits={"maxMessages": 5}))
    seen: list[int] = []

    def answer(job: rrmq.Job[int]) -> int:
        seen.append(job.body)
        return job.body

    def handle(job: rrmq.Job) -> object:
        return job.call_many("cells", small, range(12))

    id = topic.publish().id
    with topic.start(handle):
        until(lambda: small.count() == 5)
    assert topic.message(id).children == rrmq.ChildCounts(total=12, completed=0, failed=0)
    small.start(answer)
    topic.start(handle)
    assert topic.wait_for(id, timeout=TIMEOUT) == seen == list(range(12))
    assert topic.message(id).failures == 0


@pytest.mark.parametrize("return_exceptions", [False, True])
def test_a_result_beyond_the_limit_never_looks_like_a_failed_child(
    monkeypatch: pytest.MonkeyPatch, return_exceptions: bool
) -> None:
    monkeypatch.setattr("rrmq.testing._children.CHILD_RESULTS_BYTES_MAX", 10)

    def handle(job: rrmq.Job) -> None:
        with suppress(Exception):
            job.call_many("cells", "cells", range(3), return_exceptions=return_exceptions)

    outcome = run_handler(handle, children={"cells": "text"})
    assert (outcome.state, outcome.failures) == ("dead", 1) and "cannot be recorded" in str(outcome.reason)
