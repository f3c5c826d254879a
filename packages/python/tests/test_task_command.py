"""The worker command with modules of tasks, on Unix and with the limits of Windows."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from postgres import start_postgres

import rrmq

# Every interpreter of the command loads this module, and the SDK then sees what Windows offers.
WINDOWS = """
import os, signal, types
for module, names in ((os, "fork register_at_fork killpg getsid"), (signal, "SIGALRM SIGKILL SIGHUP alarm")):
    for name in names.split():
        delattr(module, name)
import rrmq._command
rrmq._command.os = types.SimpleNamespace(name="nt")
"""

TASKS = """
import os, sys, rrmq
jobs = rrmq.connect({url!r}).topic({topic!r})

@jobs.task
def describe():
    return [{version!r}, sys.argv[1:], os.getpid()]

@jobs.task(max_crashes=1)
def crash():
    os.kill(os.getpid(), 9)
"""

USE_GUIDE = """
from app import tasks, web

tasks.send_receipt.enqueue(42)
tasks.onboard.enqueue("Grace")
[schedule] = tasks.client.schedules.list(tasks.emails)
tasks.client.schedules.run(schedule.name)
tasks.client.schedules.delete(schedule.name)
"""

ORDER_ROUTES = """
@api.post("/orders/{order_id}")
async def place_order(order_id: UUID) -> None:
    async with engine.begin() as db:
        await db.execute(text("CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, state text)"))
        await db.execute(text("INSERT INTO orders VALUES (:id, 'new')"), {"id": order_id})

@api.get("/orders/{order_id}")
async def read_state(order_id: UUID) -> str | None:
    async with engine.connect() as db:
        return await db.scalar(text("SELECT state FROM orders WHERE id = :id"), {"id": order_id})
"""

FASTAPI_TESTS = """
from uuid import uuid4
import rrmq
from fastapi.testclient import TestClient
from rrmq.testing import capture, eager
from shop.api import api, orders, ship

def order_and_ship(http):
    order_id = uuid4()
    http.post(f"/orders/{{order_id}}").raise_for_status()
    http.post(f"/shipments/{{order_id}}").raise_for_status()
    return order_id

def test_ships_an_order():
    with eager(), TestClient(api) as http:
        assert http.get(f"/orders/{{order_and_ship(http)}}").json() == "shipped"

def test_enqueues_one_call():
    with capture() as calls, TestClient(api) as http:
        order_id = order_and_ship(http)
    [call] = calls
    assert (call.name, call.args) == (ship.name, (order_id,))

def test_ships_in_a_real_worker():
    with TestClient(api) as http, rrmq.connect({url!r}) as client:
        order_id, topic = order_and_ship(http), client.topic(orders.name)
        ids = [job.id for state in ("ready", "leased", "completed") for job in topic.peek(state)]
        topic.wait_for(ids[0], timeout=60)
        assert http.get(f"/orders/{{order_id}}").json() == "shipped"
        assert [job.failures for job in topic.peek("completed")] == [0]
