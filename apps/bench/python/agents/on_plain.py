from collections.abc import Awaitable, Callable

from pydantic_ai import Agent
from scripted import model

agent = Agent(model)


@agent.tool_plain
async def find_order(number: int) -> dict[str, object]:
    return {"number": number, "state": "shipped"}


async def answer(prompt: str) -> str:
    return (await agent.run(prompt)).output


async def start(url: str) -> Callable[[str], Awaitable[str]]:
    return answer
