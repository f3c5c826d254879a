"""Detects when a run blocks its children, because they compete with it for slots and leases."""

from .api import Exclusion
from .calls import CallState
from .run_context import RunContext
from .run_dispatcher import RunDispatcher


class OwnChildren:
    def __init__(self, run: RunContext, dispatcher: RunDispatcher) -> None:
        self._host = run.host
        self._consumer = run.host.consumer
        self._delivery = run.delivery
        self._ledger = run.ledger
        self._link = run.link
        self._dispatcher = dispatcher
        self._exclusion: Exclusion | None = None

    def need_slot(self) -> bool:
        """Returns whether all running functions only wait, while a child in the job's topic needs a slot."""
        topic = self._consumer.codec.name
        has_own_child = self._ledger.children[topic] > 0 or topic in self._ledger.list_refused()
        return has_own_child and not self._dispatcher.is_working()

    def need_shared_slot(self) -> bool:
        """Returns whether all running functions only wait, while other topics may need the shared slot."""
        is_waiting = self._ledger.has(CallState.RUNNING) and not self._dispatcher.is_working()
        return is_waiting and self._delivery.run.shares_slots

    def need_lease(self) -> bool:
        """Returns whether the lease certainly blocks a child. Only that justifies repeating the functions."""
        shares_key = self._ledger.children_with_key > 0
        if self._exclusion is None and (shares_key or self._consumer.is_limited):
            self._link.start(self._find_exclusion)
        return self._exclusion == "topic" or (self._exclusion == "key" and shares_key)

    async def _find_exclusion(self) -> None:
        self._exclusion = await self._host.api.find_exclusion(self._delivery.fields.get("key"))
