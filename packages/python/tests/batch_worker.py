"""Runs batch workers for the tests that all SDKs share, which decide what each call of a handler does.

The protocol is in packages/client/test/support/batch-workers.ts.
"""

import asyncio
import json
import sys
import threading
import time
from array import array
from collections.abc import Sequence
from concurrent.futures import Future
from itertools import count
from typing import Any

import rrmq

Json = dict[str, Any]

ENGINE, URLS = sys.argv[1:]
IS_ASYNC = ENGINE == "asyncio"

lock = threading.Lock()
numbers = count(1)
plans: dict[int, Future[Json]] = {}
workers: dict[int, Any] = {}
shared_slots: dict[int, rrmq.SharedSlots] = {}


def report(**message: object) -> None:
    with lock:
        print(json.dumps(message), flush=True)


def ask(worker: int, jobs: Sequence[Any]) -> Future[Json]:
    call = next(numbers)
    plan = plans[call] = Future()
    plan.set_running_or_notify_cancel()
    described = [
        {
            "id": job.id,
            "body": job.body,
            "key": job.key,
            "deliveries": job.deliveries,
        }
        for job in jobs
    ]
    report(worker=worker, call=call, jobs=described)
    return plan


def settle(jobs: Sequence[Any], plan: Json) -> list[Any]:
    """Returns the unsettled jobs."""
    methods = plan.get("settle", {})
    for job in jobs:
        if cost := plan.get("cost"):
            job.report_cost(cost)
        if method := methods.get(job.id):
            getattr(job, method)(*(["result"] if method == "ack" else []))
    return [job for job in jobs if job.id not in methods]


def resolve(value: object) -> Future[object]:
    future: Future[object] = Future()
    future.set_result(value)
    return future


def end(ending: str, jobs: list[Any]) -> object:
    ids = [job.id for job in jobs]
    errors = {
        "throws": RuntimeError("The batch failed."),
        "throws-reject": rrmq.Reject("The batch failed."),
        "throws-retry": rrmq.RetryLater(600, "The batch failed."),
        "throws-snooze": rrmq.Snooze(600),
        "throws-key-snooze": rrmq.Snooze(600, scope="key"),
        "throws-topic-snooze": rrmq.Snooze(600, scope="topic"),
    }
    if ending == "returns-an-ack":
        return [job.ack() if job is jobs[-1] else None for job in jobs]
    if ending in errors:
        raise errors[ending]
    return {
        "returns-error": errors["throws"],
        "returns-failures": [None, errors["throws-reject"]],
        "returns-nested-failures": [[None], [errors["throws"]]],
        "returns-unfinished": [Future()],
        "returns-data": [
            {"status": "rejected", "order": 7},
            {"id": "7", "status": "failed"},
            {"batchItemFailures": []},
        ],
        "lists-last-item": {"batchItemFailures": [{"itemIdentifier": ids[-1]}]},
        "lists-unknown-item": {"batchItemFailures": [{}]},
        "lists-last-as-failed": [{"id": ids[-1], "status": "failed"}],
        "lists-last-as-dead": [{"id": ids[-1], "status": "deadletter"}],
        "lists-second-in-both-forms": [
            {"id": id, "status": "failed", "batchItemFailures": [{"itemIdentifier": id}]} for id in ids[1:2]
        ],
        "returns-all-jobs": jobs[::-1],
        "returns-first-job": jobs[0],
        "omits-last-job": jobs[:-1],
        "omits-first-job": tuple(jobs[1:]),
        "blanks-last-job": [*jobs[:-1], None],
        "omits-last-job-in-a-set": set(jobs[:-1]),
        "omits-last-job-in-a-report": {"sent": [{"job": job} for job in jobs[:-1]]},
        "returns-no-entries": [],
        "returns-summary": {"inserted": len(jobs)},
        "returns-blanks": [None for _ in jobs],
        "returns-settled-blanks": [resolve(None) for _ in jobs],
        "returns-blanks-in-chunks": [[None] for _ in jobs],
        "returns-vectors": [[1, 2] for _ in jobs],
        "returns-zeros": tuple(0 for _ in jobs),
        "returns-one-value": ["value", *(None for _ in jobs[1:])],
        "returns-values-but-one": ["value" for _ in jobs[1:]],
        "returns-settled-values": [resolve(1) for _ in jobs],
        "returns-values-in-chunks": [ids[:1], ids[1:]],
        "returns-values-in-many-chunks": [*([id] for id in ids), []],
        # Like an array of NumPy, a memory view has a `shape`.
        "returns-typed-array": memoryview(array("f", [0] * len(jobs))),
        "returns-typed-chunks": [memoryview(array("f", [0] * size)) for size in (1, len(jobs) - 1)],
        "returns-large-arrays": [memoryview(array("f", [0] * 1000)) for _ in jobs],
        "returns-values-by-id": dict.fromkeys(ids, 1),
        "returns-values-by-job": dict.fromkeys(jobs, 1),
        "returns-jobs-with-values": [(job, 1) for job in jobs],
    }.get(ending)


