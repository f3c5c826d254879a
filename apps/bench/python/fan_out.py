"""The worker and the caller of the fan-out benchmark. See `src/fan-out/application.ts` for their protocol."""

import json
import os
import sys
import time
from typing import Any

SETTINGS = json.loads(sys.argv[1])
QUESTIONS = 12


def create_cell(index: int) -> dict[str, Any]:
    return {"index": index, "document": f"document-{index // QUESTIONS}", "question": index % QUESTIONS}


def answer(cell: dict[str, Any]) -> dict[str, Any]:
    text = f"The answer to question {cell['question']} about {cell['document']}."
    return {"index": cell["index"], "text": text}


def count_in_place(answers: list[dict[str, Any]]) -> int:
    return sum(each["index"] == position for position, each in enumerate(answers))


class Rrmq:
    def __init__(self) -> None:
        import rrmq

        client = rrmq.connect(SETTINGS["url"])
        self.extracts = client.topic("extracts")
        cell = client.topic("cells").task(answer)

        def extract(children: int) -> int:
            return count_in_place(self.extract.job.call_many("cell", cell, map(create_cell, range(children))))

        self.extract = self.extracts.task(name="extract")(extract)

    def work(self) -> None:
        import rrmq

        rrmq.run(*rrmq.start_tasks(concurrency=os.cpu_count() or 1))

    def fan_out(self, children: int) -> Any:
        return self.extracts.wait_for(self.extract.enqueue(children).id)


class Celery:
    def __init__(self) -> None:
        import celery

        url = SETTINGS["url"].replace("http://", "redis://")
        self.app = celery.Celery(broker=url, backend=url)
        # Like the other workers, Celery acks a job after its handler. Short tasks need a large prefetch.
        self.app.conf.update(
            task_acks_late=True, worker_prefetch_multiplier=64, worker_redirect_stdouts=False
        )
        self.cell = self.app.task(name="cell")(answer)
        self.extract = self.app.task(name="extract")(count_in_place)

    def work(self) -> None:
        # The default pool has one process for each core.
        self.app.Worker(quiet=True, without_mingle=True, without_gossip=True, without_heartbeat=True).start()

    def fan_out(self, children: int) -> Any:
        import celery

        cells = [self.cell.s(create_cell(index)) for index in range(children)]
        return celery.chord(cells)(self.extract.s()).get()


if __name__ == "__main__":
    application = Celery() if SETTINGS["library"] == "celery" else Rrmq()
    if SETTINGS["role"] == "worker":
        application.work()
        sys.exit()
    for size in SETTINGS["sizes"]:
        started = time.perf_counter()
        if (in_place := application.fan_out(size)) != size:
            sys.exit(f"The parent got {in_place} of {size} results in their places.")
        print((time.perf_counter() - started) * 1000)
