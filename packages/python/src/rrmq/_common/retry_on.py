"""The option `retry_on` of tasks and step policies, which selects the exceptions that are worth retrying."""

import inspect
from collections.abc import Callable, Sequence
from typing import Any, TypeAlias

RetryOnOption: TypeAlias = type[BaseException] | Sequence[type[BaseException]] | Callable[[Exception], bool]
RetryOn: TypeAlias = tuple[type[BaseException], ...] | Callable[[Any], object]

# A task's topic allows one attempt, so `retry_on` alone would retry nothing. Celery also retries three times.
RETRY_ON_FAILURES_DEFAULT = 4


def parse_retry_on(given: Any) -> RetryOn:
    if callable(given) and not isinstance(given, type) and not inspect.iscoroutinefunction(given):
        predicate: RetryOn = given
        return predicate
    classes = tuple(given) if isinstance(given, list | tuple) else (given,)
    if not all(isinstance(each, type) and issubclass(each, BaseException) for each in classes):
        raise TypeError(
            f"retry_on must be a tuple of exception classes or a synchronous function, but it is {given!r}."
        )
    return classes
