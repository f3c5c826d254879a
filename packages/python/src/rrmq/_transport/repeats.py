"""Decides whether a request may be sent again, so that it never takes effect twice.

The rule comes from the contract's endpoint table, so a call cannot forget to ask for it.
"""

import math
import re
import uuid
from functools import lru_cache
from time import monotonic, time
from typing import Literal

from .._common.contract import REPEAT_AGE_MS_MAX, REPEAT_RULES

Rule = Literal["safe", "keyed", "never"]


def is_dry_run(path: str) -> bool:
    return "dryRun=true" in path.partition("?")[2].split("&")


@lru_cache(maxsize=1024)
def find_rule(method: str, path: str) -> Rule:
    if method == "GET":
        return "safe"
    route = f"{method} {path.partition('?')[0]}"
    for template, rule in REPEAT_RULES.items():
        if re.fullmatch(re.sub(r":\w+", "[^/]+", template), route):
            return "safe" if rule == "keyed" and is_dry_run(path) else rule
    return "never"


class Repeats:
    """The attempts of one request."""

    def __init__(self, method: str, path: str) -> None:
        self.rule = find_rule(method, path)
        self._key = str(uuid.uuid4()) if self.rule == "keyed" else ""
        # Each time is by both clocks. The monotonic clock stops while a laptop sleeps, and the wall clock can
        # be set back.
        self._latest_sent_at = (0.0, 0.0)
        self._uncertain_sent_at: tuple[float, float] | None = None

    def start_attempt(self) -> dict[str, str] | None:
        """Returns the headers of an attempt that is sent now, or `None` if the attempt must not be sent."""
        if self.rule == "safe":
            return {}
        now = self._latest_sent_at = (monotonic(), time())
        headers = {"Idempotency-Key": self._key} if self._key else {}
        if not (first := self._uncertain_sent_at):
            return headers
        age_ms = math.ceil(1000 * max(now[0] - first[0], now[1] - first[1]))
        if self.rule == "never" or age_ms >= REPEAT_AGE_MS_MAX:
            return None
        return {**headers, "Idempotency-Age-Ms": str(age_ms)}

    def note_unknown_outcome(self) -> None:
        """Records that the latest attempt may have taken effect."""
        self._uncertain_sent_at = self._uncertain_sent_at or self._latest_sent_at
