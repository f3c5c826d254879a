"""A worker process of the fleet benchmark. See `src/fleet/fleet-worker.ts` for its protocol."""

import asyncio
import json
import os
import sys
import threading
import time
from contextlib import nullcontext
from typing import Any

import rrmq

SETTINGS = json.loads(sys.argv[1])
# CPU-bound threads share one interpreter, so blocking jobs take turns.
interpreter = threading.Lock()


def write_line(line: str) -> None:
    """Writes with one system call, so that the lines of several threads cannot mix."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def report(label: str, started: float) -> None:
    write_line(json.dumps({"label": label, "startedMs": started * 1000, "endedMs": time.time() * 1000}))


def handle(job: rrmq.Job[Any]) -> None:
    with interpreter if job.body["blocks"] else nullcontext():
        started = time.time()
        time.sleep(job.body["workMs"] / 1000)
    report(job.body["label"], started)


async def handle_async(job: rrmq.AsyncJob[Any]) -> None:
    started = time.time()
    if job.body["blocks"]:
        time.sleep(job.body["workMs"] / 1000)
    else:
        await asyncio.sleep(job.body["workMs"] / 1000)
    report(job.body["label"], started)


async def consume_async() -> None:
    topic = rrmq.connect_async(SETTINGS["urls"]).topic(SETTINGS["topic"])
    await topic.consume(handle_async, concurrency=SETTINGS["concurrency"])


def exit_with_parent() -> None:
    os.read(sys.stdin.fileno(), 1)
    os._exit(0)


if __name__ == "__main__":
    threading.Thread(target=exit_with_parent, daemon=True).start()
    write_line("ready")
    if SETTINGS["library"] == "python-asyncio":
        asyncio.run(consume_async())
    else:
        client = rrmq.connect(SETTINGS["urls"])
        client.topic(SETTINGS["topic"]).consume(handle, concurrency=SETTINGS["concurrency"])
