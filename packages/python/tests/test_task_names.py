"""A call runs its own function or is refused."""

import importlib
import runpy
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT

import rrmq

Load = Callable[[str, str], Any]

BASE = """
import functools

def bare(function):
    def wrapper():
        return function()
    return wrapper

def wrapping(function):
    return functools.wraps(function)(bare(function))

def create(value, **options):
    @jobs.task(**options)
    def read():
        return value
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
    ("decorators", "second"), [("jobs.task", "a"), ("jobs.task wrapping", "a"), ("jobs.task(name='a')", "b")]
)
def test_one_name_at_two_places_is_refused_but_a_reload_is_not(
    load: Load, jobs: rrmq.Topic, decorators: str, second: str
) -> None:
    stale = load("mail", define(decorators, "a")).a
    load("mail", "\n\n" + define(decorators, second).replace("return", "return 2 *"))
    rrmq.start_tasks()
    assert jobs.wait_for(stale.enqueue().id, timeout=TIMEOUT) == second * 2
    with pytest.raises(ValueError, match=r"mail.py:2, and is declared again for . at .*mail.py:[45].*name="):
        load("mail", define(decorators, "a") + define(decorators, second))


def test_two_modules_cannot_share_a_name(load: Load) -> None:
    load("mail", define("jobs.task(name='a')", "a"))
    with pytest.raises(ValueError, match=r"already belongs to a at .*mail.py"):
        load("accounts", define("jobs.task(name='a')", "a"))


@pytest.mark.parametrize("source", [define("jobs.task bare", "a"), "create(1)"])
def test_a_nested_function_needs_a_name(load: Load, source: str) -> None:
    with pytest.raises(ValueError, match=r"nested function.*name=.*functools.wraps"):
        load("mail", source)


def test_each_task_of_a_factory_needs_its_own_name(load: Load, jobs: rrmq.Topic) -> None:
    create = load("mail", "").create
    tasks = [create(each, name=each) for each in ("email", "sms")]
    with pytest.raises(ValueError, match="already belongs"):
        create("fax", name="sms")
    rrmq.start_tasks()
    assert [jobs.wait_for(each.enqueue().id, timeout=TIMEOUT) for each in tasks] == ["email", "sms"]


@pytest.mark.parametrize(("decorator", "name"), [("jobs.task", "mail.a"), ("jobs.task(name='b')", "b")])
@pytest.mark.parametrize("path", ["mail.py", "./mail.py"])
def test_a_script_can_also_be_imported(
    load: Load, tmp_path: Path, path: str, decorator: str, name: str
) -> None:
    module = load("mail", define(decorator, "a"))
    assert runpy.run_path(f"{tmp_path}/{path}", run_name="__main__")["a"].name == module.a.name == name


@pytest.mark.parametrize("file", ["<input 1>", "<input 2>"])
def test_an_interactive_session_can_define_a_task_again(jobs: rrmq.Topic, file: str) -> None:
    variables: dict[str, Any] = {"__name__": "session", "jobs": jobs}
    for each in ("<input 1>", file):
        exec(compile(define("jobs.task(name='a')", "a"), each, "exec"), variables)
    with pytest.raises(ValueError, match="already belongs"):
        exec(compile(define("jobs.task(name='a')", "b"), file, "exec"), variables)
