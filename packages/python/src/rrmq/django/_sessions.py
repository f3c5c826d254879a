"""Knows whether a job would notice if its database connection were replaced by a new one."""

import re
from collections.abc import Callable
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

# The cursors of each connection whose session has had only plain statements.
_cursors: WeakKeyDictionary[BaseDatabaseWrapper, WeakSet[Any]] = WeakKeyDictionary()


def watch_session(connection: BaseDatabaseWrapper) -> None:
    """Starts to follow the session of a connection that has just been opened."""
    _cursors[connection] = WeakSet()
    if _note_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _note_statement)


def is_replaceable(connection: BaseDatabaseWrapper) -> bool:
    """Returns whether the session is known to have no state and no open cursor, as of `QuerySet.iterator`."""
    cursors = _cursors.get(connection)
    # If a driver does not say whether a cursor is closed, the cursor counts as open while it exists.
    return cursors is not None and all(getattr(each.cursor, "closed", False) for each in cursors)


def _note_statement(
    execute: Callable[..., object], sql: object, params: object, many: bool, context: dict[str, Any]
) -> object:
    connection = context["connection"]
    if (cursors := _cursors.get(connection)) is not None:
        if (
            isinstance(sql, str)
            and _PLAIN.match(sql)
            and not (_STATEFUL.search(sql) or _FUNCTION_CALL.match(sql))
        ):
            cursors.add(context["cursor"])
        else:
            del _cursors[connection]
    return execute(sql, params, many, context)
