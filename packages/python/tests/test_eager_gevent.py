"""`eager()` in a process that gevent has patched, where the SDK's event loops cannot start."""

import os
import subprocess
import sys

import pytest
from cluster import ROOT, TIMEOUT

import rrmq

PROGRAM = """
import sys
from gevent import monkey

monkey.patch_all(thread=sys.argv[2] == "True")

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


@pytest.mark.parametrize("patches_threads", [True, False])
def test_an_eager_call_raises_instead_of_hanging(offline: rrmq.Topic, patches_threads: bool) -> None:
    command = [sys.executable, "-Wignore", "-c", PROGRAM, offline._transport.urls[0], str(patches_threads)]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    process = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT)
    assert (process.stderr, process.returncode) == ("", 0)
    assert process.stdout.count("use capture() and call the task directly") == 2
