"""Knows whether a job would notice if its database connection were replaced by a new one."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from django.db.backends.base.base import BaseDatabaseWrapper

# Any other statement, such as SET, LISTEN or CREATE TEMPORARY TABLE, may leave something in the session.
_PLAIN = re.compile(r"[\s(]*(SELECT|INSERT|UPDATE|DELETE|WITH|BEGIN|SAVEPOINT|RELEASE|ROLLBACK)\b", re.I)
# These are locks, settings, temporary tables, sequence values and MySQL's variables.
_STATEFUL = re.compile(r"advisory|_lock\s*\(|set_config|\bINTO\s+TEMP|nextval|@\w+\s*:=|\bINTO\s+@", re.I)
# A function of the application that is called only for its effect may do any of that.
_FUNCTION_CALL = re.compile(
    r"\s*SELECT\s+(\*\s+FROM\s+)?(?!pg_|count\b)[\w.]+\s*\((?!.*\bFROM\b)", re.I | re.S
)


@dataclass
class _Session:
    """A session that has had only plain statements."""

    cursors: WeakSet[Any] = field(default_factory=WeakSet)
    # The number of cursors without such a statement. They are still unused, or were used for `callproc`.
    unknown_cursors: int = 0


_sessions: WeakKeyDictionary[BaseDatabaseWrapper, _Session] = WeakKeyDictionary()


def watch_session(connection: BaseDatabaseWrapper) -> None:
    """Starts to follow the session of a connection that has just been opened."""
    _sessions[connection] = _Session()
    if _note_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _note_statement)
        # Django has no hook for a new cursor.
        vars(connection)["create_cursor"] = partial(_create_cursor, connection)


def is_replaceable(connection: BaseDatabaseWrapper) -> bool:
    """Returns whether the session is known to have no state and no open cursor, as of `QuerySet.iterator`."""
    session = _sessions.get(connection)
    if session is None or session.unknown_cursors:
        return False
    # If a driver does not say whether a cursor is closed, the cursor counts as open while it exists.
    return all(getattr(each.cursor, "closed", False) for each in session.cursors)


def _create_cursor(connection: BaseDatabaseWrapper, *args: Any, **kwargs: Any) -> object:
    if session := _sessions.get(connection):
        session.unknown_cursors += 1
    return type(connection).create_cursor(connection, *args, **kwargs)


def _note_statement(
    execute: Callable[..., object], sql: object, params: object, many: bool, context: dict[str, Any]
) -> object:
    connection, cursor = context["connection"], context["cursor"]
    if session := _sessions.get(connection):
        if not _is_plain(sql):
            del _sessions[connection]
        elif cursor not in session.cursors:
            session.cursors.add(cursor)
            session.unknown_cursors -= 1
    return execute(sql, params, many, context)


def _is_plain(sql: object) -> bool:
    if not (isinstance(sql, str) and _PLAIN.match(sql)):
        return False
    return not (_STATEFUL.search(sql) or _FUNCTION_CALL.match(sql))
