"""Podman with a store of its own, in the network, mount and process namespaces that `run` has made."""

import json
import os
import subprocess

from launcher import TIMEOUT_S, succeeded

# Without systemd and control groups, and within the limits that an unprivileged sandbox grants.
CONFIGURATION = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
cgroups = "disabled"
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
[network]
network_backend = "netavark"
network_config_dir = "{work}/networks"
"""
STORAGE = """
[storage]
driver = "vfs"
graphroot = "{work}/storage"
runroot = "/run/containers/storage"
"""


def attempt(*command, **options):
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S,
                          check=False, **options)


def run(*command, **options):
    return succeeded(attempt(*command, **options)).strip()


def podman(*arguments):
    return run("podman", *arguments)


def inspect(name):
    return json.loads(podman("inspect", name))[0]


def set_up(work):
    # crun refuses a machine that has both versions of control groups.
    run("mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup")
    for directory in ("/run", "/dev/shm"):
        run("mount", "-t", "tmpfs", "tmpfs", directory)
    run("ip", "link", "set", "lo", "up")
    for variable, text in (("CONTAINERS_CONF", CONFIGURATION), ("CONTAINERS_STORAGE_CONF", STORAGE)):
        (work / variable).write_text(text.format(work=work))
        os.environ[variable] = str(work / variable)
