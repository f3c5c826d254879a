"""Relays a job's output from FastAPI and from Django. See test_output.py."""

import os
from collections.abc import AsyncIterator

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, StreamingHttpResponse
from django.urls import path
from fastapi import FastAPI
from fastapi.responses import StreamingResponse

import rrmq

chats = rrmq.connect(os.environ["RRMQ_URL"]).topic(os.environ["TOPIC"])
async_chats = rrmq.connect_async(os.environ["RRMQ_URL"]).topic(os.environ["TOPIC"])
fastapi_app = FastAPI()


@fastapi_app.get("/{id}")
async def relay_async(id: str) -> StreamingResponse:
    async def stream() -> AsyncIterator[str]:
        async for event in async_chats.output(id):
            yield f"{event.value}\n"

    return StreamingResponse(stream())


def relay(request: HttpRequest, id: str) -> StreamingHttpResponse:
    return StreamingHttpResponse(f"{event.value}\n" for event in chats.output(id))


urlpatterns = [path("<id>", relay)]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django_app = get_wsgi_application()
