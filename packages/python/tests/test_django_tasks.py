"""The backend for `django.tasks`. Its tasks are in hosts/billing/tasks.py."""

import hashlib
import importlib
import os
import subprocess
import sys
import unittest
import uuid
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

pytest.importorskip("django.tasks")

import django
from cluster import ROOT, TIMEOUT, Cluster, until
from django.conf import settings
from django.core import checks
from django.core.management import CommandError, call_command
from django.db import connections, transaction
from django.tasks import signals, task, task_backends
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist, TaskResultMismatch
from django.test import TestCase, override_settings
from django.utils.crypto import salted_hmac
from postgres import start_postgres

import rrmq
from rrmq._consuming.middleware import ASYNC_HOST_MIDDLEWARE, HOST_MIDDLEWARE
from rrmq._messages.result_reader import read_result
from rrmq._messages.result_writer import encode_result
from rrmq.django import get_client, publish_on_commit
from rrmq.django._commit import _warn_once
from rrmq.django.tasks import Backend, durable, enqueue_on_commit, enqueue_on_commit_of, options, periodic
from rrmq.django.tasks._calls import to_json_form
from rrmq.django.tasks._ids import parse_result_id, read_result_id
from rrmq.django.tasks._registry import import_tasks

HOSTS = Path(__file__).parent / "hosts"
BACKEND = "rrmq.django.tasks.Backend"
IMMEDIATE = "django.tasks.backends.immediate.ImmediateBackend"
DUMMY = "django.tasks.backends.dummy.DummyBackend"


@pytest.fixture(scope="module", autouse=True)
def project(cluster: Cluster) -> Iterator[None]:
    # Another test module may have configured Django in this process.
    if not settings.configured:
        settings.configure(LOGGING_CONFIG=None)
        django.setup()
    sqlite = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(HOSTS)
        patch.setitem(connections.settings, "orders", connections.configure_settings(sqlite)["default"])
        patch.setitem(connections.settings, "audit", {**connections.settings["orders"]})
        with override_settings(INSTALLED_APPS=["rrmq.django"], RRMQ={"URLS": cluster.urls}, USE_TZ=True):
            yield
            get_client().close()
    HOST_MIDDLEWARE.clear()
    ASYNC_HOST_MIDDLEWARE.clear()


