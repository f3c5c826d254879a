"""The messages with which `call_many` calls a Django task."""

import pytest

pytest.importorskip("django.tasks")

from datetime import timedelta
from typing import Any

from test_child_templates import assert_same, count_checks, generate_values
from test_django_tasks import App, app, project

__all__ = ["app", "project"]


@pytest.mark.parametrize("options", [{}, {"priority": 7, "run_after": timedelta(hours=1)}])
def test_calls_have_the_messages_and_digests_of_the_general_path(app: App, options: Any) -> None:
    values, task = [*generate_values(), b"text", {1: 2}, 1], app.tasks.echo.using(**options)
    messages, _ = assert_same(lambda job: job.call_many("all", task, values, inherit=True))
    assert len(messages) == len(values)


def test_only_a_computed_option_makes_each_call_take_the_general_path(app: App) -> None:
    assert count_checks(lambda job: job.call_many("all", app.tasks.echo, ["a", "bc"])) == 1
    assert count_checks(lambda job: job.call_many("all", app.tasks.summarize, ["a", "bc"])) == 2
