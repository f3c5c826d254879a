"""What a batch task has in addition to an ordinary task."""

from dataclasses import dataclass, field
from typing import Any, Generic, NamedTuple, TypeVar

from .._consuming.batches.limits import BatchLimits

A = TypeVar("A", covariant=True)

# With one attempt, a bad call would make dead letters of all the others in its batch.
BATCH_FAILURES_DEFAULT = 4


class Batching(NamedTuple):
    # The class whose constructor has the parameters of one call.
    arguments: Any
    limits: BatchLimits


@dataclass(frozen=True)
class Call(Generic[A]):
    """One call of a batch task."""

    args: A
    """The call's arguments, as an instance of the class that was passed to `batch_task`."""
    _job: Any = field(default=None, repr=False, compare=False)

    @property
    def job(self) -> Any:
        """The call's `rrmq.BatchJob`, or its `rrmq.AsyncBatchJob` in an async task."""
        if self._job is None:
            raise RuntimeError(
                "A call has a job only while a worker runs it. "
                "In a test, enqueue it inside `with rrmq.testing.eager():`."
            )
        return self._job
