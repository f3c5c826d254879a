"""A call runs its own function or is refused."""

import importlib
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT

import rrmq
from rrmq._tasks.task import declared

Load = Callable[[str, str], Any]

BASE = """
def bare(function):
    def wrapper():
        return function()
    return wrapper

def helper(function):
    return jobs.task(bare(bare(function)))

def create(value):
    @jobs.task
    def read():
        return str(value)
    return read
"""


def define(decorators: str, name: str) -> str:
    return "".join(f"@{each}\n" for each in decorators.split()) + f"def {name}(): return {name!r}\n"


@pytest.fixture
def load(jobs: rrmq.Topic, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Load]:
    def load(name: str, source: str) -> Any:
        (tmp_path / f"{name}.py").write_text(f"from names_base import *\n{source}")
        importlib.invalidate_caches()
        return importlib.reload(sys.modules[name]) if name in sys.modules else importlib.import_module(name)

    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    load("names_base", BASE).jobs = jobs
    yield load
    for path in tmp_path.glob("*.py"):
        sys.modules.pop(path.stem, None)


@pytest.mark.parametrize(
    ("decorators", "second"), [("jobs.task bare", "b"), ("helper", "b"), ("jobs.task", "a")]
)
def test_one_name_at_two_places_is_refused_but_a_reload_is_not(
    load: Load, decorators: str, second: str
) -> None:
    stale = load("mail", define(decorators, "a")).a
    load("mail", "\n\n" + define(decorators, "a"))
    stale.enqueue()
    with pytest.raises(ValueError, match=r"mail.py:2, and is declared again at .*mail.py:[45].*name="):
        load("mail", define(decorators, "a") + define(decorators, second))


def test_a_wrapper_that_two_modules_share_never_runs_the_other_function(load: Load, jobs: rrmq.Topic) -> None:
    receipt = load("mail", define("helper", "welcome")).welcome.enqueue()
    with pytest.raises(ValueError, match="already belongs to welcome"):
        load("accounts", define("helper", "delete"))
    declared.clear()
    load("accounts", define("helper", "delete"))
    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed, match="is for welcome, but this worker has delete"):
        jobs.wait_for(receipt.id, timeout=TIMEOUT)


def test_a_factory_may_repeat_a_task_but_a_replaced_variant_is_refused(
    load: Load, caplog: pytest.LogCaptureFixture
) -> None:
    create = load("mail", "").create
    email, sms, latest = (create({"channel": each}) for each in ("email", "sms", "sms"))
    latest.enqueue()
    with pytest.raises(ValueError, match="declared again with other values"):
        email.enqueue()
    assert caplog.messages == []
    sms.enqueue()
    sms.using(delay=1).enqueue()
    assert caplog.text.count("declared again") == 1
