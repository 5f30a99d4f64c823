"""A PostgreSQL server for one test. It has a temporary directory, and listens only on a Unix socket in it."""
import importlib.util
import os
import shutil
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import TIMEOUT_S, Process, succeeded

# Debian keeps the server's programs out of PATH.
_FOUND = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb")) or [shutil.which("initdb")]
PROGRAMS = _FOUND[-1] and Path(_FOUND[-1]).resolve().parent

needs_postgres = unittest.skipUnless(PROGRAMS and importlib.util.find_spec("psycopg"),
                                     "needs PostgreSQL and psycopg: apt-get install postgresql; pip install psycopg")


@contextmanager
def postgres() -> Iterator[str]:
    """Yields the connection string. Close all connections before leaving, because the server waits for them."""
    with tempfile.TemporaryDirectory(prefix="raftbank-postgres-") as name:
        folder, as_user = Path(name), []
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            shutil.chown(folder, "postgres", "postgres")
            as_user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        init = [*as_user, PROGRAMS / "initdb", "data", "--no-sync", "--auth=trust", "--username=postgres",
                "--locale=C", "--encoding=UTF8"]
        succeeded(subprocess.run(init, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT_S))
        start = [*as_user, PROGRAMS / "postgres", "-D", "data", "--listen_addresses=", "--fsync=off",
                 f"--unix_socket_directories={folder}", "--port=5432"]  # the port only names the socket
        server = Process(start, folder / "postgres.log", cwd=folder)
        try:
            server.wait_for("PostgreSQL to start", lambda: "ready to accept connections" in server.output())
            yield f"host={folder} port=5432 user=postgres dbname=postgres"
        finally:
            server.stop()
