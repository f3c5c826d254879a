"""A backend for `django.tasks`, which needs Django 6 or later. See docs/guides/django.md."""

from typing import TYPE_CHECKING

import django

__all__ = [
    "Backend",
    "JobContext",
    "TaskOptions",
    "awatch",
    "durable",
    "enqueue_on_commit",
    "enqueue_on_commit_of",
    "options",
    "periodic",
    "watch",
]

if TYPE_CHECKING or django.VERSION >= (6, 0):
    from ..._tasks.options import TaskOptions
    from ..._tasks.periodic import periodic
    from ._backend import Backend, enqueue_on_commit, enqueue_on_commit_of
    from ._context import JobContext
    from ._durable import durable
    from ._options import options
    from ._watching import awatch, watch
else:
    # The import itself must succeed, because Celery and Huey import the module `tasks` of every app.
    def __getattr__(name: str) -> object:
        if name in __all__:
            raise ImportError(f"{__name__} needs Django 6 or later, but this is {django.__version__}.")
        raise AttributeError(name)
