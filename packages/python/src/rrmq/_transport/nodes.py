"""What a client knows about the cluster's nodes, and which node gets the next request. It does no I/O."""

import re
from collections.abc import Mapping, Sequence
from time import monotonic

from .._platform.http import parse_address

# How long the client sends ordinary polls after a timeout of a request that asked to be held.
HOLD_PAUSE_SECONDS = 60.0
HOLD_PAUSE_SECONDS_MAX = 3600.0
_EPOCH = re.compile(r"(\w{1,64})/(\d{1,15})", re.ASCII)


class Nodes:
    """Threads share this state without a lock, which a fork could leave held. A race costs one retry."""

    def __init__(self, urls: str | Sequence[str]) -> None:
        self.urls = [url.strip().rstrip("/") for url in (urls.split(",") if isinstance(urls, str) else urls)]
        if not self.urls or not all(re.match(r"https?://[^/]", url) for url in self.urls):
            raise ValueError("Specify at least one node, and start each URL with http:// or https://.")
        try:
            self.addresses = [parse_address(url) for url in self.urls]
        except ValueError as error:
            raise ValueError(f"A node's URL is invalid. {error}.") from None
        self.current = 0
        # The nodes that have failed since the client last reached the leader.
        self.failed: set[int] = set()
        self.search_at = 0.0
        # The recent response time. Timing out early on a slow link would only add load.
        self.latency = 0.0
        # The time until which receive requests do not ask to be held, and the length of the next such pause.
        self.holds_resume_at = 0.0
        self._hold_pause = HOLD_PAUSE_SECONDS
        # Extra time for each attempt while the leader reports slow commits.
        self.patience = 0.0
        self._epoch = ("", 0)

    @property
    def epoch_header(self) -> dict[str, str]:
        """Nodes that a takeover has left behind reject requests that carry a newer epoch."""
        cluster, epoch = self._epoch
        return {"RRMQ-Cluster": f"{cluster}/{epoch}"} if cluster else {}

    def skip(self, index: int) -> None:
        if len(self.urls) > 1:
            self.failed.add(index)
        if self.current == index:
            self.current = (index + 1) % len(self.urls)

    def note_leader(self, index: int) -> None:
        self.current = index
        self.failed.clear()

    def note_commits(self, headers: Mapping[str, str]) -> None:
        """Allows for twice the reported commit time, because a write may wait for the one before it."""
        reported = headers.get("Rrmq-Commit-Ms", "")
        self.patience = (
            2 * int(reported) / 1000 if reported and re.fullmatch(r"[0-9]{1,9}", reported) else 0.0
        )

    def pause_holds(self) -> None:
        """Returns to ordinary polls, because a proxy that mishandles interim responses causes timeouts."""
        # Concurrent requests time out together.
        if monotonic() >= self.holds_resume_at:
            self.holds_resume_at = monotonic() + self._hold_pause
            self._hold_pause = min(2 * self._hold_pause, HOLD_PAUSE_SECONDS_MAX)

    def observe(self, headers: Mapping[str, str], latency: float) -> None:
        if latency >= 0:
            self.latency = max(latency, self.latency * 0.9)
        # Followers forward requests, so the client never needs an address that it was not given.
        leader = headers.get("Rrmq-Leader")
        if leader in self.urls and self.urls.index(leader) not in self.failed:
            self.current = self.urls.index(leader)
        if match := _EPOCH.fullmatch(headers.get("Rrmq-Cluster", "")):
            cluster, epoch = match[1], int(match[2])
            if cluster != self._epoch[0] or epoch > self._epoch[1]:
                self._epoch = (cluster, epoch)
