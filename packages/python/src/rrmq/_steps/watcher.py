"""Waits for the steps of a worker's jobs to change, with few requests."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from itertools import islice

from .._common.contract import JOBS_PER_BATCH_MAX
from .._common.json import Json
from .._errors import RrmqError
from .._transport.transport import POLL_SECONDS
from .api import StepApi

# Each poll occupies a connection. These polls have room for more jobs than a worker keeps idle.
POLLS_MAX = 32
RETRY_SECONDS = 0.2


@dataclass(eq=False)
class Watch:
    id: str
    revision: int
    # The callback runs once. It gets `None` if the steps must be listed instead.
    on_change: Callable[[Json | None], None]


class Watcher:
    """A new watch starts another poll, and the watches of finished polls are merged into one."""

    def __init__(self, api: StepApi) -> None:
        self._api = api
        self._current: dict[str, Watch] = {}
        self._unsent: dict[str, Watch] = {}
        self._polls: dict[asyncio.Task[None], list[Watch]] = {}

    def add(self, watch: Watch) -> None:
        self._current[watch.id] = watch
        self._queue([watch])

    def remove(self, watch: Watch) -> None:
        if self._current.get(watch.id) is watch:
            del self._current[watch.id]
            self._unsent.pop(watch.id, None)

    def close(self) -> None:
        self._current.clear()
        self._unsent.clear()
        for poll in self._polls:
            poll.cancel()

    def _list_current(self, watches: list[Watch]) -> list[Watch]:
        return [each for each in watches if self._current.get(each.id) is each]

    def _queue(self, watches: list[Watch]) -> None:
        self._unsent.update((each.id, each) for each in self._list_current(watches))
        asyncio.get_running_loop().call_soon(self._send)

    def _send(self) -> None:
        while self._unsent:
            if len(self._polls) >= POLLS_MAX:
                smallest = min(self._polls, key=lambda poll: len(self._polls[poll]))
                if len(self._polls[smallest]) == JOBS_PER_BATCH_MAX:
                    return
                smallest.cancel()
                self._unsent.update((each.id, each) for each in self._list_current(self._polls.pop(smallest)))
            watches = list(islice(self._unsent.values(), JOBS_PER_BATCH_MAX))
            for each in watches:
                del self._unsent[each.id]
            poll = asyncio.create_task(self._poll(watches))
            self._polls[poll] = watches
            poll.add_done_callback(lambda poll: self._queue(self._polls.pop(poll, [])))

    async def _poll(self, watches: list[Watch]) -> None:
        try:
            changed = await self._api.poll({each.id: each.revision for each in watches}, POLL_SECONDS)
        except (RrmqError, ValueError) as error:
            is_outage = isinstance(error, RrmqError) and error.retryable
            changed = {} if is_outage else dict.fromkeys(each.id for each in watches)
            await asyncio.sleep(RETRY_SECONDS)
        for watch in self._list_current(watches):
            if watch.id in changed:
                self.remove(watch)
                watch.on_change(changed[watch.id])
