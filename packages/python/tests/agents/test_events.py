"""The events of a streaming agent, whose order differs between a first run and a resumed one."""

import asyncio
from collections import Counter
from dataclasses import dataclass
from typing import Any

import pytest
from pydantic import BaseModel, Field
from pydantic_ai import Agent, CustomEvent, ModelRetry, RunContext
from pydantic_ai.capabilities import Hooks
from pydantic_ai.models import Model

from .provider import Provider, call_tools
from .stage import Stage, read_output
from .test_runs import answer_twice


@dataclass(kw_only=True)
class Stepped(CustomEvent):
    count: int


def count_events(stage: Stage) -> Counter[str]:
    [job] = stage.topic.peek("completed")
    return Counter(each["event_kind"] for each in read_output(stage.topic, job.id))


@pytest.mark.parametrize("error", [None, ModelRetry("Again."), ConnectionError("No response.")])
def test_the_events_of_a_tool_are_stored_once(
    stage: Stage, provider: Provider, model: Model, error: Exception | None
) -> None:
    hooks = Hooks[Any]()
    agent = Agent(model, capabilities=[hooks])

    @hooks.on.tool_execute_error
    async def recover(ctx: RunContext[Any], **_: Any) -> str:
        return "Failed."

    @agent.tool
    async def work(ctx: RunContext[Any]) -> str:
        for count in (1, 1, 2):
            await ctx.emit(Stepped(count=count))
            await asyncio.sleep(0.05)
        if error:
            raise error
        return "Done."

    provider.respond = call_tools([("work", {})])
    answer_twice(stage, agent, stream=True)
    events = count_events(stage)
    assert (events["function_tool_call"], events["custom"], events["function_tool_result"]) == (1, 3, 1)


def test_parallel_tools_can_end_in_any_order(stage: Stage, provider: Provider, model: Model) -> None:
    agent = Agent(model)

    @agent.tool
    async def work(ctx: RunContext[Any], count: int) -> int:
        await asyncio.sleep((8 - count) / 1000)
        ctx.enqueue(f"Note {count}.")
        return count

    provider.respond = call_tools([("work", {"count": count}) for count in range(8)])
    answer_twice(stage, agent, stream=True)
    events = count_events(stage)
    assert (events["function_tool_call"], events["function_tool_result"]) == (8, 8)


class Price(BaseModel):
    amt: int = Field(serialization_alias="cents")


@dataclass(kw_only=True)
class Quoted(CustomEvent):
    price: Price


def test_an_alias_in_an_event_does_not_fail_the_tool(stage: Stage, provider: Provider, model: Model) -> None:
    agent = Agent(model)

    @agent.tool
    async def quote(ctx: RunContext[Any]) -> Price:
        return (await ctx.emit(Quoted(price=Price(amt=5)))).price

    provider.respond = call_tools([("quote", {})])
    assert answer_twice(stage, agent) == '{"cents":5}'
