"""Worker processes, which a server with the framework already imported forks."""

import asyncio
import multiprocessing
import os
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Any
from unittest.mock import patch

from cluster import TIMEOUT
from pydantic import BaseModel
from pydantic_ai import AbstractToolset, Agent
from pydantic_ai.mcp import MCPToolset
from pydantic_ai.toolsets import DynamicToolset

import rrmq
from rrmq.pydantic_ai import run_agent

from .provider import create_model
from .stage import create_stdio_toolset

_processes = multiprocessing.get_context("forkserver")
_processes.set_forkserver_preload([f"{__package__}.warm_up"])


class Refund(BaseModel):
    summary: str


def _create_toolset(kind: str, url: str) -> AbstractToolset[Any]:
    def connect() -> MCPToolset[Any]:
        return MCPToolset(url, id="stock", init_timeout=TIMEOUT)

    toolsets: dict[str, AbstractToolset[Any]] = {
        "shared session": connect(),
        "shared process": create_stdio_toolset(keep_alive=False),
        "session per run": DynamicToolset(lambda _: connect(), per_run_step=False, id="stock"),
        "process per run": DynamicToolset(lambda _: create_stdio_toolset(), per_run_step=False, id="stock"),
    }
    return toolsets[kind]


def _die_at(point: tuple[str, str]) -> None:
    """Kills this process before a step's function, after that function, or once the step is recorded."""
    run_step = rrmq.AsyncPolicySteps.step_with_context

    def reach(name: str, moment: str) -> None:
        if (name, moment) == point:
            os.kill(os.getpid(), signal.SIGKILL)

    async def run_watched(steps: rrmq.AsyncPolicySteps, name: str, function: Callable[..., Any]) -> Any:
        async def attempt(step: rrmq.StepContext) -> Any:
            reach(name, "started")
            value = await function(step)
            reach(name, "returned")
            return value

        value = await run_step(steps, name, attempt)
        reach(name, "recorded")
        return value

    rrmq.AsyncPolicySteps.step_with_context = run_watched  # type: ignore[assignment]


async def _serve(
    urls: list[str],
    topics: list[str],
    model_url: str,
    mcp: tuple[str, str],
    stream: bool,
    point: tuple[str, str] | None,
    slots: int,
) -> None:
    if point:
        _die_at(point)
    agent = Agent(create_model(model_url), output_type=Refund, toolsets=[_create_toolset(*mcp)])

    def note(log: str, tool: str) -> None:
        with Path(log).open("a") as file:
            file.write(f"{tool}\n")

    @agent.tool_plain
    def find_order(log: str) -> dict[str, int]:
        note(log, "find_order")
        return {"price": 30}

    @agent.tool_plain(requires_approval=True)
    async def refund(log: str) -> str:
        note(log, "refund")
        return "Refunded."

    async def handle(job: rrmq.AsyncJob[str]) -> object:
        result = await run_agent(job, agent, job.body, stream=stream)
        return {"summary": result.output.summary, "tokens": result.usage.total_tokens}

    async with rrmq.connect_async(urls) as client:
        await rrmq.run_async(*(client.topic(each).start(handle, concurrency=slots) for each in topics))


def _main(*args: Any) -> None:
    asyncio.run(_serve(*args))


@contextmanager
def start_worker(
    urls: list[str],
    topics: list[str],
    model_url: str,
    mcp: tuple[str, str],
    *,
    stream: bool,
    dies_at: tuple[str, str] | None = None,
    slots: int = 4,
) -> Iterator[BaseProcess]:
    process = _processes.Process(target=_main, args=(urls, topics, model_url, mcp, stream, dies_at, slots))
    # Before Python 3.13, the fork server ignores this process's `sys.path`.
    with patch.dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path)):
        process.start()
    try:
        yield process
    finally:
        process.kill()
        process.join()
