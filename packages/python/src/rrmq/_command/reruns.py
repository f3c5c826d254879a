"""Bounds how often a job runs again because a kill has ended its wait.

A handler that publishes a job outside a step publishes another one in its next run. If all of those hang,
releasing the handler each time would never end.
"""

from collections.abc import Set

from .protocol import JobRef

# Any number of attempts of one awaited job count as one release.
RELEASES_MAX = 5
# The command remembers this many waiting jobs.
JOBS_MAX = 1000

REASON = (
    f"The handler was interrupted more than {RELEASES_MAX} times while it waited for a timed-out job, "
    "each time for another one. If the handler publishes that job, use job.call, or publish it in a step."
)


class Reruns:
    def __init__(self) -> None:
        # The number of releases of each job, and the jobs that it was waiting for at the latest one.
        self._jobs: dict[JobRef, tuple[int, Set[JobRef]]] = {}

    def admit(self, job: JobRef, targets: Set[JobRef]) -> bool:
        """Counts the interruption of a job that waits for `targets`, and returns whether it is released."""
        count, previous = self._jobs.pop(job, (0, set()))
        count += not targets <= previous
        self._jobs[job] = (count, targets)
        if len(self._jobs) > JOBS_MAX:
            del self._jobs[next(iter(self._jobs))]
        return count <= RELEASES_MAX
