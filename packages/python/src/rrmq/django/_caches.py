"""Lends each job the cache clients of an earlier job, and with them their connections."""

from collections import deque
from contextlib import suppress

from django.core.cache import BaseCache, caches

# Django stores its clients in the context, which ends with the job. Not every client is thread-safe, so each
# running job has its own.
_idle: deque[dict[str, BaseCache]] = deque()


class BorrowedCaches:
    """Surrounds a job, which must have a context of its own."""

    def __enter__(self) -> None:
        self._settings = caches.settings
        try:
            self._clients = _idle.pop()
        except IndexError:
            self._clients = {}
            for alias in self._settings:
                # An invalid cache must fail only the jobs that use it.
                with suppress(Exception):
                    self._clients[alias] = caches.create_connection(alias)
        for alias, client in self._clients.items():
            caches[alias] = client

    def __exit__(self, *_: object) -> None:
        if caches.settings is self._settings:
            _idle.append(self._clients)


def forget_caches(setting: str, **_: object) -> None:
    """Discards the clients when a test overrides their settings."""
    if setting == "CACHES":
        _idle.clear()
