"""Installs the cache and connection middleware in every worker of a process that has this app."""

from django.apps import AppConfig
from django.core.signals import setting_changed
from django.db.backends.signals import connection_created

from .._consuming.middleware import ASYNC_HOST_MIDDLEWARE, HOST_MIDDLEWARE, THREAD_CLEANUPS
from .._steps.transactions import track_connections
from ._caches import forget_caches
from ._connections import close_connections, manage_connections, manage_connections_async, watch_connection


class RrmqConfig(AppConfig):
    name = "rrmq.django"
    label = "rrmq"
    verbose_name = "RRMQ"


# This cannot wait for `ready`, because an earlier app may start a worker in its own `ready` method.
HOST_MIDDLEWARE.append(manage_connections)
ASYNC_HOST_MIDDLEWARE.append(manage_connections_async)
THREAD_CLEANUPS.append(close_connections)
setting_changed.connect(forget_caches)
connection_created.connect(watch_connection)
track_connections()
