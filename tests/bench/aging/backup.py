"""Times a full backup under load, an increment, a verification and a restore."""

from __future__ import annotations

import json
import os
import subprocess
import time
from pathlib import Path

from .cluster import POLL_S, Cluster, memory
from .results import Json


def size(directory: Path) -> int:
    return sum(file.stat().st_size for file in directory.rglob("*") if file.is_file())


def take(cluster: Cluster, directory: Path, accounts: int, payments_per_s: int) -> Json:
    """The increment holds the payments that ran during the full backup."""
    term = cluster.ctl("status")["term"]
    with cluster.payments(accounts, payments_per_s) as payments:
        full = cluster.stream("backup", directory)
    full["bytes"] = size(directory)
    increment = cluster.stream("backup", directory)
    increment["bytes"] = size(directory) - full["bytes"]
    status = cluster.ctl("status")
    figures = {"full": full, "increment": increment, "payments": payments, "members": len(status["members"])}
    return figures | {"elections": status["term"] - term, "verify": cluster.stream("backup", "verify", directory)}


def restore(programs: Path, backup: Path, directory: Path) -> Json:
    """Runs the daemon as `bankctl restore` does, so that the peak memory is that of the process that works."""
    directory.mkdir()
    config = directory / "node.toml"
    config.write_text(f'[node]\nid = "r1"\ndata_dir = "{directory}/r1"\nkey = "{directory}/r1.key"\n')
    os.sync()
    command = [programs / "raftbankd", "--config", config, "--restore", backup, "-o", "json"]
    begun, peak = time.monotonic(), 0
    with subprocess.Popen(command, stdout=subprocess.PIPE) as child:
        while child.poll() is None:
            peak = max(peak, memory(child.pid, "VmHWM"))
            time.sleep(POLL_S)
        output = child.communicate()[0]
    if child.returncode:
        raise RuntimeError(f"the restore ended with exit code {child.returncode}")
    return {"seconds": time.monotonic() - begun, "peak_bytes": peak, "height": json.loads(output)["height"]}
