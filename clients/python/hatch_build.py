"""Packs verifier/verify.py as `raftbank._verifier`, so that the repository has only one copy of it."""
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface  # type: ignore[import-not-found]

PACKED = "raftbank/_verifier.py"


class PackVerifier(BuildHookInterface):  # type: ignore[misc]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        # An editable install reads the original, and an sdist has the copy already.
        if version != "editable" and not Path(self.root, PACKED).exists():
            build_data["force_include"]["../../verifier/verify.py"] = PACKED
