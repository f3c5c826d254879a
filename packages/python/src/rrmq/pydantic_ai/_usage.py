"""Records the usage that a tool adds to `ctx.usage`, as it does when it delegates to another agent."""

from collections.abc import Awaitable, Callable
from copy import copy
from dataclasses import replace
from typing import Any

from pydantic_ai import RunContext, RunUsage, ToolsetTool, WrapperToolset
from pydantic_ai.durable_exec import JSON_CODEC

from ._run import ONCE, Run, current_run


class SeparateUsage(WrapperToolset[Any]):
    """Gives each tool call its own copy of the usage, so that parallel calls do not record each other's."""

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        before, own = copy(ctx.usage), copy(ctx.usage)
        try:
            with replace(current_run.get(), usage=own).enter():
                return await super().call_tool(name, tool_args, replace(ctx, usage=own), tool)
        finally:
            ctx.usage.incr(own - before)


async def run_tool_step(run: Run, body: Callable[[], Awaitable[Any]]) -> object:
    before = copy(run.usage)

    async def measure() -> object:
        result = await body()
        if run.usage == before:
            return result
        return {**result, "added_usage": JSON_CODEC.dump(RunUsage, run.usage - before)}

    result = await run.run_step(run.name_step("call"), ONCE, measure)
    if "added_usage" in result and run.usage == before:
        run.usage.incr(JSON_CODEC.load(RunUsage, result["added_usage"]))
    return result
