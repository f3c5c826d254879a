"""A Django project whose view publishes orders, and whose worker records them. See test_hosts.py."""

import os

from django.contrib.contenttypes.models import ContentType
from django.db import connection, transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path

import rrmq
from rrmq.django import get_client, publish_on_commit

# Importing a model fails unless Django has been set up.
assert ContentType._meta.app_label

orders = get_client().topic(os.environ["TOPIC"], schema=str)


def execute(sql: str, *params: str) -> None:
    with connection.cursor() as cursor:
        cursor.execute(sql, params)


@transaction.atomic
def place_order(request: HttpRequest, order: str) -> HttpResponse:
    execute("SELECT accept(%s)", order)
    publish_on_commit(orders, order)
    return HttpResponse()


def handle(job: rrmq.Job[str]) -> None:
    execute("SELECT handle(%s, %s)", job.topic, job.body)


def start_workers() -> rrmq.Worker:
    return orders.start(handle, concurrency=4)


urlpatterns = [path("orders/<order>", place_order)]
