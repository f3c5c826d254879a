"""Runs the applications in `hosts` under gunicorn and uvicorn. They share one leader kill to save time."""

import itertools
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import httpx
import pytest
from cluster import ROOT, TIMEOUT, Cluster, start_cluster, until
from postgres import Postgres, start_postgres

import rrmq

BACKLOG = 50
GUNICORN = "-m gunicorn django.core.wsgi:get_wsgi_application() --no-control-socket --bind unix:{socket}"
WORKER = "manage.py rrmq_worker shop_django:start_workers"
# Each host has a web server, followed by its worker command if it needs one.
COMMANDS = {
    "sync": [f"{GUNICORN} --workers 2 --preload", f"{WORKER} --processes 2"],
    "gevent": [f"{GUNICORN} --worker-class gevent", WORKER],
    "fastapi": ["-m uvicorn shop_fastapi:app --no-access-log --uds {socket}"],
}

# The test keeps a request or a job in flight by holding the advisory lock that it needs.
SCHEMA = """
CREATE TABLE handled (topic text, body text);
CREATE FUNCTION accept(body text) RETURNS void LANGUAGE sql
  AS $$ SELECT pg_advisory_xact_lock_shared(1) WHERE body = 'slow-request' $$;
CREATE FUNCTION handle(topic text, body text) RETURNS void LANGUAGE sql
  AS $$ SELECT pg_advisory_xact_lock_shared(2) WHERE body = 'slow-job';
        INSERT INTO handled VALUES (topic, body) $$;
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with start_cluster(tmp_path_factory.mktemp("cluster"), size=3) as cluster:
        yield cluster


class Host:
    def __init__(self, name: str, cluster: Cluster, postgres: Postgres, folder: Path) -> None:
        self.name = name
        self.topic = cluster.create_topic(leaseMs=3000)
        self.confirmed = {f"backlog-{at}" for at in range(BACKLOG)}
        self.log = folder / f"{name}.log"
        self.processes: list[subprocess.Popen[bytes]] = []
        self._postgres = postgres
        self._socket = f"{postgres.folder}/{name}.sock"
        # A server could close an idle connection just as a request reuses it.
        transport = httpx.HTTPTransport(uds=self._socket, limits=httpx.Limits(max_keepalive_connections=0))
        self._http = httpx.Client(transport=transport, timeout=TIMEOUT)
        self._env = {
            **os.environ,
            "PYTHONPATH": str(ROOT / "packages/python/src"),
            "DJANGO_SETTINGS_MODULE": "shop_settings",
            "RRMQ_URL": ",".join(cluster.urls),
            "TOPIC": self.topic,
            "PGHOST": postgres.folder,
            "PGPORT": "5432",
            "PGUSER": "postgres",
        }

    def start(self, lines: list[str]) -> None:
        with self.log.open("a") as log:
            self.processes = [
                subprocess.Popen(
                    [sys.executable, *line.format(socket=self._socket).split()],
                    cwd=Path(__file__).with_name("hosts"),
                    env=self._env,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                )
                for line in lines
            ]

    def close(self) -> None:
        for process in self.processes:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self._http.close()
        print(self.log.read_text())

    def is_listening(self) -> bool:
        with suppress(httpx.TransportError):
            return self._http.get("http://localhost/").status_code == 404
        return False

    def order(self, body: str) -> None:
        self._http.post(f"http://localhost/orders/{body}").raise_for_status()
        self.confirmed.add(body)

    def list_handled(self) -> list[str]:
        return self._postgres.query("SELECT body FROM handled WHERE topic = %s", self.topic)

    def has_handled_all(self) -> bool:
        return self.confirmed <= set(self.list_handled())

    def terminate(self) -> None:
        for process in self.processes:
            process.terminate()

    def is_stopping(self) -> bool:
        notices = ["Shutting down"] if self.name == "fastapi" else ["Handling signal: term", "is finishing"]
        return all(notice in self.log.read_text() for notice in notices)

    def wait_for_exit(self) -> None:
        # After a graceful shutdown, uvicorn raises the signal again.
        expected = -signal.SIGTERM if self.name == "fastapi" else 0
        assert [process.wait(TIMEOUT) for process in self.processes] == [expected] * len(self.processes)


@contextmanager
def under_load(hosts: list[Host]) -> Iterator[None]:
    """Sends orders to each host from two threads, and fails if any request fails."""
    stopped, numbers = threading.Event(), itertools.count()

    def send(host: Host) -> None:
        while not stopped.wait(0.02):
            host.order(f"load-{next(numbers)}")

    def wait_for_orders() -> None:
        goals = {host: len(host.confirmed) + 10 for host in hosts}
        until(
            lambda: (
                any(sender.done() for sender in senders)
                or all(len(host.confirmed) >= goal for host, goal in goals.items())
            )
        )

    with ThreadPoolExecutor(2 * len(hosts)) as pool:
        senders = [pool.submit(send, host) for host in hosts * 2]
        try:
            wait_for_orders()
            yield
            wait_for_orders()
        finally:
            stopped.set()
    for sender in senders:
        sender.result()


def terminate_with_work_in_flight(hosts: list[Host], postgres: Postgres) -> None:
    blocked = "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
    with ThreadPoolExecutor(len(hosts)) as pool, postgres.connect() as locks:
        locks.execute("SELECT pg_advisory_lock(1), pg_advisory_lock(2)")
        for host in hosts:
            host.order("slow-job")
        requests = [pool.submit(host.order, "slow-request") for host in hosts]
        until(lambda: len(postgres.query(blocked)) == 2 * len(hosts))
        for host in hosts:
            host.terminate()
        until(lambda: all(host.is_stopping() for host in hosts))
        locks.execute("SELECT pg_advisory_unlock(1)")
        for request in requests:
            request.result()
        until(lambda: "Waiting for application shutdown" in hosts[-1].log.read_text())
        assert all(host.processes[-1].poll() is None for host in hosts), "A worker abandoned its job."
    for host in hosts:
        host.wait_for_exit()


def test_the_hosts_lose_nothing(cluster: Cluster, client: rrmq.Client, tmp_path: Path) -> None:
    with start_postgres() as postgres, ExitStack() as stack:
        postgres.query(SCHEMA)
        hosts = [Host(name, cluster, postgres, tmp_path) for name in COMMANDS]
        for host in hosts:
            client.topic(host.topic).publish_many(list(host.confirmed))
            host.start(COMMANDS[host.name])
            stack.callback(host.close)
        until(lambda: all(host.is_listening() and host.has_handled_all() for host in hosts))

        with under_load(hosts):
            cluster.kill_leader()
        # The short lease recovers the deliveries lost in the kill, but a slow job must not lose its lease.
        for host in hosts:
            cluster.api("PATCH", f"topics/{host.topic}", leaseMs=30_000)
        until(lambda: all(cluster.stats(host.topic)["leased"] == 0 for host in hosts))

        terminate_with_work_in_flight(hosts, postgres)
        for host in hosts:
            assert "slow-job" in host.list_handled()
            assert cluster.stats(host.topic)["leased"] == 0

        # The next deployment handles the orders that arrived during the shutdown.
        for host in hosts:
            client.topic(host.topic).publish("last")
            host.confirmed.add("last")
            host.start(COMMANDS[host.name][-1:])
        until(lambda: all(host.has_handled_all() for host in hosts))
        for host in hosts:
            host.terminate()
        for host in hosts:
            host.wait_for_exit()
            assert set(host.list_handled()) == host.confirmed
            assert host.list_handled().count("slow-job") == 1
            assert cluster.stats(host.topic)["published"] == len(host.confirmed)
            assert "Traceback" not in host.log.read_text()
            assert host.name == "fastapi" or f"Consuming '{host.topic}'" in host.log.read_text()
