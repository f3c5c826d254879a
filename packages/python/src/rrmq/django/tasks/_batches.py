"""Finds the consecutive commit hooks whose calls can share a request.

Each call keeps a hook of its own, so Django still orders it among the other hooks and drops it with its
savepoint. Django does not show a running hook which hooks remain, so the hooks are linked as they are added.
"""

from collections.abc import Callable, Hashable
from typing import Any, Generic, TypeVar
from weakref import ref

from django.db import transaction

T = TypeVar("T")


class BatchedHook(Generic[T]):
    """The first hook of a batch passes all its items to `send`. Each hook then calls its own `finish`."""

    def __init__(
        self, group: Hashable, item: T, send: Callable[[list[T]], None], finish: Callable[[], None]
    ) -> None:
        self._group = group
        self._item = item
        self._send = send
        self._finish = finish
        self._is_batched = False
        # The savepoints whose rollback drops this hook.
        self._savepoints: set[str] = set()
        # A call that is rolled back must not stay alive, because `get_result` would find it.
        self._next: ref[BatchedHook[T]] | None = None

    def register(self, connection: Any) -> None:
        """Adds the hook to the open transaction of a connection."""
        self._savepoints = set(filter(None, connection.savepoint_ids))
        previous = connection.run_on_commit[-1][1] if connection.run_on_commit else None
        if isinstance(previous, BatchedHook) and previous._group == self._group:
            previous._next = ref(self)
            # Its other savepoints have been released.
            previous._savepoints &= self._savepoints
        transaction.on_commit(self, connection.alias)

    def __call__(self) -> None:
        if not self._is_batched and len(batch := self._list_batch()) > 1:
            for hook in batch:
                hook._is_batched = True
            self._send([hook._item for hook in batch])
        self._finish()

    def _list_batch(self) -> list["BatchedHook[T]"]:
        """Returns this hook and the following ones that are certain to have survived every rollback."""
        hooks, count = [self], 1
        while hook := hooks[-1]._next and hooks[-1]._next():
            hooks.append(hook)
            # This hook runs, so none of its savepoints was rolled back. A rollback always drops the latest
            # hooks, so the survival of one hook also proves that of the earlier ones.
            if hook._savepoints <= self._savepoints:
                count = len(hooks)
        return hooks[:count]
