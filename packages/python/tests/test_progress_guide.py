"""Runs the progress bar of the FastAPI guide in Uvicorn."""

import json
import socket
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
from cluster import TIMEOUT, Cluster, until
from test_task_command import Project, write_guide

import rrmq

COUNT_STREAMS = """
from rrmq._transport.transport import Transport

stream, streams = Transport.stream, []

async def track(self, path, feed):
    streams.append(path)
    try:
        await stream(self, path, feed)
    finally:
        streams.remove(path)

Transport.stream = track
api.get("/streams")(lambda: len(streams))
"""


def read_events(response: httpx.Response) -> Iterator[Any]:
    return (json.loads(line[5:]) for line in response.iter_lines() if line.startswith("data:"))


def test_the_example_streams_progress_and_frees_the_watch_of_a_browser_that_leaves(
    cluster: Cluster, topic: rrmq.Topic, tmp_path: Path
) -> None:
    project = Project(cluster, topic, tmp_path)
    write_guide(project)
    project.write("shop/counting.py", "from shop.exports import api" + COUNT_STREAMS)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        server = subprocess.Popen(
            [sys.executable, "-m", "uvicorn", "shop.counting:api", "--fd", str(listener.fileno())],
            cwd=tmp_path,
            env=project.env,
            pass_fds=[listener.fileno()],
            stderr=subprocess.PIPE,
        )
    try:
        with httpx.Client(base_url=url, timeout=TIMEOUT) as http:
            assert http.get(f"/exports/{uuid.uuid4()}").status_code == 404
            path = f"/exports/{http.post('/exports').json()}"
            with http.stream("GET", path) as staying:
                events = read_events(staying)
                assert next(events) == {"percent": 0, "finished": False, "text": "ready"}
                with http.stream("GET", path) as leaving:
                    # Dropping the iterator would close the response.
                    unread = read_events(leaving)
                    next(unread)
                    assert http.get("/streams").json() == 2
                # The job has not started, so no event reveals that the browser has left.
                until(lambda: http.get("/streams").json() == 1)
                with project.working("shop.exports"):
                    *running, last = events
            assert not any(each["finished"] for each in running)
            assert last == {"percent": 100, "finished": True, "text": "Exported 5 pages"}
            # A browser that reconnects after the end gets the result.
            assert list(read_events(http.get(path))) == [last]
            until(lambda: http.get("/streams").json() == 0)
    finally:
        server.terminate()
        _, errors = server.communicate(timeout=TIMEOUT)
    assert "Traceback" not in errors.decode()
