"""Starts workers, runs one job and closes the client. Prints how many milliseconds both phases took."""

import json
import sys
import threading
import time

import rrmq

URL, TOPIC, WORKERS = sys.argv[1:4]

# By this time, every worker waits for the response to a held request.
IDLE_SECONDS = 0.2

if __name__ == "__main__":
    handled = threading.Event()
    started_at = time.perf_counter()
    client = rrmq.connect(URL)
    topic = client.topic(TOPIC)
    for _ in range(int(WORKERS)):
        topic.start(lambda _job: handled.set())
    topic.publish({})
    handled.wait()
    start = time.perf_counter() - started_at

    time.sleep(IDLE_SECONDS)
    stopped_at = time.perf_counter()
    client.close()
    print(json.dumps({"start": start * 1000, "stop": (time.perf_counter() - stopped_at) * 1000}))
