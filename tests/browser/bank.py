"""A development cluster with its gateway."""

import json
import subprocess
import time

PATIENCE = 120


class Bank:
    """`bankctl dev up` on a folder, for a `with` statement."""

    def __init__(self, programs, folder, options=("--accounts", "alice:1000,bob:0,shop:50")):
        self.programs, self.folder, self.options = programs, folder, options

    def __enter__(self):
        up = [self.programs / "bankctl", "dev", "up", "--dir", self.folder, *self.options]
        self.process = subprocess.Popen(up, stdout=subprocess.PIPE, text=True)
        begun = time.monotonic()
        for line in self.process.stdout:
            if line.startswith("ready"):
                break
        else:
            raise RuntimeError(f"the cluster failed to start: exit code {self.process.wait()}")
        print(f"the cluster is ready after {time.monotonic() - begun:.1f} s", flush=True)
        http = json.loads((self.folder / "cluster.json").read_text())["http"]
        self.url, self.token = http["url"], http["token"]
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(PATIENCE)
        self.process.stdout.close()

    def ctl(self, *words):
        """What a command prints."""
        return self.run("bankctl", f"--socket={self.folder}/n1.sock", *words)

    def httpd(self, *words):
        """What the gateway's program prints, with the gateway's own configuration."""
        return self.run("raftbank-httpd", f"--config={self.folder}/http.toml", *words)

    def run(self, program, *words):
        command = [self.programs / program, *words]
        return subprocess.run(command, stdout=subprocess.PIPE, check=True, text=True, timeout=PATIENCE).stdout
