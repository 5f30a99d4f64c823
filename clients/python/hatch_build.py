"""Packs verifier/verify.py as `raftbank._verifier`, and the licences, so that the repository has one copy of each."""
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface  # type: ignore[import-not-found]

PACKED = "raftbank/_verifier.py"
LICENSES = ("LICENSE-APACHE", "LICENSE-MIT")


class PackSharedFiles(BuildHookInterface):  # type: ignore[misc]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        # An editable install reads the originals, and an sdist has the copies already.
        if version == "editable" or Path(self.root, PACKED).exists():
            return
        build_data["force_include"]["../../verifier/verify.py"] = PACKED
        for name in LICENSES:
            if self.target_name == "wheel":
                build_data["extra_metadata"][f"../../{name}"] = f"licenses/{name}"
            else:
                build_data["force_include"][f"../../{name}"] = name
