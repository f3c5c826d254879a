"""Keeps an agent's toolsets from holding connections during a wait, and from running outside steps."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from pydantic_ai import (
    AbstractToolset,
    ExternalToolset,
    FunctionToolset,
    RunContext,
    UserError,
    WrapperToolset,
)
from typing_extensions import Self

from ._run import Run, current_run

Toolset = AbstractToolset[Any]


@dataclass(eq=False)
class _Reopenable(WrapperToolset[Any]):
    """Wraps an MCP toolset or a dynamic toolset, which connects when a step first needs it."""

    create_copy: Callable[[], Awaitable[Toolset]] | None = None

    async def for_run(self, ctx: RunContext[Any]) -> Toolset:
        create_copy = partial(self.wrapped.for_run, ctx)
        return _Reopenable(await create_copy(), create_copy)

    async def __aenter__(self) -> Self:
        await super().__aenter__()
        current_run.get().toolsets.append(self)
        return self

    async def __aexit__(self, *args: Any) -> bool | None:
        current_run.get().toolsets.remove(self)
        return await super().__aexit__(*args)

    async def reopen(self) -> None:
        # A dynamic toolset forgets its tools when it is closed. It is renewed in place, because the
        # argument validators of the tools that the agent has already listed refer to it.
        assert self.create_copy is not None
        vars(self.wrapped).update(vars(await self.create_copy()))
        await self.wrapped.__aenter__()


def make_reopenable(toolset: Toolset) -> Toolset:
    return toolset if isinstance(toolset, FunctionToolset | ExternalToolset) else _Reopenable(toolset)


def refuse_unrecorded(toolset: Toolset) -> Toolset:
    """Checks a toolset that the framework has not made durable. It checks function toolsets itself."""
    if isinstance(toolset, FunctionToolset | ExternalToolset):
        return toolset
    raise UserError(
        f"The calls of {toolset.label} cannot be recorded, so a resumed job would repeat them. Return the"
        ' toolset from a function with the decorator @agent.toolset(id="NAME").'
    )


@asynccontextmanager
async def disconnected(run: Run) -> AsyncIterator[None]:
    """Closes the run's sessions until the block ends, unless a tool is still running in the background."""
    toolsets: list[_Reopenable] = [] if run.running_steps else run.toolsets.copy()
    for toolset in toolsets:
        await toolset.wrapped.__aexit__(None, None, None)
    yield
    for toolset in toolsets:
        await toolset.reopen()
