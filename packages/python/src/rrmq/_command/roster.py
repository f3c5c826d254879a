"""Memory in which a child lists its jobs, so that the supervisor can act for a child that is frozen or dead.

A message for each job would wake the supervisor twice, which costs about as much as a small job. The times
come from the monotonic clock, which all processes share.
"""

import math
import mmap
import os
import tempfile
import threading
from collections.abc import Iterable
from time import monotonic
from typing import IO, NamedTuple

from .._consuming.observer import TimeLimit
from .._handlers.settlements import Settlement
from .._messages.delivery import Delivery
from .ring import Ring

# A process that holds more jobs at once omits the further ones. Only the used entries occupy memory.
ENTRIES_MAX = 65_536
TEXT_BYTES = 512
# The space for the outcomes that the cluster has not confirmed yet.
OUTCOMES_BYTES = 4 * 1024 * 1024

# The job has a lease, and its handler has started.
LEASED = 1
STARTED = 2
# The handler or a hook is using its time.
RUNNING = 4
# The handler has not ended since the job timed out or was canceled.
OVERDUE = 8
CANCELED = 16
# The job has timed out, and that failure must be counted.
FAILED = 32
# The lease must stay marked as prefetched.
SPARED = 64
LAST_ATTEMPT = 128
# A timeout is not retried.
REJECTS = 256
# The job runs in a batch.
BATCHED = 512
# Only the first unsettled job of that batch can fail, because the others must follow it.
ORDERED = 1024
# The roster has the job's outcome.
FINISHED = 2048
# No job can follow the timed-out one, so the child reports its failure as soon as another job waits.
FINAL = 4096
# An entry is free without any of these flags.
_IN_USE = LEASED | RUNNING | OVERDUE

_BEAT_AT, _KEPT_AT, _USED_COUNT, _OVERDUE_COUNT = _HEADER = range(4)
_COLUMNS = 7
_FLAGS_START = 8 * (len(_HEADER) + _COLUMNS * ENTRIES_MAX)
_TEXTS_START = _FLAGS_START + 2 * ENTRIES_MAX
_OUTCOMES_START = _TEXTS_START + TEXT_BYTES * ENTRIES_MAX
_BYTES = _OUTCOMES_START + OUTCOMES_BYTES


def create_roster_file() -> IO[bytes]:
    file: IO[bytes]
    try:
        # A container may have no writable directory.
        file = os.fdopen(os.memfd_create("rrmq-roster"), "r+b")
    except (AttributeError, OSError):
        file = tempfile.TemporaryFile()  # noqa: SIM115
    file.truncate(_BYTES)
    return file


class Entry(NamedTuple):
    """A job or a call of a hook, as the supervisor has read it."""

    worker: int
    token: str
    id: str
    name: str | None
    flags: int
    lease: float
    started_at: float
    timeout: float
    overdue_at: float
    batch: float
    # The kind and the encoded item of a finished job's settlement. It is reliable once the child has ended.
    outcome: bytes

    @property
    def call(self) -> object:
        """Identifies the call of the handler, which the jobs of a batch share."""
        return self.batch if self.has(BATCHED) else self.token

    def has(self, flags: int) -> bool:
        return self.flags & flags == flags

    @property
    def limit(self) -> TimeLimit:
        return TimeLimit(self.timeout, "reject" if self.has(REJECTS) else "nack")


