"""Starts `bankctl dev up` in a temporary directory or a container."""
import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
import weakref
from pathlib import Path
from typing import Optional, TypeVar

from ..bank import Bank
from . import supervisor

Self = TypeVar("Self", bound="Ledger")
START_S = 120
# The paths of the ledger's Unix sockets must stay below about 100 bytes.
TEMPORARY_BYTES_MAX = 50
RESERVED_FLAGS = ("--dir", "--listen", "--token", "--no-http")


class Ledger:
    """A new ledger, by default of one node. `flags` are those of `bankctl dev up`, such as `"--asset", "EUR"`.

    It runs the container image RAFTBANK_IMAGE if that is set, with RAFTBANK_ENGINE, docker or podman. Otherwise it runs
    `bankctl` from the directory RAFTBANK_BIN, or from PATH. The arguments `programs` and `image` take precedence.

    Leaving its `with` block stops it and deletes its data. So do `close` and the end of the process.
    """

    bank: Bank
    url: str
    token: str  # it has every right
    dir: Optional[Path]  # of `bankctl dev up`, unless the ledger runs in a container

    def __init__(self, *flags: str, programs: "str | os.PathLike[str] | None" = None,
                 image: Optional[str] = None) -> None:
        arguments = _with_defaults(flags)
        image = image or (None if programs else os.environ.get("RAFTBANK_IMAGE"))
        program = _engine() if image else _bankctl(programs or os.environ.get("RAFTBANK_BIN"))
        is_too_long = not image and len(tempfile.gettempdirb()) > TEMPORARY_BYTES_MAX
        folder = Path(tempfile.mkdtemp(prefix="raftbank-", dir="/tmp" if is_too_long else None))
        self.token, self.dir = secrets.token_hex(16), None if image else folder / "raftbank-dev"
        name, log = f"raftbank-{secrets.token_hex(8)}", folder / "log"
        start, stop = ["dev", "up", "--dir", str(self.dir)], None
        if image:
            start = ["run", "--rm", "--name", name, "--publish", "127.0.0.1::8645", "--env", "BANKCTL_DEV_TOKEN", image]
            stop = [program, "stop", name]
        job = json.dumps([[program, *start, *arguments], stop, str(folder)])
        with log.open("ab") as output:
            # In a session of its own, so that Ctrl-C leaves it time to clean up.
            process = subprocess.Popen([sys.executable, "-I", "-S", supervisor.__file__, job], stdin=subprocess.PIPE,
                                       stdout=output, stderr=output, start_new_session=True,
                                       env={**os.environ, "BANKCTL_DEV_TOKEN": self.token})
        # Not tied to `self`: after `bank = Ledger().bank`, the ledger must go on.
        self._stop = weakref.finalize(Ledger, _stop, process, folder, os.getpid())
        try:
            _wait_until_ready(process, log)
            if self.dir is None:
                published = subprocess.check_output([program, "port", name, "8645/tcp"], text=True, timeout=START_S)
                self.url = f"http://{published.split()[0]}"
            else:
                http = json.loads((self.dir / "cluster.json").read_bytes())["http"]
                self.url, self.token = http["url"], http["token"]
            self.bank = Bank(self.url, self.token)
            self.bank.status()  # an engine can publish the port a moment after the gateway listens
        except BaseException:
            self._stop()
            raise

    def close(self) -> None:
        """Closes `bank`, stops the ledger and deletes its data."""
        self.bank.close()
        self._stop()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _with_defaults(flags: tuple[str, ...]) -> list[str]:
    def has(*names: str) -> bool:
        return any(flag.startswith(names) for flag in flags)

    if not all(isinstance(flag, str) for flag in flags):
        raise TypeError('expected flags of `bankctl dev up`, each a str, such as "--asset", "EUR"')
    if has(*RESERVED_FLAGS):
        raise ValueError(f"a Ledger takes none of {', '.join(RESERVED_FLAGS)}: use its `dir`, `url` and `token`")
    return [*(() if has("-n", "--nodes") else ["--nodes=1"]), *(() if has("--relays") else ["--relays=1"]), *flags]


def _bankctl(programs: "str | os.PathLike[str] | None") -> str:
    if found := shutil.which("bankctl", path=programs or None):
        return os.path.abspath(found)
    raise FileNotFoundError(f"cannot find bankctl in {programs or 'PATH'}: set RAFTBANK_BIN to the directory of "
                            "raftbank's programs, or RAFTBANK_IMAGE to its container image")


def _engine() -> str:
    names = [chosen] if (chosen := os.environ.get("RAFTBANK_ENGINE")) else ["docker", "podman"]
    for name in names:
        if found := shutil.which(name):
            return found
    raise FileNotFoundError(f"cannot find {' or '.join(names)} to run the image: set RAFTBANK_ENGINE")


def _wait_until_ready(process: "subprocess.Popen[bytes]", log: Path) -> None:
    until = time.monotonic() + START_S
    while True:
        has_ended, output = process.poll() is not None, log.read_text("utf-8", "replace")
        if has_ended or supervisor.EXITED in output:
            raise RuntimeError(f"the ledger did not start:\n{output[-4000:]}")
        if "ready" in output.splitlines():
            return
        if time.monotonic() > until:
            raise TimeoutError(f"the ledger was not ready within {START_S} seconds:\n{output[-4000:]}")
        time.sleep(0.02)


def _stop(process: "subprocess.Popen[bytes]", folder: Path, owner: int) -> None:
    if owner != os.getpid():  # a forked child exits
        return
    was_running = process.poll() is None
    process.communicate(b"\n", timeout=3 * supervisor.STOP_S)
    if folder.exists():
        shutil.rmtree(folder)
    if was_running and process.returncode != 0:
        raise RuntimeError(f"the ledger did not stop within {supervisor.STOP_S} seconds, and was killed")
