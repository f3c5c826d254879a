"""Publishes a message when a database transaction commits."""

from django.db import DEFAULT_DB_ALIAS, connections, transaction
from typing_extensions import Never, Unpack

from .._common.call_shapes import NO_BODY, refuse_extra
from .._messages.codec import Body, MessageOptions, Result
from .._sync import Topic


def publish_on_commit(
    topic: Topic[Body, Result],
    body: Body = NO_BODY,
    *extra: Never,
    using: str | None = None,
    robust: bool = False,
    **options: Unpack[MessageOptions],
) -> None:
    """Validates and encodes a message now, and publishes it after the current transaction commits.

    `using` and `robust` have the same meaning as in Django's `transaction.on_commit`.
    """
    refuse_extra(extra, 'publish_on_commit(topic, data, name="welcome")')
    if not isinstance(topic, Topic):
        raise TypeError(f"Expected a topic from get_client().topic(name), but got {type(topic).__name__}.")
    message = topic._codec.encode(body, options)
    active = [each.alias for each in connections.all(initialized_only=True) if each.in_atomic_block]
    if using is None and active and DEFAULT_DB_ALIAS not in active:
        raise transaction.TransactionManagementError(
            f'The open transaction is not on the default database. Pass using="{active[0]}" to wait for it.'
        )

    def publish() -> None:
        topic._send([message])

    transaction.on_commit(publish, using, robust)
