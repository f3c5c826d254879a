"""Converts durations and times to and from the formats of the HTTP API."""

import math
from datetime import datetime, timedelta

from .contract import DELAY_MS_MAX

Duration = float | timedelta


def to_ms(duration: Duration, ms_max: int = DELAY_MS_MAX) -> int:
    """Converts a duration to milliseconds. A negative duration has already passed, so it becomes 0."""
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, str | datetime | None) or not seconds <= ms_max / 1000:
        limit = "one year" if ms_max == DELAY_MS_MAX else f"{ms_max // DELAY_MS_MAX} years"
        raise ValueError(f"A duration must be in seconds and at most {limit}, but it is {duration!r}.")
    return math.ceil(max(seconds, 0) * 1000)


def inherit_backoff_cap(initial_ms: int, inherited_ms: int) -> int:
    """Returns the cap of a backoff that sets only its first delay. A cap that prevents doubling is lifted."""
    return DELAY_MS_MAX if initial_ms >= inherited_ms else inherited_ms


def to_timestamp(moment: datetime, option: str = "deliver_at") -> str:
    if not isinstance(moment, datetime) or moment.utcoffset() is None:
        raise ValueError(f"{option} needs a datetime with a time zone, such as datetime.now(timezone.utc).")
    return moment.isoformat(timespec="milliseconds")


def parse_timestamp(text: str) -> datetime:
    # Python 3.10 cannot parse the suffix "Z".
    return datetime.fromisoformat(text.replace("Z", "+00:00"))
