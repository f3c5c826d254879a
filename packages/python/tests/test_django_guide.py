"""Follows the Django guide in a new project."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from cluster import ROOT, TIMEOUT, Cluster, until

GUIDE = (ROOT / "docs/guides/django.md").read_text()

SIGN_UP = """
from django.core.management import call_command
from shop.signup import sign_up
call_command("migrate", "auth", verbosity=0)
sign_up("ada")
"""


def test_the_guide_works_in_a_new_project(cluster: Cluster, tmp_path: Path) -> None:
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}

    def run(*command: str | Path) -> None:
        subprocess.run(command, cwd=tmp_path, env=env, check=True, timeout=TIMEOUT)

    run(sys.executable, "-m", "django", "startproject", "shop", ".")
    for name, code in re.findall(r"`(shop/\w+\.py)`:\n\n```python\n(.*?)```", GUIDE, re.S):
        with (tmp_path / name).open("a") as file:
            file.write(code.replace("http://127.0.0.1:7001", cluster.urls[0]))
    [topic] = re.findall(r"^rrmq (topic .*)$", GUIDE, re.M)
    run("node", ROOT / "apps/cli/bin/rrmq.js", *topic.split(), "--url", cluster.urls[0])
    run(sys.executable, "manage.py", "shell", "--command", SIGN_UP)

    [line] = re.findall(r"^python manage.py (.*)$", GUIDE, re.M)
    output = tmp_path / "output"
    # The project's modules must be found from any working directory.
    command = [sys.executable, str(tmp_path / "manage.py"), *shlex.split(line)]
    with output.open("w") as file, subprocess.Popen(command, cwd="/", env=env, stdout=file) as worker:
        try:
            until(lambda: worker.poll() is not None or "Welcome, ada" in output.read_text())
        finally:
            worker.terminate()
    assert (worker.returncode, output.read_text()) == (0, "Welcome, ada\n")
