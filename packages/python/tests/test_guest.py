"""Workers leave their process as they found it, and survive what a handler or a body does to them."""

import asyncio
import json
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from scenarios import run_selected

import rrmq
from rrmq._common.json import Unparsed, parse_response

HEAD = """
import asyncio, multiprocessing, os, signal, sys, threading, time, rrmq
from concurrent.futures import ProcessPoolExecutor
client = rrmq.connect(sys.argv[1])
topic, async_topic = client.topic(sys.argv[2]), rrmq.connect_async(sys.argv[1]).topic(sys.argv[2])
seen = []
def terminate(*_):
    while signal.getsignal(signal.SIGTERM) not in rrmq._platform.signals._active:
        time.sleep(0.01)
    os.kill(os.getpid(), signal.SIGTERM)
async def terminate_async(job):
    terminate()
"""

# Each program finds one job in its topic.
PROGRAMS = {
    "calls and restores the handler of the application, and keeps ignoring a signal": """
signal.signal(signal.SIGTERM, own := lambda *_: seen.append("own"))
signal.signal(signal.SIGINT, signal.SIG_IGN)
topic.consume(lambda job: (terminate(), seen.append(signal.getsignal(signal.SIGINT))))
assert set(seen) == {"own", signal.SIG_IGN} and signal.getsignal(signal.SIGTERM) is own, seen
""",
    "shares signals with the event loop and with other workers": """
async def main():
    loop, heard = asyncio.get_running_loop(), asyncio.Queue()
    loop.add_signal_handler(signal.SIGTERM, heard.put_nowait, 1)
    before = signal.getsignal(signal.SIGTERM)
    await asyncio.gather(async_topic.consume(terminate_async), async_topic.consume(terminate_async))
    assert signal.getsignal(signal.SIGTERM) is before
    os.kill(os.getpid(), signal.SIGTERM)
    assert await heard.get() + await heard.get() == 2
asyncio.run(main())
""",
    "keeps a handler that was set later, and returns after Ctrl-C": """
async def handle(job):
    signal.signal(signal.SIGTERM, print)
    os.kill(os.getpid(), signal.SIGINT)
asyncio.run(async_topic.consume(handle))
assert signal.getsignal(signal.SIGTERM) is print
assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
""",
    "stops after a signal that reaches another thread": """
async def ignore(job):
    pass
def signal_this_thread():
    while signal.getsignal(signal.SIGTERM) not in rrmq._platform.signals._active:
        time.sleep(0.01)
    # The main thread needs this time to finish the job and to fall asleep.
    time.sleep(0.5)
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
for consume in (lambda: topic.consume(print), lambda: asyncio.run(async_topic.consume(ignore))):
    threading.Thread(target=signal_this_thread).start()
    consume()
""",
    "lets a handler fork": """
def fork(action):
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    action()
def handle(job):
    try:
        context = multiprocessing.get_context("fork")
        for _ in range(10):
            process = context.Process(target=time.sleep, args=[600])
            process.start(), process.terminate(), process.join()
            assert process.exitcode == -signal.SIGTERM
        with ProcessPoolExecutor(1, context) as pool:
            seen.append(pool.submit(signal.getsignal, signal.SIGTERM).result())
        seen.append(fork(lambda: sys.exit(7)))
        seen.append(fork(lambda: job.sleep("refused", 1)))
        seen.append(job.step("fork", fork, client.close))
    finally:
        if os.getpid() == parent:
            terminate()
parent = os.getpid()
topic.consume(handle)
assert seen == [signal.SIG_DFL, 7, 1, 0], seen
""",
    "refuses to run under gevent": """
from gevent import monkey
monkey.patch_all(ssl=False)
try:
    topic.start(print)
except RuntimeError as error:
    seen.append(str(error))
assert "gevent has patched" in seen[0]
""",
    "refuses to run with the selector of gevent": """
from gevent import monkey
monkey.patch_all(ssl=False, thread=False)
try:
    topic.start(print)
except RuntimeError as error:
    seen.append(str(error))
assert "gevent has patched" in seen[0]
""",
}


@pytest.fixture(scope="module")
def outcomes(request: pytest.FixtureRequest, cluster: Cluster) -> Iterator[dict[str, Future[None]]]:
    def play(program: str) -> None:
        topic = cluster.create_topic()
        cluster.api("POST", f"topics/{topic}/messages", messages=[{"body": 1}])
        command = [sys.executable, "-c", HEAD + program, ",".join(cluster.urls), topic]
        ended = subprocess.run(
            command, cwd=ROOT / "packages/python/src", timeout=TIMEOUT, capture_output=True
        )
        assert ended.returncode == 0, ended.stderr.decode()

    with run_selected(request, {name: partial(play, each) for name, each in PROGRAMS.items()}) as futures:
        yield futures


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_worker(outcomes: dict[str, Future[None]], name: str) -> None:
    outcomes[name].result()


