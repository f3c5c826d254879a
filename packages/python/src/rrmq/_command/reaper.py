"""A small program that ends the subprocesses of one child, even if the supervisor has been killed too.

Its standard input is a socket that only the child holds open, and its argument is the child's session ID.
It imports nothing from the SDK, so that it starts quickly and needs little memory.
"""

import os
import signal
import sys
import time

# SIGTERM comes first, so that the resource tracker of `multiprocessing` can free its shared memory.
GRACE_SECONDS = 1.0
REVIEW_SECONDS = 0.02


def _signal_session(session: int, number: int) -> bool:
    """Signals each process group of a session, and returns whether there was one."""
    groups, is_found = {session}, False
    # A program such as `timeout` creates a group of its own. Only /proc can list those groups.
    for name in os.listdir("/proc") if os.path.isdir("/proc") else ():
        try:
            if name.isdecimal() and os.getsid(int(name)) == session:
                groups.add(os.getpgid(int(name)))
        except OSError:
            continue
    for group in groups:
        try:
            os.killpg(group, number)
            is_found = True
        except OSError:
            continue
    return is_found


def main(session: int) -> None:
    # A service manager signals every process, but the child may still need time for its jobs.
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    os.read(0, 1)
    deadline = time.monotonic() + GRACE_SECONDS
    is_alive = _signal_session(session, signal.SIGTERM)
    while is_alive and time.monotonic() < deadline:
        time.sleep(REVIEW_SECONDS)
        is_alive = _signal_session(session, 0)
    if is_alive:
        _signal_session(session, signal.SIGKILL)


if __name__ == "__main__":
    main(int(sys.argv[1]))