def start(client: Any, request: Json) -> Any:
    def handle(jobs: list[rrmq.BatchJob[Any]]) -> object:
        plan = ask(request["worker"], jobs).result()
        unsettled = settle(jobs, plan)
        time.sleep(plan.get("workMs", 0) / 1000)
        while plan.get("ending") == "hangs" and not all(job.cancelled for job in unsettled):
            time.sleep(0.005)
        return end(plan.get("ending", ""), jobs)

    async def handle_async(jobs: list[rrmq.AsyncBatchJob[Any]]) -> object:
        try:
            plan = await asyncio.wrap_future(ask(request["worker"], jobs))
            unsettled = settle(jobs, plan)
            await asyncio.sleep(plan.get("workMs", 0) / 1000)
            while plan.get("ending") == "hangs" and not all(job.cancelled for job in unsettled):
                await asyncio.sleep(0.005)
        except asyncio.CancelledError:
            # Even a handler that swallows its cancellation must not complete its jobs.
            return None
        return end(plan.get("ending", ""), jobs)

    given = request["options"]
    slots = given.pop("slots", None)
    is_single = given.pop("isSingle", False)
    names = {"maxSize": "max_size", "concurrency": "concurrency", "prefetch": "prefetch", "byKey": "by_key"}
    durations = {"maxWaitMs": "max_wait", "jobTimeoutMs": "job_timeout"}
    options = {names[name]: given[name] for name in given.keys() - durations.keys()}
    options |= {durations[name]: given[name] / 1000 for name in given.keys() & durations.keys()}
    if slots:
        pool = rrmq.SharedSlots(slots["limit"], order=slots.get("order", ()))
        options["slots"] = shared_slots.setdefault(slots["name"], pool)

    async def handle_one_async(job: Any) -> object:
        return await handle_async([job])

    topic = client.topic(request["topic"])
    if is_single:
        return topic.start(handle_one_async if IS_ASYNC else lambda job: handle([job]), **options)
    return topic.start_batch(handle_async if IS_ASYNC else handle, **options)


async def perform(client: Any, request: Json) -> None:
    kind = request["kind"]
    try:
        if kind == "start":
            workers[request["worker"]] = start(client, request)
        elif kind == "resume":
            workers[request["worker"]].resume()
        else:
            method = getattr(workers[request["worker"]], kind)
            args = [request["timeoutMs"] / 1000] if "timeoutMs" in request else []
            await (method(*args) if IS_ASYNC else asyncio.to_thread(method, *args))
        report(done=request["id"])
    except Exception as error:
        report(done=request["id"], error=repr(error))


async def main() -> None:
    client = (rrmq.connect_async if IS_ASYNC else rrmq.connect)(URLS)
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        if request["kind"] == "plan":
            plans.pop(request["call"]).set_result(request["plan"])
        else:
            tasks.append(asyncio.create_task(perform(client, request)))


asyncio.run(main())
