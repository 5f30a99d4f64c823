"""A rolling upgrade from 0.5.0 under load, a rollback of every process on its own data, and the upgrade again.
Then the level is raised and the tokens are imported, beside a gateway of 0.5.0.

Usage: tokens.py OLD_PROGRAMS NEW_PROGRAMS
"""

import shutil
import sys
import tempfile
from pathlib import Path

from checks import LEVEL, expect, expect_newer, passed
from cluster import GATEWAY, Cluster, succeeded, wait_for
from load import Listener, Load

GENESIS = """name = "upgrade"
salt = "upgrade"
engine = "{engine}"
level = 4
time_ms = 1767225600000
accounts = [{{ name = "source", balance = 1000000 }}, {{ name = "sink" }}]
"""


def status(cluster: Cluster, token: str) -> int:
    """The new gateway's answer to a read with this token."""
    connection = cluster.connect()
    connection.request("GET", "/v1/accounts/sink", headers={"Authorization": f"Bearer {token}"})
    return connection.getresponse().status


def import_tokens(cluster: Cluster, load: Load, old: Path, new: Path, token: str) -> None:
    """The released gateway keeps a file of its own, and must read past the blocks with settings."""
    released = f"{GATEWAY}-released"
    leaver = cluster.token("add", "leaver", "--role", "read")
    cluster.configure_gateway(released)
    config = cluster.dir / f"{released}.toml"
    config.write_text(config.read_text().replace("tokens.toml", "released.toml"))
    shutil.copy(cluster.dir / "tokens.toml", cluster.dir / "released.toml")
    cluster.start(released, old)
    listeners = [Listener(cluster, gateway, token) for gateway in (released, GATEWAY)]

    def run(*arguments: str) -> str:
        result = cluster.run("raftbank-httpd", "--config", f"{GATEWAY}.toml", "token", *arguments, programs=new)
        succeeded(result)
        return result.stderr

    wait_for("the members' levels", lambda: cluster.ctl("upgrade", programs=new)["supported"] == LEVEL)
    expect(cluster.ctl("upgrade", "finalize", "--force", programs=new)["level"], LEVEL, "the level")
    load.progress()
    expect("ignores the cluster's tokens" in run("import"), True, "the warning about the released gateway")
    load.progress()
    expect(status(cluster, leaver), 200, "an imported token")
    run("revoke", "leaver")
    expect(status(cluster, leaver), 401, "a revoked token")
    load.progress()
    for listener in listeners:
        listener.expect_whole_chain()
    (cluster.dir / "chain.jsonl").write_text(succeeded(cluster.bankctl("export", programs=old)))
    expect_newer(cluster.bankctl("verify", "--export", "chain.jsonl", programs=old))
    succeeded(cluster.bankctl("verify", "--export", "chain.jsonl", programs=new))


def main(old: Path, new: Path) -> None:
    """Runs it on both engines."""
    for engine in ("raft", "paxos"):
        with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
            cluster.create(GENESIS.format(engine=engine))
            cluster.configure_gateway()
            token = cluster.token("add", "shop", "--role", "pay")
            cluster.start(GATEWAY)
            load = Load(cluster, old, token, pause_s=0.1)
            for programs in (new, old, new):
                load.roll(programs)
            import_tokens(cluster, load, old, new, token)
            transfers = load.finish()
            expect(len({cluster.ctl("verify", at=node)["head"] for node in cluster.nodes}), 1, "different heads")
            passed(f"{engine}: forward, back, forward and imported, and none of {transfers} transfers failed")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
