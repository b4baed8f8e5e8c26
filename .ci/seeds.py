"""Runs consecutive seeds of a simulator on every core, until a time budget is spent or ten seeds have failed.

A seed stays in the folder --unfinished from its start until it passes. The next run begins with those seeds, so a
failure repeats even if that run has other seeds or less time.
"""

import argparse
import itertools
import os
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# A seed takes seconds, but shrinking its failure can take minutes.
SEED_SECONDS_MAX = 300
# One fault must not hide the others, but the next run repeats every failed seed.
FAILURES_MAX = 10


class SeedRun:
    """Hands out each seed to one thread. The budget limits the start of new seeds; a started seed runs to its end."""

    def __init__(self, command: Sequence[str], first: int, seconds: float, unfinished: Path) -> None:
        unfinished.mkdir(parents=True, exist_ok=True)
        self.command = command
        self.unfinished = unfinished
        self.deadline = time.monotonic() + seconds
        # The first seed runs with any budget, so that no run passes without a seed.
        required = {first, *(int(file.name) for file in unfinished.iterdir())}
        self.required = sorted(required)
        self.fresh = (seed for seed in itertools.count(first) if seed not in required)
        self.lock = threading.Lock()
        self.passed: list[int] = []
        self.failed: list[int] = []

    def next_seed(self) -> int | None:
        with self.lock:
            if self.required:
                return self.required.pop(0)
            return None if len(self.failed) >= FAILURES_MAX or time.monotonic() >= self.deadline else next(self.fresh)

    def work(self) -> None:
        while (seed := self.next_seed()) is not None:
            marker = self.unfinished / str(seed)
            marker.touch()
            command = [word.replace("{}", str(seed)) for word in self.command]
            done = subprocess.run(
                ["timeout", "--verbose", str(SEED_SECONDS_MAX), *command],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
            if done.returncode:
                self.failed.append(seed)
                print(f"{done.stdout}FAILED: seed {seed}; replay it with: {' '.join(command)}", flush=True)
            else:
                self.passed.append(seed)
                marker.unlink()

    def run(self, cores: int) -> None:
        with ThreadPoolExecutor(cores) as pool:
            try:
                for worker in [pool.submit(self.work) for _ in range(cores)]:
                    worker.result()
            finally:
                # After Ctrl-C, the threads must start no further seeds.
                self.deadline = 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, required=True)
    parser.add_argument("--first", type=int, required=True)
    parser.add_argument("--unfinished", type=Path, required=True)
    parser.add_argument("command", nargs="+", help="runs one seed, for which {} stands")
    arguments = parser.parse_args()
    seeds = SeedRun(arguments.command, arguments.first, arguments.minutes * 60, arguments.unfinished)
    seeds.run(len(os.sched_getaffinity(0)))
    print(f"first seed {arguments.first}: {len(seeds.passed)} seeds passed, {len(seeds.failed)} failed")
    return 1 if seeds.failed else 0


if __name__ == "__main__":
    sys.exit(main())
