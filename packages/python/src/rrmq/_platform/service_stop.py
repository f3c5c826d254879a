"""Tells whether a handler may have failed because its subprocess got the stop signal too.

The worker command stops its processes with a message. A signal therefore comes from outside, as from a
service manager that signals every process. A subprocess can die, and its handler can raise, before the worker
gets its own signal, so the failures of a process with a subprocess wait briefly for that signal.
"""

import math
import os
import sys
from contextlib import suppress
from time import monotonic

# A subprocess that was seen this recently may have died of the same stop.
RECENT_SECONDS = 0.25
# The time that a service manager gets to reach the worker after the subprocess.
SIGNAL_SECONDS = 0.5


def _has_children() -> bool:
    if sys.platform != "win32" and hasattr(os, "waitid"):
        with suppress(ChildProcessError):
            # `WNOWAIT` leaves the exit status to the application.
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            return True
    return False


def _read_reaped_usage() -> object:
    """Returns a value that changes whenever the application has collected an ended subprocess."""
    if sys.platform == "win32":
        return None
    import resource

    return resource.getrusage(resource.RUSAGE_CHILDREN)


class ServiceStop:
    """Any thread and a signal handler may call the methods, which do nothing before `watch`."""

    def __init__(self) -> None:
        # Whether the signal has arrived while the process had a subprocess. A failure is then a crash.
        self.has_hit_subprocess = False
        self._is_watching = False
        self._usage: object = None
        # The signal counts if it arrives by this time.
        self._exposed_until = -math.inf
        self._seen_at = -math.inf

    def watch(self) -> None:
        self._usage = _read_reaped_usage()
        self._is_watching = True

    def sample(self) -> None:
        """Looks for subprocesses. Regular calls keep one that has ended earlier from counting as recent."""
        if self._is_watching:
            has_children = _has_children()
            usage = _read_reaped_usage()
            if has_children or usage != self._usage:
                self._seen_at = monotonic()
                self._usage = usage

    def stop(self, timeout: float | None = None) -> None:
        """Learns of a signal."""
        self.sample()
        if self._is_watching and monotonic() <= max(self._exposed_until, self._seen_at + RECENT_SECONDS):
            self.has_hit_subprocess = True
        self._is_watching = False

    def assess_failure(self) -> float | None:
        """Returns how long a new failure must wait for `has_hit_subprocess`, or `None` if it is no crash."""
        self.sample()
        now = monotonic()
        if self._is_watching and now <= self._seen_at + RECENT_SECONDS:
            self._exposed_until = now + SIGNAL_SECONDS
            return SIGNAL_SECONDS
        return 0 if self.has_hit_subprocess else None


service_stop = ServiceStop()
