"""Records the usage that a tool adds to `ctx.usage`, as it does when it delegates to another agent."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from copy import copy
from typing import Any

from pydantic_ai import RunContext, RunUsage
from pydantic_ai.durable_exec import JSON_CODEC

from ._run import ONCE, Run


@contextmanager
def separate_usage(ctx: RunContext[Any]) -> Iterator[RunUsage]:
    """Gives a tool call its own copy of the usage, so that parallel calls do not record each other's."""
    shared, before = ctx.usage, copy(ctx.usage)
    ctx.usage = own = copy(shared)
    try:
        yield own
    finally:
        ctx.usage = shared
        shared.incr(own - before)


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