class Roster:
    """Any thread of the child may change the entries. The supervisor only reads them."""

    def __init__(self, descriptor: int) -> None:
        self._memory = mmap.mmap(descriptor, _BYTES)
        # Assigning to a typed view writes a number in one piece, whereas `struct` clears it first.
        numbers = memoryview(self._memory)[:_FLAGS_START].cast("d")
        self._header = numbers[: len(_HEADER)]
        starts = range(len(_HEADER), len(numbers), ENTRIES_MAX)
        columns = [numbers[start : start + ENTRIES_MAX] for start in starts]
        self._leases, self._started_at, self._timeouts, self._overdue_at, self._batches = columns[:5]
        self._outcome_starts, self._outcome_ends = columns[5:]
        self._flags = memoryview(self._memory)[_FLAGS_START:_TEXTS_START].cast("H")
        self._lock = threading.Lock()
        self._indexes: dict[Delivery, int] = {}
        self._free: list[int] = []
        self._batch_count = 0
        self._outcomes = Ring(OUTCOMES_BYTES)

    @property
    def beat_at(self) -> float:
        """When the child could last run Python code on each of its event loops."""
        return self._header[_BEAT_AT]

    @property
    def kept_at(self) -> float:
        """When the supervisor last extended the leases of all started jobs."""
        return self._header[_KEPT_AT]

    @property
    def has_overdue(self) -> bool:
        return self._header[_OVERDUE_COUNT] > 0

    def beat(self) -> None:
        self._header[_BEAT_AT] = monotonic()

    def note_kept(self, sent_at: float) -> None:
        self._header[_KEPT_AT] = sent_at

    def hold(self, worker: int, deliveries: Iterable[Delivery], lease: float) -> None:
        with self._lock:
            for delivery in deliveries:
                if (index := self._indexes.get(delivery)) is None:
                    index, flags = self._add(worker, delivery), 0
                else:
                    # The job has a new token after a suspension.
                    flags, self._flags[index] = self._flags[index], 0
                    self._write_text(index, worker, delivery)
                if index is not None:
                    self._leases[index] = lease
                    self._flags[index] = flags | (LEASED | STARTED if delivery.started_at else LEASED)

    def start(self, worker: int, delivery: Delivery, limit: TimeLimit | None) -> None:
        with self._lock:
            if (index := self._indexes.get(delivery)) is None:
                index = self._add(worker, delivery)
            if index is not None:
                self._started_at[index] = monotonic()
                flags = self._write_limit(index, limit) & ~LAST_ATTEMPT | STARTED | RUNNING
                self._flags[index] = flags | LAST_ATTEMPT if delivery.is_last_attempt else flags

    def finish(self, settlement: Settlement) -> bool:
        """Stores the outcome of a job until its lease ends. Returns whether there was room for it."""
        delivery = settlement.delivery
        data = b"%b %b" % (settlement.kind.encode(), settlement.item)
        with self._lock:
            index = self._indexes.get(delivery)
            if index is None or (flags := self._flags[index]) & (LEASED | FINISHED) != LEASED:
                return False
            if (offset := self._outcomes.allocate(index, len(data))) is None:
                return False
            self._outcome_starts[index] = start = _OUTCOMES_START + offset
            self._outcome_ends[index] = end = start + len(data)
            self._memory[start:end] = data
            self._flags[index] = flags | FINISHED
            return True

    def mark_batch(self, deliveries: Iterable[Delivery], flags: int) -> None:
        with self._lock:
            self._batch_count += 1
            for delivery in deliveries:
                if (index := self._indexes.get(delivery)) is not None:
                    self._batches[index] = self._batch_count
                    self._flags[index] |= flags

    def set_limit(self, delivery: Delivery, limit: TimeLimit | None) -> None:
        with self._lock:
            if (index := self._indexes.get(delivery)) is not None:
                self._flags[index] = self._write_limit(index, limit)

    def move_start(self, delivery: Delivery, seconds: float) -> None:
        with self._lock:
            if (index := self._indexes.get(delivery)) is not None:
                self._started_at[index] += seconds

    def mark_spared(self, delivery: Delivery) -> None:
        with self._lock:
            if (index := self._indexes.get(delivery)) is not None:
                self._flags[index] |= SPARED

    def mark_overdue(self, worker: int, delivery: Delivery, flags: int, limit: TimeLimit | None) -> None:
        with self._lock:
            if (index := self._indexes.get(delivery)) is None:
                index = self._add(worker, delivery)
            if index is not None:
                self._overdue_at[index] = monotonic()
                self._flags[index] = self._write_limit(index, limit) | flags | OVERDUE
                self._header[_OVERDUE_COUNT] += 1

    def clear(self, delivery: Delivery, flag: int) -> None:
        with self._lock:
            index = self._indexes.get(delivery)
            if index is None or not (flags := self._flags[index]) & flag:
                return
            if flag == OVERDUE:
                self._header[_OVERDUE_COUNT] -= 1
            elif flag == LEASED:
                self._outcomes.free(index)
                flags &= ~FINISHED
            if flags & ~flag & _IN_USE:
                self._flags[index] = flags & ~flag
            else:
                self._flags[index] = 0
                self._free.append(self._indexes.pop(delivery))

    def read(self, wanted: int = _IN_USE) -> list[Entry]:
        """Returns the entries that have any of the flags in `wanted`, except those that are being written."""
        used = self._flags[: int(self._header[_USED_COUNT])].tolist()
        entries = (self._read_entry(index) for index, flags in enumerate(used) if flags & wanted)
        return [each for each in entries if each]

    def _read_entry(self, index: int) -> Entry | None:
        start = _TEXTS_START + index * TEXT_BYTES
        text = self._memory[start : start + TEXT_BYTES]
        # The child sets the flags last, and changes the text only while there are none.
        flags = self._flags[index]
        times = (self._leases[index], self._started_at[index], self._timeouts[index], self._overdue_at[index])
        if not flags or text != self._memory[start : start + TEXT_BYTES]:
            return None
        worker, token, id, *name = text.partition(b"\0")[0].decode(errors="replace").split(" ", 3)
        span = slice(int(self._outcome_starts[index]), int(self._outcome_ends[index]))
        outcome = self._memory[span] if flags & FINISHED else b""
        label = name[0] if name else None
        return Entry(int(worker), token, id, label, flags, *times, self._batches[index], outcome)

    def _add(self, worker: int, delivery: Delivery) -> int | None:
        if self._free:
            index = self._free.pop()
        elif (index := len(self._indexes)) < ENTRIES_MAX:
            self._header[_USED_COUNT] = index + 1
        else:
            return None
        self._indexes[delivery] = index
        self._write_text(index, worker, delivery)
        return index

    def _write_text(self, index: int, worker: int, delivery: Delivery) -> None:
        name = delivery.name
        text = f"{worker} {delivery.token} {delivery.id}{'' if name is None else ' ' + name}\0"
        data = text.encode(errors="replace")[:TEXT_BYTES]
        start = _TEXTS_START + index * TEXT_BYTES
        self._memory[start : start + len(data)] = data

    def _write_limit(self, index: int, limit: TimeLimit | None) -> int:
        """Returns the flags that the entry must get."""
        if (flags := self._flags[index]) & FAILED:
            return flags
        self._timeouts[index] = limit.seconds if limit else math.inf
        return flags | REJECTS if limit and limit.kind == "reject" else flags & ~REJECTS
