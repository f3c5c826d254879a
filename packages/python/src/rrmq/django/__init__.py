"""The Django integration. Add "rrmq.django" to `INSTALLED_APPS`, and see docs/guides/django.md."""

from importlib.util import find_spec

if find_spec("django") is None:
    raise ImportError("rrmq.django needs Django. Run `pip install django`.")

from ._clients import get_async_client, get_client
from ._commit import publish_on_commit

__all__ = ["get_async_client", "get_client", "publish_on_commit"]
