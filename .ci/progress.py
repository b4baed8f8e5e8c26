"""Keeps the latest result of each step with its commit, for `--resume`, `--results` and the rerun of failures."""

import dataclasses
import json
import subprocess
from pathlib import Path


def current_commit(root: Path) -> str:
    """The commit of a checkout, with `+edits` if its files differ from it."""
    def git(*arguments: str) -> str:
        return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True).stdout.strip()

    commit = git("rev-parse", "--short=8", "HEAD") or "unknown"
    return commit + ("+edits" if git("--no-optional-locks", "status", "--porcelain") else "")


@dataclasses.dataclass(frozen=True)
class Record:
    """One result of a step. `problem` is empty if the step passed."""

    commit: str
    seed: int
    seconds: float
    problem: str


class Progress:
    """The saved state of one suite. `seed`, `night` and `passed` describe the current run; `latest` outlives it."""

    def __init__(self, file: Path, seed: int, night: str) -> None:
        self.file = file
        self.latest: dict[str, Record] = {}
        self.begin(seed, night)

    def begin(self, seed: int, night: str) -> None:
        self.seed = seed
        self.night = night
        self.passed: set[str] = set()

    def load(self) -> bool:
        """Takes over the saved state. Returns false if there is none."""
        try:
            saved = json.loads(self.file.read_text())
            self.latest = {name: Record(**fields) for name, fields in saved["latest"].items()}
            self.begin(int(saved["seed"]), saved["night"])
            self.passed = set(saved["passed"])
        except (OSError, ValueError, KeyError, TypeError):
            return False
        return True

    def failures(self) -> dict[str, int]:
        """The steps that failed or could not run, with their seeds."""
        return {name: record.seed for name, record in self.latest.items() if record.problem}

    def record(self, name: str, record: Record) -> None:
        self.latest[name] = record
        (self.passed.discard if record.problem else self.passed.add)(name)
        latest = {name: dataclasses.asdict(one) for name, one in self.latest.items()}
        state = {"seed": self.seed, "night": self.night, "passed": sorted(self.passed), "latest": latest}
        self.file.parent.mkdir(parents=True, exist_ok=True)
        draft = self.file.with_suffix(".new")
        draft.write_text(json.dumps(state, indent=1))
        draft.replace(self.file)
