"""Real nodes on loopback, and the administrative requests that the SDK does not have."""

import json
import os
import random
import socket
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, TypeVar

import httpx

T = TypeVar("T")
ROOT = Path(__file__).parents[3]
# Only a failing test waits this long.
TIMEOUT = 60


def until(condition: Callable[[], T | None]) -> T:
    started_at = time.monotonic()
    while not (value := condition()):
        waited = time.monotonic() - started_at
        assert waited < TIMEOUT, "The condition did not become true."
        # Many conditions send a request, so the pause grows to leave the CPU to the other tests.
        time.sleep(min(0.005 + waited / 10, 0.1))
    return value


# The range of this Jest worker, as in packages/test-support/src/free-ports.ts.
PORT_MIN = 10_081 + 7000 * (int(os.environ.get("JEST_WORKER_ID", "0")) % 2)
# A port looks free while its node is starting, so the processes of a parallel run divide the range.
_PROCESS_INDEX = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_PROCESS_COUNT = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
_unused_ports = list(range(PORT_MIN + _PROCESS_INDEX, PORT_MIN + 6800, _PROCESS_COUNT))
random.shuffle(_unused_ports)


def find_free_ports(count: int) -> list[int]:
    """Avoids the ephemeral ports, which the system can give to another socket while a node is starting."""
    ports: set[int] = set()
    while len(ports) < count:
        port = _unused_ports.pop()
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            ports.add(port)
    return list(ports)


class Cluster:
    def __init__(self, folder: Path, *flags: str, size: int = 1) -> None:
        ports = find_free_ports(2 * size)
        addresses = [
            {"ip": "127.0.0.1", "port": ports[at], "internal_port": ports[at + size]} for at in range(size)
        ]
        (folder / "config.json").write_text(json.dumps({"addresses": addresses}))
        self.folder = folder
        self.flags = flags
        self.urls = [f"http://127.0.0.1:{port}" for port in ports[:size]]
        self.http = httpx.Client(timeout=TIMEOUT)
        self._reapers: dict[int, subprocess.Popen[bytes]] = {}
        self.nodes = [self.spawn(index) for index in range(size)]

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        for index in range(len(self.nodes)):
            self.kill(index)

    def spawn(self, index: int) -> subprocess.Popen[bytes]:
        command = ["node", str(ROOT / "apps/node/bin/rrmq-node.js"), "config.json", str(index), *self.flags]
        env = {**os.environ, "RRMQ_MEMORY_BYTES": str(256 * 2**20)}
        with (self.folder / f"{index}.log").open("a") as log:
            # Linux can share the CPU by session. In the session of the tests, a node would starve whenever
            # many worker commands start, because each of their processes has a session of its own.
            node = subprocess.Popen(
                command, cwd=self.folder, env=env, stdout=log, stderr=log, start_new_session=True
            )
        # The reaper's input ends if this process is killed, as after an interrupted parallel run.
        reaper = ["sh", "-c", f"read _; kill -9 {node.pid}"]
        self._reapers[index] = subprocess.Popen(reaper, stdin=subprocess.PIPE, start_new_session=True)
        return node

    def kill(self, index: int) -> None:
        with self._reapers[index] as reaper:
            reaper.kill()
            reaper.wait()
        self.nodes[index].kill()
        self.nodes[index].wait()

    def find_leader(self) -> str | None:
        """Returns the leader's URL once every node is ready."""
        with suppress(httpx.TransportError):
            if all(self.http.get(f"{url}/readyz").is_success for url in self.urls):
                roles = {self.http.get(f"{url}/status").json()["role"].lower(): url for url in self.urls}
                return roles.get("leader")
        return None

    def kill_leader(self) -> None:
        index = self.urls.index(until(self.find_leader))
        self.kill(index)
        self.nodes[index] = self.spawn(index)
        until(self.find_leader)

    def restart(self, *flags: str) -> None:
        self.__exit__()
        self.flags = flags
        self.nodes = [self.spawn(index) for index in range(len(self.urls))]

    def api(self, method: str, path: str, **body: object) -> Any:
        def attempt() -> httpx.Response | None:
            response = self.http.request(method, f"{self.urls[0]}/v1/{path}", json=body or None)
            return None if response.is_server_error else response

        response = until(attempt)
        assert response.is_success, response.text
        return response.json()

    def create_topic(self, **settings: object) -> str:
        name = uuid.uuid4().hex
        defaults = {"retention": {"completedMs": 600_000}, "backoff": {"initialMs": 1, "maxMs": 1}}
        self.api(
            "PUT",
            f"topics/{name}",
            **{key: value for key, value in {**defaults, **settings}.items() if value},
        )
        return name

    def stats(self, topic: str) -> Any:
        return self.api("GET", f"topics/{topic}")["stats"]

    def message(self, topic: str, id: str) -> Any:
        return self.api("GET", f"topics/{topic}/messages/{id}")

    def wait_for_state(self, topic: str, id: str, state: str) -> Any:
        return until(lambda: found if (found := self.message(topic, id))["state"] == state else None)


@contextmanager
def start_cluster(folder: Path, size: int = 1) -> Iterator[Cluster]:
    """Yields a cluster once it has a leader."""
    # With the default timeout, a short stall causes an election, which can repeat a delivery or a request.
    with Cluster(folder, "--election-timeout-ms", "2000", size=size) as cluster:
        until(cluster.find_leader)
        yield cluster
