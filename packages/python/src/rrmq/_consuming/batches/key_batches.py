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
        lone = (at for at, each in enumerate(jobs) if self._runs_alone(each))
        return max(next(lone, len(jobs)), 1), -math.inf

    def _remove_first(self, count: int) -> Sequence[Delivery]:
        rest_count = len(self._list_first_response()) - count
        batch = super()._remove_first(count)
        for _ in range(rest_count):
            self._discard(self._jobs.popleft())
        return batch
