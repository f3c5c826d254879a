"""The fork server imports this module. A first run takes a second, which every worker would spend again."""

import asyncio

from pydantic_ai import Agent

from . import workers
from .provider import Provider, Reply, create_model


async def warm_up() -> None:
    with Provider() as provider:
        provider.respond = lambda _: Reply("Done.", [("final_result", {"summary": ""})])
        agent = Agent(model := create_model(provider.url), output_type=workers.Refund)
        async with model.client:
            await agent.run("Go.")
            async with agent.run_stream("Go.") as result:
                await result.get_output()


asyncio.run(warm_up())
