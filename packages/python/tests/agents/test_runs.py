"""Model calls, tool calls and streams of an agent that runs in a job."""

import asyncio
import base64
import random
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from pydantic import BaseModel, Field
from pydantic_ai import (
    AbstractToolset,
    Agent,
    BinaryContent,
    CustomEvent,
    FunctionToolset,
    ModelHTTPError,
    ModelRetry,
    RunContext,
    ToolsetTool,
)
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.exceptions import ModelRequestRejectedError
from pydantic_ai.models import Model
from pydantic_ai.toolsets import DynamicToolset

import rrmq
from rrmq.pydantic_ai import RrmqDurability, run_agent
from rrmq.pydantic_ai._events import _dump

from .provider import Json, Provider, Reply, call_tools, count_turns, create_model, list_results
from .stage import Stage, join_text, read_output

Job = rrmq.AsyncJob[Any]


def run_twice(stage: Stage, work: Callable[[Job], Any]) -> Any:
    """Runs a handler, resumes it from its recorded steps, and checks that both runs have the same result."""
    results: list[object] = []

    async def handle(job: Job) -> object:
        results.append(await work(job))
        if len(results) == 1:
            raise rrmq.Snooze(0)
        return None

    stage.start(handle)
    stage.wait(stage.topic.publish("Go.").id)
    assert results[1:] == results[:1]
    return results[0]


def answer_twice(stage: Stage, agent: Agent[Any, Any], **options: Any) -> Any:
    async def answer(job: Job) -> object:
        result = await run_agent(job, agent, job.body, **options)
        return result.output, result.usage, result.run_id

    return run_twice(stage, answer)[0]


def test_importing_rrmq_imports_no_framework() -> None:
    program = "import sys, rrmq; print([each for each in sys.modules if each.startswith('pydantic')])"
    source = ROOT / "packages/python/src"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=source, text=True) == "[]\n"


class Order(BaseModel):
    total: int


