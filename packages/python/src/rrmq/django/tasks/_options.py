"""The options of a task. They are stored on its function, where other backends ignore them."""

import inspect
from collections.abc import Callable
from typing import Any, TypeVar

from typing_extensions import Unpack

from ..._common.call_shapes import check_options
from ..._steps.host import check_strict_steps
from ..._tasks.calls import Declaration
from ..._tasks.options import TaskOptions, check_identifiers, parse_options
from ._registry import AnyTask

F = TypeVar("F", bound=Callable[..., Any])


def check_function(function: object, decorator: str) -> None:
    if not inspect.isfunction(function):
        raise TypeError(f"Put @{decorator} below @task. It needs a function, but got {function!r}.")


def options(*, strict_steps: bool | None = None, **given: Unpack[TaskOptions]) -> Callable[[F], F]:
    """Sets the retries, the key, the unique ID or the cost of a task. Put it below `@task`.

    `strict_steps` replaces the worker's option of that name.
    """
    check_options(given, {**TaskOptions.__annotations__, "strict_steps": bool})
    check_strict_steps(strict_steps)
    declared = parse_options(given)

    def decorate(function: F) -> F:
        check_function(function, "options(...)")
        check_identifiers(declared, function)
        vars(function)["_rrmq_options"] = {**vars(function).get("_rrmq_options", {}), **declared}
        if strict_steps is not None:
            vars(function)["_rrmq_strict_steps"] = strict_steps
        return function

    return decorate


def read_strict_steps(function: object) -> bool | None:
    return getattr(function, "_rrmq_strict_steps", None)


def to_declaration(task: AnyTask) -> Declaration:
    declared = getattr(task.func, "_rrmq_options", {})
    return Declaration(task.module_path, task.func, declared, task.takes_context)
