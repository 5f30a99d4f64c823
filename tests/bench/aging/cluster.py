"""A development cluster that starts with one node, and what /proc says about its processes."""

from __future__ import annotations

import http.client
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from urllib.parse import urlsplit

from bank import DevCluster, figure

from .results import Json

START_TIMEOUT_S = 900
POLL_S = 0.01


class Cluster(DevCluster):
    """One node and one relay at first, as a context manager."""

    def __init__(self, programs: Path, directory: Path, level: int | None = None) -> None:
        flags = ["--no-restart", "-n", "1", "--relays", "1", *([] if level is None else ["--level", str(level)])]
        super().__init__(programs, directory, *flags)
        self.first_start_s = 0.0

    def wait_until_ready(self, timeout_s: float = START_TIMEOUT_S) -> None:
        begun = time.monotonic()
        self.wait_until_serving()
        self.first_start_s = time.monotonic() - begun
        super().wait_until_ready(timeout_s)

    def stop(self) -> None:
        # A large ledger may take long to flush.
        self.process.stop(START_TIMEOUT_S)

    def check_alive(self, begun: float) -> None:
        if self.process.poll() is not None or time.monotonic() > begun + START_TIMEOUT_S:
            raise RuntimeError(f"the cluster does not start: {self.log_tails()}")

    def log_tails(self) -> str:
        logs = [self.process.log, *sorted(self.dir.glob("logs/n*.log"))]
        return "".join(f"\n{log.name}: {log.read_text(errors='replace')[-600:]}" for log in logs)

    def wait_until_serving(self, must_run: bool = False) -> None:
        """Returns after the first linearizable read."""
        begun = time.monotonic()
        while True:
            # Connecting costs far less than starting bankctl, which would compete with the node for CPU.
            with socket.socket(socket.AF_UNIX) as probe:
                is_listening = probe.connect_ex(str(self.dir / "n1.sock")) == 0
            if is_listening:
                read = subprocess.run(self.command("balance", "world", timeout_s=1), capture_output=True, check=False)
                if read.returncode == 0:
                    return
            self.check_alive(begun)
            if must_run:
                self.pid()
            time.sleep(POLL_S)

    def restart(self, meanwhile: Callable[[], object] = lambda: None) -> float:
        """Kills n1 with SIGKILL. Returns the seconds from its next start until it serves."""
        process = Path(f"/proc/{self.pid()}")
        self.dev("kill", "n1")
        while process.exists():
            time.sleep(POLL_S)
        meanwhile()
        begun = time.monotonic()
        self.dev("start", "n1")
        self.wait_until_serving(must_run=True)
        return time.monotonic() - begun

    def dev(self, *words: str) -> None:
        self.output("dev", *words, "--dir", self.dir, timeout_s=START_TIMEOUT_S)

    def add(self, node: str) -> None:
        """Returns once the new member votes. `dev add` alone would wait forever for one that has crashed."""
        begun, logged = time.monotonic(), self.process.log.stat().st_size
        child = subprocess.Popen(
            self.command("dev", "add", node, "--dir", self.dir), stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        try:
            while child.poll() is None:
                if b" exited " in self.process.log.read_bytes()[logged:] or time.monotonic() > begun + START_TIMEOUT_S:
                    break
                time.sleep(5 * POLL_S)
        finally:
            child.kill()
            output = child.communicate()[0]
        if child.returncode:
            raise RuntimeError(f"{node} did not join: {output[-300:]!r}{self.log_tails()}")

    def command(self, *words: object, timeout_s: int = 60, output: str = "json") -> list[str]:
        sockets = [f"--socket={path}" for path in sorted(self.dir.glob("n*.sock"))]
        sockets = sockets or [f"--socket={self.dir / 'n1.sock'}"]
        return [str(self.programs / "bankctl"), *sockets, "-o", output, f"--timeout={timeout_s}s", *map(str, words)]

    def output(self, *words: object, timeout_s: int = 60) -> bytes:
        command = self.command(*words, timeout_s=timeout_s)
        ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout_s + 30)
        if ended.returncode:
            said = (ended.stdout[-600:] + ended.stderr[-300:]).decode(errors="replace")
            raise RuntimeError(f"bankctl {' '.join(map(str, words))}: exit code {ended.returncode}: {said}")
        return ended.stdout

    def ctl(self, *words: object, timeout_s: int = 60) -> Json:
        return json.loads(self.output(*words, timeout_s=timeout_s))

    def stream(self, *words: object, output: str = "json") -> Json:
        """Runs a long command and discards its output. Returns its time, and its own peak memory."""
        begun = time.monotonic()
        with tempfile.TemporaryFile() as errors:
            command = self.command(*words, timeout_s=600, output=output)
            child = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=errors)
            peak = 0
            try:
                # ru_maxrss would include this script, from which the child was forked.
                while child.poll() is None:
                    peak = max(peak, memory(child.pid, "VmHWM"))
                    time.sleep(POLL_S)
            finally:
                child.kill()
                child.wait()
            if child.returncode:
                errors.seek(0)
                raise RuntimeError(f"bankctl {words[0]}: exit code {child.returncode}: {errors.read()[-600:]!r}")
        return {"seconds": time.monotonic() - begun, "client_peak_bytes": peak}

    @contextmanager
    def payments(self, accounts: int, rate: int) -> Iterator[Json]:
        """Sends single transfers at a fixed rate. The report of `bankctl bench` fills the result at the end."""
        words = ["bench", "--yes", "--accounts", accounts, "--rate", rate, "--seconds", 86_400]
        child = subprocess.Popen(self.command(*words), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        report: Json = {}
        try:
            # Its setup and warm-up are not measured.
            time.sleep(2)
            yield report
        finally:
            child.send_signal(signal.SIGINT)
            output = child.communicate()[0]
        found = json.loads(output)
        report.update({name: found[name] for name in ("transfers", "errors", "p50_us", "p99_us", "max_us")})

    @contextmanager
    def get(self, path: str, headers: dict[str, str] | None = None) -> Iterator[http.client.HTTPResponse]:
        gateway = self.description()["http"]
        with closing(http.client.HTTPConnection(urlsplit(gateway["url"]).netloc, timeout=60)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Bearer {gateway['token']}", **(headers or {})})
            response = connection.getresponse()
            if response.status != 200:
                raise RuntimeError(f"GET {path}: {response.status}: {response.read()[:600]!r}")
            yield response

    def wait_for_gateway(self) -> None:
        """It reconnects some time after a node has restarted."""
        deadline = time.monotonic() + 30
        while True:
            try:
                with self.get("/readyz"):
                    return
            except (RuntimeError, OSError):
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)

    def height(self) -> int:
        return self.ctl("balance", "world")["height"]

    def pid(self, node: str = "n1") -> int:
        # The supervisor writes the file shortly after it has started a process.
        for _ in range(100):
            pid = next((found["pid"] for found in self.description()["nodes"] if found["id"] == node), None)
            if pid and Path(f"/proc/{pid}").exists():
                return pid
            time.sleep(POLL_S)
        raise RuntimeError(f"{node} is not running: {self.log_tails()}")

    def resident(self, node: str = "n1") -> int:
        return memory(self.pid(node), "VmRSS")

    def peak(self, node: str = "n1") -> int:
        """The most resident memory since the node's start or `reset_peak`."""
        return memory(self.pid(node), "VmHWM")

    def reset_peak(self) -> None:
        Path(f"/proc/{self.pid()}/clear_refs").write_text("5")

    def disk(self, subdirectory: str = "") -> int:
        """Bytes allocated in n1's data directory."""
        total = 0
        for parent, _, names in os.walk(self.dir / "n1" / subdirectory):
            for name in names:
                try:
                    total += Path(parent, name).stat().st_blocks * 512
                except FileNotFoundError:
                    continue  # A merge has removed it.
        return total


def memory(pid: int, name: str) -> int:
    """A figure of /proc/PID/status in bytes; 0 if the process has ended."""
    try:
        return figure(f"/proc/{pid}/status", name) * 1024
    except (StopIteration, FileNotFoundError, ProcessLookupError):
        return 0
