"""Finds the waits that cannot end before their own process is killed, because they depend on its hung job.

A wait can reach that job through children, flow steps, the order of a key, and the other processes of the
command. The processes report only their direct waits, so the rest comes from the cluster.
"""

import asyncio
from collections import deque
from collections.abc import Iterable
from urllib.parse import urlencode

from .._common.json import Json
from .._common.log import log
from .._errors import RrmqError
from .._transport.transport import Transport, topic_path
from .job_tracker import JobTracker, Targets
from .protocol import EXIT_SECONDS, JobRef
from .roster import FINAL, Entry

# A search is repeated for as long as a process waits for its kill, so it must stay cheap.
REQUESTS_MAX = 200
SEARCH_PAUSE_SECONDS = 0.5

_ENDED = ("completed", "dead", "removed")


class _Search:
    """The jobs are the nodes of a graph, whose edges lead to the jobs that must end first."""

    def __init__(self, trackers: Iterable[JobTracker], own: JobTracker) -> None:
        self._transports: dict[int, Transport] = {}
        self._own = own
        self._requests_left = REQUESTS_MAX
        self._edges: dict[JobRef, list[JobRef]] = {}
        self._hung: dict[JobRef, tuple[JobTracker, Entry]] = {}
        self._working = {tracker: tracker.read_working() for tracker in trackers}
        self._targets: dict[JobRef, Targets] = {}
        # The stored messages of the hung jobs.
        self._messages: dict[JobRef, Json] = {}
        for tracker, working in self._working.items():
            self._hung.update((tracker.refer_to(each), (tracker, each)) for each in tracker.list_blocking())
            self._targets.update((tracker.refer_to(each), targets) for each, targets in working.items())

    async def run(self) -> dict[int, list[Entry]]:
        """Returns the hung jobs of the searching process that each of its waits depends on."""
        found: dict[int, list[Entry]] = {}
        try:
            for job, targets in self._working[self._own].items():
                for key, target in targets.items():
                    if job.worker not in self._transports:
                        self._transports[job.worker] = self._own.workers[job.worker].connect(EXIT_SECONDS)
                    start = target or self._own.refer_to(job)
                    if hung := await self._find_hung(start, self._transports[job.worker]):
                        found[key] = hung
        finally:
            for transport in self._transports.values():
                await transport.close()
        return found

    async def _find_hung(self, start: JobRef, transport: Transport) -> list[Entry]:
        seen, queue = {start}, deque([start])
        while queue:
            job = queue.popleft()
            if job not in self._edges:
                self._edges[job] = await self._list_needed(job, transport)
            reached = (self._hung[each] for each in (job, *self._edges[job]) if each in self._hung)
            if hung := [entry for tracker, entry in reached if tracker is self._own]:
                return hung
            queue += (each for each in self._edges[job] if each not in seen)
            seen.update(self._edges[job])
        return []

    async def _list_needed(self, job: JobRef, transport: Transport) -> list[JobRef]:
        if job in self._hung:
            tracker, entry = self._hung[job]
            # The kill waits for the other jobs of the process, but a final failure does not.
            return [] if entry.has(FINAL) else list(map(tracker.refer_to, self._working[tracker]))
        needed: list[JobRef] = []
        if job in self._targets:
            targets = self._targets[job].values()
            needed += (each for each in targets if each)
            if None not in targets:
                return needed
        return needed + await self._fetch_needed(job, transport)

    async def _fetch_needed(self, job: JobRef, transport: Transport) -> list[JobRef]:
        topic, id = job
        for hung in self._hung.keys() - self._messages.keys():
            self._messages[hung] = await self._get(transport, topic_path(hung[0], "messages", hung[1]))
        path = topic_path(topic, "messages", id)
        message = await self._get(transport, path)
        if not message or message["state"] in _ENDED:
            return []
        if message["id"] != id:
            return [(topic, message["id"])]
        needed = [hung for hung in self._messages if self._is_held_up_by(hung, topic, message)]
        if needed:
            return needed
        if "children" in message:
            for step in await self._list(transport, f"{path}/steps", "steps", maxResultBytes=0):
                if step["kind"] == "call" and "child" in step:
                    needed += _list_unfinished([step["child"]])
                elif step["kind"] == "calls" and step["phase"] == "pending":
                    children = await self._list(transport, f"{path}/children", "children", step=step["name"])
                    needed += _list_unfinished(children)
        elif message["state"] == "waiting" and "flow" in message:
            needed += _list_unfinished(await self._list(transport, f"{path}/dependencies", "dependencies"))
        return needed

    def _is_held_up_by(self, hung: JobRef, topic: str, message: Json) -> bool:
        """Returns whether a job is the parent of a hung job, or is queued behind it with the same key."""
        other = self._messages[hung]
        if "flow" in other and other["flow"]["id"] == message.get("ownFlow"):
            return True
        shares_key = (
            hung[0] == topic and message.get("key") is not None and message["key"] == other.get("key")
        )
        return shares_key and message["state"] == "ready"

    async def _list(self, transport: Transport, path: str, field: str, **query: int | str) -> list[Json]:
        items: list[Json] = []
        while page := await self._get(transport, f"{path}?{urlencode(query)}"):
            items += page[field]
            if page["nextCursor"] is None:
                break
            query["cursor"] = page["nextCursor"]
        return items

    async def _get(self, transport: Transport, path: str) -> Json:
        """Returns an empty object if the job cannot be read, so that no wait counts as blocked on a guess."""
        if self._requests_left <= 0:
            return {}
        self._requests_left -= 1
        try:
            return await transport.get(path)
        except RrmqError as error:
            if error.retryable:
                self._requests_left = 0
            return {}


def _list_unfinished(jobs: Iterable[Json]) -> list[JobRef]:
    return [(each["topic"], each["id"]) for each in jobs if each.get("id") and each["state"] not in _ENDED]


async def track_blocked_waits(own: JobTracker, trackers: Iterable[JobTracker]) -> None:
    """Searches once, and then pauses so that the caller can start the next search when this one returns."""
    try:
        own.note_blocked(await _Search(trackers, own).run())
    except Exception:
        # The supervisor must keep running, and the kill still has its time limit.
        log.exception("The supervisor cannot tell whether a job waits for a hung one.")
    await asyncio.sleep(SEARCH_PAUSE_SECONDS)
