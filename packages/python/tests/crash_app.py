"""Tasks for the tests of what a crash of the worker command's process repeats."""

import asyncio
import os
import signal
import ssl
from typing import Any

import rrmq
from rrmq._consuming.lease_extender import LeaseExtender
from rrmq._consuming.settler import Settler


def note(name: str, line: object) -> int:
    """Appends a line to a file, and returns how often the file has it."""
    with open(name, "a+") as file:
        print(line, file=file)
        file.seek(0)
        return file.read().splitlines().count(str(line))


def withhold_outcomes() -> None:
    async def send_forever(*_: object) -> None:
        await asyncio.Future()

    patched: Any = Settler
    patched._send = send_forever
    patched.count_lendable = lambda *_, **__: 0


def note_reports() -> None:
    announce = LeaseExtender.announce

    async def announce_and_note(self: LeaseExtender, deliveries: Any, *, has_waited: bool) -> None:
        note("reports", deliveries[0].id)
        await announce(self, deliveries, has_waited=has_waited)

    patched: Any = LeaseExtender
    patched.announce = announce_and_note


def start(urls: str, topic: str, **options: Any) -> list[rrmq.Worker]:
    """The first process never sends an outcome."""
    jobs = rrmq.connect(urls, **options).topic(topic)

    @jobs.task(name="act")
    def act(action: str) -> object:
        runs = note("runs", act.job.id)
        if action == "poison" or (action == "crash" and runs == 1):
            os.kill(os.getpid(), signal.SIGKILL)
        elif action == "raise":
            raise ValueError("declined")
        elif action == "snooze":
            raise rrmq.Snooze(3600)
        elif action == "follow":
            act.job.publish(act, "followed")
        elif action == "stray":
            act.job.publish("missing", 1)
        elif action == "block":
            act.job.publish(f"{topic}-full", 1)
        elif action == "emit":
            act.job.emit(1)
        return "x" * 900_000 if action == "large" else action

    note_reports()
    note("processes", os.getpid())
    if note("starts", "") == 1:
        withhold_outcomes()
    return rrmq.start_tasks(prefetch=100)


def start_with_context(urls: str, topic: str) -> list[rrmq.Worker]:
    return start(urls, topic, ssl_context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
