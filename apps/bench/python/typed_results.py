"""Returns large results to a caller, and prints the CPU time of the worker and the caller in milliseconds."""

import sys
import time
from datetime import datetime, timezone
from decimal import Decimal

import rrmq

URL, TOPIC, FORM, ROWS, CALLS = sys.argv[1:6]

if __name__ == "__main__":
    now, price = datetime.now(timezone.utc), Decimal("10.50")
    fields = {"at": now, "price": price} if FORM == "typed" else {"at": now.isoformat(), "price": str(price)}
    rows = [{"id": index, "name": "customer", "tags": ["new"], **fields} for index in range(int(ROWS))]
    with rrmq.connect(URL) as client:
        topic = client.topic(TOPIC)
        topic.start(lambda _job: rows)
        started_at = time.process_time()
        for _ in range(int(CALLS)):
            if topic.publish_and_wait({}) != rows:
                raise RuntimeError("The result differs from the rows.")
        print((time.process_time() - started_at) * 1000)
