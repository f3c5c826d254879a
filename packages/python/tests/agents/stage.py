"""Runs agents in jobs of a real cluster, and looks at those jobs as an application does."""

import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from anyio.from_thread import BlockingPortal
from cluster import TIMEOUT, until
from fastmcp.client.transports import StdioTransport
from pydantic_ai import Agent
from pydantic_ai.mcp import MCPToolset

import rrmq
from rrmq.pydantic_ai import run_agent

from .provider import Json

MCP_COMMAND = [sys.executable, str(Path(__file__).with_name("mcp_server.py"))]

Handler = Callable[[rrmq.AsyncJob[Any]], Awaitable[object]]


def create_stdio_toolset(**options: Any) -> MCPToolset[Any]:
    transport = StdioTransport(MCP_COMMAND[0], MCP_COMMAND[1:], **options)
    return MCPToolset(transport, id="stock", init_timeout=TIMEOUT)


def list_approvals(topic: rrmq.Topic, id: str) -> list[Json]:
    assert (job := topic.message(id)).state != "dead", job
    return [each for each in topic.steps(id) if each["kind"] == "signal" and each["state"] == "pending"]


def read_output(topic: rrmq.Topic, id: str) -> list[Json]:
    """Returns the stored values that no later attempt has replaced."""
    notices: list[rrmq.Superseded] = []
    events = list(topic.output(id, follow=False, on_superseded=notices.append))
    return [each.value for each in events if each.section not in {notice.section for notice in notices}]


def join_text(events: list[Json]) -> str:
    starts = ("part_start", "part_delta")
    pieces = (each.get("delta") or each["part"] for each in events if each["event_kind"] in starts)
    return "".join(each.get("content") or each.get("content_delta", "") for each in pieces)


class Stage:
    """A topic whose worker runs on an event loop in another thread."""

    def __init__(self, topic: rrmq.Topic, served: rrmq.AsyncTopic, portal: BlockingPortal) -> None:
        self.topic = topic
        self._served = served
        self._portal = portal
        self._worker: rrmq.AsyncWorker | None = None

    def start(self, handler: Handler, **options: Any) -> None:
        async def start_worker() -> rrmq.AsyncWorker:
            return self._served.start(handler, **options)

        self.stop()
        self._worker = self._portal.call(start_worker)

    def stop(self) -> None:
        if self._worker:
            self._portal.call(self._worker.stop)
            self._worker = None

    def serve(self, agent: Agent[Any, Any], **options: Any) -> None:
        async def handle(job: rrmq.AsyncJob[Any]) -> object:
            return (await run_agent(job, agent, job.body, **options)).output

        self.start(handle)

    def publish(self, agent: Agent[Any, Any], **options: Any) -> str:
        self.serve(agent, **options)
        return self.topic.publish("Go.").id

    def wait(self, id: str) -> Any:
        return self.topic.wait_for(id, timeout=TIMEOUT)

    def wait_for_approvals(self, id: str, count: int = 1) -> list[Json]:
        return until(lambda: found if len(found := list_approvals(self.topic, id)) == count else None)
