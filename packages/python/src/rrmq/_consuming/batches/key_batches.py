"""Takes batches by key from the buffer. JavaScript has the same rules in `key-batches.ts`."""

import math
from collections.abc import Sequence
from itertools import takewhile

from ..._common.durations import to_ms
from ..._messages.delivery import Delivery
from ..dispatcher import DispatchParts
from .batch_collector import BatchCollector
from .limits import BatchLimits


class KeyBatches(BatchCollector):
    """With `by_key`, the leader forms the batches and waits for their jobs. Each response is one batch."""

    def __init__(self, parts: DispatchParts, limits: BatchLimits) -> None:
        super().__init__(parts, limits)
        self.receive_fields = {
            "byKey": True,
            **({"fillMs": to_ms(limits.max_wait)} if limits.max_wait else {}),
        }

    def count_wanted(self, requested: int = 0, *, may_prefetch: bool) -> int:
        size = self._limits.max_size
        reserved = len({each.origin for each in self._jobs}) + requested // size
        return size if self._slots.count_offered() > reserved else 0

    def count_seconds_left(self) -> float:
        return math.inf

    def _count_useful_calls(self) -> int:
        return self._slots.count_free()

    def _list_ended(self, now: float) -> set[Delivery]:
        """Includes the later jobs of a response, which must not overtake one that has ended."""
        ended = super()._list_ended(now)
        broken = set()
        for delivery in self._jobs if ended else ():
            if delivery in ended or delivery.origin in broken:
                ended.add(delivery)
                broken.add(delivery.origin)
        return ended

    def _list_first_response(self) -> list[Delivery]:
        first = self._jobs[0].origin
        return list(takewhile(lambda each: each.origin is first, self._jobs))

    def _measure(self) -> tuple[int, float]:
        jobs = self._list_first_response()
        jobs = jobs[: _limit_retry(jobs)]
        lone = (at for at, each in enumerate(jobs) if self._runs_alone(each))
        return max(next(lone, len(jobs)), 1), -math.inf

    def _remove_first(self, count: int) -> Sequence[Delivery]:
        rest_count = len(self._list_first_response()) - count
        batch = super()._remove_first(count)
        for _ in range(rest_count):
            self._discard(self._jobs.popleft())
        return batch


def _limit_retry(response: Sequence[Delivery]) -> int:
    """Returns how many jobs of a response may run together.

    The first job of an ordered batch pays for any bad job behind it, so each of its failures halves the batch
    until the bad job is left out. If that would take more attempts than the job has, the batch shrinks evenly
    to one job on the last attempt.
    """
    first = response[0]
    failures = first.attempt - 1
    if not (first.origin.is_ordered and failures):
        return len(response)
    # A job that has arrived since the first failure has missed at least one delivery.
    size = sum(each.fields.get("deliveries", 1) > failures for each in response)
    retries = max((first.max_failures or math.inf) - 1, failures)
    even_size: int = round(size ** (1 - failures / retries))
    return max(min(math.ceil(math.ldexp(size, -failures)), even_size), 1)
