"""Errors that the framework raises outside steps, and that every retry of the job would raise again."""

from typing import Any

import pytest
from cluster import Cluster
from pydantic_ai import Agent, UnexpectedModelBehavior, UsageLimitExceeded, UsageLimits, UserError
from pydantic_ai.models import Model

import rrmq
from rrmq.pydantic_ai import RrmqDurability, run_agent

from .provider import Provider, Reply, call_tools, create_model
from .stage import Stage
from .test_runs import Job, Order, run_twice

INVALID = Reply(calls=[("final_result", {"total": "many"})])
ONE_TOKEN = UsageLimits(total_tokens_limit=1)


def expect_rejection(stage: Stage, id: str, reason: str) -> None:
    with pytest.raises(rrmq.JobFailed, match=reason):
        stage.wait(id)
    assert stage.topic.message(id).failures == 0


def redrive(cluster: Cluster, stage: Stage, id: str, **options: Any) -> Any:
    cluster.api("POST", f"topics/{stage.topic.name}/dead/redrive", ids=[id], **options)
    return stage.wait(id)


def test_invalid_output_is_final_and_a_redrive_can_ask_again(
    cluster: Cluster, stage: Stage, provider: Provider, model: Model
) -> None:
    provider.respond = lambda _: INVALID
    id = stage.publish(Agent(model, output_type=Order))
    expect_rejection(stage, id, "Exceeded maximum output retries")
    provider.respond = lambda _: Reply(calls=[("final_result", {"total": 3})])
    assert redrive(cluster, stage, id, fromStep="agent:model.request#2") == {"total": 3}
    assert len(provider.requests) == 3


def test_a_usage_limit_is_final_until_a_deploy_raises_it(
    cluster: Cluster, stage: Stage, provider: Provider, model: Model
) -> None:
    id = stage.publish(Agent(model), usage_limits=ONE_TOKEN)
    expect_rejection(stage, id, "total_tokens_limit")
    stage.serve(Agent(model))
    assert (redrive(cluster, stage, id), len(provider.requests)) == ("Hello.", 1)


def test_an_unregistered_model_is_final_until_a_deploy_registers_it(
    cluster: Cluster, stage: Stage, provider: Provider, model: Model
) -> None:
    other = create_model(provider.url)
    id = stage.publish(Agent(model, capabilities=[RrmqDurability()]), model=other)
    expect_rejection(stage, id, "was not registered with `RrmqDurability`")
    stage.serve(Agent(model, capabilities=[RrmqDurability(models={"other": other})]), model=other)
    assert redrive(cluster, stage, id) == "Hello."


@pytest.mark.parametrize(
    ("kind", "limits"), [(UnexpectedModelBehavior, None), (UsageLimitExceeded, ONE_TOKEN)]
)
def test_the_handler_catches_the_error(
    stage: Stage, provider: Provider, model: Model, kind: type[Exception], limits: UsageLimits | None
) -> None:
    async def catch(job: Job) -> object:
        with pytest.raises(kind) as caught:
            await run_agent(job, Agent(model, output_type=Order), job.body, usage_limits=limits)
        await job.step("apologize", str)
        return str(caught.value)

    provider.respond = lambda _: INVALID
    assert "Exceeded" in run_twice(stage, catch)


def test_a_redrive_repeats_a_tool_that_has_raised_such_an_error(
    cluster: Cluster, stage: Stage, provider: Provider, model: Model
) -> None:
    agent, errors = Agent(model), [UserError("The key is missing.")]

    @agent.tool_plain
    def charge() -> str:
        if errors:
            raise errors.pop()
        return "Charged."

    provider.respond = call_tools([("charge", {})])
    id = stage.publish(agent)
    expect_rejection(stage, id, "The key is missing")
    assert redrive(cluster, stage, id) == "Charged."
