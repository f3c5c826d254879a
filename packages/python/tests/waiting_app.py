"""The application whose jobs wait for a hung job, or share a process with one."""

import asyncio
import ctypes
import gc
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from kill_after_app import freeze, note, wait_for_file

import rrmq
from rrmq._command.protocol import EXIT_SECONDS
from rrmq._messages.delivery import Delivery
from rrmq._messages.waits import waits

TIMEOUT_SECONDS = 0.5
NEIGHBOR_SECONDS = 4


def watch_waits() -> threading.Event:
    """Returns an event that is set once the supervisor has been told about a wait."""
    is_reported, report = threading.Event(), waits.on_change

    def report_and_tell(wait: Any) -> None:
        assert report
        report(wait)
        is_reported.set()

    waits.on_change = report_and_tell
    return is_reported


def start(urls: str, topic: str, concurrency: int = 4) -> list[rrmq.Worker]:
    client = rrmq.connect(urls)
    jobs = client.topic(topic)
    async_jobs = rrmq.connect_async(urls).topic(topic)
    # A parent that is frozen before its wait begins is an ordinary neighbor, which delays the kill.
    parent_waits = watch_waits()

    @jobs.task(name="child", timeout=TIMEOUT_SECONDS)
    def child(way: str) -> str:
        """Hangs in its first attempt."""
        if note("child") == 1:
            if way == "freeze":
                parent_waits.wait()
                freeze()
            time.sleep(120)
        return "result"

    @jobs.task(name="blocking-child", timeout=TIMEOUT_SECONDS)
    async def blocking_child(way: str) -> str:
        note("child")
        while way == "wait_for" and not parent_waits.is_set():
            await asyncio.sleep(0.005)
        time.sleep(120)
        return "result"

    @jobs.task(name="gated")
    def gated(way: str) -> str:
        note("gated")
        wait_for_file("child-gate")
        return "result"

    @jobs.task(name="middle")
    def middle(options: dict[str, Any]) -> object:
        return middle.job.call("child", jobs, rrmq.Message({"args": ["sleep"]}, **options))

    def poll(id: str) -> object:
        while (message := jobs.message(id)).state not in ("completed", "dead"):
            time.sleep(0.1)
        return jobs.wait_for(message.id)

    def poll_in_pairs(id: str) -> object:
        while jobs.message(id).state != "completed" and jobs.message(id).state != "dead":
            time.sleep(3)
        return jobs.wait_for(id)

    def follow(id: str) -> object:
        list(jobs.output(id))
        return jobs.wait_for(id)

    def watch(id: str) -> object:
        list(jobs.watch(id))
        return jobs.wait_for(id)

    def in_pool(id: str) -> object:
        with ThreadPoolExecutor() as pool:
            return pool.submit(jobs.wait_for, id).result()

    def wait(job: rrmq.Job[Any], way: str, options: dict[str, Any]) -> object:
        body = {"args": [way]}

        def publish() -> str:
            try:
                return jobs.publish(body, **{"dedup_id": "child", **options}).id
            except rrmq.RrmqError as error:
                # The kill that releases a parent can make its child a dead letter.
                if error.code != "duplicate-of-dead-letter":
                    raise
                return "dedup:child"

        ways: dict[str, Callable[[], object]] = {
            "call": lambda: job.call("child", jobs, rrmq.Message(body, **options)),
            "call_many": lambda: job.call_many("children", jobs, [rrmq.Message(body, **options)])[0],
            "grandchild": lambda: job.call("middle", middle, options),
            "wait_for": lambda: jobs.wait_for(publish()),
            "freeze": lambda: jobs.wait_for(publish()),
            "dedup": lambda: publish() and jobs.wait_for("dedup:child"),
            "poll": lambda: poll(publish()),
            "pairs of reads": lambda: poll_in_pairs(publish()),
            "output": lambda: follow(publish()),
            "watch": lambda: watch(publish()),
            "pool": lambda: in_pool(publish()),
            "behind": lambda: publish() and jobs.publish_and_wait(body, **options),
        }
        try:
            return ways[way]()
        except rrmq.JobFailed:
            note("fallback")
            wait_for_file("parent-gate")
            return "fallback"

    @jobs.task(name="parent")
    def parent(way: str, options: dict[str, Any]) -> object:
        note("parent")
        return parent.job.step("wait", wait, parent.job, way, options)

    jobs.task(name="timed-parent", timeout=NEIGHBOR_SECONDS)(parent.func)

    @jobs.task(name="async-parent")
    async def async_parent(way: str, options: dict[str, Any]) -> object:
        note("parent")
        job, body = async_parent.job, {"args": [way]}
        try:
            if way == "call":
                return await job.step("wait", lambda: job.call("child", jobs, rrmq.Message(body, **options)))
            id = await job.step("publish", lambda: jobs.publish(body, **options).id)
            return await async_jobs.wait_for(id)
        except rrmq.JobFailed:
            return "fallback"

    @jobs.task(name="always-hang", timeout=TIMEOUT_SECONDS)
    def always_hang() -> None:
        time.sleep(120)

    @jobs.task(name="publisher")
    def publisher(dedup_id: str) -> object:
        """Publishes another job in each run, unless it has a deduplication ID."""
        options: dict[str, Any] = (
            {"dedup_id": dedup_id, "max_failures": 3} if dedup_id else {"key": "key", "max_failures": 1}
        )
        try:
            return jobs.publish_and_wait({"args": []}, name="always-hang", **options)
        except rrmq.JobFailed:
            return "fallback"

    @jobs.task(name="reader")
    def reader(id: str) -> None:
        jobs.message(id)

    @jobs.task(name="checker")
    def checker() -> str:
        """Looks at a job twice, and then does other work."""
        id = jobs.publish({"args": ["sleep"]}, name="child", max_failures=2).id
        jobs.message(id)
        time.sleep(NEIGHBOR_SECONDS)
        jobs.message(id)
        time.sleep(NEIGHBOR_SECONDS)
        return "result"

    @jobs.task(name="late-checker")
    def late_checker() -> str:
        """Looks at a hung job twice in a row, and once more in the middle of other work."""
        id = jobs.publish({"args": ["sleep"]}, name="child", max_failures=2).id
        time.sleep(2)
        jobs.message(id)
        jobs.message(id)
        time.sleep(EXIT_SECONDS + 1)
        jobs.message(id)
        time.sleep(2)
        return "result"

    @jobs.task(name="count-jobs")
    def count_jobs() -> int:
        gc.collect()
        return sum(type(each) is Delivery for each in gc.get_objects())

    @jobs.task(name="crossing")
    def crossing(name: str, other: str) -> object:
        note(name)
        wait_for_file(f"{other}.id")
        with open(f"{other}.id") as file:
            return jobs.wait_for(file.read())

    @jobs.task(name="hang", timeout=TIMEOUT_SECONDS)
    def hang(name: str) -> str:
        if note(name) == 1:
            time.sleep(120)
        return "result"

    @jobs.task(name="neighbor", timeout=NEIGHBOR_SECONDS)
    async def neighbor(way: str) -> str:
        if note("neighbor") == 1:
            await asyncio.sleep(120)
        return "result"

    @jobs.task(name="slow-cleanup", timeout=TIMEOUT_SECONDS)
    async def slow_cleanup(way: str) -> None:
        try:
            await asyncio.sleep(120)
        finally:
            note("cleanup")
            await asyncio.sleep(120)

    @jobs.task(name="blocking-neighbor", timeout=NEIGHBOR_SECONDS)
    async def blocking_neighbor(way: str) -> str:
        if note("neighbor") == 1:
            await asyncio.to_thread(wait_for_file, "cleanup.started")
            time.sleep(120)
        return "result"

    @jobs.task(name="threaded-neighbor", timeout=NEIGHBOR_SECONDS)
    def threaded_neighbor(way: str) -> str:
        if note("neighbor") == 1:
            time.sleep(120)
        return "result"

    @jobs.task(name="late-freeze", timeout=TIMEOUT_SECONDS)
    def late_freeze(way: str) -> None:
        while not late_freeze.job.cancelled:
            time.sleep(0.02)
        freeze()

    @jobs.task(name="brief-freeze", timeout=TIMEOUT_SECONDS)
    def brief_freeze(way: str) -> None:
        while not brief_freeze.job.cancelled:
            time.sleep(0.02)
        ctypes.PyDLL(None).sleep(2)
        time.sleep(120)

    jobs.task(name="patient-blocker", timeout=NEIGHBOR_SECONDS)(blocking_child.func)
    jobs.task(name="patient-neighbor", timeout=2 * NEIGHBOR_SECONDS)(threaded_neighbor.func)

    return rrmq.start_tasks(concurrency=concurrency, prefetch=0)


def start_pair(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, 2)
