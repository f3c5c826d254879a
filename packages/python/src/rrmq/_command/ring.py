"""Assigns the space of a circular buffer to values that are freed in about the order of their arrival."""

from collections.abc import Hashable


class Ring:
    def __init__(self, size: int) -> None:
        self._size = size
        # These positions grow with each lap. The oldest value comes first.
        self._starts: dict[Hashable, int] = {}
        self._end = 0
        # The space up to this position is known to be free.
        self._limit = size

    def allocate(self, key: Hashable, length: int) -> int | None:
        """Returns the offset of a new value, or `None` if it does not fit."""
        if not self._starts:
            # Only the pages that have been used occupy memory.
            self._end, self._limit = 0, self._size
        start = self._end
        if start % self._size + length > self._size:
            start += -start % self._size
        if start + length > self._limit:
            self._limit = next(iter(self._starts.values()), 0) + self._size
            if start + length > self._limit:
                return None
        self._starts[key] = start
        self._end = start + length
        return start % self._size

    def free(self, key: Hashable) -> None:
        self._starts.pop(key, None)
