"""Finds the Django transaction around a durable call, whose rollback would undo a step that stays recorded.

Django is never imported here. A process that has not loaded its database layer has no such transaction.
"""

import asyncio
import sys
import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any
from weakref import WeakSet

from .._messages.delivery import Delivery

# A `BaseDatabaseWrapper`, which belongs to one thread.
Connection = Any

# These are libpq's PQTRANS_INTRANS and PQTRANS_INERROR.
_POSTGRESQL_IN_TRANSACTION = (2, 3)
# How long a durable call waits for the thread of `sync_to_async`. Other code keeps a thread that is busy for
# longer, and the call must not wait for that code, which may be the rival of a timeout.
PROBE_SECONDS = 1

# The connections of all threads. Async code cannot list those of the thread that runs its queries.
_connections: WeakSet[Connection] = WeakSet()
_lock = threading.Lock()


def track_connections() -> None:
    """Starts to note the connections that Django opens. Calling it again has no effect."""
    if created := getattr(sys.modules.get("django.db.backends.signals"), "connection_created", None):
        created.connect(_track)


def _track(connection: Connection, **_: object) -> None:
    with _lock:
        _connections.add(connection)


def _list_tracked() -> list[Connection]:
    with _lock:
        return list(_connections)


def _list_local() -> list[Connection]:
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is None or not sys.modules["django.conf"].settings.configured:
        return []
    return list(connections.all(initialized_only=True))


def is_in_transaction(connection: Connection) -> bool:
    """Returns whether the connection has work that a rollback can still undo."""
    if connection.in_atomic_block:
        return True
    if (driver := connection.connection) is None:
        return False
    # Only the driver knows about a raw BEGIN, or whether a manual transaction was committed.
    if connection.vendor == "postgresql":
        return driver.info.transaction_status in _POSTGRESQL_IN_TRANSACTION
    if connection.vendor == "sqlite":
        return bool(driver.in_transaction)
    return _has_disabled_autocommit(connection)


def _has_disabled_autocommit(connection: Connection) -> bool:
    is_default = connection.settings_dict["AUTOCOMMIT"]
    return bool(is_default and connection.connection is not None and not connection.autocommit)


def _measure_depth(connection: Connection) -> int:
    """Returns the number of open `atomic` blocks, plus one for a manual transaction."""
    if connection.in_atomic_block:
        return len(connection.atomic_blocks) + (not connection.commit_on_exit)
    # A driver raises if its connection is closed, and the connection then has no transaction.
    with suppress(Exception):
        return int(_has_disabled_autocommit(connection) or is_in_transaction(connection))
    return 0


def measure_depths() -> Mapping[object, int]:
    """Returns the transactions that are open before a job starts, such as those of a test or a view."""
    for connection in _list_local():
        _track(connection)
    return {each: depth for each in _list_tracked() if (depth := _measure_depth(each))}


def _select_opened(connections: Iterable[Connection], delivery: Delivery) -> list[Connection]:
    outer = delivery.outer_transactions or {}
    return [each for each in connections if _measure_depth(each) > outer.get(each, 0)]


def find_transaction(delivery: Delivery) -> str | None:
    """Returns the alias of a database on which the job has a transaction open in the calling thread."""
    if "django.db" not in sys.modules:
        return None
    return next((each.alias for each in _select_opened(_list_local(), delivery)), None)


def describe_refusal(name: str, alias: str) -> Exception:
    error: Exception = sys.modules["django.db.transaction"].TransactionManagementError(
        f'The durable call "{name}" is inside a transaction on database "{alias}". A rollback would undo '
        "the work of a step that stays recorded. Open and commit the transaction inside one step function, "
        "and make no durable call while it is open."
    )
    return error


class AsyncTransactions:
    """Finds the transaction of an async handler, whose queries run in the thread of `sync_to_async`."""

    def __init__(self, delivery: Delivery) -> None:
        self._delivery = delivery
        self._probes: set[asyncio.Future[str | None]] = set()
        # A probe that has outlasted `PROBE_SECONDS`.
        self._overdue: asyncio.Future[str | None] | None = None

    async def find(self) -> str | None:
        """Returns the alias of its database. Suspends the caller only if some thread has a transaction."""
        if "django.db" not in sys.modules:
            return None
        if alias := self._delivery.thread_transaction or find_transaction(self._delivery):
            return alias
        suspects = _select_opened(_list_tracked(), self._delivery)
        is_thread_busy = self._overdue is not None and not self._overdue.done()
        # A call must not overtake an earlier one that still waits for its probe.
        if is_thread_busy or not (suspects or self._probes):
            return None
        probe = asyncio.ensure_future(self._probe(suspects))
        self._probes.add(probe)
        try:
            await asyncio.wait([probe], timeout=PROBE_SECONDS)
        finally:
            self._probes.remove(probe)
        if probe.done():
            return probe.result()
        self._overdue = probe
        return None

    async def _probe(self, suspects: list[Connection]) -> str | None:
        """Asks the thread between two functions, so a transaction inside one of them does not count."""

        def inspect() -> str | None:
            own = (each for each in _list_local() if each in suspects)
            return next((each.alias for each in _select_opened(own, self._delivery)), None)

        # asgiref refuses if the thread is waiting for this event loop, so no query can run there either.
        with suppress(RuntimeError):
            alias: str | None = await sys.modules["asgiref.sync"].sync_to_async(inspect)()
            return alias
        return None
