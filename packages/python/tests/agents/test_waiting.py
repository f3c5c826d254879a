"""What a worker holds for agents that wait for an approval."""

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Literal

import pytest
from cluster import TIMEOUT, Cluster, until
from processes import is_alive

import rrmq

from .provider import Json, Provider, Reply, count_turns, list_results
from .workers import start_worker

# The worker's event loops have sockets, and each of its two clients keeps an idle connection for each slot.
OWN_SOCKETS_MAX = 15


def respond(request: Json) -> Reply:
    """The prompt names the tool of each turn."""
    tools, turn = request["messages"][0]["content"].split(), count_turns(request)
    if turn < len(tools):
        return Reply(calls=[(tools[turn], {"log": os.devnull} if tools[turn] == "refund" else {})])
    return Reply(calls=[("final_result", {"summary": " ".join(list_results(request))})])


def wait_for_count(topic: rrmq.Topic, state: Literal["waiting", "completed"], total: int) -> None:
    """Fails only if the jobs stop making progress."""
    deadline, best = time.monotonic() + TIMEOUT, 0
    while (count := topic.count(state)) < total:
        if count > best:
            deadline, best = time.monotonic() + TIMEOUT, count
        assert time.monotonic() < deadline and not topic.count("dead"), list(topic.peek("dead"))[:1]
        time.sleep(0.2)


def count_sockets(pid: int) -> int:
    targets = []
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(OSError):
            targets.append(os.readlink(path))
    return sum(each.startswith("socket:") for each in targets)


def list_children(pid: int) -> list[int]:
    found = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            if int(path.read_text().rpartition(") ")[2].split()[1]) == pid:
                found.append(int(path.parent.name))
    return list(filter(is_alive, found))


@pytest.mark.parametrize(
    ("mcp", "agents", "prompt"),
    [
        ("shared process", 500, "get_pid refund"),
        ("shared process", 1, "get_pid get_pid refund get_pid"),
        ("process per run", 2, "get_pid get_pid refund get_pid"),
        ("session per run", 30, "get_pid refund get_pid"),
    ],
)
def test_a_waiting_agent_holds_no_slot_connection_or_mcp_process(
    cluster: Cluster,
    client: rrmq.Client,
    provider: Provider,
    mcp_url: str,
    mcp: str,
    agents: int,
    prompt: str,
) -> None:
    provider.respond = respond
    topic: rrmq.Topic = client.topic(cluster.create_topic(maxFailures=1, leaseMs=600_000))
    # With fewer slots, the shared process would often end and start again.
    slots = max(agents // 10, 4)
    with start_worker(
        cluster.urls, [topic.name], provider.url, (mcp, mcp_url), stream=False, slots=slots
    ) as worker:
        pid = worker.pid or 0
        ids = [each.id for each in topic.publish_many([prompt] * agents)]
        wait_for_count(topic, "waiting", agents)
        assert topic.count("leased") == 0
        until(lambda: not list_children(pid))
        until(lambda: count_sockets(pid) <= OWN_SOCKETS_MAX + 2 * slots)
        assert topic.publish_and_wait(" ", timeout=TIMEOUT)["summary"] == ""

        for job in list(topic.peek("waiting")):
            topic.signal(job.id, job.waits_for[0].name, True)
        wait_for_count(topic, "completed", agents + 1)
    assert len(provider.requests) == agents * (len(prompt.split()) + 1) + 1
    for id in ids:
        before, after = (set(each.split()) for each in topic.wait_for(id)["summary"].split("Refunded."))
        # A run keeps its process until it waits, and gets a new one afterward.
        assert len(before) == 1
        assert len(after) == prompt.endswith("get_pid")
        assert "process" not in mcp or before.isdisjoint(after)
