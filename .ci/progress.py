"""Remembers which steps of a run have passed, so that `--resume` can leave them out."""

import hashlib
import json
import subprocess
from pathlib import Path

from runner import Result


def source_state(root: Path) -> str:
    """A digest of every file that git does not ignore. It is empty outside a git checkout."""
    listed = subprocess.run(["git", "ls-files", "-z", "-co", "--exclude-standard"], cwd=root, capture_output=True)
    digest = hashlib.sha256()
    for name in sorted(listed.stdout.decode().split("\0")):
        if (root / name).is_file():
            digest.update(name.encode() + hashlib.sha256((root / name).read_bytes()).digest())
    return "" if listed.returncode else digest.hexdigest()


class Progress:
    """The first seed of a run and its passed steps. They count only for the sources with which they ran."""

    def __init__(self, file: Path, sources: str, seed: int) -> None:
        self.file, self.sources, self.seed = file, sources, seed
        self.passed: set[str] = set()

    def load(self) -> bool:
        """Takes over the saved run. Returns false if there is none of the same sources."""
        try:
            saved = json.loads(self.file.read_text())
            if not self.sources or saved["sources"] != self.sources:
                return False
            self.seed, self.passed = int(saved["seed"]), set(saved["passed"])
        except (OSError, ValueError, KeyError, TypeError):
            return False
        return True

    def record(self, result: Result) -> None:
        (self.passed.discard if result.problem else self.passed.add)(result.step.name)
        self.file.parent.mkdir(parents=True, exist_ok=True)
        draft = self.file.with_suffix(".new")
        draft.write_text(json.dumps({"sources": self.sources, "seed": self.seed, "passed": sorted(self.passed)}))
        draft.replace(self.file)
