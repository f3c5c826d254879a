"""Looks at other processes on Linux."""

from contextlib import suppress
from pathlib import Path


def is_alive(pid: int) -> bool:
    """Returns whether a process exists and is not a zombie."""
    with suppress(OSError):
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    return False
