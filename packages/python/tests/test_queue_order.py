"""The option --queue-order of the worker command."""

import subprocess
import sys
from pathlib import Path

import pytest
from cluster import TIMEOUT, Cluster
from test_task_command import Project

import rrmq
from rrmq._command import main

TASKS = """
import itertools, rrmq
client, turns = rrmq.connect({url!r}), itertools.count()

def work():
    return next(turns)

for name in {topics!r}:
    client.topic(name).task(name="work")(work)
"""


def test_the_command_serves_queues_in_order(cluster: Cluster, client: rrmq.Client, tmp_path: Path) -> None:
    topics = [client.topic(cluster.create_topic(retention={"maxMessages": 100})) for _ in range(3)]
    project = Project(cluster, topics[0], tmp_path)
    project.write("shop.py", TASKS.format(url=project.url, topics=[each.name for each in reversed(topics)]))
    jobs = [(each, receipt.id) for each in topics for receipt in each.publish_many([{}] * 4, name="work")]
    with project.working(f"shop --max-concurrency 1 --queue-order {topics[0].name},{topics[1].name}"):
        assert [topic.wait_for(job, timeout=TIMEOUT) for topic, job in jobs] == list(range(12))


def test_the_command_refuses_an_unknown_queue(cluster: Cluster, topic: rrmq.Topic, tmp_path: Path) -> None:
    project = Project(cluster, topic, tmp_path)
    project.deploy("old")
    command = [sys.executable, "-m", "rrmq", "shop", "--max-concurrency", "1", "--queue-order", "typo"]
    done = subprocess.run(
        command, cwd=tmp_path, env=project.env, capture_output=True, text=True, timeout=TIMEOUT
    )
    assert (done.returncode, "names the queue 'typo'" in done.stderr) == (1, True)


@pytest.mark.parametrize("order", ["a,b", "a,a --max-concurrency 1", "a, --max-concurrency 1"])
def test_the_command_refuses_an_invalid_order(order: str) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(f"shop --queue-order {order}".split())
