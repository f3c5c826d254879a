"""A real server for tests, from the `server` extra."""

import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from .._transport.write_guard import allowing_writes

# A server starts in less than a second, but an overloaded machine can take far longer.
START_SECONDS_MAX = 60


@contextmanager
def temporary_server() -> Iterator[str]:
    """Runs an empty server on a free port of 127.0.0.1, and yields its URL. Its data is kept in memory.

    The server stops at the end of the block, so close your clients first. It needs the `server` extra.
    It ignores the `RRMQ_` environment variables.
    """
    try:
        from rrmq_server import build_temporary_server_command
    except ImportError as error:
        raise ImportError(
            "A temporary server needs the SDK's `server` extra. The Python guide says how to install it."
        ) from error

    command = build_temporary_server_command()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = _read_url(server)
            with allowing_writes(url):
                yield url
        finally:
            # Closing the input is not enough, because a forked worker can hold a copy of the pipe.
            server.kill()


def _read_url(server: "subprocess.Popen[str]") -> str:
    assert server.stdout
    timer = threading.Timer(START_SECONDS_MAX, server.kill)
    timer.start()
    try:
        # A module that `NODE_OPTIONS` preloads can print lines of its own.
        for line in server.stdout:
            if line.startswith("http://"):
                return line.strip()
    finally:
        timer.cancel()
    raise RuntimeError(
        f"The temporary server exited, or did not start within {START_SECONDS_MAX} seconds. "
        "See its output on standard error."
    )
