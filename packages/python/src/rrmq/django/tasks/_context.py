"""The context that gives a task its job."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from django.tasks import TaskContext

if TYPE_CHECKING:
    # Django's type stubs declare the base class as generic and not frozen.
    @dataclass(kw_only=True)
    class JobContext(TaskContext[..., Any]):
        job: Any

else:

    @dataclass(frozen=True, slots=True, kw_only=True)
    class JobContext(TaskContext):
        """A task's context. Its `job` is an `rrmq.Job`, or an `rrmq.AsyncJob` in an async task."""

        job: Any
