import socket
import subprocess
from collections.abc import Iterator

import pytest
from anyio.from_thread import start_blocking_portal
from cluster import Cluster
from pydantic_ai.models.openai import OpenAIChatModel

import rrmq

from .provider import Provider, create_model
from .stage import MCP_COMMAND, Stage


@pytest.fixture
def provider() -> Iterator[Provider]:
    with Provider() as provider:
        yield provider


@pytest.fixture
def model(provider: Provider) -> OpenAIChatModel:
    return create_model(provider.url)


@pytest.fixture
def stage(cluster: Cluster, topic: rrmq.Topic) -> Iterator[Stage]:
    async def connect() -> rrmq.AsyncClient:
        return rrmq.connect_async(cluster.urls)

    with start_blocking_portal() as portal, portal.wrap_async_context_manager(portal.call(connect)) as client:
        stage = Stage(topic, client.topic(topic.name), portal)
        yield stage
        stage.stop()


@pytest.fixture(scope="session")
def mcp_url() -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [*MCP_COMMAND, str(listener.fileno())]
        with subprocess.Popen(command, pass_fds=[listener.fileno()]) as server:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}/mcp"
            server.kill()
