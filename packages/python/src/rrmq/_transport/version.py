"""What a worker knows about the cluster version."""

import asyncio
from time import monotonic

from .._common.contract import LARGE_RESULTS_VERSION, LATEST_VERSION, RESULT_BYTES_MAX
from .._errors import RrmqError
from .transport import Transport

# The version can only rise, so it is fetched again only while it is too low, and at most this often.
VERSION_SECONDS = 1.0


def explain_large_result(result: bytes) -> ValueError:
    return ValueError(
        f"The value has {len(result)} bytes as JSON, but the limit is {RESULT_BYTES_MAX}. "
        f"A larger result needs cluster version {LARGE_RESULTS_VERSION}."
    )


class ClusterVersion:
    def __init__(self, transport: Transport) -> None:
        self.known = 0
        self._transport = transport
        self._expires_at = 0.0
        self._fetching = asyncio.Lock()

    async def fetch(self) -> int:
        async with self._fetching:
            if self.known < LATEST_VERSION and monotonic() >= self._expires_at:
                cluster = await self._transport.get("/v1/cluster")
                self.known = max(self.known, cluster.get("clusterVersion", {}).get("current", 0))
                self._expires_at = monotonic() + VERSION_SECONDS
        return self.known

    async def has_reached(self, version: int) -> bool:
        """Returns whether the cluster is known to have `version`. A failed request counts as no."""
        try:
            return await self.fetch() >= version
        except RrmqError:
            return False
