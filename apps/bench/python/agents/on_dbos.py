from collections.abc import Awaitable, Callable

from dbos import DBOS
from pydantic_ai import Agent
from pydantic_ai.durable_exec.dbos import DBOSDurability
from scripted import model

agent = Agent(model, name="support", capabilities=[DBOSDurability()])


@agent.tool_plain
@DBOS.step()
async def find_order(number: int) -> dict[str, object]:
    return {"number": number, "state": "shipped"}


@DBOS.workflow()
async def answer(prompt: str) -> str:
    return (await agent.run(prompt)).output


async def start(url: str) -> Callable[[str], Awaitable[str]]:
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "ERROR"})
    DBOS.launch()
    return answer
