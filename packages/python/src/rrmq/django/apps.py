"""Installs the connection middleware in every worker of a process that has this app."""

from django.apps import AppConfig
from django.db.backends.signals import connection_created

from .._consuming.middleware import ASYNC_HOST_MIDDLEWARE, HOST_MIDDLEWARE
from ._connections import manage_connections, manage_connections_async, watch_connection


class RrmqConfig(AppConfig):
    name = "rrmq.django"
    label = "rrmq"
    verbose_name = "RRMQ"


# This cannot wait for `ready`, because an earlier app may start a worker in its own `ready` method.
HOST_MIDDLEWARE.append(manage_connections)
ASYNC_HOST_MIDDLEWARE.append(manage_connections_async)
connection_created.connect(watch_connection)
