"""Remembers the cluster from which each topic's jobs have come.

A server that starts without its disk founds another cluster, which knows neither the topic nor the token.
Its refusals must not end a worker or its jobs. TypeScript has the same rules in `job-sources.ts`.
"""

import re

from .._errors import RrmqError
from .._platform.http import Request, Response

# Captures the topic of a request, and its kind if a worker sends such requests.
_PATH = re.compile(
    r"/v1/topics/([^/]+)"
    r"(?:/(receive|settle|extend|progress|output|leases|steps|messages/[^/]+/(?:steps|children)))?"
)
_REFUSALS = (401, 403, 404)
# A client that has received from more topics forgets the oldest one.
TOPICS_MAX = 10_000


class JobSources:
    """Only the background loop receives jobs, so no other thread changes this state."""

    def __init__(self) -> None:
        self._foundings: dict[str, str] = {}
        # The newest source stands in for that of a topic from which the client has not received yet.
        self._newest = ""

    def observe(self, request: Request, response: Response, *, is_urgent: bool) -> RrmqError | None:
        """Returns a retryable error if the response is the refusal of another cluster.

        An urgent request comes from a worker, whatever its path is.
        """
        founding = response.headers.get("Rrmq-Founding")
        # A worker with shared slots receives only once this request has reported a job.
        if founding and request.path == "/v1/ready" and response.status == 200:
            self._newest = self._newest or founding
        if not founding or not (match := _PATH.match(request.path)):
            return None
        topic, kind = match.groups()
        # A paused topic responds with status 409, which also shows that the cluster has the topic.
        if kind == "receive" and response.status in (200, 409):
            self._foundings[topic] = self._newest = founding
            if len(self._foundings) > TOPICS_MAX:
                del self._foundings[next(iter(self._foundings))]
        source = self._foundings.get(topic) or self._newest or founding
        if source == founding or not (kind or is_urgent) or response.status not in _REFUSALS:
            return None
        return RrmqError(
            f"{request.address.authority} is not the cluster that this client has received jobs from. "
            "Check that it has its data directory. If you have replaced the cluster, restart this worker.",
            "other-cluster",
            retryable=True,
        )
