"""Middleware that gives each job the database and cache housekeeping of a Django request."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.core.cache import close_caches
from django.db import Error, InterfaceError, OperationalError, connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.transaction import TransactionManagementError

from .._messages.delivery import current_call
from .._steps.nested_waits import connection_releaser
from .._steps.transactions import is_in_transaction
from ._caches import BorrowedCaches
from ._sessions import is_replaceable, watch_session


def manage_connections(_job: object, call_next: Callable[[], object]) -> object:
    with BorrowedCaches():
        borrowed = _prepare()
        connection_releaser.set(_release_idle)
        try:
            result = call_next()
        finally:
            unfinished = _clean_up(borrowed, may_persist=True)
    _require_committed(unfinished)
    return result


async def manage_connections_async(_job: object, call_next: Callable[[], Awaitable[object]]) -> object:
    with BorrowedCaches():
        # As with an ASGI request, the job's `sync_to_async` calls get one thread, which ends with the job.
        async with ThreadSensitiveContext():
            borrowed = await sync_to_async(_prepare)()
            connection_releaser.set(_release_idle)
            try:
                result = await call_next()
            finally:
                unfinished = await sync_to_async(_clean_up)(borrowed, may_persist=False)
    _require_committed(unfinished)
    return result


def watch_connection(connection: BaseDatabaseWrapper, **_: object) -> None:
    """Makes a connection that a job has opened replace itself after it breaks."""
    if current_call.get() is None:
        return
    # Otherwise, each thread's idle connection would fail one attempt after a database restart.
    connection.health_check_enabled = True
    watch_session(connection)
    if _close_if_broken not in connection.execute_wrappers:
        # The application's own wrappers are popped from the end of the list.
        connection.execute_wrappers.insert(0, _close_if_broken)


def _close_if_broken(
    execute: Callable[..., object], sql: str, params: object, many: bool, context: dict[str, Any]
) -> object:
    """Lets a step's next attempt reconnect, although it runs within the same call of the handler."""
    try:
        return execute(sql, params, many, context)
    except (InterfaceError, OperationalError):
        connection = context["connection"]
        # The rest of a transaction must not continue on a new connection.
        if connection.autocommit and not connection.in_atomic_block and not connection.is_usable():
            connection.close()
        raise


def _prepare() -> set[str]:
    """Returns the databases whose transaction belongs to the caller, such as a `TestCase`."""
    borrowed = set()
    for connection in connections.all(initialized_only=True):
        if connection.in_atomic_block:
            borrowed.add(connection.alias)
            continue
        if not connection.force_debug_cursor:  # `assertNumQueries` is reading the log.
            connection.queries_log.clear()
        with suppress(Error):
            connection.close_if_unusable_or_obsolete()
    return borrowed


def close_connections() -> None:
    """Closes the persistent connections of a thread that ends."""
    with suppress(Error):
        connections.close_all()


def _release_idle() -> None:
    """Closes the connections that the job's next query can open again without any difference."""
    for connection in connections.all(initialized_only=True):
        with suppress(Error):
            is_idle = connection.connection and connection.autocommit and not is_in_transaction(connection)
            if is_idle and is_replaceable(connection):
                connection.close()


def _clean_up(borrowed: set[str], *, may_persist: bool) -> list[str]:
    """Returns the databases on which the job left a transaction open. Closing them rolls it back."""
    unfinished = []
    for connection in connections.all(initialized_only=True):
        if connection.alias in borrowed or not (connection.connection or connection.in_atomic_block):
            continue
        # A failure to close a connection must not repeat a job whose work is committed.
        with suppress(Error):
            if is_in_transaction(connection):
                unfinished.append(connection.alias)
                # A closed wrapper would still consider itself inside its atomic block.
                del connections[connection.alias]
                connection.close()
            elif may_persist and connection.autocommit:
                connection.close_if_unusable_or_obsolete()
            else:
                connection.close()
    close_caches()
    return unfinished


def _require_committed(unfinished: list[str]) -> None:
    if unfinished:
        raise TransactionManagementError(
            f'The handler left a transaction open on database "{unfinished[0]}", so it was rolled back. '
            'Use "with transaction.atomic():", or commit before the handler returns.'
        )
