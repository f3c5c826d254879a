"""The options that decide which jobs form a batch."""

from typing import NamedTuple, cast

from ..._common.call_shapes import check_options
from ..._common.contract import MESSAGES_PER_CALL_MAX
from ..._common.durations import to_ms
from ..options import BatchOptions, BatchShape, WorkerOptions

SIZE_DEFAULT = 100
WAIT_SECONDS_MAX = 3600
# The jobs in all running batches of a worker. More would only slow each other down.
JOBS_MAX = 10_000


class BatchLimits(NamedTuple):
    max_size: int
    max_wait: float
    by_key: bool

    @property
    def concurrency_max(self) -> int:
        return JOBS_MAX // self.max_size

    def check_concurrency(self, concurrency: object) -> None:
        if isinstance(concurrency, int) and concurrency > self.concurrency_max:
            raise ValueError(
                f"With a max_size of {self.max_size}, concurrency must be an integer from 1 to "
                f"{self.concurrency_max}, but it is {concurrency}."
            )


def parse_limits(shape: BatchShape) -> BatchLimits:
    max_size = shape.get("max_size", SIZE_DEFAULT)
    if type(max_size) is not int or not 1 <= max_size <= MESSAGES_PER_CALL_MAX:
        raise ValueError(
            f"max_size must be an integer from 1 to {MESSAGES_PER_CALL_MAX}, but it is {max_size!r}."
        )
    max_wait = to_ms(shape.get("max_wait", 0)) / 1000
    if max_wait > WAIT_SECONDS_MAX:
        raise ValueError(f"max_wait must be at most {WAIT_SECONDS_MAX} seconds, but it is {max_wait:g}.")
    if not isinstance(by_key := shape.get("by_key", False), bool):
        raise TypeError(f"by_key must be True or False, but it is {by_key!r}.")
    return BatchLimits(max_size, max_wait, by_key)


def split_batch_options(given: BatchOptions) -> tuple[BatchLimits, WorkerOptions]:
    check_options(given, BatchOptions.__annotations__)
    if given.get("by_key") and given.get("prefetch") is not None:
        raise ValueError("A worker with by_key does not prefetch. Remove the option prefetch.")
    options = {name: each for name, each in given.items() if name not in BatchShape.__annotations__}
    return parse_limits(given), cast(WorkerOptions, options)
