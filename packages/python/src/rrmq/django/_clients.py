"""The clients that the `RRMQ` setting describes."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import TypeVar

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.dispatch import receiver

from .. import AsyncClient, Client, ClientOptions, connect, connect_async
from .._common.call_shapes import check_options

T = TypeVar("T")

_KEYS = dict.fromkeys(["URLS", *map(str.upper, ClientOptions.__annotations__)])


@cache
def get_client() -> Client:
    """Returns the process's shared client, which is configured by the `RRMQ` setting. Do not close it."""
    return _create(connect)


@cache
def get_async_client() -> AsyncClient:
    """Works like `get_client`, for asyncio.

    In a worker of this client, each job gets its own thread for the ORM, as an ASGI request does. That
    thread's connections are closed with the job regardless of `CONN_MAX_AGE`, so use a pool to reuse them.
    """
    return _create(connect_async)


def _create(factory: Callable[..., T]) -> T:
    # The app registry may still be loading, so only the setting can tell.
    if not any(app.startswith("rrmq.django") for app in settings.INSTALLED_APPS):
        raise ImproperlyConfigured(
            'Add "rrmq.django" to INSTALLED_APPS, so that workers manage their database connections.'
        )
    config = getattr(settings, "RRMQ", None)
    if not isinstance(config, Mapping) or not config.get("URLS"):
        raise ImproperlyConfigured(
            'The RRMQ setting has no URLS. For example, set RRMQ = {"URLS": ["http://127.0.0.1:7001"]}.'
        )
    try:
        check_options(config, _KEYS)
        return factory(**{key.lower(): value for key, value in config.items()})
    except (TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"The RRMQ setting is invalid. {error}") from error


@receiver(setting_changed)
def _forget_clients(setting: str, **_: object) -> None:
    if setting == "RRMQ":
        get_client.cache_clear()
        get_async_client.cache_clear()
