"""The Python worker of apps/node/test/chaos/combined.test.ts, which also describes its jobs and its journal.

examples/test/combined-worker.ts is the same application in JavaScript.
"""

import asyncio
import json
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from uuid import uuid4

from pydantic_ai import Agent, RunContext

import rrmq
from rrmq.pydantic_ai import run_agent

from .provider import Json, create_model

Job = rrmq.AsyncJob[Json]
BatchJob = rrmq.AsyncBatchJob[Json]


def _describe_lease(job: Job | BatchJob) -> Json:
    # The SDK has no public field for the leader's time of a delivery.
    expires_at = job._delivery.fields["leaseExpiresAt"]
    names = {"id": job.id, "key": job.key, "label": job.body["label"]}
    return {**names, "deliveries": job.deliveries, "leaseExpiresAt": expires_at}


def _create_message(text: Json) -> rrmq.Message[Json]:
    return rrmq.Message(text, cost={"tokens": text["estimate"]})


class Application:
    def __init__(self, client: rrmq.AsyncClient, settings: Json) -> None:
        self.settings = settings
        self.embeddings: rrmq.AsyncTopic[Json, str] = client.topic("embeddings")
        self.summaries: rrmq.AsyncTopic[Json, str] = client.topic("summaries")
        self.agent = Agent(create_model(settings["modelUrl"]), deps_type=Job)

        @self.agent.tool
        async def index(context: RunContext[Job], reply: str) -> str:
            job = context.deps
            with self.track("index", [job]) as run:
                pages = map(_create_message, job.body["pages"])
                vectors = await job.call_many("pages", self.embeddings, pages, inherit=True)
                return " ".join([*vectors, run])

        @self.agent.tool(requires_approval=True)
        async def send(context: RunContext[Job], reply: str) -> str:
            return await self.perform("send", [context.deps])

    def write(self, **line: object) -> None:
        source = {"sdk": "python", "pid": os.getpid(), "version": self.settings["version"]}
        with Path(self.settings["journal"]).open("ab", buffering=0) as file:
            file.write(f"{json.dumps({**source, **line})}\n".encode())

    @contextmanager
    def track(self, part: str, jobs: Sequence[Job | BatchJob]) -> Iterator[str]:
        """Writes the start and the end of a block to the journal, and yields the ID of its run."""
        run = str(uuid4())
        self.write(event="start", run=run, part=part, leases=[_describe_lease(each) for each in jobs])
        try:
            yield run
        finally:
            self.write(event="end", run=run)

    async def perform(self, part: str, jobs: Sequence[Job | BatchJob]) -> str:
        with self.track(part, jobs) as run:
            await asyncio.sleep(jobs[0].body["workMs"] / 1000)
            return run

    async def write_report(self, job: Job) -> Json:
        with self.track("handler", [job]):
            pass
        await job.step("open", self.perform, "open", [job])
        # Each deploy renames this step without a guard.
        review = f"review-{self.settings['version']}"
        await job.step(review, self.perform, review, [job])
        result = await run_agent(job, self.agent, job.body["label"], deps=job, stream=True)
        vectors, abstract = await asyncio.gather(
            job.call_many("notes", self.embeddings, map(_create_message, job.body["notes"]), inherit=True),
            job.call("summary", self.summaries, _create_message(job.body["summary"]), inherit=True),
        )
        await job.step("close", self.perform, "close", [job])
        return {"answer": result.output, "vectors": vectors, "abstract": abstract}

    async def summarize(self, job: Job) -> str:
        await self.perform("summary", [job])
        job.report_cost({"tokens": job.body["tokens"]})
        if job.body.get("fault") == "throttled" and job.deliveries == 1:
            self.write(event="throttled")
            raise rrmq.Snooze(0.2, scope="topic")
        return f"{job.key}:{job.body['label']}"

    async def embed(self, jobs: list[BatchJob]) -> None:
        await self.perform("batch", jobs)
        if any(job.body.get("fault") == "flaky" and job.deliveries <= 2 for job in jobs):
            raise RuntimeError("The provider is flaky.")
        for job in jobs:
            if job.body.get("fault") == "poison" and job.redrives == 0:
                job.reject("The text is poison.")
            else:
                job.ack(f"{job.key}:{job.body['label']}")

    def note_failure(self, job: Job | BatchJob, error: BaseException) -> None:
        self.write(event="failed", label=job.body["label"], error=repr(error))


async def start(argument: str) -> list[rrmq.AsyncWorker]:
    settings = json.loads(argument)
    client = rrmq.connect_async(settings["urls"])
    application = Application(client, settings)
    shared: dict[str, Any] = {
        "slots": rrmq.SharedSlots(settings["slots"]),
        "on_failed": application.note_failure,
        "shutdown_timeout": 20,
    }
    batches: dict[str, Any] = {"by_key": True, "max_size": settings["batchSize"], "max_wait": 0.1}
    workers = [
        client.topic("reports-python").start(application.write_report, **shared),
        application.summaries.start(application.summarize, **shared),
        application.embeddings.start_batch(application.embed, **batches, **shared),
    ]
    application.write(event="ready")
    return workers
