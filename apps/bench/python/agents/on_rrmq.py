from collections.abc import Awaitable, Callable

from pydantic_ai import Agent
from scripted import model

import rrmq
from rrmq.pydantic_ai import run_agent

agent = Agent(model)


@agent.tool_plain
async def find_order(number: int) -> dict[str, object]:
    return {"number": number, "state": "shipped"}


async def answer(job: rrmq.AsyncJob[str]) -> str:
    return (await run_agent(job, agent, job.body)).output


async def start(url: str) -> Callable[[str], Awaitable[str]]:
    client = rrmq.connect_async(url)
    await client.topics.ensure("questions", retention=3600)
    questions = client.topic("questions")
    questions.start(answer)
    return questions.publish_and_wait
