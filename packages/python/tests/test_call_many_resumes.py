"""What a worker keeps of the results of `call_many` between the runs of a job."""

import asyncio
import re
from dataclasses import replace
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq._steps.child_pages import ChildPages
from rrmq._steps.journal import Step
from rrmq._transport.transport import Transport


@pytest.fixture
def downloads(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Lists the step of each page of children that is requested."""
    names: list[str] = []
    request = Transport.request

    def track(self: Transport, path: str, *args: Any, **options: Any) -> Any:
        names.extend(re.findall(r"/children\?step=(\w+)", path))
        return request(self, path, *args, **options)

    monkeypatch.setattr(Transport, "request", track)
    return names


def resume(cluster: Cluster, topic: rrmq.Topic, id: str, signal: str) -> None:
    def is_waiting() -> bool:
        message = cluster.message(topic.name, id)
        return message["state"] == "waiting" and signal in [each["name"] for each in message["waitsFor"]]

    until(is_waiting)
    topic.signal(id, signal)


def test_each_page_is_downloaded_once_and_no_run_sees_the_changes_of_another(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, downloads: list[str]
) -> None:
    widths, seen = {"wide": 6, "a": 1, "b": 1}, []

    def handle(job: rrmq.Job) -> None:
        for name, width in widths.items():
            results = job.call_many(name, target, range(width))
            if name == "wide":
                seen.append((len(results), [*results[-1]["ids"]]))
            results.pop()["ids"].append(-1)
            job.wait_for_signal(f"after-{name}")

    def answer(job: rrmq.Job) -> object:
        # Five such results fill a page.
        return {"ids": [job.body], "text": "x" * 900_000}

    with topic.start(handle, idle=0), target.start(answer):
        id = topic.publish(None).id
        for name in widths:
            resume(cluster, topic, id, f"after-{name}")
        topic.wait_for(id, timeout=TIMEOUT)
    assert downloads == ["wide", "wide", "a", "b"]
    assert len(seen) >= 4 and all(each == (6, [5]) for each in seen)


def test_collected_failures_are_not_downloaded_on_each_resume(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, downloads: list[str]
) -> None:
    def handle(job: rrmq.Job) -> object:
        outcomes = job.call_many("rows", target, [1, 0], return_exceptions=True)
        for name in "abcd":
            job.wait_for_signal(name)
        return [type(each).__name__ for each in outcomes]

    with topic.start(handle, idle=0), target.start(lambda job: 1 / job.body):
        id = topic.publish(None).id
        for name in "abcd":
            resume(cluster, topic, id, name)
        assert topic.wait_for(id, timeout=TIMEOUT) == ["float", "JobFailed"]
    # Recording that the failure is caught changes the step once.
    assert len(downloads) <= 2


@pytest.mark.parametrize(
    ("options", "expected"), [({"fromStep": "rows"}, ["new", "new"]), ({}, ["old", "new"])]
)
def test_a_redrive_gets_the_new_results(
    cluster: Cluster, target: rrmq.Topic, client: rrmq.Client, options: Any, expected: list[str]
) -> None:
    topic, version = client.topic(cluster.create_topic(maxFailures=1)), "old"

    def answer(job: rrmq.Job) -> str:
        if job.body == 2 and version == "old" and not options:
            raise rrmq.Reject("The row is bad.")
        return version

    def handle(job: rrmq.Job) -> object:
        outcomes = job.call_many("rows", target, [1, 2], return_exceptions=True)
        if isinstance(outcomes[1], rrmq.JobFailed):
            raise outcomes[1]
        if version == "old":
            raise rrmq.Reject("The results are outdated.")
        return outcomes

    with topic.start(handle, idle=0), target.start(answer):
        id = topic.publish(None).id
        cluster.wait_for_state(topic.name, id, "dead")
        version = "new"
        cluster.api("POST", f"topics/{topic.name}/dead/redrive", ids=[id], **options)
        assert topic.wait_for(id, timeout=TIMEOUT) == expected


def test_a_truncated_page_is_downloaded_again(
    topic: rrmq.Topic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    request, lengths = Transport.request, [20]

    async def truncate(self: Transport, path: str, *args: Any, **options: Any) -> Any:
        response = await request(self, path, *args, **options)
        # A proxy can end a response by closing its connection, so that nothing shows the loss.
        if "/children?" in path and lengths:
            return replace(response, content=response.content[: lengths.pop()])
        return response

    monkeypatch.setattr(Transport, "request", truncate)
    # Small results would come with the changes of the step.
    rows = ["a" * 20_000, "b" * 20_000]
    with topic.start(lambda job: job.call_many("rows", target, rows)), target.start(lambda job: job.body):
        assert topic.wait_for(topic.publish(None).id, timeout=TIMEOUT) == rows
    assert not lengths


def test_a_small_call_needs_no_request_for_its_children_or_their_results(
    topic: rrmq.Topic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    request, paths = Transport.request, []

    def track(self: Transport, path: str, *args: Any, **options: Any) -> Any:
        paths.append(path)
        return request(self, path, *args, **options)

    monkeypatch.setattr(Transport, "request", track)
    rows = ['"é"', 2**70, 1e20]
    with topic.start(lambda job: repr(job.call_many("rows", target, rows)), idle=TIMEOUT):
        id = topic.publish(None).id
        # A child that finishes before the response to the step would leave no change to wait for.
        until(lambda: any(path.endswith("/steps/changes") for path in paths))
        with target.start(lambda job: job.body):
            assert topic.wait_for(id, timeout=TIMEOUT) == repr(rows)
    assert [path for path in paths if "/children" in path] == []


@pytest.mark.anyio
async def test_a_small_call_does_not_enlarge_a_large_request(
    async_topic: rrmq.AsyncTopic, target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    request, sizes = Transport.request, []

    async def track(self: Transport, path: str, *args: Any, **options: Any) -> Any:
        if path.endswith("/steps"):
            sizes.append(len(args[0]))
            # The calls that follow the first one must share a request.
            await asyncio.sleep(0.2)
        return await request(self, path, *args, **options)

    async def handle(job: rrmq.AsyncJob) -> None:
        first, large = job.call("first", target.name, 1), job.call("text", target.name, "x" * 990_000)
        await asyncio.gather(first, large, job.call_many("rows", target.name, ["y" * 1000] * 60))

    monkeypatch.setattr(Transport, "request", track)
    with target.start(lambda job: None):
        async with async_topic.start(handle):
            await async_topic.wait_for((await async_topic.publish(None)).id, timeout=TIMEOUT)
    # A proxy such as nginx refuses a larger request by default.
    assert 990_000 < max(sizes) < 1_048_576


STEP = Step("rows", "calls", "completed", 1, b"null", {})


@pytest.mark.parametrize(
    ("added", "kept"),
    [("a0 a1 a2 a3 a4", "a0 a1 a2"), ("a0 b0 a1 c0", "a0 a1 c0"), ("a0 b0 b0 b0 b1", "a0 b0 b1")],
    ids=["one job keeps its first pages", "the oldest job is evicted", "a replaced page counts once"],
)
def test_the_cache_is_bounded(monkeypatch: pytest.MonkeyPatch, added: str, kept: str) -> None:
    monkeypatch.setattr("rrmq._steps.child_pages.CACHED_BYTES_MAX", 35_000)
    cache = ChildPages()
    for each in added.split():
        cache.keep(each[0], STEP, int(each[1]), b"x" * 10_000)
    assert {each for each in added.split() if cache.find(each[0], STEP, int(each[1]))} == set(kept.split())


def test_a_changed_or_failed_step_has_no_cached_page() -> None:
    cache, failed = ChildPages(), replace(STEP, name="failed", phase="failed")
    for step in (STEP, failed):
        cache.keep("a", step, 0, b"page")
    assert [cache.find("a", step, 0) for step in (STEP, replace(STEP), failed)] == [b"page", None, None]
