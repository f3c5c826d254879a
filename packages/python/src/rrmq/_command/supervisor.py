"""Starts, restarts, kills and stops the processes of the worker command. It runs on the background loop."""

import asyncio
import json
import math
import os
import signal
import socket
import subprocess
import sys
from collections import deque
from contextlib import suppress
from time import monotonic

from .._common.log import log
from .._messages.codec import encode
from .hard_timeout import JobTracker, Running
from .protocol import EXIT_SECONDS, SETUP_FAILED, WORKER_REFUSED, Settings, to_line

TICK_SECONDS = 0.05
# The pause before a restart doubles with each crash, and starts again after a process has lived this long.
BACKOFF_SECONDS_MIN = 0.5
BACKOFF_SECONDS_MAX = 30.0
# A restart can fail because of an outage, but this many failures in a row end the command.
FAILED_STARTS_MAX = 8
# The list of suspects is a command-line argument of each new child.
SUSPECTS_MAX = 4000

# A child is a new interpreter, so it shares no thread or connection with the supervisor.
_BOOTSTRAP = (
    "import json, sys; sys.path[:], fd, settings, suspects = json.loads(sys.argv.pop()); "
    "from rrmq._command import Settings, child; child.main(fd, Settings(**settings), suspects)"
)


class _Process:
    def __init__(self, settings: Settings, suspects: list[str]) -> None:
        self.has_worker = False
        self.is_killed = False
        self.jobs = JobTracker(settings.hard_timeout or math.inf)
        self._unread = b""
        self._channel, theirs = socket.socketpair()
        self._channel.setblocking(False)
        with theirs:
            arguments = encode([[os.getcwd(), *map(str, sys.path)], theirs.fileno(), settings, suspects])
            # In its own session, the child gets no Ctrl-C, and a kill also reaches its subprocesses.
            self.popen = subprocess.Popen(
                [sys.executable, "-c", _BOOTSTRAP, arguments],
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        asyncio.get_running_loop().add_reader(self._channel, self._read)

    def send(self, *message: object) -> None:
        with suppress(OSError):
            self._channel.sendall(to_line(*message))

    async def kill(self) -> None:
        self.is_killed = True
        with suppress(OSError):
            os.killpg(self.popen.pid, signal.SIGKILL)
        while self.popen.poll() is None:
            await asyncio.sleep(TICK_SECONDS)
        while self._read():
            pass

    def close(self) -> None:
        while self._read():
            pass
        asyncio.get_running_loop().remove_reader(self._channel)
        self._channel.close()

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
            self.has_worker |= message[0] == "worker"
            self.jobs.note(message)
        return bool(data)


def _describe_exit(code: int) -> str:
    return (
        f"exited with code {code}"
        if code >= 0
        else f"was ended by signal {-code} ({signal.strsignal(-code)})"
    )


class Supervisor:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._processes: set[_Process] = set()
        self._suspects: deque[str] = deque(maxlen=SUSPECTS_MAX)
        self._is_stopping = False
        self._kill_at = math.inf
        self._code = 0

    def stop(self, timeout: float | None = None) -> None:
        """Starts a shutdown, which a timeout hurries. It takes no lock, so a signal handler may call it."""
        self._is_stopping = True
        if timeout is not None:
            self._kill_at = min(self._kill_at, monotonic() + timeout + EXIT_SECONDS)

    async def run(self, count: int) -> int:
        await asyncio.gather(*(self._keep_running() for _ in range(count)))
        return self._code

    async def _keep_running(self) -> None:
        backoff, failed_starts_left = BACKOFF_SECONDS_MIN, 1
        while not self._is_stopping:
            process, started_at = _Process(self._settings, list(self._suspects)), monotonic()
            code = await self._watch(process)
            ending = f"Process {process.popen.pid} {_describe_exit(code)}"
            has_started = process.has_worker and code != SETUP_FAILED
            failed_starts_left = FAILED_STARTS_MAX if has_started else failed_starts_left - 1
            if self._is_stopping:
                log.info("%s.", ending)
            elif code == WORKER_REFUSED or not failed_starts_left:
                log.error("%s because its workers cannot start or continue. The command stops.", ending)
                self._code = 1
                self.stop()
            elif has_started and (code == 0 or process.is_killed):
                log.info("%s, and is being replaced.", ending)
            else:
                if monotonic() - started_at > BACKOFF_SECONDS_MAX:
                    backoff = BACKOFF_SECONDS_MIN
                log.error("%s, and will be replaced in %g s.", ending, backoff)
                restart_at, backoff = monotonic() + backoff, min(2 * backoff, BACKOFF_SECONDS_MAX)
                while monotonic() < restart_at and not self._is_stopping:
                    await asyncio.sleep(TICK_SECONDS)

    async def _watch(self, process: _Process) -> int:
        """Returns the exit code of a process."""
        self._processes.add(process)
        is_told = is_hurried = False
        while (code := process.popen.poll()) is None:
            if self._kill_at < math.inf and not is_hurried:
                is_told = is_hurried = True
                log.info("Process %d is releasing its running jobs.", process.popen.pid)
                process.send("stop", 0)
            elif self._is_stopping and not is_told:
                is_told = True
                log.info(
                    "Process %d is finishing its jobs. A second signal releases them.", process.popen.pid
                )
                process.send("stop", None)
            if culprits := process.jobs.find_culprits(self._suspects):
                await self._enforce_timeout(process, culprits)
            elif monotonic() >= self._kill_at:
                await process.kill()
                await process.jobs.settle(None)
            else:
                process.jobs.keep_leases()
                await asyncio.sleep(TICK_SECONDS)
        self._processes.remove(process)
        process.close()
        return code

    async def _enforce_timeout(self, process: _Process, culprits: list[Running]) -> None:
        await process.kill()
        names = ", ".join(f"{each.id} in {each.worker.topic!r}" for each in culprits)
        if len(culprits) == 1:
            log.error("Job %s exceeded the hard timeout, so process %d was killed.", names, process.popen.pid)
            return await process.jobs.settle(culprits[0])
        text = (
            "Process %d was frozen at the hard timeout and was killed. Each of these jobs will run alone: %s"
        )
        log.error(text, process.popen.pid, names)
        ids = [each.id for each in culprits]
        self._suspects += ids
        for other in self._processes:
            other.send("suspects", ids)
        await process.jobs.settle(None)
