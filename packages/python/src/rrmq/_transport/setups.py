"""Keeps requests from overtaking the creation of a topic that continues in the background.

After `start_tasks` has returned, a program may use its topics and their schedules, through any client.
"""

import os
from collections.abc import Sequence
from dataclasses import dataclass, field

from .._errors import RrmqError

_TOPICS_PATH = "/v1/topics/"


@dataclass(eq=False)
class Setup:
    topic: str
    topic_path: str
    urls: Sequence[str]
    # A forked child does not inherit the thread that finishes the setup.
    pid: int = field(default_factory=os.getpid)

    def may_affect(self, urls: Sequence[str], path: str) -> bool:
        """Exempts the jobs of other topics. The settings of another topic can refer to this one."""
        is_about_jobs = path.startswith(_TOPICS_PATH) and "/" in path.removeprefix(_TOPICS_PATH)
        if is_about_jobs and not path.startswith(f"{self.topic_path}/"):
            return False
        return self.pid == os.getpid() and not set(urls).isdisjoint(self.urls)


pending_setups: set[Setup] = set()


def check_setups(urls: Sequence[str], path: str) -> None:
    """Raises an error that makes the request try again, as the outage that delays the setup would."""
    for setup in pending_setups.copy():
        if setup.may_affect(urls, path):
            raise RrmqError(
                f'The request was not sent, because start_tasks could not set up the topic "{setup.topic}" '
                "yet. Check that the cluster is available.",
                "unreachable",
                retryable=True,
            )
