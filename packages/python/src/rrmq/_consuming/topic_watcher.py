"""Waits for jobs in the empty topics of one client. JavaScript has the same rules in `topic-watcher.ts`.

The request leases nothing. Canceling it would close its connection, so a topic that becomes empty gets a
further request. When a request times out, its successor takes over all topics. An idle worker is therefore
left with a single request.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from .._common.durations import to_ms
from .._common.log import log
from .._errors import RrmqError
from .._messages.codec import encode
from .._transport.transport import POLL_SECONDS, SILENCE_SECONDS, Transport, api_path, is_outage

# The number of topics that one request may have.
TOPICS_MAX = 1000


@dataclass(eq=False, slots=True)
class Watch:
    """One wait for a job in a topic."""

    terms: Mapping[str, object]
    # Ends the wait with the number of jobs to request. That is 0 only for a wait that `is_urgent`.
    report: Callable[[int], object]
    # Whether the worker needs an answer at once, even if the topic is empty.
    is_urgent: bool = True


class TopicWatcher:
    """Everything runs on the background loop."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        # The request that is responsible for each wait, or `None` if it needs one.
        self._watches: dict[Watch, list[Watch] | None] = {}
        self._requests: set[asyncio.Task[None]] = set()
        self._has_warned = False

    def add(self, watch: Watch) -> None:
        if watch not in self._watches:
            self._watches[watch] = None
            asyncio.get_running_loop().call_soon(self._send_all)

    def remove(self, watch: Watch) -> None:
        self._watches.pop(watch, None)

    def close(self) -> None:
        for request in self._requests:
            request.cancel()

    def _send_all(self) -> None:
        unsent = [watch for watch, request in self._watches.items() if request is None]
        for start in range(0, len(unsent), TOPICS_MAX):
            sent = unsent[start : start + TOPICS_MAX]
            self._watches.update(dict.fromkeys(sent, sent))
            request = asyncio.create_task(self._send(sent))
            self._requests.add(request)
            request.add_done_callback(self._requests.discard)

    async def _send(self, sent: list[Watch]) -> None:
        wait = 0 if any(each.is_urgent for each in sent) else POLL_SECONDS
        jobs = await self._ask(sent, wait)
        takes_over = False
        for index, watch in enumerate(sent):
            if self._watches.get(watch) is not sent:
                continue
            if index in jobs or watch.is_urgent:
                del self._watches[watch]
                watch.report(jobs.get(index, 0))
            else:
                self._watches[watch] = None
                takes_over = not jobs and wait > 0
        if takes_over:
            self._watches = dict.fromkeys(self._watches)
        self._send_all()

    async def _ask(self, sent: list[Watch], wait: float) -> dict[int, int]:
        """Returns the number of jobs by position.

        A topic with an error counts as having one, so that its worker gets that error.
        """
        try:
            response = await self._transport.request(
                api_path("ready"),
                encode({"topics": [each.terms for each in sent], "waitMs": to_ms(wait)}),
                headers={"Prefer": "fetch=ahead", **self._transport.worker_header},
                wait=wait,
                timeout=SILENCE_SECONDS,
                urgent=True,
            )
            return {each["index"]: each["available"] or 1 for each in response.json()["ready"]}
        except Exception as error:
            is_reported = isinstance(error, RrmqError) and (
                is_outage(error) or error.code in ("unauthorized", "closed")
            )
            if not (is_reported or self._has_warned):
                self._has_warned = True
                log.warning(
                    "POST /v1/ready failed, so empty topics take turns for the shared slots. "
                    "Let your proxy pass this request: %s",
                    error,
                )
            return dict.fromkeys(range(len(sent)), 1)
