"""Lists the workers that the leader has seen."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from urllib.parse import urlencode

from .._common.durations import parse_timestamp
from .._publishing.producer import TopicRef, to_codec
from .._transport.transport import Transport, api_path


@dataclass(frozen=True)
class WorkerInfo:
    """A process that has an open request, holds a job or was recently active."""

    name: str
    address: str
    topics: list[Mapping[str, Any]]
    """Each `topic`, with the number of jobs `held`, up to 100 of their `ids`, and its `waiting` requests."""
    first_seen_at: datetime
    last_seen_at: datetime
    acked: int
    failed: int


async def list_workers(transport: Transport, topic: TopicRef | None) -> list[WorkerInfo]:
    query = "" if topic is None else "?" + urlencode({"topic": to_codec(topic).name})
    return [
        WorkerInfo(
            name=each["name"],
            address=each["address"],
            topics=each["topics"],
            first_seen_at=parse_timestamp(each["firstSeenAt"]),
            last_seen_at=parse_timestamp(each["lastSeenAt"]),
            acked=each["acked"],
            failed=each["failed"],
        )
        for each in (await transport.get(api_path("workers") + query))["workers"]
    ]
