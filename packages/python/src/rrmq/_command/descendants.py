"""Kills the subprocesses of a child that have left its session, which the reaper cannot find.

Only the chain of parents leads to those processes, so they must be found while the child is alive.
"""

import os
import signal
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

# A process that we may not signal could keep starting others, so the search for new groups is bounded.
SEARCHES_MAX = 10


def _has_process_table() -> bool:
    """Returns whether /proc has the format of Linux, and the process IDs of this PID namespace."""
    try:
        return os.readlink("/proc/self") == str(os.getpid())
    except OSError:
        return False


def _find_groups(leader: int) -> set[int]:
    """Returns the process groups in the session of `leader`, and in the sessions that descend from it."""
    groups: dict[int, set[int]] = defaultdict(set)
    sessions: dict[int, int] = {}
    parents: dict[int, int] = {}
    for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
        with suppress(OSError, ValueError):
            # The name of the program comes before these fields, and can contain spaces and parentheses.
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            parents[pid], group, session = map(int, fields[1:4])
            # A process that is being removed has no session, and the group 0 would mean the caller's own.
            if session > 0 and group > 0:
                sessions[pid] = session
                groups[session].add(group)
    # No process can join an existing session, so all members of these sessions descend from the leader.
    found: set[int] = set()
    new = {leader}
    while new:
        found |= new
        new = {session for pid, session in sessions.items() if sessions.get(parents[pid]) in new} - found
    return {group for session in found for group in groups[session]}


def _signal_groups(groups: set[int], number: int) -> None:
    for group in groups:
        with suppress(OSError):
            os.killpg(group, number)


def kill_descendants(leader: int) -> set[int]:
    """Kills a session leader and its descendants, and returns their groups. It needs Linux to find any."""
    if not _has_process_table():
        return set()
    # A stopped process can neither start another one nor react to the death of its child.
    stopped: set[int] = set()
    try:
        for _ in range(SEARCHES_MAX):
            if not (groups := _find_groups(leader) - stopped):
                break
            stopped |= groups
            _signal_groups(groups, signal.SIGSTOP)
    finally:
        _signal_groups(stopped, signal.SIGKILL)
    return stopped
