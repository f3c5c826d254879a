"""RRMQ as a durable engine of Pydantic AI."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import nullcontext
from functools import cached_property
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import (
    AbstractToolset,
    DeferredToolRequests,
    DeferredToolResults,
    RunContext,
    ToolCallPart,
    durable_exec,
)
from pydantic_ai.models import Model

from rrmq import Reject, StepPolicy

from ._approvals import ask
from ._events import emit_events
from ._run import ONCE, RETRIED, current_run
from ._toolsets import disconnected, make_reopenable, refuse_unrecorded
from ._usage import SeparateUsage, run_tool_step


def _label_call(ctx: RunContext[Any], call: ToolCallPart) -> str:
    # Providers reuse the IDs of tool calls in later turns.
    return f"{call.tool_name}@{ctx.run_step}.{call.tool_call_id}"


class _Codec(durable_exec.DurabilityCodec):
    """Records a tool's result with the aliases of its fields, which the model sees in any other run."""

    @cached_property
    def _tool_result(self) -> TypeAdapter[Any]:
        # The schema includes the application's classes of events, which do not exist yet at import.
        return TypeAdapter(durable_exec.CallToolResult)

    def dump(self, tp: Any, value: Any) -> Any:
        if tp is not durable_exec.CallToolResult:
            return durable_exec.JSON_CODEC.dump(tp, value)
        dumped = self._tool_result.dump_python(value, mode="json", by_alias=True)
        if dumped.get("side_effects"):
            # The tool's events are loaded into their own classes, which may not accept the aliases.
            dumped["side_effects"] = durable_exec.JSON_CODEC.dump(tp, value)["side_effects"]
        return dumped

    def load(self, tp: Any, payload: Any) -> Any:
        return durable_exec.JSON_CODEC.load(tp, payload)


class _Backend(durable_exec.JournalCallableOperationBackend[StepPolicy]):
    async def execute(
        self,
        *,
        operation_id: durable_exec.DurableOperationId,
        name: str,
        body: Callable[[], Awaitable[object]],
        cache_key: tuple[object, ...],
        config: StepPolicy,
    ) -> object:
        run = current_run.get()
        # An agent that a tool runs directly is part of that tool's step. Events are not steps.
        if run.step or isinstance(operation_id, durable_exec.EventStreamHandlerId):
            return await body()
        if isinstance(operation_id, durable_exec.ToolsetCallToolId):
            return await run_tool_step(run, body)
        is_discovery = isinstance(
            operation_id, durable_exec.ToolsetGetToolsId | durable_exec.ToolsetGetInstructionsId
        )
        policy = RETRIED if is_discovery else config
        return await run.run_step(run.name_step(name.removeprefix("__")), policy, body)


class RrmqDurability(durable_exec.BaseDurabilityCapability[Any]):
    """The capability that `run_agent` adds. It does nothing in any other run.

    Put it into the agent's own `capabilities` only to pass `models`, which names the further `Model` objects
    that the agent may switch to.
    """

    engine_spec = durable_exec.DurabilityEngineSpec(
        engine_name="RRMQ",
        durable_unit_noun="step",
        durable_container_noun="job",
        codec=_Codec(),
        serialization_failure=lambda error: Reject(f"The agent's step has an invalid result: {error}"),
        # A resumed job does not connect to an MCP server only to pass through its recorded calls.
        toolset_lifecycles={
            "function": "enter-always",
            "mcp": "enter-in-durable-unit",
            "dynamic": "enter-never",
        },
        # The calls of these toolsets would not be recorded, so every resume would repeat them.
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp"}),
    )

    def __init__(self, *, models: Mapping[str, Model] | None = None) -> None:
        super().__init__(name="agent", models=models, event_stream_handler=emit_events)

    @property
    def in_durable_context(self) -> bool:
        return current_run.get(None) is not None

    @property
    def has_wrap_run_event_stream(self) -> bool:
        return self.in_durable_context and current_run.get().streams

    def get_durable_operation_backend(self) -> _Backend:
        config = durable_exec.RoleBasedOperationConfig(model=RETRIED, event=ONCE, capability=ONCE, tool=ONCE)
        # An agent can infer its name from a variable, so the name may differ between two workers.
        return _Backend(agent_name="", default_model_id=self.default_model_id, config=config)

    def get_default_run_id(self) -> str | None:
        run = current_run.get(None)
        return f"{run.job.id}:{run.name_step('run')}" if run else None

    def get_default_conversation_id(self, run_id: str) -> str | None:
        return durable_exec.conversation_id_from_run_id(run_id) if self.in_durable_context else None

    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any] | None:
        if not self.in_durable_context:
            return super().get_wrapper_toolset(toolset)
        toolset = toolset.visit_and_replace(make_reopenable)
        # The visitor does not reach the toolsets that the base class has made durable.
        toolset = (super().get_wrapper_toolset(toolset) or toolset).visit_and_replace(refuse_unrecorded)
        return SeparateUsage(toolset)

    async def durable_sleep(self, seconds: float) -> None:
        run = current_run.get()
        await run.job.sleep(run.name_step("sleep"), max(seconds, 0))

    async def wrap_tool_execute(self, ctx: RunContext[Any], *, call: ToolCallPart, **rest: Any) -> Any:
        run = current_run.get(None)
        with run.within(_label_call(ctx, call)).enter() if run else nullcontext():
            return await super().wrap_tool_execute(ctx, call=call, **rest)

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[Any], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        run = current_run.get(None)
        # A wait inside a tool's step would keep the job's slot, and the job would not be listed as waiting.
        if run is None or run.step or run.is_delegate or not requests.approvals:
            return None
        calls = requests.approvals
        async with disconnected(run):
            answers = await asyncio.gather(*(ask(run.within(_label_call(ctx, call)), call) for call in calls))
        ids = (call.tool_call_id for call in calls)
        return requests.build_results(approvals=dict(zip(ids, answers, strict=True)))
