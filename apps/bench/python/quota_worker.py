"""A worker process of the quota benchmark. See `src/quota/quota-worker.ts` for its settings."""

import asyncio
import json
import os
import sys
import threading

import httpx

import rrmq

SETTINGS = json.loads(sys.argv[1])
URL = f"{SETTINGS['provider']}?topic={SETTINGS['topic']}&tokens="
WARM_UP_URL = f"{SETTINGS['provider']}warm-up"


def conclude(job: rrmq.Job[int] | rrmq.AsyncJob[int], response: httpx.Response) -> None:
    if response.status_code == 429:
        raise rrmq.Snooze(float(response.headers["retry-after"]), scope="topic")
    job.report_cost(response.json())


def consume() -> None:
    http = httpx.Client(trust_env=False)
    http.get(WARM_UP_URL)

    def handle(job: rrmq.Job[int]) -> None:
        conclude(job, http.get(f"{URL}{job.body}"))

    topic = rrmq.connect(SETTINGS["urls"]).topic(SETTINGS["topic"])
    topic.consume(handle, concurrency=SETTINGS["concurrency"])


async def consume_async() -> None:
    http = httpx.AsyncClient(trust_env=False)
    await http.get(WARM_UP_URL)

    async def handle(job: rrmq.AsyncJob[int]) -> None:
        conclude(job, await http.get(f"{URL}{job.body}"))

    topic = rrmq.connect_async(SETTINGS["urls"]).topic(SETTINGS["topic"])
    await topic.consume(handle, concurrency=SETTINGS["concurrency"])


def exit_with_parent() -> None:
    os.read(sys.stdin.fileno(), 1)
    os._exit(0)


if __name__ == "__main__":
    threading.Thread(target=exit_with_parent, daemon=True).start()
    if SETTINGS["sdk"] == "python-asyncio":
        asyncio.run(consume_async())
    else:
        consume()
