"""Runs one parent that calls `call_many` in a loop. See `src/features/chunk-pairs.ts` for its children."""

import sys

import rrmq

URL, PARENTS, CHILDREN, CHUNKS, ROWS, IDLE_MS = sys.argv[1:7]


def import_chunks(job: rrmq.Job) -> None:
    for chunk in range(int(CHUNKS)):
        rows = [chunk] * int(ROWS)
        if job.call_many(f"chunk-{chunk}", CHILDREN, rows) != rows:
            raise rrmq.Reject("The results differ from the rows.")


if __name__ == "__main__":
    with rrmq.connect(URL) as client:
        parents = client.topic(PARENTS)
        with parents.start(import_chunks, idle=int(IDLE_MS) / 1000):
            parents.publish_and_wait(None)
