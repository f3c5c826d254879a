"""Lets `rrmq.testing` answer for the jobs that it keeps from the cluster."""

from collections.abc import Callable
from typing import Protocol

from .._common.json import Json
from .._errors import RrmqError


class LocalJob(Protocol):
    def read_result(self) -> Json: ...

    def describe(self) -> Json:
        """Returns the job in the form of the HTTP API."""

    def list_steps(self) -> list[Json]:
        """Returns the name, kind, phase and state of each step of a finished job."""

    def cancel(self) -> None: ...


# Each function takes a topic and an ID. It raises if the ID belongs to a test that has no such job.
finders: list[Callable[[str, str], LocalJob | None]] = []


def find_local_job(topic: str, id: str) -> LocalJob | None:
    return next((job for find in finders if (job := find(topic, id))), None)


def refuse_local_job(topic: str, id: str, method: str, advice: str) -> None:
    if find_local_job(topic, id):
        text = f"{method} does not work with job {id}, which eager() or capture() has kept from the cluster."
        raise RrmqError(f"{text} {advice}, or use the fixture rrmq_tasks.", "not-simulated")
