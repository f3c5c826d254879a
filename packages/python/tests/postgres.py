"""A real PostgreSQL server that listens only on a socket file in its own folder."""

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg
import pytest
from cluster import TIMEOUT, until

# PostgreSQL refuses to run as root, so root runs it as `nobody`.
NOBODY = 65_534


class Postgres:
    def __init__(self, folder: str) -> None:
        self.folder = folder

    def connect(self) -> psycopg.Connection[Any]:
        return psycopg.connect(host=self.folder, port=5432, user="postgres", autocommit=True)

    def query(self, sql: str, *params: object) -> list[Any]:
        """Returns the first column of the result."""
        with self.connect() as connection:
            cursor = connection.execute(sql, params)
            return [row[0] for row in cursor] if cursor.description else []

    def is_ready(self) -> bool:
        with suppress(psycopg.OperationalError):
            return bool(self.query("SELECT 1"))
        return False


@contextmanager
def start_postgres() -> Iterator[Postgres]:
    # Debian does not add these programs to PATH.
    initdb = next(Path("/usr/lib/postgresql").glob("*/bin/initdb"), None)
    if initdb is None:
        pytest.skip("PostgreSQL is not installed.")
    with tempfile.TemporaryDirectory() as folder:
        options: dict[str, Any] = {"cwd": folder, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        if os.getuid() == 0:
            os.chown(folder, NOBODY, NOBODY)
            options |= {"user": NOBODY, "group": NOBODY}
        setup = ["--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync"]
        subprocess.run([initdb, *setup, "data"], check=True, timeout=TIMEOUT, **options)
        flags = ["-D", "data", "-h", "", "-k", folder, "-p", "5432", "-F"]
        with subprocess.Popen([initdb.with_name("postgres"), *flags], **options) as server:
            try:
                postgres = Postgres(folder)
                until(postgres.is_ready)
                yield postgres
            finally:
                server.send_signal(signal.SIGINT)
