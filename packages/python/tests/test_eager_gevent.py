"""`eager()` in a process that gevent has patched, which can keep the SDK's event loops from starting."""

import os
import subprocess
import sys

import pytest
from cluster import ROOT, TIMEOUT

import rrmq

PROGRAM = """
import json, sys
from gevent import monkey

monkey.patch_all(**json.loads(sys.argv[2]))

import asyncio
import rrmq
from rrmq.testing import capture, eager

@rrmq.connect(sys.argv[1]).topic("orders").task(name="ship")
def ship(): ...

for call in (ship.enqueue, lambda: asyncio.run(ship.aenqueue())):
    with eager():
        try:
            call()
        except RuntimeError as error:
            print(error)
with capture() as calls:
    ship.enqueue()
assert len(calls) == 1
"""

# `import grequests` applies this patch.
GREQUESTS_PROGRAM = """
import sys
from gevent import monkey

monkey.patch_all(thread=False, select=False)

import asyncio
import rrmq
from rrmq.testing import eager

orders = rrmq.connect(sys.argv[1]).topic("orders")

@orders.task(name="pack")
def pack():
    pack.job.sleep("dry", 60)
    return pack.job.step("weigh", lambda: 1)

@orders.task(name="ship")
async def ship():
    await pack.aenqueue()
    return 2

with eager() as calls:
    pack.enqueue()
    ship.enqueue()
    asyncio.run(ship.aenqueue())
print([each.outcome.result for each in calls])
"""

# A worker under eventlet waits in this queue, and its event loop is another green thread.
GREEN_THREADS_PROGRAM = """
from gevent import monkey

monkey.patch_all()

import threading
from rrmq._platform.threads import SimpleQueue

inbox = SimpleQueue()
threading.Timer(0.1, inbox.put, ["reply"]).start()
print(inbox.get(timeout=10))
"""


def run(program: str, topic: rrmq.Topic, *args: str) -> str:
    command = [sys.executable, "-Wignore", "-c", program, topic._transport.urls[0], *args]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    process = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT)
    assert (process.stderr, process.returncode) == ("", 0)
    return process.stdout


@pytest.mark.parametrize("patch", ["{}", '{"thread": false}', '{"select": false}'])
def test_an_eager_call_raises_instead_of_hanging(offline: rrmq.Topic, patch: str) -> None:
    assert run(PROGRAM, offline, patch).count("use capture() and call the task directly") == 2


def test_eager_calls_run_if_threads_and_selectors_are_native(offline: rrmq.Topic) -> None:
    assert run(GREQUESTS_PROGRAM, offline) == "[1, 2, 1, 2, 1]\n"


def test_a_green_thread_lets_others_run_while_it_waits_for_a_step(offline: rrmq.Topic) -> None:
    assert run(GREEN_THREADS_PROGRAM, offline) == "reply\n"