def test_a_timed_out_thread_blocks_neither_later_jobs_nor_the_shutdown(target: rrmq.Topic) -> None:
    finish, finished = threading.Event(), list[bool]()

    def handle(job: rrmq.Job) -> object:
        if job.body is None:
            finished.append(finish.wait(TIMEOUT))
        return job.body

    with target.start(handle, job_timeout=0.3):
        target.publish(None)
        assert target.publish_and_wait("next", max_failures=100, timeout=TIMEOUT) == "next"
    assert not finished
    finish.set()


def test_the_number_of_hung_threads_is_limited(
    target: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("rrmq._consuming.job_timeout.HUNG_MAX", 1)
    monkeypatch.setattr("rrmq._consuming.job_timeout.UNWIND_SECONDS", 0)
    finish, started = threading.Event(), list[int]()

    def handle(job: rrmq.Job) -> None:
        started.append(job.body)
        finish.wait(TIMEOUT)

    target.publish_many(range(3), max_failures=2, backoff_initial=600, backoff_max=600)
    target.start(handle, job_timeout=1)
    until(lambda: "further ones keep their slots" in caplog.text)
    assert started == [0, 1]
    finish.set()
    until(lambda: started == [0, 1, 2])


@pytest.mark.anyio
async def test_a_task_that_ignores_its_cancellation_does_not_block_the_shutdown(
    async_topic: rrmq.AsyncTopic, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rrmq._consuming.consumer.UNWIND_SECONDS", 0.1)
    finish = asyncio.Event()

    async def handle(job: rrmq.AsyncJob) -> None:
        while not finish.is_set():
            with suppress(asyncio.CancelledError):
                await finish.wait()

    worker = async_topic.start(handle, job_timeout=0.01)
    try:
        with pytest.raises(rrmq.JobFailed, match="job timeout"):
            await async_topic.publish_and_wait(1, max_failures=1, timeout=TIMEOUT)
        await asyncio.wait_for(worker.stop(), TIMEOUT)
    finally:
        finish.set()


@pytest.mark.anyio
async def test_sys_exit_fails_the_job_and_leaves_the_event_loop_running(async_topic: rrmq.AsyncTopic) -> None:
    async def handle(job: rrmq.AsyncJob) -> None:
        if job.body == "step":
            await job.with_policy(rrmq.StepPolicy(max_failures=1, timeout=TIMEOUT)).step("exit", sys.exit, 3)
        sys.exit(3)

    async_topic.start(handle)
    for body in ("step", "handler"):
        with pytest.raises(rrmq.JobFailed, match=r"sys.exit\(3\)|SystemExit: 3"):
            await async_topic.publish_and_wait(body, timeout=TIMEOUT)


@pytest.mark.parametrize(
    "bad", [b"9" * 5000, b'{"body":[-%b]}' % (b"9" * 5000), b"[" * 100_000 + b"]" * 100_000], ids=len
)
def test_a_value_that_python_refuses_leaves_the_rest_of_a_response_intact(bad: bytes) -> None:
    good = {"bodies": ['",]}\\', {"result": "NaN"}]}
    parts = (json.dumps(good).encode(), bad) * 2
    data = b'{"messages":[{"bodies":[%b,%b,1]},{"attributes":{"body":"a"},"body":%b},{"result":%b}]}' % parts
    assert parse_response(data)["messages"] == [
        {"bodies": [good, Unparsed(bad), 1]},
        {"attributes": {"body": "a"}, "body": good},
        {"result": Unparsed(bad)},
    ]


def post(cluster: Cluster, path: str, text: str) -> Any:
    """Sends JSON in which HUGE stands for a number that Python refuses to parse."""
    content, headers = text.replace("HUGE", "9" * 5000), {"Content-Type": "application/json"}
    response = cluster.http.post(f"{cluster.urls[0]}/v1/topics/{path}", content=content, headers=headers)
    return response.raise_for_status().json()


def test_an_unparsable_body_fails_only_its_own_job(cluster: Cluster, client: rrmq.Client) -> None:
    topic = client.topic(cluster.create_topic(retention=None))
    post(cluster, f"{topic.name}/messages", '{"messages":[{"body":HUGE}' + ',{"body":1}' * 300 + "]}")
    topic.start(lambda job: None, concurrency=100)
    until(lambda: {"acked": 300, "dead": 1}.items() <= cluster.stats(topic.name).items())


def test_an_unparsable_signal_is_ignored(cluster: Cluster, topic: rrmq.Topic) -> None:
    id = topic.publish(1).id
    post(cluster, f"{topic.name}/messages/{id}/signals", '{"name":"go","payload":HUGE}')
    topic.start(lambda job: job.wait_for_signal("go"))
    topic.signal(id, "go", "valid")
    assert topic.wait_for(id, timeout=TIMEOUT) == "valid"


def test_an_unparsable_result_fails_the_parent(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    topic.start(lambda job: job.call("child", target, 1))
    id = topic.publish(1).id
    [child] = until(lambda: post(cluster, f"{target.name}/receive", "{}")["messages"])
    post(
        cluster,
        f"{target.name}/settle",
        '{"ack":[{"token":"TOKEN","result":[HUGE]}]}'.replace("TOKEN", child["token"]),
    )
    with pytest.raises(rrmq.JobFailed, match="Python cannot parse"):
        topic.wait_for(id, timeout=TIMEOUT)
