"""The Python workers of `client/test/e2e/handler-rules.test.ts`, which tests the rules of both SDKs."""

import asyncio
import logging
import os
import sys
import time
from collections.abc import AsyncIterator, Callable

import rrmq
import rrmq._consumer

kind, url, *topics = sys.argv[1:]
logging.disable()
# Only a lease check may detect a cancellation.
rrmq._consumer.EXTEND_SECONDS_MAX = 3600


async def generate_async() -> AsyncIterator[str]:
    yield "ran"


async def work() -> str:
    return "ran"


VALUES: dict[str, Callable[[], object]] = {
    "a generator": lambda: (each for each in "a"),
    "an async generator": generate_async,
    "a lazy iterator": lambda: map(str, [1]),
    "a function": lambda: work,
    "a list of unawaited calls": lambda: [work()],
    "an unawaited call": work,
    "plain data": lambda: {"next": 1, "subscribe": True},
}


def run_threads() -> None:
    client = rrmq.connect(url)

    def handle(job: rrmq.Job) -> object:
        match job.body:
            case "return", name:
                return VALUES[name]()
            case "step", name:
                return job.step("lazy", VALUES[name])
            case "crash", _:
                time.sleep(0.15)
                os._exit(9)
            case "work", _:
                time.sleep(0.4)
            case "call", topic:
                return job.call("child", topic, ["hang", ""])
            case "wait", topic:
                return client.topic(topic).publish_and_wait(["work", ""])
            case "hang", _:
                os.write(1, b"started\n")
                while not job.cancelled:
                    time.sleep(0.01)
                os.write(1, b"aborted\n")
        return "ran"

    rrmq.run(*(client.topic(topic).start(handle, concurrency=5) for topic in topics))


async def run_asyncio() -> None:
    client = rrmq.connect_async(url)

    async def handle(job: rrmq.AsyncJob) -> object:
        match job.body:
            case "return", name:
                return VALUES[name]()
            case "step", name:
                return await job.step("lazy", VALUES[name])
            case "crash", _:
                await asyncio.sleep(0.15)
                os._exit(9)
            case "work", _:
                await asyncio.sleep(0.4)
            case "call", topic:
                return await job.call("child", topic, ["hang", ""])
            case "wait", topic:
                return await client.topic(topic).publish_and_wait(["work", ""])
            case "hang", _:
                os.write(1, b"started\n")
                try:
                    await asyncio.Event().wait()
                finally:
                    os.write(1, b"aborted\n")
        return "ran"

    await rrmq.run_async(*(client.topic(topic).start(handle, concurrency=5) for topic in topics))


try:
    if kind == "threads":
        run_threads()
    else:
        asyncio.run(run_asyncio())
except rrmq.RrmqError as error:
    if error.code != "unknown-topic":
        raise
