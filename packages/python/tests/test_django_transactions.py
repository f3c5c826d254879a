"""Durable calls inside Django's transactions. Each kind of project runs in a process of its own."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT, Cluster
from postgres import start_postgres

SUITE = Path(__file__).parent / "transaction_cases.py"


@pytest.mark.parametrize("apps", ["rrmq.django", ""])
def test_a_django_project_refuses_durable_calls_in_its_transactions(cluster: Cluster, apps: str) -> None:
    with start_postgres() as postgres:
        env = {"APPS": apps, "PGHOST": postgres.folder, "RRMQ_URL": ",".join(cluster.urls)}
        command = [
            sys.executable,
            "-m",
            "pytest",
            "--quiet",
            "--tb=short",
            "-p",
            "no:cacheprovider",
            str(SUITE),
        ]
        # Without the app, only the worker's own code can refuse the calls.
        selection = [] if apps else ["-k", "test_each_kind_of_handler and atomic"]
        done = subprocess.run([*command, *selection], env=os.environ | env, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("prelude", ["", "import django.db"])
def test_a_project_without_django_settings_loads_nothing_more(prelude: str) -> None:
    program = f"""
import sys
{prelude}
list_loaded = lambda: [name for name in sys.modules if name.startswith(("django", "asgiref"))]
before = list_loaded()
from rrmq.testing import run_handler

async def handle(job):
    return await job.step("a", int)

assert run_handler(handle).result == run_handler(lambda job: job.step("a", int)).result == 0
assert list_loaded() == before
"""
    subprocess.run([sys.executable, "-c", program], cwd=ROOT / "packages/python/src", check=True)
