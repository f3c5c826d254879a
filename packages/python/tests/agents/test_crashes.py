"""A worker is killed at every step boundary and inside a stream, and another worker finishes the job."""

import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq

from .provider import Json, Provider, Reply, count_turns, list_results
from .stage import join_text, list_approvals, read_output
from .workers import start_worker

TOOLS = ("find_order", "check_stock", "refund")
MCP = "shared session"
TEXT = "Let me look that up. I will refund it. "


def respond(request: Json) -> Reply:
    """The prompt names the file in which the tools note their calls."""
    log = {"log": request["messages"][0]["content"]}
    return [
        Reply("Let me look that up. ", [("find_order", log), ("check_stock", {"item": "tea", **log})]),
        Reply("I will refund it. ", [("refund", log)]),
        Reply(calls=[("final_result", {"summary": " | ".join(list_results(request))})]),
    ][count_turns(request)]


class Case:
    """One job, in a topic of its own."""

    def __init__(self, cluster: Cluster, client: rrmq.Client, provider: Provider, folder: Path) -> None:
        self.topic: rrmq.Topic = client.topic(cluster.create_topic(leaseMs=3000, maxFailures=100))
        self._provider = provider
        self._log = folder / self.topic.name
        self._log.touch()
        self.id = self.topic.publish(str(self._log)).id

    def approve_until(self, condition: Callable[[], object]) -> None:
        def check() -> object:
            time.sleep(0.1)  # Frequent reads would take CPU time from the workers.
            for wait in list_approvals(self.topic, self.id):
                self.topic.signal(self.id, wait["name"], True)
            return condition()

        until(check)

    def finish(self) -> Any:
        self.approve_until(lambda: self.topic.message(self.id).state in ("completed", "dead"))
        return self.topic.wait_for(self.id)

    def list_recorded(self) -> list[str]:
        steps = self.topic.steps(self.id)
        return [each["name"] for each in steps if each["kind"] == "run" and each["state"] == "completed"]

    def count_calls(self) -> Counter[str]:
        """Counts what the provider and the tools have seen."""
        own = (each for each in self._provider.requests if each["messages"][0]["content"] == str(self._log))
        return Counter([*(f"model-{count_turns(each) + 1}" for each in own), *self._log.read_text().split()])

    def count_events(self) -> tuple[str, Counter[str]]:
        events = read_output(self.topic, self.id)
        others = (each for each in events if each["event_kind"] != "part_delta")
        return join_text(events), Counter(
            f"{each['event_kind']} {each.get('part', {}).get('tool_name')}" for each in others
        )


def name_call(step: str) -> str | None:
    if step.startswith("agent:model."):
        return f"model-{step.rpartition('#')[2]}"
    return step.removeprefix("agent:").partition("@")[0] if step.endswith(":call#1") else None


@pytest.mark.parametrize("stream", [False, True])
def test_a_crash_at_any_step_boundary_repeats_no_recorded_call(
    cluster: Cluster, client: rrmq.Client, provider: Provider, mcp_url: str, tmp_path: Path, stream: bool
) -> None:
    def start(*cases: Case, point: tuple[str, str] | None = None) -> Any:
        topics = [each.topic.name for each in cases]
        return start_worker(cluster.urls, topics, provider.url, (MCP, mcp_url), stream=stream, dies_at=point)

    def crash(point: tuple[str, str]) -> Case:
        case = Case(cluster, client, provider, tmp_path)
        with start(case, point=point) as worker:
            case.approve_until(lambda: not worker.is_alive())
            assert worker.exitcode == -9, point
        return case

    provider.respond = respond
    whole = Case(cluster, client, provider, tmp_path)
    with start(whole):
        answer = whole.finish()
    assert answer == {"summary": '{"price":30} | 3 of tea | Refunded.', "tokens": 45}
    assert whole.count_calls() == Counter(["model-1", "model-2", "model-3", *TOOLS])
    assert whole.count_events()[0] == (TEXT if stream else "")
    steps = whole.list_recorded()
    assert set(map(name_call, steps)) == {None, *whole.count_calls()}

    points = [(step, moment) for step in steps for moment in ("started", "returned", "recorded")]
    with ThreadPoolExecutor(4) as pool:
        cases = list(pool.map(crash, points))
    states = [(case.list_recorded(), case.count_calls()) for case in cases]
    for at in range(0, len(cases), 8):
        with start(*cases[at : at + 8]):
            assert [case.finish() for case in cases[at : at + 8]] == [answer] * len(cases[at : at + 8])
    for (step, moment), case, (recorded, before) in zip(points, cases, states, strict=True):
        assert (step in recorded) == (moment == "recorded")
        unrecorded = whole.count_calls() - Counter(filter(None, map(name_call, recorded)))
        assert (case.count_calls() - before).keys() == unrecorded.keys(), (step, moment)
        assert sorted(case.list_recorded()) == sorted(steps), (step, moment)
        assert case.count_events() == whole.count_events(), (step, moment)


def test_a_crash_inside_a_stream_repeats_only_that_model_call(
    cluster: Cluster, client: rrmq.Client, provider: Provider, mcp_url: str, tmp_path: Path
) -> None:
    has_crashed = threading.Event()

    def stall(request: Json) -> Reply:
        reply = respond(request)
        if count_turns(request) == 1:
            reply.on_token = lambda token: token == 2 and has_crashed.wait(TIMEOUT)
        return reply

    provider.respond = stall
    case = Case(cluster, client, provider, tmp_path)
    with start_worker(cluster.urls, [case.topic.name], provider.url, (MCP, mcp_url), stream=True):
        until(lambda: case.count_events()[0] == "Let me look that up. I will ")
    before = case.count_calls()
    has_crashed.set()
    with start_worker(cluster.urls, [case.topic.name], provider.url, (MCP, mcp_url), stream=True):
        assert case.finish() == {"summary": '{"price":30} | 3 of tea | Refunded.', "tokens": 45}
    assert case.count_events()[0] == TEXT
    assert set(case.count_calls() - before) == {"model-2", "refund", "model-3"}
