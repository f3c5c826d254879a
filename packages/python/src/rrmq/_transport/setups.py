"""Keeps requests from overtaking the creation of a topic that continues in the background.

After `start_tasks` has returned, a program may use its topics and their schedules, through any client.
"""

import os
from collections.abc import Sequence
from dataclasses import dataclass, field

_TOPICS_PATH = "/v1/topics/"


@dataclass(eq=False)
class Setup:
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


def is_behind_setup(urls: Sequence[str], path: str) -> bool:
    return any(each.may_affect(urls, path) for each in pending_setups.copy())
