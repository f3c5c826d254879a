"""Tool calls that wait for a signal."""

import re
from typing import Any

import pytest
from cluster import until
from pydantic_ai import Agent, ApprovalRequired, DeferredToolRequests, FunctionToolset, RunContext
from pydantic_ai.models import Model

import rrmq
from rrmq.pydantic_ai import run_agent

from .provider import Provider, call_tools
from .stage import Stage, list_approvals


@pytest.fixture
def refunds() -> list[object]:
    return []


@pytest.fixture
def agent(model: Model, refunds: list[object]) -> Agent[Any, Any]:
    agent = Agent(model, output_type=[str, DeferredToolRequests])

    @agent.tool_plain(requires_approval=True)
    def refund(note: str) -> str:
        refunds.append(note)
        return "Refunded."

    @agent.tool
    def pay(ctx: RunContext[Any], amount: int) -> str:
        if not ctx.tool_call_approved:
            raise ApprovalRequired
        return f"Paid {amount}."

    return agent


def test_parallel_calls_wait_together_and_each_gets_its_own_answer(
    stage: Stage, provider: Provider, agent: Agent[Any, Any], refunds: list[object]
) -> None:
    answers = [True, False, {"approved": True}, {"approved": False, "reason": "Too much."}]
    provider.respond = call_tools([("refund", {"note": str(at)}) for at in range(4)])
    id = stage.publish(agent)
    waits = sorted(stage.wait_for_approvals(id, 4), key=lambda wait: wait["description"]["toolCallId"])
    stage.stop()
    for at, wait in enumerate(waits):
        assert re.fullmatch("approval-[0-9a-f]{32}", wait["name"])
        assert wait["description"] == {
            "tool": "refund",
            "toolCallId": f"call_{at}",
            "input": {"note": str(at)},
        }
        stage.topic.signal(id, wait["name"], answers[at])
    stage.serve(agent)
    assert stage.wait(id) == "Refunded. | The tool call was denied. | Refunded. | Too much."
    assert (sorted(map(str, refunds)), len(provider.requests)) == (["0", "2"], 2)


def test_a_signal_approves_only_the_request_that_named_it(
    stage: Stage, provider: Provider, agent: Agent[Any, Any]
) -> None:
    provider.respond = call_tools([("pay", {"amount": 1})], [("pay", {"amount": 1})])
    other, id = stage.publish(agent), stage.topic.publish("Go.").id
    [foreign], [first] = stage.wait_for_approvals(other), stage.wait_for_approvals(id)
    for name in (foreign["name"], "approval-2", "approval-call_0", first["name"]):
        stage.topic.signal(id, name, True)
    [second] = until(
        lambda: [each for each in list_approvals(stage.topic, id) if each["name"] != first["name"]]
    )
    assert second["description"] == first["description"]
    stage.topic.signal(id, second["name"], False)
    assert stage.wait(id) == "Paid 1. | The tool call was denied."


def test_a_toolset_that_was_built_for_the_run_works_after_the_wait(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent = Agent(model)

    @agent.toolset(id="account", per_run_step=False)
    def build_toolset(_: RunContext[Any]) -> FunctionToolset[Any]:
        toolset = FunctionToolset[Any]()
        toolset.add_function(
            lambda: "Closed.", name="close", requires_approval=True, args_validator=lambda _: None
        )
        return toolset

    provider.respond = call_tools([("close", {})])
    id = stage.publish(agent)
    stage.topic.signal(id, stage.wait_for_approvals(id)[0]["name"], True)
    assert stage.wait(id) == "Closed."


def test_a_delegate_returns_its_requests_instead_of_waiting_unseen(
    stage: Stage, provider: Provider, model: Model, agent: Agent[Any, Any], refunds: list[object]
) -> None:
    outer = Agent(model, deps_type=rrmq.AsyncJob)

    @outer.tool
    async def consult(ctx: RunContext[rrmq.AsyncJob[Any]]) -> str:
        return type((await run_agent(ctx.deps, agent, "refund")).output).__name__

    async def handle(job: rrmq.AsyncJob[Any]) -> str:
        return (await run_agent(job, outer, "consult", deps=job)).output

    scripts = {"consult": call_tools([("consult", {})]), "refund": call_tools([("refund", {"note": "a"})])}
    provider.respond = lambda request: scripts[request["messages"][0]["content"]](request)
    stage.start(handle)
    assert (stage.wait(stage.topic.publish(None).id), refunds) == ("DeferredToolRequests", [])


def test_an_invalid_answer_leaves_the_request_open(
    stage: Stage, provider: Provider, agent: Agent[Any, Any], refunds: list[object]
) -> None:
    provider.respond = call_tools([("refund", {"note": "a"})])
    id = stage.publish(agent)
    [wait] = stage.wait_for_approvals(id)
    objects = [{}, {"approved": "true"}, {"approved": True, "reason": 1}, {"approved": True, "input": {}}]
    for payload in (None, 1, "true", *objects):
        assert stage.topic.signal(id, wait["name"], payload)
        stage.wait_for_approvals(id)
    stage.topic.signal(id, wait["name"], False)
    assert (stage.wait(id), refunds) == ("The tool call was denied.", [])


@pytest.mark.parametrize("extra_bytes", [0, 1])
def test_arguments_that_do_not_fit_in_the_description_are_the_result_of_a_step(
    stage: Stage, provider: Provider, agent: Agent[Any, Any], refunds: list[object], extra_bytes: int
) -> None:
    subject = {"tool": "refund", "toolCallId": "call_0"}
    room = 16_384 - len('{"tool":"refund","toolCallId":"call_0","input":{"note":""}}')
    arguments = {"note": "é" * 5000 + "x" * (room - 10_000 + extra_bytes)}
    provider.respond = call_tools([("refund", arguments)])
    id = stage.publish(agent)
    [wait] = stage.wait_for_approvals(id)
    if extra_bytes:
        name = wait["description"].pop("inputStep")
        assert wait["description"] == subject
        assert [step["result"] for step in stage.topic.steps(id) if step["name"] == name] == [arguments]
    else:
        assert wait["description"] == {**subject, "input": arguments}
    stage.topic.signal(id, wait["name"], True)
    assert (stage.wait(id), refunds) == ("Refunded.", [arguments["note"]])
