"""Names tasks. A job has only the name of its task, so that name must select one function on every worker."""

import inspect
import sys
from collections.abc import Callable
from os.path import realpath
from pathlib import Path
from typing import Any


def _to_module_name(module: str) -> str:
    if module not in ("__main__", "__mp_main__"):
        return module
    # A worker imports the script under its own name.
    main = sys.modules[module]
    return main.__spec__.name if main.__spec__ else Path(getattr(main, "__file__", module)).stem


def to_default_name(function: Callable[..., Any]) -> str:
    """Returns the function's path. Raises for a nested function, whose path many functions can share."""
    path = f"{_to_module_name(function.__module__)}.{function.__qualname__}"
    if "<locals>" in function.__qualname__:
        raise ValueError(
            f'The task {path} is a nested function, so it needs a name, as in @topic.task(name="welcome"). '
            "If that function is a decorator's wrapper, add functools.wraps to the decorator instead."
        )
    return path


class Definition:
    """Where a task's function is defined, and which load of its module has defined it."""

    def __init__(self, function: Callable[..., Any]) -> None:
        inner = inspect.unwrap(function)
        inner = inner if inspect.isfunction(inner) else function
        self._name = inner.__qualname__
        self._code = inner.__code__
        # A new import replaces the module's variables, and a reload replaces its spec.
        self._variables = inner.__globals__
        self._spec = inner.__globals__.get("__spec__")

    def __str__(self) -> str:
        return f"{self._name} at {self._code.co_filename}:{self._code.co_firstlineno}"

    def is_reload_of(self, earlier: "Definition") -> bool:
        is_same_file = realpath(self._code.co_filename) == realpath(earlier._code.co_filename)
        if self._variables is not earlier._variables:
            # A script runs as `__main__`, and can also be imported under its own name.
            return is_same_file or self._variables.get("__name__") == earlier._variables.get("__name__")
        if self._spec is not earlier._spec:
            return True
        # An interactive session compiles each input anew, within one load of `__main__`.
        is_recompiled = self._code is not earlier._code and self._name == earlier._name
        is_same_line = self._code.co_firstlineno == earlier._code.co_firstlineno
        return is_recompiled and (is_same_line or not is_same_file)
