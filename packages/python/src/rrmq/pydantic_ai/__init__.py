"""Runs a Pydantic AI agent in a job, with a durable step for each model call and each tool call."""

from copy import copy
from typing import Any, TypeVar

from pydantic_ai import Agent, AgentRunResult
from pydantic_ai.agent import AbstractAgent
from pydantic_ai.durable_exec import replay_scope
from pydantic_ai.models import Model

from rrmq import AsyncJob

from ._durability import RrmqDurability
from ._run import Run, current_run

__all__ = ["RrmqDurability", "run_agent"]

Output = TypeVar("Output")


async def run_agent(
    job: AsyncJob[Any],
    agent: AbstractAgent[Any, Output],
    prompt: Any = None,
    *,
    name: str = "agent",
    stream: bool = False,
    **options: Any,
) -> AgentRunResult[Output]:
    """Works like `agent.run(prompt, **options)`, but a resumed job repeats no finished call.

    `name` is the prefix of the step names, so each run in one job needs its own. With `stream`, the job emits
    the agent's events. A tool call that needs approval waits for a signal.
    """
    if not isinstance(job, AsyncJob):
        raise TypeError(f"run_agent() needs the job of an async handler, but it got {job!r}.")
    if RrmqDurability.from_agent(agent) is None:
        model = options.get("model")
        if isinstance(agent, Agent) and agent.model is None:
            # The framework makes only an agent with a model of its own durable.
            agent = copy(agent)
            agent.model = model
        models = {"run": model} if isinstance(model, Model) and model is not agent.model else None
        options["capabilities"] = [*(options.get("capabilities") or ()), RrmqDurability(models=models)]
    outer = current_run.get(None)
    is_delegate = bool(outer and outer.step)
    if outer and is_delegate:
        name = f"{outer.prefix}:{name}"  # A tool can delegate to another agent in each of its calls.
    run = Run(job, name, stream, is_delegate)
    with run.enter(), replay_scope():
        try:
            # Otherwise, an unnamed agent would be named after the parameter of this function.
            return await agent.run(prompt, **{"infer_name": False, **options})
        except Exception as error:
            await run.make_final(error)
            raise
