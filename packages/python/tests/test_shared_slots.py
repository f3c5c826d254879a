"""What only Python has of shared slots. The rules are in packages/client/test/e2e/shared-slots.test.ts."""

import asyncio
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until
from test_task_command import Project

import rrmq
from rrmq._command import main
from rrmq.testing import eager

TASKS = """
import os, threading, time, rrmq
client = rrmq.connect({url!r})
lock, running = threading.Lock(), []

def work(name):
    with lock:
        running.append(name)
        seen = [len(running), running.count(name)]
        if len(running) == 3:
            open("full", "w").close()
    while not os.path.exists("full"):
        time.sleep(0.01)
    # This gives a fourth job the time to start, if it may.
    time.sleep(0.1)
    with lock:
        running.remove(name)
    return seen

for name in {topics!r}:
    client.topic(name).task(name="work")(work)

def start():
    return rrmq.start_tasks()
"""


@pytest.mark.parametrize(
    ("line", "first_max"), [("shop --concurrency {first}=1", 1), ("shop:start", 3), ("shop --max-jobs 9", 3)]
)
def test_the_command_limits_all_queues_together_and_one_by_itself(
    cluster: Cluster, client: rrmq.Client, tmp_path: Path, line: str, first_max: int
) -> None:
    topics = [client.topic(cluster.create_topic(retention={"maxMessages": 100})) for _ in range(3)]
    project = Project(cluster, topics[0], tmp_path)
    project.write("shop.py", TASKS.format(url=project.url, topics=[each.name for each in topics]))
    receipts = [each.publish_many([{"args": [each.name]}] * 6, name="work") for each in topics]
    with project.working(f"{line.format(first=topics[0].name)} --max-concurrency 3"):
        seen: list[list[Any]] = [
            [topic.wait_for(each.id, timeout=TIMEOUT) for each in own]
            for topic, own in zip(topics, receipts, strict=True)
        ]
    assert max(total for own in seen for total, _ in own) == 3
    assert max(count for _, count in seen[0]) <= first_max


FOLLOW_UPS = """
import rrmq
client = rrmq.connect({url!r})

@client.topic({name!r}).task(name="pay")
def pay():
    pay.job.publish(later[-1])

def ship(): ...

later = [client.topic(f"{name}-{{at}}").task(name="ship")(ship) for at in range(5)]
"""


def test_the_command_creates_all_topics_before_it_starts_a_queue_with_its_own_concurrency(
    cluster: Cluster, topic: rrmq.Topic, tmp_path: Path
) -> None:
    project = Project(cluster, topic, tmp_path)
    project.write("shop.py", FOLLOW_UPS.format(url=project.url, name=topic.name))
    receipt = topic.publish({}, name="pay", max_failures=1)
    with project.working(f"shop --concurrency {topic.name}=2"):
        assert topic.wait_for(receipt.id, timeout=TIMEOUT) is None


def test_the_command_refuses_the_concurrency_of_an_unknown_queue(
    cluster: Cluster, topic: rrmq.Topic, tmp_path: Path
) -> None:
    project = Project(cluster, topic, tmp_path)
    project.deploy("old")
    command = [sys.executable, "-m", "rrmq", "shop", "--concurrency", "typo=2"]
    done = subprocess.run(
        command, cwd=tmp_path, env=project.env, capture_output=True, text=True, timeout=TIMEOUT
    )
    assert (done.returncode, "names the queue 'typo'" in done.stderr) == (1, True)


@pytest.mark.parametrize(
    "line", ["a --concurrency b=0", "a --concurrency =2", "a --max-concurrency 0", "a:b --concurrency c=2"]
)
def test_the_command_refuses_invalid_limits(line: str) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(line.split())


@pytest.mark.anyio
async def test_an_async_child_runs_in_the_slot_of_its_waiting_parent(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    async def child(job: rrmq.AsyncJob[int]) -> int:
        return job.body * 2

    slots = rrmq.SharedSlots(1)
    results: list[int] = []
    topic.publish_many([1, 2, 3])
    topic.start(lambda job: results.append(job.call("child", target, job.body)), slots=slots)
    async with rrmq.connect_async(cluster.urls) as client:
        client.topic(target.name).start(child, slots=slots)
        await asyncio.to_thread(until, lambda: sorted(results) == [2, 4, 6])


def test_a_deleted_topic_ends_only_its_own_worker(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    slots = rrmq.SharedSlots(1)
    bodies: list[int] = []
    ending = topic.start(print, slots=slots)
    target.start(lambda job: bodies.append(job.body), slots=slots)
    until(lambda: cluster.api("GET", f"topics/{topic.name}?consistency=leader")["stats"]["waiting"] > 0)
    cluster.api("DELETE", f"topics/{topic.name}")
    with pytest.raises(rrmq.RrmqError, match="does not exist"):
        ending.wait()
    target.publish(1)
    until(lambda: bodies == [1])


def test_invalid_options_are_refused(topic: rrmq.Topic) -> None:
    with pytest.raises(ValueError, match="positive integer"):
        rrmq.SharedSlots(0)
    with pytest.raises(TypeError, match="list of topic names"):
        rrmq.SharedSlots(1, order="urgent")
    with pytest.raises(ValueError, match="twice"):
        rrmq.SharedSlots(1, order=["a", "a"])
    with pytest.raises(TypeError, match="SharedSlots"):
        topic.start(print, slots=4)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="does not prefetch"):
        topic.start(print, slots=rrmq.SharedSlots(4), prefetch=8)


def test_tasks_with_shared_slots_run_eagerly(offline: rrmq.Topic) -> None:
    @offline.task(name="nap")
    def nap() -> str:
        nap.job.sleep("nap", 60)
        return "awake"

    with eager():
        rrmq.start_tasks(slots=rrmq.SharedSlots(1))
        assert offline.wait_for(nap.enqueue().id) == "awake"
