"""Pydantic AI's own test suite for durable engines."""

import asyncio
from typing import Any

import pytest
from cluster import Cluster, until
from pydantic_ai import Agent
from pydantic_ai.durable_exec import BaseDurabilityCapability
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun

import rrmq
from rrmq.pydantic_ai import RrmqDurability, run_agent

from .stage import Stage


class Engine:
    """Every run ends as a dead letter, which keeps its steps, and a redrive recovers it."""

    name = "RRMQ"

    def __init__(self, cluster: Cluster, stage: Stage) -> None:
        self._cluster = cluster
        self._stage = stage
        self._outputs: list[str | BaseException] = []

    def durability(self) -> BaseDurabilityCapability[None]:
        return RrmqDurability()

    async def run(self, agent: Agent[None, str], prompt: str) -> EngineRun:
        async def handle(job: rrmq.AsyncJob[Any]) -> None:
            try:
                self._outputs.append((await run_agent(job, agent, prompt)).output)
            except Exception as error:
                self._outputs.append(error)
            raise rrmq.Reject("The suite recovers this run.")

        self._stage.start(handle)
        return await asyncio.to_thread(self._wait, self._stage.topic.publish(None).id)

    async def recover(self, run: EngineRun, *, after: int | None = None) -> EngineRun:
        fork = {} if after is None else {"fromStep": run.units[after]}
        self._cluster.api("POST", f"topics/{self._stage.topic.name}/dead/redrive", ids=[run.id], **fork)
        return await asyncio.to_thread(self._wait, run.id)

    def _wait(self, id: str) -> EngineRun:
        until(lambda: self._outputs and self._stage.topic.message(id).state == "dead")
        steps = self._stage.topic.steps(id)
        units = [each["name"] for each in steps if each["state"] == "completed"]
        failed = [each["name"] for each in steps if each["state"] != "completed"]
        return EngineRun(id, self._outputs.pop(), units, failed=failed)


class TestConformance(DurableEngineSuite):
    @pytest.fixture
    def engine(self, cluster: Cluster, stage: Stage, monkeypatch: pytest.MonkeyPatch) -> Engine:
        monkeypatch.setenv("PYDANTIC_AI_REQUIRE_CONFORMANCE_EXTRAS", "1")
        return Engine(cluster, stage)
