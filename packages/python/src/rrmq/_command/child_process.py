"""The supervisor's handle on one child, its channel and its reaper."""

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict
from time import monotonic
from typing import Any

from . import reaper
from .descendants import kill_descendants
from .job_tracker import JobTracker
from .leases import WorkerClient
from .protocol import EXIT_SECONDS, Settings, to_line
from .roster import Roster, create_roster_file

TICK_SECONDS = 0.05

# A child is a new interpreter, so it shares no thread or connection with the supervisor.
_BOOTSTRAP = (
    "import json, sys; sys.path[:], sys.argv[:], descriptors, settings, *state = json.loads(sys.argv[1]); "
    "from rrmq._command import Settings, child; child.main(descriptors, Settings(**settings), *state)"
)


def build_command(
    descriptors: list[int] | None, settings: Settings, suspects: list[str], busy: Mapping[str, int]
) -> list[str]:
    """Returns the command of a child, which gets this process's path, arguments and interpreter options."""
    flags = ["-O"] * sys.flags.optimize + [f"-W{each}" for each in sys.warnoptions]
    flags += (f"-X{name}" if value is True else f"-X{name}={value}" for name, value in sys._xoptions.items())
    state = [
        [os.getcwd(), *map(str, sys.path)],
        sys.argv,
        descriptors,
        asdict(settings),
        suspects,
        dict(busy),
    ]
    return [sys.executable, *flags, "-c", _BOOTSTRAP, json.dumps(state)]


def _start(command: list[str], **options: Any) -> subprocess.Popen[bytes]:
    # In its own session, a process gets no Ctrl-C, and the session identifies its subprocesses.
    return subprocess.Popen(command, start_new_session=True, **options)


class ChildProcess:
    def __init__(self, settings: Settings, suspects: list[str], busy: Mapping[str, int]) -> None:
        self.has_stopped = False
        self.is_killed = False
        # The slots that the child still uses, once it needs a replacement.
        self.busy: Mapping[str, int] | None = None
        self._unread = b""
        self._channel, theirs = socket.socketpair()
        self._channel.setblocking(False)
        watched, lifeline = socket.socketpair()
        with theirs, watched, lifeline, create_roster_file() as file:
            self.jobs = JobTracker(Roster(file.fileno()), settings.hard_timeout, settings.kill_after)
            descriptors = [theirs.fileno(), lifeline.fileno(), file.fileno()]
            command = build_command(descriptors, settings, suspects, busy)
            self.popen = _start(command, stdin=subprocess.DEVNULL, pass_fds=descriptors)
            self._reaper = _start(
                [sys.executable, "-I", "-S", reaper.__file__, str(self.popen.pid)], stdin=watched
            )
        # The process groups whose members the supervisor may inherit.
        self._groups = {self.popen.pid}
        asyncio.get_running_loop().add_reader(self._channel, self._read)

    def send(self, *message: object) -> None:
        with suppress(OSError):
            self._channel.sendall(to_line(*message))

    async def kill(self, *, with_descendants: bool) -> None:
        self.is_killed = True
        if with_descendants:
            self._groups |= kill_descendants(self.popen.pid)
        self._kill_group()
        while self.popen.poll() is None:
            await asyncio.sleep(TICK_SECONDS)

    async def close(self) -> None:
        """Waits until the subprocesses of a child that has exited are gone too."""
        while self._read():
            pass
        asyncio.get_running_loop().remove_reader(self._channel)
        self._channel.close()
        deadline = monotonic() + EXIT_SECONDS
        while self._reaper.poll() is None and monotonic() < deadline:
            self._collect_orphans()
            await asyncio.sleep(TICK_SECONDS / 5)
        if self._reaper.returncode != 0:
            # The reaper was killed, or a fork in native code keeps the lifeline open.
            self._kill_group()
            self._reaper.kill()
            self._reaper.wait()
        self._collect_orphans()

    def _kill_group(self) -> None:
        with suppress(OSError):
            os.killpg(self.popen.pid, signal.SIGKILL)

    def _collect_orphans(self) -> None:
        """Removes the zombies that the supervisor inherits if it is process 1 of a container."""
        for group in self._groups:
            with suppress(ChildProcessError):
                while os.waitpid(-group, os.WNOHANG)[0]:
                    pass

    def _read(self) -> bool:
        """Returns whether the child had sent anything."""
        try:
            data = self._channel.recv(1 << 16)
        except BlockingIOError:
            return False
        except OSError:
            data = b""
        if not data:
            asyncio.get_running_loop().remove_reader(self._channel)
        *lines, self._unread = (self._unread + data).split(b"\n")
        for message in map(json.loads, lines):
            match message:
                case ["worker", key, topic, client]:
                    self.jobs.workers[key] = WorkerClient(topic, client)
                case ["retire", busy]:
                    self.busy = busy
                case ["wait", key, id, target, ends_at]:
                    self.jobs.note_wait(key, id, target and tuple(target), ends_at)
                case ["stopped"]:
                    self.has_stopped = True
        return bool(data)