"""


class Project:
    def __init__(self, cluster: Cluster, topic: rrmq.Topic, folder: Path) -> None:
        self.url, self.topic, self.folder = cluster.urls[0], topic, folder
        path = os.pathsep.join([str(ROOT / "packages/python/src"), str(folder / "site")])
        self.env = {**os.environ, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": "1"}

    def write(self, name: str, code: str) -> None:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(code)

    def deploy(self, version: str) -> None:
        self.write("shop.py", TASKS.format(url=self.url, topic=self.topic.name, version=version))

    def describe(self) -> Any:
        return self.topic.publish_and_wait(name="shop.describe", timeout=TIMEOUT)

    def wait_for_line(self, text: str) -> str:
        log = self.folder / "log"
        return until(lambda: next((each for each in log.read_text().splitlines() if text in each), None))

    @contextmanager
    def working(self, line: str) -> Iterator[subprocess.Popen[bytes]]:
        """Runs the command, and ends it as Ctrl-C in a terminal would."""
        command = [sys.executable, "-m", "rrmq", *line.split()]
        with (self.folder / "log").open("w") as log:
            worker = subprocess.Popen(
                command, cwd=self.folder, env=self.env, stdout=log, stderr=log, start_new_session=True
            )
        try:
            yield worker
            os.killpg(worker.pid, signal.SIGINT)
            assert worker.wait(TIMEOUT) == 0
        finally:
            with suppress(ProcessLookupError):
                os.killpg(worker.pid, signal.SIGKILL)
            print((self.folder / "log").read_text())


@pytest.fixture
def project(cluster: Cluster, topic: rrmq.Topic, tmp_path: Path) -> Project:
    return Project(cluster, topic, tmp_path)


def write_guide(project: Project) -> str:
    guide = (ROOT / "docs/guides/python-tasks.md").read_text()
    files: dict[str, str] = {}
    for name, code in re.findall(r"`(\w+/\w+\.py)`[^\n]*:\n\n```python\n(.*?)```", guide, re.S):
        files[name] = files.get(name, "") + code.replace("http://127.0.0.1:7001", project.url)
    assert guide.count("```python") == 6 and len(files) == 4
    for name, code in files.items():
        project.write(name, re.sub('"(emails|orders|exports)"', repr(project.topic.name), code))
    return guide


def test_the_fastapi_example_shares_its_engine_with_eager_and_real_workers(project: Project) -> None:
    write_guide(project)
    project.write("shop/api.py", (project.folder / "shop/api.py").read_text() + ORDER_ROUTES)
    project.write("shop/test_api.py", FASTAPI_TESTS.format(url=project.url))
    with start_postgres() as postgres:
        env = {
            **project.env,
            "DATABASE_URL": f"postgresql+asyncpg://postgres@/postgres?host={postgres.folder}",
        }
        command = [sys.executable, "-m", "pytest", "shop/test_api.py"]
        done = subprocess.run(
            command, cwd=project.folder, env=env, capture_output=True, text=True, timeout=2 * TIMEOUT
        )
    assert "3 passed" in done.stdout, done.stdout + done.stderr


def test_the_guide_works_with_flask_steps_and_schedules(project: Project) -> None:
    guide = write_guide(project)

    def run(code: str) -> None:
        subprocess.run([sys.executable, "-c", code], cwd=project.folder, env=project.env, check=True)

    plain, flask = re.findall(r"^rrmq-worker (.*)$", guide, re.M)
    other = f"{project.topic.name}-other"
    with (project.folder / "app/web.py").open("a") as file:
        file.write(f"from app.tasks import client\n@client.topic({other!r}).task\ndef ignored(): ...\n")
    with project.working(flask.replace("emails", project.topic.name)):
        run("from app.web import send_welcome; send_welcome.enqueue('Ada')")
        project.wait_for_line("Welcome to shop, Ada")
        project.wait_for_line("Created the schedule")
    # A worker for the other topic would have created it.
    with rrmq.connect(project.url) as client, pytest.raises(rrmq.RrmqError) as raised:
        client.topics.get(other)
    assert raised.value.code == "unknown-topic"
    with project.working(plain):
        project.wait_for_line("with concurrency 4")
        run(USE_GUIDE)
        for line in ("receipt for order 42", "Sent the digest", "some tips, Grace"):
            project.wait_for_line(line)
    assert (project.folder / "log").read_text().count("Welcome, Grace") == 1


def test_the_worker_command_runs_its_guide(project: Project) -> None:
    write_guide(project)
    [line] = re.findall(r"^rrmq-worker (.*)$", (ROOT / "docs/guides/python-workers.md").read_text(), re.M)
    with project.working(line):
        project.topic.publish({"args": [42]}, name="app.tasks.send_receipt")
        project.wait_for_line("receipt for order 42")


def test_javascript_calls_the_task_of_the_guide(project: Project) -> None:
    [call] = re.findall(r"```js\n(.*?)```", write_guide(project), re.S)
    program = f"""
        import {{ connect }} from '@rrmq/client';
        const client = connect({project.url!r});
        {call.replace("'emails'", repr(project.topic.name))}
        await client.close();"""
    subprocess.run(["node", "--input-type=module", "--eval", program], cwd=ROOT / "examples", check=True)
    with project.working("app.tasks"):
        project.wait_for_line("receipt for order 42")


@pytest.mark.parametrize("is_windows", [False, True])
def test_the_workers_reload_and_outlast_a_syntax_error(project: Project, is_windows: bool) -> None:
    if is_windows:
        project.write("site/sitecustomize.py", WINDOWS)
    project.deploy("old")
    with project.working("shop --reload"):
        assert project.describe()[:2] == ["old", ["shop", "--reload"]]
        project.write("shop.py", "def broken(:")
        project.wait_for_line("start again when a source file changes")
        project.deploy("new")
        assert project.describe()[0] == "new"


def test_windows_runs_one_process_and_refuses_the_options_of_the_supervisor(project: Project) -> None:
    project.write("site/sitecustomize.py", WINDOWS)
    project.deploy("old")
    with project.working("shop") as worker:
        assert project.describe() == ["old", ["shop"], worker.pid]
    for flag in ("--hard-timeout", "--kill-after"):
        command = [sys.executable, "-m", "rrmq", "shop", flag, "9"]
        refused = subprocess.run(command, env=project.env, capture_output=True, text=True)
        assert refused.returncode == 2
        assert re.search(f"On Windows, the worker runs as one process, without .*{flag}", refused.stderr)


def test_the_command_names_only_the_task_that_a_killed_process_was_running(project: Project) -> None:
    project.deploy("old")
    with project.working("shop"):
        project.describe()
        id = project.topic.publish(name="shop.crash").id
        line = project.wait_for_line("was running when process")
        assert re.search(f"ERROR .* Job {id} named 'shop.crash' .* was ended by signal 9", line)
    assert "shop.describe" not in (project.folder / "log").read_text()


def test_a_script_enqueues_its_tasks_under_the_name_that_a_worker_imports(project: Project) -> None:
    project.deploy("old")
    project.write("shop.py", (project.folder / "shop.py").read_text() + "describe.enqueue()")
    subprocess.run([sys.executable, "shop.py"], cwd=project.folder, env=project.env, check=True)
    assert [each.name for each in project.topic.peek()] == ["shop.describe"]
