"""The launcher for every long-running process in the Python suites: spawning, readiness, logs and cleanup.

Scripts import it after adding `tests/` to `sys.path`.
"""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
D = TypeVar("D", bound="DevCluster")

# Far above what a busy machine needs; only a failing run waits this long.
TIMEOUT_S = 120


class Failure(RuntimeError):
    """The programs did not do what was expected."""


def wait_for(what: str, probe: Callable[[], T | None], timeout_s: float = TIMEOUT_S, interval_s: float = 0.05) -> T:
    """Polls until `probe` returns something true."""
    deadline = time.monotonic() + timeout_s
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting for {what}")
        time.sleep(interval_s)
    return result


def succeeded(result: subprocess.CompletedProcess[str]) -> str:
    """The standard output of a command that exited with 0."""
    if result.returncode != 0:
        command = " ".join(map(str, result.args))
        raise Failure(f"{command} exited with {result.returncode}: {result.stdout}{result.stderr}")
    return result.stdout


class Process:
    """A child process without input, whose output is appended to a log."""

    def __init__(
        self,
        command: Sequence[str | Path],
        log: Path,
        cwd: Path | None = None,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self.log = log
        with log.open("ab") as output:
            self._log_start = output.tell()
            variables = {**os.environ, **(environment or {})}
            self._child = subprocess.Popen(
                command, cwd=cwd, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        self.pid = self._child.pid

    def output(self) -> str:
        """What this process has logged, without the earlier runs in the same log."""
        return self.log.read_bytes()[self._log_start :].decode(errors="replace")

    def poll(self) -> int | None:
        """The exit code, or None while it runs."""
        return self._child.poll()

    def wait_for(
        self, what: str, probe: Callable[[], T | None], timeout_s: float = TIMEOUT_S, interval_s: float = 0.05
    ) -> T:
        """Like `wait_for`, but fails as soon as the process exits. A failure quotes the end of the log."""

        def while_running() -> T | None:
            if (code := self.poll()) is not None:
                raise Failure(f"{self.log.stem} exited with {code} while waiting for {what}")
            return probe()

        try:
            return wait_for(what, while_running, timeout_s, interval_s)
        except Failure as failure:
            raise Failure(f"{failure}\n{self.output()[-2000:]}") from None

    def stop(self, timeout_s: float | None = TIMEOUT_S) -> int:
        """Sends SIGTERM and returns the exit code. Kills the process and raises if it does not exit in time."""
        self._child.terminate()
        try:
            return self._child.wait(timeout_s)
        finally:
            self.kill()

    def kill(self) -> None:
        """Sends SIGKILL and reaps the process. Does nothing if it has exited."""
        self._child.kill()
        self._child.wait()


class DevCluster:
    """`bankctl dev up` on a directory, as a context manager. Its output goes to `DIRECTORY.log`."""

    process: Process

    def __init__(
        self, programs: Path, directory: Path, *flags: str, environment: Mapping[str, str] | None = None
    ) -> None:
        self.programs, self.dir, self.flags, self.environment = programs, directory, flags, environment

    def __enter__(self: D) -> D:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> float:
        """Starts the cluster and returns the seconds until it was ready."""
        begun = time.monotonic()
        command: list[str | Path] = [self.programs / "bankctl", "dev", "up", "--dir", self.dir, *self.flags]
        self.process = Process(command, Path(f"{self.dir}.log"), environment=self.environment)
        try:
            self.wait_until_ready()
        except BaseException:
            self.stop()
            raise
        return time.monotonic() - begun

    def wait_until_ready(self, timeout_s: float = TIMEOUT_S) -> None:
        """Waits for the line `ready`. By then there is a leader, and `cluster.json` names the gateway."""
        self.process.wait_for("the cluster to start", lambda: "ready" in self.process.output().splitlines(), timeout_s)

    def stop(self) -> None:
        """Stops all processes and keeps the directory."""
        self.process.stop()

    def description(self) -> Any:
        """The current contents of `cluster.json`."""
        return json.loads((self.dir / "cluster.json").read_text(encoding="utf-8"))

    @property
    def url(self) -> str:
        """The gateway's base URL."""
        return str(self.description()["http"]["url"])

    @property
    def token(self) -> str:
        """The secret of the gateway's initial token."""
        return str(self.description()["http"]["token"])

    def run(self, program: str, *arguments: str | Path, environment: Mapping[str, str] | None = None) -> str:
        """Runs a program that must succeed, and returns its standard output."""
        command, variables = [self.programs / program, *arguments], {**os.environ, **(environment or {})}
        return succeeded(
            subprocess.run(command, env=variables, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        )

    def bankctl(self, *arguments: str | Path) -> str:
        """Runs `bankctl` at the first node that responds."""
        sockets = ":".join(node["socket"] for node in self.description()["nodes"])
        return self.run("bankctl", *arguments, environment={"BANKCTL_SOCKET": sockets})

    def httpd(self, *arguments: str) -> str:
        """Runs `raftbank-httpd` with the gateway's configuration."""
        return self.run("raftbank-httpd", "--config", self.dir / "http.toml", *arguments)
