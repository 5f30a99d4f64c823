"""The same transfers in PostgreSQL, with three servers that tolerate the loss of one."""

import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

from bank import ACCOUNTS, PATIENCE, latencies

HERE = Path(__file__).resolve().parent
BALANCE = 1_000_000_000


class Missing(Exception):
    """A peer that is not installed."""


class Servers:
    """Processes that are ended in turn, the last one first."""

    def __init__(self):
        self.running = []

    def __enter__(self):
        return self

    def start(self, command, log, **options):
        with open(log, "wb") as out:
            self.running.append(subprocess.Popen(command, stdout=out, stderr=out, **options))

    def __exit__(self, *_):
        for server in reversed(self.running):
            server.send_signal(2)  # for PostgreSQL a quick stop
            server.wait()


def free_ports(count):
    held = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in held]
    for one in held:
        one.close()
    return ports


def postgres(tools, folder, seconds):
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin/pgbench"), key=lambda path: int(path.parts[-3]))
    if not versions:
        raise Missing("PostgreSQL is not installed")
    programs = versions[-1].parent
    # Its servers refuse to be root's.
    options = {"cwd": folder, "env": {"PATH": os.environ["PATH"], "LC_ALL": "C"}}
    if os.geteuid() == 0:
        options |= {"user": "postgres", "group": "postgres", "extra_groups": []}
        shutil.chown(folder, "postgres", "postgres")
    primary, *standbys = free_ports(3)

    def run(program, *words, port=primary):
        command = [programs / program, "-h", folder, "-p", str(port), "-U", "postgres", *words]
        return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout.strip()

    def query(text, port=primary):
        return run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", text, "postgres", port=port)

    def wait(text, wanted):
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                if query(text) == wanted:
                    return
            except subprocess.CalledProcessError:
                pass
            if time.monotonic() > deadline:
                raise RuntimeError(f"PostgreSQL never says {wanted} to {text}")
            time.sleep(0.05)

    def server(name, port, *settings):
        words = [f"port={port}", f"unix_socket_directories={folder}", "listen_addresses=127.0.0.1", *settings]
        command = [programs / "postgres", "-D", folder / name, *(word for setting in words for word in ("-c", setting))]
        servers.start(command, folder / f"{name}.log", **options)

    init = [programs / "initdb", "-D", folder / "primary", "--no-sync", "-A", "trust", "-U", "postgres", "--locale=C"]
    subprocess.run(init, check=True, capture_output=True, **options)
    with Servers() as servers:
        server("primary", primary, "synchronous_commit=on")
        wait("SELECT 1", "1")
        query((HERE / "schema.sql").read_text())
        query(f"INSERT INTO accounts SELECT n, {BALANCE} FROM generate_series(1, {ACCOUNTS}) n")
        for name, port in zip(("s1", "s2"), standbys):
            run("pg_basebackup", "-D", folder / name, "-R", "-X", "stream", "--checkpoint=fast", "--no-sync")
            source = f"primary_conninfo=host=127.0.0.1 port={primary} user=postgres"
            server(name, port, source, f"cluster_name={name}", "hot_standby=on")
        query("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (s1, s2)'")
        query("SELECT pg_reload_conf()")
        wait("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'", "2")
        query("CHECKPOINT")
        for count in (1, 64):
            words = ["-n", "-M", "prepared", "-f", HERE / "transfer.sql", "-c", str(count), "-j", str(min(count, 2))]
            # Ids that no run before had.
            words += ["-T", str(seconds + 1), "-D", f"accounts={ACCOUNTS}", "-D", f"n={count * 10_000_000}"]
            run("pgbench", *words, "-l", f"--log-prefix=load{count}", "postgres")
            yield f"postgres-{count}", pgbench(folder.glob(f"load{count}.*"))
        if query("SELECT sum(balance) FROM accounts") != str(ACCOUNTS * BALANCE):
            raise RuntimeError("money was made or lost in PostgreSQL")


def pgbench(logs):
    """Of what ended after the first second. A line: client, number, microseconds, script, end in seconds and µs."""
    rows = [[int(field) for field in line.split()] for log in logs for line in log.read_text().splitlines()]
    ends = [(row[4] * 1_000_000 + row[5], row[2]) for row in rows]
    begin, last = min(ends)[0] + 1_000_000, max(ends)[0]
    times = sorted(took for end, took in ends if end >= begin)
    return latencies(times, 1e6 * len(times) / (last - begin))
