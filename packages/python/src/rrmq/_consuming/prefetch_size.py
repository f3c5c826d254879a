"""Estimates how many jobs hide the network. JavaScript has the same rule in `prefetch-size.ts`."""

import math

# How long a prefetched job may wait in the worker before it goes to another one.
WAITING_SECONDS_MAX = 0.5
# The buffer is refilled when it is half empty, and the rest must outlast a slow round trip.
ROUND_TRIPS = 3
# With less work per request, the requests would cost more CPU time than quick handlers do.
WORK_SECONDS_MIN = 0.02
# A full buffer must drain within `WAITING_SECONDS_MAX`.
WORK_SECONDS_MAX = 0.4
# From this round trip on, an idle handler costs more than a job that waits behind another.
DISTANT_SECONDS = 0.02
# The maximum number of prefetched jobs per recently finished job.
GROWTH_MAX = 8
# After a surplus, each finished job adds this much, so that bursts cause few further releases.
REGROWTH = 0.25
# The weight that earlier jobs keep at each response.
MEMORY = 0.8
# A busy process looks like a slow network, so the round trip rises by at most this factor.
RISE_MAX = 1.25


class PrefetchSize:
    """Estimates how many jobs the handlers finish in three round trips."""

    def __init__(self) -> None:
        # The recent duration of a request that does not wait for jobs, or 0 if it is unknown.
        self.round_trip = 0.0
        self._work_seconds = WORK_SECONDS_MIN
        self._running = 0
        self._is_full = False
        self._counted_at = 0.0
        # The recent jobs, and the time during which any of them was running.
        self._finished = 0.0
        self._busy_seconds = 0.0
        self._ceiling = math.inf

    def estimate(self, now: float) -> int:
        """Returns how many jobs to request in addition to those for the free slots."""
        if self._is_stuck(now):
            return 0
        growth = self._work_seconds / max(self._busy_seconds, self._work_seconds / GROWTH_MAX)
        size = min(self._finished * growth, self._ceiling)
        return int(size) if self.round_trip < DISTANT_SECONDS else round(size)

    def note_running(self, running: int, concurrency: int, now: float) -> None:
        """Records the number of running handlers. A decrease means that jobs have finished."""
        if self._is_stuck(now):
            self._finished = 0
        if self._running:
            self._busy_seconds += now - self._counted_at
        if running < self._running:
            self._finished += self._running - running
            self._ceiling += (self._running - running) * REGROWTH
        self._running = running
        self._is_full = running >= concurrency
        self._counted_at = now

    def note_round_trip(self, seconds: float) -> None:
        self.round_trip = min(seconds, self.round_trip * RISE_MAX or seconds)
        self._work_seconds = min(max(ROUND_TRIPS * self.round_trip, WORK_SECONDS_MIN), WORK_SECONDS_MAX)

    def note_response(self, waited: float) -> None:
        """Records a response. Jobs that arrive after a lull may be unlike the earlier ones."""
        weight = 0 if waited - self.round_trip > 2 * self._work_seconds else MEMORY
        self._finished *= weight
        self._busy_seconds *= weight

    def note_surplus(self, concurrency: int, now: float) -> None:
        """Records that jobs waited too long. The estimate stays, but the next jobs outweigh it."""
        is_taking = self._running > 0 and now - self._counted_at <= 2 * self._work_seconds
        self._finished = self.estimate(now) if is_taking else 0
        self._busy_seconds = self._work_seconds
        self._ceiling = max(self._finished, concurrency)

    def _is_stuck(self, now: float) -> bool:
        """Returns whether all handlers have been busy for so long that earlier jobs predict nothing."""
        return self._is_full and now - self._counted_at > 2 * self._work_seconds
