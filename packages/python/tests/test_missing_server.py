"""What a user sees without a server. test/python-wheels.test.ts covers the installed server."""

import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT, TIMEOUT, find_free_ports

import rrmq
from rrmq._platform.connector import ConnectFailed, Connector

ADVICE = "run `rrmq dev`. The Python guide says how to install that command."


@pytest.mark.usefixtures("three_attempts")
@pytest.mark.parametrize(
    ("origin", "has_advice"),
    [("http://127.0.0.1", True), ("http://localhost", True), ("https://127.0.0.1", False)],
)
def test_a_refused_local_connection_says_how_to_start_a_server(origin: str, has_advice: bool) -> None:
    [port] = find_free_ports(1)
    with rrmq.connect(f"{origin}:{port}") as client, pytest.raises(rrmq.RrmqError) as raised:
        client.topic("orders").publish(1)
    assert (raised.value.code, ADVICE in str(raised.value)) == ("unreachable", has_advice)


@pytest.mark.usefixtures("three_attempts")
def test_a_remote_node_gets_no_such_advice(monkeypatch: pytest.MonkeyPatch) -> None:
    async def refuse(*_: object) -> None:
        raise ConnectFailed("Connection refused")

    monkeypatch.setattr(Connector, "connect", refuse)
    with rrmq.connect("http://localhost.test") as client, pytest.raises(rrmq.RrmqError) as raised:
        client.topic("orders").publish(1)
    assert str(raised.value) == "The request to localhost.test failed: Connection refused."


def test_without_the_extra_only_the_tests_that_use_the_fixture_fail(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text(
        'import sys\nsys.modules["rrmq_server"] = None\npytest_plugins = ["rrmq.testing.fixtures"]\n'
    )
    (tmp_path / "test_jobs.py").write_text("def test_with(rrmq_url): ...\ndef test_without(): ...\n")
    command = [sys.executable, "-m", "pytest", "-o", f"pythonpath={ROOT / 'packages/python/src'}"]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT).stdout
    assert "1 passed, 1 error" in output
    assert "ImportError: A temporary server needs the SDK's `server` extra." in output
