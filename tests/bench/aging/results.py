"""The results file, which is rewritten after every stage so that an interrupted run keeps what it measured."""

from __future__ import annotations

import http.client
import json
import subprocess
from pathlib import Path
from typing import Any, Callable

from bank import say

Json = dict[str, Any]
# What a failing program can cause. It ends one measurement, not the whole run.
FAILURES = (RuntimeError, OSError, LookupError, ValueError, subprocess.SubprocessError, http.client.HTTPException)


class Results:
    """Figures by part and stage."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.data: Json = json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}
        self.failures = 0

    def save(self, part: str, stage: str, figures: Json) -> None:
        """Adds figures to a stage."""
        self.data.setdefault(part, {}).setdefault(stage, {}).update(figures)
        self.path.parent.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(".new")
        new.write_text(json.dumps(self.data, indent=1) + "\n", encoding="utf-8")
        new.replace(self.path)

    def discard(self, part: str, stage: str | None = None) -> None:
        """Forgets an earlier run's stage, or its whole part."""
        if stage is None:
            self.data.pop(part, None)
        else:
            self.data.get(part, {}).pop(stage, None)

    def failure(self, what: str, error: BaseException) -> Json:
        self.failures += 1
        message = f"{type(error).__name__}: {error}"
        say(f"FAILED {what}: {message}")
        return {"error": message}

    def attempt(self, what: str, measure: Callable[[], Json]) -> Json:
        """The figures, or the error in their place."""
        try:
            figures = measure()
        except FAILURES as error:
            return self.failure(what, error)
        say(f"  {what}: {json.dumps(figures)}")
        return figures