def test_parallel_tools_and_structured_output_are_recorded(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent, calls = Agent(model, output_type=Order), list[int]()
    both_started = threading.Barrier(2)

    @agent.tool_plain
    def get_price(item: int) -> int:
        calls.append(item)
        both_started.wait(TIMEOUT)
        return item * 10

    def respond(request: Json) -> Reply:
        if (turn := count_turns(request)) < 2:
            return Reply(calls=[("get_price", {"item": 2 * turn + at}) for at in (1, 2)])
        assert list_results(request) == ["10", "20", "30", "40"]
        return Reply(calls=[("final_result", {"total": 100})])

    provider.respond = respond
    assert answer_twice(stage, agent) == Order(total=100)
    assert (sorted(calls), len(provider.requests)) == ([1, 2, 3, 4], 3)
    assert agent.name is None


def test_a_tool_that_asks_the_model_to_retry_is_recorded(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent, calls, name = Agent(model), list[int](), "long" * 40

    @agent.tool_plain(name=name)
    def check(number: int) -> str:
        calls.append(number)
        if number == 1:
            raise ModelRetry("Try 2.")
        return "Right."

    provider.respond = call_tools([(name, {"number": 1})], [(name, {"number": 2})])
    answer = answer_twice(stage, agent)
    assert "Try 2." in answer and answer.endswith("| Right.")
    assert calls == [1, 2]


def test_the_model_sees_the_aliases_in_the_result_of_a_tool(
    stage: Stage, provider: Provider, model: Model
) -> None:
    class Price(BaseModel):
        amt: int = Field(serialization_alias="cents")

    agent = Agent(model)

    @agent.tool_plain
    def list_prices() -> list[Price]:
        return [Price(amt=5)]

    provider.respond = call_tools([("list_prices", {})])
    assert answer_twice(stage, agent) == '[{"cents":5}]'


def test_a_tool_that_raises_runs_once(stage: Stage, provider: Provider, model: Model) -> None:
    agent, calls = Agent(model), list[str]()

    @agent.tool_plain
    def charge() -> None:
        calls.append("charge")
        raise ConnectionError("The bank did not respond.")

    provider.respond = call_tools([("charge", {})])
    with pytest.raises(rrmq.JobFailed, match="The bank did not respond"):
        stage.wait(stage.publish(agent))
    assert calls == ["charge"]


@pytest.mark.parametrize("stream", [False, True])
def test_a_tool_can_return_an_image_of_900_kb(
    stage: Stage, provider: Provider, model: Model, stream: bool
) -> None:
    agent, calls, image = Agent(model), list[str](), random.Random(1).randbytes(900_000)

    @agent.tool_plain
    def draw() -> BinaryContent:
        calls.append("draw")
        return BinaryContent(image, media_type="image/png")

    provider.respond = lambda request: (
        Reply("A cat.") if count_turns(request) else Reply(calls=[("draw", {})])
    )
    assert answer_twice(stage, agent, stream=stream) == "A cat."
    assert base64.b64encode(image).decode() in str(provider.requests[1])
    assert (calls, len(provider.requests)) == (["draw"], 2)
    [job] = stage.topic.peek("completed")
    assert join_text(read_output(stage.topic, job.id)) == ("A cat." if stream else "")


@pytest.mark.parametrize(("status", "requests"), [(400, 1), (401, 1), (429, 4), (500, 4)])
def test_the_handler_catches_the_error_of_a_model_call(
    stage: Stage, provider: Provider, model: Model, status: int, requests: int
) -> None:
    async def catch(job: Job) -> object:
        with pytest.raises(ModelHTTPError) as caught:
            await run_agent(job, Agent(model), job.body)
        await job.step("apologize", str)
        return (
            type(caught.value),
            caught.value.status_code,
            isinstance(caught.value, ModelRequestRejectedError),
        )

    provider.respond = lambda _: Reply("No.", status=status, headers={"retry-after": "0"})
    assert run_twice(stage, catch)[1:] == (status, requests == 1)
    assert len(provider.requests) == requests


def test_a_retry_waits_as_long_as_the_provider_asks(
    cluster: Cluster, stage: Stage, provider: Provider, model: Model
) -> None:
    provider.respond = lambda _: Reply("Slow down.", status=429, headers={"retry-after": "7200"})
    id = stage.publish(Agent(model))
    job = until(lambda: found if (found := stage.topic.message(id)).state == "waiting" else None)
    [step] = job.waits_for
    assert step.until and 7200 <= (step.until - job.published_at).total_seconds() < 7200 + TIMEOUT
    assert len(provider.requests) == 1


def test_a_broken_stream_is_retried_and_its_text_is_replaced(
    stage: Stage, provider: Provider, model: Model
) -> None:
    def cut_off(token: int) -> None:
        if token == 2:
            raise ConnectionError

    provider.respond = lambda _: (
        Reply("It is 42.") if provider.requests[1:] else Reply("I do not", on_token=cut_off)
    )
    id = stage.publish(Agent(model), stream=True)
    assert stage.wait(id) == join_text(read_output(stage.topic, id)) == "It is 42."


def test_tokens_are_joined_but_not_held_while_the_model_pauses(
    stage: Stage, provider: Provider, model: Model
) -> None:
    text, may_continue = "".join(f"w{number} " for number in range(1000)), threading.Event()
    provider.respond = lambda _: Reply(text, on_token=lambda token: token == 3 and may_continue.wait(TIMEOUT))
    id = stage.publish(Agent(model), stream=True)
    until(lambda: join_text(read_output(stage.topic, id)) == "w0 w1 w2 ")
    may_continue.set()
    assert stage.wait(id) == join_text(events := read_output(stage.topic, id)) == text
    assert len(events) < 500


@dataclass(kw_only=True)
class Progress(CustomEvent):
    percent: int


def test_a_custom_event_keeps_its_fields_as_json() -> None:
    assert _dump(Progress(percent=50))["percent"] == 50


def test_runs_in_one_job_need_their_own_names(stage: Stage, provider: Provider, model: Model) -> None:
    agent = Agent(model)

    async def ask_both(job: Job) -> object:
        results = await asyncio.gather(*(run_agent(job, agent, each, name=each) for each in ("a", "b")))
        return [each.output for each in results]

    provider.respond = lambda request: Reply(request["messages"][0]["content"].upper())
    assert run_twice(stage, ask_both) == ["A", "B"]

    async def repeat(job: Job) -> None:
        for _ in range(2):
            await run_agent(job, agent, "c")

    stage.start(repeat)
    with pytest.raises(rrmq.JobFailed, match=r"agent:model\.request#1"):
        stage.wait(stage.topic.publish(None).id)
    assert len(provider.requests) == 3


def test_a_tool_can_delegate_to_an_agent_whose_calls_are_retried(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent, expert = Agent(model, deps_type=rrmq.AsyncJob), Agent(model)

    @agent.tool
    async def consult(ctx: RunContext[Job], question: str) -> str:
        return (await run_agent(ctx.deps, expert, question)).output

    def respond(request: Json) -> Reply:
        if (prompt := request["messages"][0]["content"]) == "Go.":
            return call_tools([("consult", {"question": each}) for each in "ab"])(request)
        return Reply(prompt.upper(), status=200 if provider.requests.count(request) > 1 else 500)

    async def answer(job: Job) -> object:
        return (await run_agent(job, agent, job.body, deps=job)).output

    provider.respond = respond
    assert run_twice(stage, answer) == "A | B"
    assert len(provider.requests) == 6


@pytest.mark.parametrize("is_recorded", [False, True])
def test_a_resumed_run_counts_the_usage_of_its_delegates(
    stage: Stage, provider: Provider, model: Model, is_recorded: bool
) -> None:
    agent, expert = Agent(model, deps_type=rrmq.AsyncJob), Agent(model)

    @agent.tool
    async def consult(ctx: RunContext[Job], question: str) -> str:
        if is_recorded:
            return (await run_agent(ctx.deps, expert, question, usage=ctx.usage)).output
        return (await expert.run(question, usage=ctx.usage)).output

    async def count(job: Job) -> object:
        usage = (await run_agent(job, agent, job.body, deps=job)).usage
        return usage.requests, usage.tool_calls, usage.input_tokens

    delegate = call_tools([("consult", {"question": each}) for each in "ab"])
    provider.respond = lambda request: delegate(request) if request.get("tools") else Reply("Yes.")
    assert run_twice(stage, count) == (4, 2, 40)


def test_a_run_can_choose_another_model(stage: Stage, provider: Provider, model: Model) -> None:
    with Provider() as other:
        assert answer_twice(stage, Agent(model), model=create_model(other.url)) == "Hello."
    assert (len(provider.requests), len(other.requests)) == (0, 1)


def test_an_agent_without_a_model_takes_that_of_the_run(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent = Agent()

    @agent.tool_plain
    def greet() -> str:
        return "Hi."

    provider.respond = call_tools([("greet", {})])
    assert answer_twice(stage, agent, model=model) == "Hi."
    assert (len(provider.requests), agent.model) == (2, None)


def test_an_agent_can_name_its_fallback_model(stage: Stage, provider: Provider, model: Model) -> None:
    provider.respond = lambda _: Reply("No.", status=400)
    with Provider() as other:
        backup = create_model(other.url)
        agent = Agent(model, capabilities=[ModelFallback(backup), RrmqDurability(models={"backup": backup})])
        assert answer_twice(stage, agent, stream=True) == "Hello."
        assert (len(provider.requests), len(other.requests)) == (1, 1)
        [job] = stage.topic.peek("completed")
        assert join_text(read_output(stage.topic, job.id)) == "Hello."


def test_the_capability_does_nothing_outside_a_job(provider: Provider, model: Model) -> None:
    assert asyncio.run(Agent(model, capabilities=[RrmqDurability()]).run("Go.")).output == "Hello."
    assert not provider.requests[0].get("stream")


class Counting(AbstractToolset[Any]):
    """A toolset of a class that the framework cannot make durable by itself."""

    id = "counting"

    def __init__(self) -> None:
        self.calls = 0
        self.inner = FunctionToolset[Any]([self.count], id="inner")

    def count(self) -> int:
        self.calls += 1
        return self.calls

    async def get_tools(self, ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
        return await self.inner.get_tools(ctx)

    async def call_tool(
        self, name: str, tool_args: Json, ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        return await self.inner.call_tool(name, tool_args, ctx, tool)


@pytest.mark.parametrize("kind", ["custom class", "added function toolset", "added factory"])
def test_a_toolset_whose_calls_would_be_repeated_is_refused(
    stage: Stage, provider: Provider, model: Model, kind: str
) -> None:
    toolset = Counting()
    added = {"added function toolset": toolset.inner, "added factory": DynamicToolset(lambda _: toolset)}.get(
        kind
    )
    agent = Agent(model, toolsets=[] if added else [toolset])
    with pytest.raises(rrmq.JobFailed, match=r"cannot be (recorded|added at runtime)"):
        stage.wait(stage.publish(agent, toolsets=[added] if added else None))
    assert provider.requests == []


def test_a_toolset_from_a_decorated_function_is_recorded(
    stage: Stage, provider: Provider, model: Model
) -> None:
    agent, toolset = Agent(model), Counting()
    agent.toolset(id="counting")(lambda _: toolset)
    provider.respond = call_tools([("count", {})])
    assert (answer_twice(stage, agent), toolset.calls) == ("1", 1)
