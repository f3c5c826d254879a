import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT, TIMEOUT, Cluster, find_free_ports

GUIDE = (ROOT / "docs/guides/python.md").read_text()


def run(*command: str | Path, cwd: Path) -> str:
    return subprocess.check_output(command, cwd=cwd, text=True, timeout=TIMEOUT)


@pytest.fixture(scope="module")
def snippets(cluster: Cluster) -> list[str]:
    return re.findall(
        r"```python\n(.*?)```", GUIDE.replace("http://127.0.0.1:7001", ",".join(cluster.urls)), re.S
    )


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_the_installed_package_runs_the_guide(snippets: list[str], source: str, tmp_path: Path) -> None:
    repository, project = tmp_path / "repository", tmp_path / "project"
    package = repository / "packages/python"
    shutil.copytree(
        ROOT / "packages/python", package, ignore=shutil.ignore_patterns(".*", "__pycache__", "dist")
    )
    if source == "wheel":
        run(sys.executable, "-m", "flit_core.wheel", cwd=package)
        requirement = str(next(package.glob("dist/*.whl")))
    else:
        for line in ("init", "add .", "-c user.name=test -c user.email=test@example.com commit -m Test"):
            run("git", *line.split(), cwd=repository)
        requirement = f"git+{repository.as_uri()}#subdirectory=packages/python"
    # The dependencies and the build backend come from the pinned environment.
    flags = ["--no-index", "--no-deps", "--no-build-isolation"]
    run(sys.executable, "-m", "pip", "install", *flags, "--target", project, requirement, cwd=tmp_path)
    assert (project / "rrmq/py.typed").exists()

    worker = subprocess.Popen([sys.executable, "-c", snippets[0]], cwd=project)
    try:
        for snippet in snippets[1:] if source == "wheel" else snippets[1:2]:
            assert run(sys.executable, "-c", snippet, cwd=project).splitlines() == re.findall(
                r"# Prints (.*)", snippet
            )
        worker.terminate()
        assert worker.wait(TIMEOUT) == 0
    finally:
        worker.kill()


def test_the_health_check_does_not_wait_for_the_default_timeout() -> None:
    [code] = [each for each in re.findall(r"```python\n(.*?)```", GUIDE, re.S) if "probe" in each]
    [port] = find_free_ports(1)
    command = [sys.executable, "-c", code.replace("7001", str(port))]
    assert (
        subprocess.check_output(command, cwd=ROOT / "packages/python/src", text=True, timeout=25) == "False\n"
    )