class App:
    """Configures the default backend with topics of its own, and stops its workers."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.prefix = f"{uuid.uuid4().hex}."
        self.configure()
        self.tasks: Any = importlib.import_module("billing.tasks")
        self.tasks.calls.clear()
        self.tasks.release.clear()

    @property
    def backend(self) -> Any:
        return task_backends["default"]

    def configure(self, queues: tuple[str, ...] = ("default",), path: str = BACKEND, **given: object) -> None:
        default = {"BACKEND": path, "QUEUES": queues, "OPTIONS": {"TOPIC_PREFIX": self.prefix, **given}}
        self.stack.enter_context(override_settings(TASKS={"default": default, "other": {"BACKEND": DUMMY}}))

    def start(self, *queues: str, **given: Any) -> list[rrmq.Worker]:
        return [self.stack.enter_context(each) for each in self.backend.start_workers(queues, **given)]

    def record_signals(self) -> list[tuple[str, str, int]]:
        seen: list[tuple[str, str, int]] = []
        for name in ("enqueued", "started", "finished"):

            def receive(sender: type, task_result: Any, name: str = name, **_: object) -> None:
                assert sender is Backend
                seen.append((name, task_result.status, len(task_result.errors)))

            self.connect(getattr(signals, f"task_{name}"), receive)
        return seen

    def connect(self, signal: Any, receiver: Callable[..., object]) -> None:
        signal.connect(receiver, weak=False)
        self.stack.callback(signal.disconnect, receiver)


@pytest.fixture
def app() -> Iterator[App]:
    with ExitStack() as stack:
        yield App(stack)


def reach(result: Any, *statuses: str) -> Any:
    until(lambda: result.refresh() or result.status in (statuses or ("SUCCESSFUL", "FAILED")))
    return result


def assert_times_in_order(result: Any) -> None:
    assert result.enqueued_at <= result.started_at <= result.last_attempted_at <= result.finished_at


def test_only_a_direct_publish_is_refused_for_its_cost(app: App) -> None:
    app.configure(TOPIC={"rate": rrmq.Rate(5, period=3600, unit="tokens", default_cost=1)})
    summarize, topic = app.tasks.summarize, app.backend.get_topic()
    summarize.enqueue("abc")
    with pytest.raises(rrmq.RrmqError) as caught:
        topic.publish(None, cost={"tokens": 8})
    assert caught.value.code == "cost-above-limit"
    with transaction.atomic(using="orders"):
        summarize.enqueue("too long")
        enqueue_on_commit(summarize, "far too long")
        publish_on_commit(topic, None, cost={"tokens": 20}, using="orders")
        transaction.on_commit(lambda: summarize.enqueue("later on."), using="orders")
    assert [each.cost for each in topic.peek()] == [{"tokens": amount} for amount in (3, 8, 12, 20, 9)]


@pytest.mark.parametrize("name", ["echo", "echo_async"])
def test_a_task_is_enqueued_before_any_worker_and_then_runs(app: App, name: str) -> None:
    echo, seen = getattr(app.tasks, name), app.record_signals()
    result = echo.enqueue((1, b"two"), three={4: None})
    assert (result.status, result.attempts, result.started_at, result.task) == ("READY", 0, None, echo)
    assert echo.get_result(result.id) == result
    assert app.backend.get_topic().message(result.id).name == f"billing.tasks.{name}"

    app.start()
    assert reach(result).return_value == [[[1, "two"]], {"three": {"4": None}}]
    assert result.worker_ids[0].endswith(f":{os.getpid()}") and (result.attempts, result.errors) == (1, [])
    assert_times_in_order(result)
    assert seen == [("enqueued", "READY", 0), ("started", "RUNNING", 0), ("finished", "SUCCESSFUL", 0)]


@pytest.mark.anyio
async def test_the_async_methods_work(app: App) -> None:
    result = await app.tasks.echo.aenqueue(1)
    assert await app.tasks.echo.aget_result(result.id) == result
    with pytest.raises(TaskResultMismatch):
        await app.tasks.block.aget_result(result.id)


def test_a_running_task_has_an_attempt_and_a_start(app: App) -> None:
    app.start()
    result = app.tasks.block.enqueue()
    until(lambda: reach(result, "RUNNING").started_at)
    assert (result.attempts, result.finished_at) == (1, None)
    app.tasks.release.set()
    assert reach(result).return_value is None


@pytest.mark.parametrize("name", ["misbehave", "misbehave_async"])
def test_a_failed_task_runs_once_and_reports_its_error(app: App, name: str) -> None:
    declined = app.tasks.DeclinedError
    cases = {
        "error": (declined, "DeclinedError: The card was declined.\n"),
        "exit": (SystemExit, "SystemExit: The task exited.\n"),
        "reject": (rrmq.Reject, "The order is gone.\n"),
        "long": (declined, "é\né\n\n"),
        "forged": (declined, "this.s\n\n"),
        "object": (TypeError, "Unsupported type: <class 'object'>\n"),
        "nan": (ValueError, "not JSON compliant: nan\n"),
        "large": (ValueError, "but the limit is 8388608.\n"),
    }
    seen = app.record_signals()
    results = {how: getattr(app.tasks, name).enqueue(how) for how in cases}
    app.start()
    for how, result in results.items():
        [error] = reach(result).errors
        assert (result.status, result.attempts, error.exception_class) == ("FAILED", 1, cases[how][0])
        assert error.traceback.endswith(cases[how][1])
        assert result.worker_ids[0].endswith(f":{os.getpid()}")
        assert_times_in_order(result)
    assert results["error"].errors[0].traceback.startswith("Traceback")
    assert seen.count(("finished", "FAILED", 1)) == len(cases)


def test_dead_letters_of_different_attempts_share_their_cause(app: App, cluster: Cluster) -> None:
    app.start()
    for _ in range(2):
        reach(app.tasks.misbehave.enqueue("error"))
    [group] = cluster.api("GET", f"topics/{app.prefix}default/dead/reasons")["reasons"]
    assert (group["reason"], group["count"]) == ("DeclinedError: The card was declined.", 2)


@pytest.mark.parametrize(("failures", "errors"), [(2, 2), (18, 16)])
def test_retries_are_counted_and_only_the_end_is_signaled(app: App, failures: int, errors: int) -> None:
    seen = app.record_signals()
    result = app.tasks.flaky.enqueue(failures)
    app.start()
    assert reach(result).return_value == [result.id, failures + 1, errors]
    assert (result.attempts, len(result.errors)) == (failures + 1, errors)
    assert {each.exception_class for each in result.errors} == {app.tasks.DeclinedError}
    assert f"Attempt {failures - 1} failed." in result.errors[-2].traceback
    assert result.started_at < result.last_attempted_at
    assert [name for name, *_ in seen] == ["enqueued", *["started"] * (failures + 1), "finished"]


def test_a_failing_receiver_does_not_fail_a_finished_task(app: App) -> None:
    app.connect(signals.task_finished, lambda **_: 1 / 0)
    app.start()
    assert reach(app.tasks.echo.enqueue()).status == "SUCCESSFUL"


def test_a_result_follows_its_task_through_a_redrive(app: App, cluster: Cluster) -> None:
    result = app.tasks.flaky.enqueue(0)
    enqueued_at, path = result.enqueued_at, f"topics/{app.prefix}default"
    cluster.api("POST", f"{path}/bulk", action="reject", state="ready", reason="Not now.")
    assert (reach(result).status, result.attempts, result.errors[0].traceback) == ("FAILED", 0, "Not now.")
    cluster.api("POST", f"{path}/dead/redrive", ids=[app.backend.get_topic().message(result.id).id])
    assert reach(result, "READY").errors == []
    app.start()
    assert reach(result).return_value == [result.id, 1, 0]
    assert result.enqueued_at == enqueued_at


def test_the_settings_of_an_operator_stay_and_apply(
    app: App, cluster: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    app.configure(TOPIC={"backoff_initial": 0.001})
    result, path = app.tasks.misbehave.enqueue("error"), f"topics/{app.prefix}default"
    cluster.api("PATCH", path, maxFailures=3, deadLetterTo={"topic": cluster.create_topic()})
    app.start()
    assert "maxFailures is 3 instead of 1" in caplog.text
    assert (reach(result).status, result.attempts) == ("FAILED", 3)
    assert result.errors[-1].exception_class is app.tasks.DeclinedError

    cluster.api("PATCH", path, retention=None)
    with pytest.raises(TaskResultDoesNotExist):
        reach(app.tasks.echo.enqueue())
    assert app.tasks.calls == [()]


def test_a_task_runs_again_after_its_worker_has_crashed(app: App, cluster: Cluster) -> None:
    result = app.tasks.flaky.enqueue(0)
    cluster.api("POST", f"topics/{app.prefix}default/receive", leaseMs=1000)
    app.start()
    assert reach(result).return_value == [result.id, 2, 1]
    assert (result.worker_ids[0], result.errors[0].exception_class) == ("unknown", rrmq.JobFailed)
    assert "crashed" in result.errors[0].traceback


def test_a_job_timeout_cancels_an_async_task(app: App) -> None:
    app.configure(WORKER={"job_timeout": 0.2})
    app.start()
    [error] = reach(app.tasks.block_async.enqueue()).errors
    assert error.exception_class is rrmq.JobFailed and "job timeout" in error.traceback
    until(lambda: app.tasks.calls == ["cancelled"])


def test_higher_priorities_run_first(app: App) -> None:
    priorities = [-100, -50, -10, -1, 0, 1, 2, 10, 50, 100]
    results = [app.tasks.echo.using(priority=each).enqueue(each) for each in priorities]
    assert [app.backend.get_result(each.id).task.priority for each in results] == priorities
    app.start()
    reach(results[0])
    assert app.tasks.calls == [(each,) for each in reversed(priorities)]


@pytest.mark.parametrize("kind", ["aware", "naive", "timedelta"])
def test_a_deferred_task_waits_for_its_time(app: App, kind: str) -> None:
    app.stack.enter_context(override_settings(USE_TZ=kind != "naive", TIME_ZONE="Asia/Tokyo"))
    delay = timedelta(seconds=0.3)
    moment = datetime.now(None if kind == "naive" else timezone(timedelta(hours=-5))) + delay
    deferred = app.tasks.echo.using(run_after=delay if kind == "timedelta" else moment)
    result = deferred.enqueue()
    assert kind == "timedelta" or app.backend.get_result(result.id).task == deferred
    app.start()
    assert moment - timedelta(milliseconds=20) < reach(result).started_at < moment + timedelta(minutes=5)


def test_a_retry_succeeds_without_time_zone_support(app: App) -> None:
    app.stack.enter_context(override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo"))
    app.start()
    result = reach(app.tasks.flaky.enqueue(1))
    assert (result.status, result.attempts, result.started_at.tzinfo) == ("SUCCESSFUL", 2, None)


def test_a_unique_id_holds_until_its_task_has_finished(app: App) -> None:
    tasks, seen = app.tasks, app.record_signals()
    first = tasks.send_receipt.enqueue(7, {"id": 3})
    assert tasks.send_receipt.enqueue(copy=1, customer={"id": 3}, order=7).id == first.id
    assert len(seen) == 1
    assert app.backend.get_topic().message(first.id).key == "customer-3"
    # Another task, a long ID and no ID are all distinct.
    others = [tasks.archive.enqueue(order=each).id for each in (7, "x" * 300, "x" * 301, None, None)]
    assert len({first.id, *others}) == 6
    assert tasks.archive.enqueue("x" * 300).id == others[1]
    app.start()
    assert reach(first).status == "FAILED"
    assert tasks.send_receipt.enqueue(7, {"id": 3}).id != first.id


def test_a_debounced_task_keeps_the_latest_arguments(app: App) -> None:
    first, second = app.tasks.reindex.enqueue(1), app.tasks.reindex.enqueue(2)
    assert (second.id, app.backend.get_result(first.id).args) == (first.id, [2])


def plain(order: int) -> None: ...


@pytest.mark.parametrize(
    ("declare", "text"),
    [
        (lambda: options(retries=3), "Use max_failures"),  # type: ignore[call-arg]
        (lambda: options(max_failures=0), "max_failures must be"),
        (lambda: options(on_duplicate="replace", dedup_id="a"), 'needs dedup_until="started"'),
        (lambda: options(key="{id}")(plain), "not a parameter of plain"),
        (lambda: options(key="a")(task(plain)), "below @task"),  # type: ignore[type-var]
        (lambda: durable(plain), 'must be "context"'),
        (lambda: task(lambda: None), "module level|lambda"),
    ],
)
def test_an_invalid_declaration_raises_at_once(app: App, declare: Callable[[], object], text: str) -> None:
    with pytest.raises((TypeError, ValueError, InvalidTask), match=text):
        declare()


@pytest.mark.parametrize("name", ["fulfill", "fulfill_async"])
def test_a_durable_task_keeps_its_steps_through_a_retry_and_a_restart(app: App, name: str) -> None:
    order, topic, seen = uuid.uuid4().hex, app.backend.get_topic(), app.record_signals()
    result = getattr(app.tasks, name).enqueue(order, fails=True)
    [worker] = app.start(idle=0.05)
    until(lambda: (job := topic.message(result.id)).state == "waiting" and job.history)
    assert (reach(result, "RUNNING").attempts, len(result.errors)) == (2, 1)
    worker.stop()
    topic.signal(result.id, "packed", "box")
    app.start()
    assert reach(result).return_value == [f"charge-{order}", "box"]
    assert (app.tasks.counts[order], result.attempts) == (1, 2)
    assert [each for each in seen if each[0] == "finished"] == [("finished", "SUCCESSFUL", 1)]


@pytest.mark.parametrize("name", ["fulfill", "fulfill_async"])
def test_options_and_steps_work_on_the_backends_for_tests(app: App, name: str) -> None:
    fulfill = getattr(app.tasks, name)
    app.configure(path=IMMEDIATE)
    assert fulfill.enqueue("a").return_value == ["charge-a", "late"]
    assert fulfill.enqueue("a", fails=True).errors[0].exception_class is app.tasks.DeclinedError
    assert app.tasks.archive.enqueue(1).status == "SUCCESSFUL"
    app.configure(path=DUMMY)
    with transaction.atomic("orders"):
        enqueue_on_commit(fulfill, "b")
        assert app.backend.results == []
    assert [each.args for each in app.backend.results] == [["b"]]


@pytest.mark.parametrize("name", ["invert_all", "invert_all_async"])
def test_a_task_calls_other_tasks_as_its_children(app: App, name: str) -> None:
    app.start()
    result = reach(getattr(app.tasks, name).enqueue())
    assert result.return_value == [0.5, True, 0.5, ["acme", 9]]
    assert app.backend.get_topic().message(result.id).children == rrmq.ChildCounts(4, 3, 1)


@pytest.mark.parametrize("name", ["invert_all", "invert_all_async"])
def test_children_run_on_the_immediate_backend(app: App, name: str) -> None:
    app.configure(path=IMMEDIATE)
    assert getattr(app.tasks, name).enqueue().return_value == [0.5, True, 0.5, None]


def test_a_child_returns_its_types_on_both_backends_while_django_reports_json(app: App) -> None:
    expected = "[{7: (300, b'a')}, Decimal('10')]"
    app.start()
    assert reach(app.tasks.quote.enqueue()).return_value == expected
    assert reach(app.tasks.read_discounts.enqueue()).return_value == {"7": [300, "a"]}
    app.configure(path=IMMEDIATE)
    assert app.tasks.quote.enqueue().return_value == expected


def test_a_durable_task_can_return_the_value_of_a_step_on_both_backends(app: App) -> None:
    form = {"sum": "10", "unit": "EUR"}
    types = "[{'sum': Decimal('10'), 'unit': b'EUR'}, {b'k': bytearray(b'a'), <HTTPStatus.OK: 200>: 1}]"
    app.start()
    assert reach(app.tasks.sum_prices.enqueue()).return_value == form
    assert reach(app.tasks.report_prices.enqueue()).return_value == types
    app.configure(path=IMMEDIATE)
    assert app.tasks.sum_prices.enqueue().return_value == form
    assert app.tasks.report_prices.enqueue().return_value == types


@pytest.mark.parametrize("name", ["ship", "ship_async"])
@pytest.mark.parametrize(("answer", "attempts"), [("raise", 1), ("retry", 2)])
def test_the_final_error_of_a_step_finishes_its_task_once(
    app: App, name: str, answer: str, attempts: int
) -> None:
    seen = app.record_signals()
    result = getattr(app.tasks, name).enqueue(answer)
    app.start()
    assert (reach(result).status, result.attempts, app.tasks.calls) == (
        "FAILED",
        attempts,
        [answer] * attempts,
    )
    assert result.errors[-1].exception_class is (rrmq.RetryLater if attempts > 1 else app.tasks.DeclinedError)
    assert [each for each in seen if each[0] == "finished"] == [("finished", "FAILED", attempts)]


@pytest.mark.parametrize("name", ["notify", "notify_by_name"])
def test_a_task_that_leaves_out_a_step_does_not_finish_unless_it_matches_by_name(
    app: App, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._steps.order.PATIENCE_SECONDS", 0.05)
    topic, seen = app.backend.get_topic(), app.record_signals()
    result = getattr(app.tasks, name).enqueue()
    app.start(idle=0)
    job = until(lambda: each if (each := topic.message(result.id)).state == "waiting" else None)
    app.tasks.release.set()
    topic.signal(job.id, "packed", "box")
    if name == "notify":
        until(lambda: any(each["name"] == "rrmq:conflict:1" for each in topic.steps(job.id)))
        app.tasks.release.clear()
    assert (reach(result).status, result.errors) == ("SUCCESSFUL", [])
    assert [each for each in seen if each[0] == "finished"] == [("finished", "SUCCESSFUL", 0)]


def test_a_message_runs_only_a_declared_task(app: App) -> None:
    app.configure(UNKNOWN_TASK_TIMEOUT=0)
    app.start()
    topic = app.backend.get_topic()
    names = [
        "billing.tasks.undeclared",
        "billing.tasks.echo.func",
        "builtins.print",
        "colorsys.ONE_THIRD",
        "",
    ]
    sys.modules.pop("colorsys", None)
    bodies = [[1], {"args": "ab"}, {"arg": []}, {"priority": 101}, {"run_after": "soon"}, b"raw"]
    messages = [
        rrmq.Message({}),
        *(rrmq.Message({}, name=name) for name in names),
        *(rrmq.Message(body, name="billing.tasks.echo") for body in bodies),
    ]
    for receipt in topic.publish_many(messages):
        with pytest.raises(rrmq.JobFailed):
            topic.wait_for(receipt.id, timeout=TIMEOUT)
        with pytest.raises(TaskResultDoesNotExist):
            app.backend.get_result(read_result_id(receipt.id, None, {}))
    assert app.tasks.calls == [] and "colorsys" not in sys.modules
    assert topic.publish_and_wait(name="billing.tasks.echo", timeout=TIMEOUT) == [(), {}]
    assert reach(app.tasks.declared_elsewhere.using(backend="default").enqueue()).return_value == "found"


def test_tasks_are_discovered_in_apps_and_views_but_not_in_those_of_a_missing_queue(
    app: App, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    declaration = "from django.tasks import task\n@task\ndef run(): return __name__\nurlpatterns = []"
    modules = {"reusable/tasks.py": "import huey", "own/tasks.py": declaration, "own/urls.py": declaration}
    for name, code in modules.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(code)
    monkeypatch.syspath_prepend(tmp_path)
    import_tasks.cache_clear()
    with override_settings(INSTALLED_APPS=["reusable", "own", "rrmq.django"], ROOT_URLCONF="own.urls"):
        app.start()
    for module in ("own.tasks", "own.urls"):
        assert app.backend.get_topic().publish_and_wait(name=f"{module}.run", timeout=TIMEOUT) == module


def test_an_unknown_task_waits_for_a_worker_that_has_it(app: App, caplog: pytest.LogCaptureFixture) -> None:
    app.start()
    name = f"new_{uuid.uuid4().hex}"
    id = app.backend.get_topic().publish(name=f"billing.tasks.{name}").id
    until(lambda: "waits for a worker with newer code" in caplog.text)
    exec(f"@task\ndef {name}(): return 'deployed'", vars(app.tasks))
    result = reach(app.backend.get_result(read_result_id(id, None, {})))
    assert (result.return_value, result.attempts, result.errors) == ("deployed", 1, [])


@pytest.mark.parametrize("queues", [("default", "mail"), ()])
def test_each_queue_has_a_topic_and_a_worker(app: App, queues: tuple[str, ...]) -> None:
    app.configure(queues)
    waiting, mail = app.tasks.echo.enqueue(), app.tasks.echo.using(queue_name="mail").enqueue()
    app.start("mail")
    reach(mail)
    assert app.backend.get_result(mail.id).task.queue_name == "mail"
    assert app.backend.get_result(waiting.id) == waiting
    foreign = get_client().topic(get_client().topics.ensure(uuid.uuid4().hex).name)
    missing = [
        read_result_id(foreign.publish(name="billing.tasks.echo").id, None, {}),
        f"{mail.id}9",
        "9" * 30,
        "dedup:a",
        "",
        None,
    ]
    for id in [*missing, uuid.uuid4()]:
        with pytest.raises(TaskResultDoesNotExist):
            app.backend.get_result(id)


def test_another_alias_has_its_own_topics(app: App) -> None:
    with override_settings(TASKS={"default": {"BACKEND": BACKEND}, "slow": {"BACKEND": BACKEND}}):
        backends: Any = task_backends.all()
        assert [each.get_topic().name for each in backends] == ["default", "slow.default"]
        result = app.tasks.echo.using(backend="slow").enqueue()
        assert backends[1].get_result(result.id) == result and result.backend == "slow"


def test_scoped_tokens_need_no_manage_scope_once_the_topic_exists(app: App, cluster: Cluster) -> None:
    def use(scope: str) -> None:
        token = cluster.api("POST", "tokens", name="test", scopes=[f"{scope}:{app.prefix}*"])["token"]
        app.stack.enter_context(override_settings(RRMQ={"URLS": cluster.urls, "TOKEN": token}))
        app.stack.enter_context(get_client())

    use("publish")
    with pytest.raises(rrmq.RrmqError, match="manage"):
        app.tasks.echo.enqueue()
    cluster.api("PUT", f"topics/{app.prefix}default", retention={"completedMs": 600_000})
    result = app.tasks.echo.enqueue()
    with pytest.raises(rrmq.RrmqError, match="receive"):
        result.refresh()
    use("receive")
    app.start()
    assert reach(result).status == "SUCCESSFUL"


@pytest.mark.parametrize(
    ("given", "count"), [({}, 0), ({"ENQUEUE_ON_COMMIT": True}, 0), ({"ENQUEUE_ON_COMMIT": False}, 1)]
)
def test_a_rollback_drops_a_call_by_default(app: App, given: Any, count: int) -> None:
    app.configure(**given)
    with transaction.atomic("orders"):
        app.tasks.echo.enqueue()
        transaction.set_rollback(True, "orders")
    assert app.backend.get_topic().count() == count


def test_a_test_case_publishes_only_the_calls_that_it_captures(app: App) -> None:
    class Case(TestCase):
        databases = {"orders"}  # noqa: RUF012

        def runTest(self) -> None:
            app.tasks.echo.enqueue("dropped")
            with self.captureOnCommitCallbacks(using="orders", execute=True):
                app.tasks.echo.enqueue("captured")

    outcome = unittest.TestSuite([Case()]).run(unittest.TestResult())
    assert outcome.errors == outcome.failures == []
    assert [each.body["args"] for each in app.backend.get_topic().peek()] == [["captured"]]


def test_only_committed_calls_are_enqueued_as_they_were(app: App) -> None:
    with suppress(ZeroDivisionError), transaction.atomic("orders"):
        enqueue_on_commit(app.tasks.echo, "rolled back")
        raise ZeroDivisionError
    with transaction.atomic("orders"):
        items = ["original"]
        enqueue_on_commit(app.tasks.echo, items, task=1)
        items.clear()
        assert app.backend.get_topic().count() == 0
    [job] = app.backend.get_topic().peek()
    assert (job.body["args"], job.body["kwargs"]) == ([["original"]], {"task": 1})


@pytest.mark.parametrize("queues", [("default",), ()])
def test_a_result_from_before_the_commit_keeps_its_id(app: App, cluster: Cluster, queues: Any) -> None:
    app.configure(queues)
    seen = app.record_signals()
    with transaction.atomic("orders"):
        result = app.tasks.flaky.enqueue(1)
        id = result.id
        result.refresh()
        assert (result.status, seen, app.backend.get_topic().count("all")) == ("READY", [], 0)
    assert (result.id, [name for name, *_ in seen]) == (id, ["enqueued"]) and result.enqueued_at
    app.start("default")
    assert reach(app.tasks.flaky.get_result(id)).return_value == [id, 2, 1]
    assert app.tasks.flaky.get_result(id).id == id and len(id) < 64


def test_a_result_from_before_the_commit_follows_a_redrive(app: App, cluster: Cluster) -> None:
    app.configure(TOPIC={"dedup": 0.001})
    with transaction.atomic("orders"):
        result = app.tasks.fail_once.enqueue()
    app.start()
    assert reach(result).status == "FAILED"
    cluster.api("POST", f"topics/{app.prefix}default/dead/redrive", ids=[f"dedup:{result.id}"])
    assert reach(result, "SUCCESSFUL").return_value == result.id


def test_a_unique_call_from_before_the_commit_finds_the_job_that_holds_its_id(app: App) -> None:
    first = app.tasks.archive.enqueue(7)
    with transaction.atomic("orders"):
        second = app.tasks.archive.enqueue(7)
        stored = second.id
    assert second.id == first.id == app.tasks.archive.get_result(stored).id
    assert app.backend.get_topic().message(stored).id == app.backend.get_topic().message(first.id).id


@pytest.mark.parametrize("value", ["7", "é" * 21, "x" * 22, str(uuid.UUID(int=1)), "x" * 300])
def test_a_result_id_has_fewer_than_64_characters(
    app: App, monkeypatch: pytest.MonkeyPatch, value: str
) -> None:
    monkeypatch.setattr(app.tasks.echo.func, "_rrmq_options", {"dedup_id": lambda text: text}, raising=False)
    with transaction.atomic("orders"):
        ids = [app.tasks.echo.enqueue(each).id for each in (value, f"{value}2")]
    assert max(map(len, ids)) < 64
    assert [app.backend.get_result(id).args for id in ids] == [[value], [f"{value}2"]]
    text = f"billing.tasks.echo:{value}"
    stored = text if len(text) <= 40 else hashlib.sha256(text.encode()).hexdigest()[:40]
    assert app.backend.get_topic().message(ids[0]).dedup_id == stored
    assert app.tasks.echo.enqueue(value).id == app.backend.get_result(ids[0]).id
    with pytest.raises(TaskResultDoesNotExist):
        app.backend.get_result(ids[0][:-16] + ids[1][-16:])


def test_a_stored_id_with_a_long_signature_finds_its_job(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    keys = SimpleNamespace(SECRET_KEY="key", SECRET_KEY_FALLBACKS=[])
    monkeypatch.setattr("rrmq.django.tasks._ids.settings", keys)
    app.tasks.echo.enqueue("first")
    location = f"dedup:billing.tasks.echo:{uuid.uuid4()}"
    topic = app.backend.get_topic()
    job = topic.publish(
        {"args": ["old"]}, name="billing.tasks.echo", dedup_id=location.removeprefix("dedup:")
    )
    signature = salted_hmac("rrmq.django.tasks.result", location, "key", algorithm="sha256").hexdigest()[:32]
    assert app.backend.get_result(f"{location}-{signature}").args == ["old"]
    assert topic.message(f"{location}-{signature}").id == job.id
    with pytest.raises(TaskResultDoesNotExist):
        app.backend.get_result(f"{location}-{'0' * 32}")


def test_an_early_id_never_finds_the_call_of_another_queue(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    app.configure(("default", "mail"))
    monkeypatch.setattr(app.tasks.echo.func, "_rrmq_options", {"dedup_id": "same"}, raising=False)
    with transaction.atomic("orders"):
        ids = [app.tasks.echo.using(queue_name=each).enqueue(each).id for each in ("default", "mail")]
    assert [app.backend.get_result(id).args for id in ids] == [["default"], ["mail"]]


@pytest.mark.parametrize("secret", ["", "a" * 32, "not a secret " * 9])
def test_the_longest_job_id_leaves_room_for_its_secret(secret: str) -> None:
    job_id = f"{9 * 10**14}-{9 * 10**14}"
    id = read_result_id(job_id, None, {"rrmq-result-secret": secret})
    parsed = parse_result_id(id)
    assert len(id) == 63 and parsed and parsed.reference == job_id and parsed.matches(id)
    assert parsed.is_signed("default") == (secret != "a" * 32)


def test_a_topic_that_sets_no_limit_runs_a_task_once(app: App, caplog: pytest.LogCaptureFixture) -> None:
    get_client().topics.ensure(f"{app.prefix}default", key_concurrency=4, retention=timedelta(days=1))
    result = app.tasks.fail_once.enqueue()
    app.start()
    assert (reach(result).status, result.attempts) == ("FAILED", 1)
    assert "differs from its definition" not in caplog.text


def test_a_committed_unique_call_never_gets_the_result_of_a_later_call(
    app: App, monkeypatch: pytest.MonkeyPatch
) -> None:
    app.configure(TOPIC={"dedup": 0.001})
    monkeypatch.setattr(app.tasks.echo.func, "_rrmq_options", {"dedup_id": "a/b" * 20}, raising=False)
    app.start()
    results = []
    for user in ("ada", "bob"):
        with transaction.atomic("orders"):
            result = app.tasks.echo.enqueue(user)
        results.append(reach(result))
    assert [app.backend.get_result(each.id).args for each in results] == [["ada"], ["bob"]]
    assert all(len(each.id) < 64 and "/" not in each.id for each in results)


@pytest.mark.parametrize("waits", [False, True])
@pytest.mark.parametrize("dedup_id", [None, "unique"])
def test_a_result_has_one_id_that_cannot_be_guessed(
    app: App, cluster: Cluster, monkeypatch: pytest.MonkeyPatch, waits: bool, dedup_id: str | None
) -> None:
    app.configure(ENQUEUE_ON_COMMIT=waits)
    monkeypatch.setattr(app.tasks.fail_once.func, "_rrmq_options", {"dedup_id": dedup_id}, raising=False)
    with transaction.atomic("orders"):
        result, own = app.tasks.fail_once.enqueue(), app.tasks.echo.enqueue().id
    job = app.backend.get_topic().message(result.id)
    references = [job.id, f"dedup:{job.dedup_id}"]
    for guess in [*references, *(f"{each}-{own[-32:]}" for each in references)]:
        with pytest.raises(TaskResultDoesNotExist):
            app.backend.get_result(guess)
    app.start()
    assert reach(result).status == "FAILED"
    cluster.api("POST", f"topics/{app.prefix}default/dead/redrive", ids=[job.id])
    assert reach(result, "SUCCESSFUL").return_value == result.id


def test_a_job_without_a_secret_has_an_id_that_outlasts_a_new_key(
    app: App, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Django cannot restore the empty SECRET_KEY of this project after override_settings.
    keys = SimpleNamespace(SECRET_KEY="old", SECRET_KEY_FALLBACKS=[])
    monkeypatch.setattr("rrmq.django.tasks._ids.settings", keys)
    app.start()
    topic = app.backend.get_topic()
    id = topic.publish_and_wait({"args": [0]}, name="billing.tasks.flaky", timeout=TIMEOUT)[0]
    keys.SECRET_KEY = "new"
    with pytest.raises(TaskResultDoesNotExist):
        app.backend.get_result(id)
    keys.SECRET_KEY_FALLBACKS = ["old"]
    assert app.backend.get_result(id).status == "SUCCESSFUL"


@pytest.mark.parametrize("how", ["setting", "function"])
@pytest.mark.parametrize("rolled_back", ["orders", "audit", None])
def test_a_call_waits_for_every_open_transaction(app: App, how: str, rolled_back: str | None) -> None:
    app.configure(ENQUEUE_ON_COMMIT=how == "setting")
    topic, result = app.backend.get_topic(), None
    get_client().topics.ensure(topic)
    with pytest.MonkeyPatch.context() as patch, transaction.atomic("orders"):
        patch.setattr("rrmq.django._commit.DEFAULT_DB_ALIAS", "audit")
        with transaction.atomic("audit"):
            if how == "setting":
                result = app.tasks.echo.enqueue()
            else:
                enqueue_on_commit(app.tasks.echo)
            transaction.set_rollback(rolled_back == "audit", "audit")
        assert topic.count() == 0
        transaction.set_rollback(rolled_back == "orders", "orders")
    assert topic.count() == (rolled_back is None)
    if result and rolled_back:
        with pytest.raises(TaskResultDoesNotExist):
            result.refresh()


@pytest.mark.parametrize("how", ["enqueue", "function", "call"])
@pytest.mark.parametrize("rolled_back", ["orders", "audit"])
def test_a_call_waits_only_for_a_named_database(app: App, how: str, rolled_back: str) -> None:
    app.configure(ENQUEUE_ON_COMMIT=how == "enqueue", DATABASE="audit" if how == "call" else "orders")
    with transaction.atomic("audit"), transaction.atomic("orders"):
        if how == "enqueue":
            app.tasks.echo.enqueue(database=1)
        elif how == "function":
            enqueue_on_commit(app.tasks.echo, database=1)
        else:
            enqueue_on_commit_of("orders", app.tasks.echo, database=1)
        transaction.set_rollback(True, rolled_back)
    assert app.backend.get_topic().count() == (rolled_back == "audit")


def test_an_unknown_database_is_refused(app: App) -> None:
    app.configure(DATABASE="order")
    assert "alias of a database" in app.backend.check()[0].msg
    with pytest.raises(ValueError, match="alias of a database"):
        app.tasks.echo.enqueue()


def test_several_transactions_and_a_manual_one_cause_a_warning(
    app: App, caplog: pytest.LogCaptureFixture
) -> None:
    _warn_once.cache_clear()
    with transaction.atomic("audit"), transaction.atomic("orders"):
        app.tasks.echo.enqueue()
        app.tasks.echo.enqueue()
    transaction.set_autocommit(False, "orders")
    app.stack.callback(transaction.set_autocommit, True, "orders")
    app.tasks.echo.enqueue()
    several, manual = caplog.messages
    assert "option DATABASE" in several and "autocommit is off" in manual


def test_a_plain_message_waits_only_for_the_default_database(app: App) -> None:
    topic = app.backend.get_topic()
    get_client().topics.ensure(topic)
    with pytest.MonkeyPatch.context() as patch, transaction.atomic("orders"):
        for module in ("rrmq.django._commit", "django.db.transaction"):
            patch.setattr(f"{module}.DEFAULT_DB_ALIAS", "audit")
        with transaction.atomic("audit"):
            publish_on_commit(topic)
        transaction.set_rollback(True, "orders")
    assert topic.count() == 1


def test_a_call_of_a_moved_task_runs(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(app.tasks, "old_name", app.tasks.echo, raising=False)
    app.start()
    id = app.backend.get_topic().publish({"args": [1]}, name="billing.tasks.old_name").id
    assert reach(app.tasks.echo.get_result(read_result_id(id, None, {}))).return_value == [[1], {}]


def test_an_earlier_attempt_keeps_the_frame_of_its_task(app: App) -> None:
    app.start()
    first, *_ = reach(app.tasks.fail_briefly.enqueue()).errors
    assert "in fail_briefly" in first.traceback and "_runner.py" not in first.traceback


def test_a_hook_can_be_a_dotted_path(app: App) -> None:
    app.configure(WORKER={"on_dead": "billing.tasks.note_dead"})
    app.start()
    app.tasks.misbehave.enqueue("error")
    assert until(lambda: app.tasks.calls) == ["billing.tasks.misbehave"]


@options(max_failures=4, key="shop-{shop}", dedup_id="{shop}")
def build_report(shop: int) -> int:
    return shop


def test_a_periodic_task_gets_its_options_and_the_time_zone(app: App, cluster: Cluster) -> None:
    app.configure(("reports",))

    report = periodic(cron="0 7 * * *", args=[7])(task(queue_name="reports", priority=100)(build_report))
    with override_settings(TIME_ZONE="Asia/Tokyo"):
        app.start()
    [schedule] = get_client().schedules.list(app.backend.get_topic("reports"))
    assert (schedule.cron, schedule.time_zone, schedule.overlap) == ("0 7 * * *", "Asia/Tokyo", "skip")
    id = get_client().schedules.run(schedule.name)
    assert reach(report.get_result(read_result_id(id, None, {}))).return_value == 7
    job = cluster.message(schedule.topic, id)
    assert (job["key"], job["priority"]) == ("shop-7", 9)
    get_client().schedules.delete(schedule.name)


@pytest.mark.parametrize("is_setting", [False, True])
def test_an_invalid_call_is_refused_before_the_commit(app: App, is_setting: bool) -> None:
    app.configure(TOPIC={"max_message_bytes": 1000}, ENQUEUE_ON_COMMIT=is_setting)
    echo, late = app.tasks.echo, datetime.now(timezone.utc) + timedelta(days=400)
    cases = [
        (echo, object(), "Unsupported type"),
        (echo, float("nan"), "JSON"),
        (echo, "x" * 1000, "limit is 1000"),
        (echo.using(run_after=late), 1, "one year"),
        (app.tasks.block, 1, "cannot take these arguments"),
        (echo.func, 1, "Expected a task"),
    ]
    with transaction.atomic("orders"):
        for each, argument, text in cases:
            with pytest.raises((TypeError, ValueError, rrmq.RrmqError), match=text):
                each.enqueue(argument) if is_setting and each is not echo.func else enqueue_on_commit(
                    each, argument
                )
    assert app.backend.get_topic().count("all") == 0


@pytest.mark.parametrize(
    ("changed", "given", "text"),
    [
        ({}, {}, None),
        ({"INSTALLED_APPS": []}, {}, "INSTALLED_APPS"),
        ({"RRMQ": None}, {}, "has no URLS"),
        ({}, {"concurrency": 4}, "Unknown option 'concurrency'"),
        ({}, {"WORKER": {"time_limit": 4}}, "Use job_timeout"),
        ({}, {"TOPIC": {"retention": "1d"}}, "A duration must be"),
        ({}, {"WORKER": {"on_dead": "billing.tasks.absent"}}, '"absent" attribute'),
        ({}, {"WORKER": {"middleware": ["billing.tasks.calls"]}}, "list of functions"),
        ({}, {"ENQUEUE_ON_COMMIT": "no"}, "True or False"),
    ],
)
def test_the_system_check_explains_a_wrong_setting(
    app: App, changed: Any, given: Any, text: str | None
) -> None:
    app.configure(**given)
    with override_settings(**changed):
        errors = [str(each) for each in checks.run_checks() if str(each.id).startswith("rrmq")]
    assert [text in each for each in errors] == [True] if text else errors == []


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ("--queue mail", "'mail' is not in the QUEUES"),
        ("--backend other", "'other' in TASKS is not"),
        ("--concurrency 0", "positive integer"),
        ("--concurrency default=0", "positive integer"),
        ("shop.jobs:start --queue default", "do not apply"),
    ],
)
def test_the_command_explains_a_wrong_argument(app: App, arguments: str, text: str) -> None:
    with pytest.raises(CommandError, match=text):
        call_command("rrmq_worker", *arguments.split())


def test_thirty_tasks_in_four_processes_hold_four_connections(app: App, cluster: Cluster) -> None:
    tasks = [each for name, each in vars(app.tasks).items() if name.startswith("query_")]
    assert len(tasks) == 30
    with start_postgres() as postgres:
        env = {**os.environ, "PGHOST": postgres.folder, "PGPORT": "5432", "PGUSER": "postgres"}
        env |= {
            "RRMQ_URL": cluster.urls[0],
            "PREFIX": app.prefix,
            "PYTHONPATH": str(ROOT / "packages/python/src"),
        }
        command = [sys.executable, str(HOSTS / "manage.py"), "rrmq_worker", "--settings", "billing.settings"]
        # The queue's own concurrency replaces the default that the shared limit implies.
        limits = ["--max-concurrency", "8", "--concurrency", "default=1"]
        seen: set[tuple[int, ...]] = set()

        def has_used_all_processes() -> bool:
            assert worker.poll() is None
            seen.update(tuple(reach(result).return_value) for result in [each.enqueue() for each in tasks])
            return len({process for process, _ in seen}) == 4

        with subprocess.Popen([*command, "--processes", "4", *limits], env=env) as worker:
            try:
                until(has_used_all_processes)
                others = "backend_type = 'client backend' AND pid <> pg_backend_pid()"
                connected = postgres.query(f"SELECT pid FROM pg_stat_activity WHERE {others}")
            finally:
                worker.terminate()
    assert sorted(connected) == sorted(connection for _, connection in seen) and len(connected) == 4
    assert worker.returncode == 0


def test_the_result_of_a_child_is_restored_whole_or_refused() -> None:
    def store(value: object) -> object:
        return read_result(encode_result(value, to_json_form(value, is_lenient=True)).to_response())

    twins = {1: Decimal(1), "1": Decimal(2)}
    assert store([twins]) == [twins]
    with pytest.raises(TypeError, match="deque"):
        store(deque([Decimal(1)]))
