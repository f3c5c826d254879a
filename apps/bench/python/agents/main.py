"""Runs the agent of one `on_*.py` file for `src/compare/agents.ts`. Those files differ only by their engine.

Each line of input is a number of runs. After those runs, the program prints their number of tool calls.
"""

import asyncio
import importlib
import sys

from scripted import ANSWER, TURNS


async def main(system: str, url: str) -> None:
    answer = await importlib.import_module(f"on_{system}").start(url)
    while line := await asyncio.to_thread(sys.stdin.readline):
        for _ in range(int(line)):
            assert await answer("Where are my orders?") == ANSWER
        print(int(line) * TURNS, flush=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
