import shutil
import socket
import subprocess
import time
import uuid
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, find_free_ports, start_cluster, until

import rrmq
from rrmq._tasks.task import declared
from rrmq._transport.transport import Transport

# These files start first, in this order, and the others follow by name.
FIRST_FILES = [
    # The longest files would otherwise delay the end of a parallel run.
    "test_hung_waits.py",
    "test_kill_after.py",
    "test_hung_handlers.py",
    "test_batch_command.py",
    # On Python 3.10, a configured Django keeps a caller's frames in a cycle, so this precedes Django's tests.
    "test_memory.py",
    # A process can configure Django only once. The other files accept this file's settings.
    "test_django.py",
    # These files take long too, and their names would put them near the end.
    "test_service_stops.py",
    "test_task_command.py",
]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    ranks = {name: rank for rank, name in enumerate(FIRST_FILES)}
    items.sort(key=lambda item: ranks.get(item.path.name, len(ranks)))


@pytest.fixture(scope="module", autouse=True)
def forget_earlier_tasks() -> None:
    """Keeps `start_tasks` from running the tasks of whichever file this process has run before."""
    declared.clear()


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A single node, which the files of one process share. A file that tests failover overrides this."""
    with start_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def redis_url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Starts a Redis server on loopback. The URL has no database number."""
    if not shutil.which("redis-server"):
        pytest.skip("Redis is not installed.")
    [port] = find_free_ports(1)

    def is_listening() -> bool:
        with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True
        return False

    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path_factory.mktemp("redis"), stdout=subprocess.DEVNULL) as server:
        try:
            until(is_listening)
            yield f"redis://127.0.0.1:{port}"
        finally:
            server.kill()


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def client(cluster: Cluster) -> Iterator[rrmq.Client]:
    with rrmq.connect(cluster.urls) as client:
        yield client


@pytest.fixture
def topic(cluster: Cluster, client: rrmq.Client) -> rrmq.Topic:
    return client.topic(cluster.create_topic(maxFailures=2))


@pytest.fixture
def target(cluster: Cluster, client: rrmq.Client) -> rrmq.Topic:
    return client.topic(cluster.create_topic(maxFailures=1))


@pytest.fixture
async def async_topic(cluster: Cluster, topic: rrmq.Topic) -> AsyncIterator[rrmq.AsyncTopic]:
    async with rrmq.connect_async(cluster.urls) as client:
        yield client.topic(topic.name)


@pytest.fixture
def streams(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Lists the open event streams."""
    paths: list[str] = []
    stream = Transport.stream

    async def track(self: Transport, path: str, feed: Any) -> None:
        paths.append(path)
        try:
            await stream(self, path, feed)
        finally:
            paths.remove(path)

    monkeypatch.setattr(Transport, "stream", track)
    return paths


@pytest.fixture
def three_attempts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Uses up a request's default timeout in three failed attempts, each of which may take seconds."""
    attempt, skipped = Transport._attempt, 0

    async def attempt_and_skip(*args: Any, **options: Any) -> Any:
        nonlocal skipped
        try:
            return await attempt(*args, **options)
        except rrmq.RrmqError:
            skipped += 10
            raise

    monkeypatch.setattr(Transport, "_attempt", attempt_and_skip)
    monkeypatch.setattr("rrmq._transport.transport.monotonic", lambda: time.monotonic() + skipped)
    monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", TIMEOUT)


@pytest.fixture
def jobs(client: rrmq.Client) -> Iterator[rrmq.Topic]:
    """A topic that does not exist yet."""
    yield client.topic(uuid.uuid4().hex)
    for name in declared:
        for each in client.schedules.list(name):
            client.schedules.delete(each.name)
    declared.clear()


@pytest.fixture
def offline() -> Iterator[rrmq.Topic]:
    """A topic for tasks whose client cannot connect, because nothing listens on its reserved port."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        with rrmq.connect(f"http://127.0.0.1:{reserved.getsockname()[1]}", timeout=0.1) as client:
            yield client.topic(uuid.uuid4().hex)
    declared.clear()
