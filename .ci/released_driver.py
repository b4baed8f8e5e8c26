"""Runs one end-to-end file or one page of an extracted release, and writes the outcome as JSON.

    released_driver.py TREE NAME OUTCOME_FILE

released_tests.py starts this script. APUS_BINARY names the broker.
"""

import ctypes
import dataclasses
import importlib
import json
import os
import sys
import unittest
from pathlib import Path
from typing import Any

from runner import PR_SET_CHILD_SUBREAPER

END_TO_END = "Tests/System/EndToEnd"
EXAMPLES = "Tests/System/Examples"


@dataclasses.dataclass
class Outcome:
    """`count` is the number of tests or examples that ran. The lists hold pairs of a name and a message."""

    count: int = 0
    failures: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    skips: list[tuple[str, str]] = dataclasses.field(default_factory=list)


def example_runner(tree: Path) -> Any:
    """The release's own run_examples.py."""
    sys.path.insert(0, str(tree / EXAMPLES))
    return importlib.import_module("run_examples")


def run_file(tree: Path, name: str) -> Outcome:
    result = unittest.TextTestRunner().run(unittest.defaultTestLoader.discover(str(tree / END_TO_END), name))
    # A subtest has the name of its test, and its parameters begin the message.
    failures = [(getattr(test, "test_case", test).id(), f"{test}\n{text}")
                for test, text in result.failures + result.errors]
    failures += [(test.id(), "unexpected success") for test in result.unexpectedSuccesses]
    skips = [(test.id(), reason) for test, reason in result.skipped]
    return Outcome(max(result.testsRun - len(skips), 0), failures, skips)


def run_page(tree: Path, name: str) -> Outcome:
    """Continues after a failed example, so that an accepted failure does not hide the rest of its page."""
    runner = example_runner(tree)
    binary = Path(os.environ["APUS_BINARY"])
    outcome = Outcome()
    run_example = runner.Workspace.run

    def record(failure: Exception) -> None:
        print(f"FAILED: {failure}")
        outcome.failures.append((str(failure).partition(": ")[0], str(failure)))

    def run_and_continue(workspace: Any, example: Any) -> None:
        outcome.count += 1
        try:
            run_example(workspace, example)
        except runner.Failure as failure:
            # After these failures, the shell takes no further commands.
            if any(words in str(failure).splitlines()[0] for words in ("timed out", "ended the shell")):
                raise
            record(failure)

    runner.Workspace.run = run_and_continue
    # A workspace waits for the orphans of its shells before it deletes their files.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0)
    try:
        runner.check_configurations(tree / name, binary)
        for procedure in runner.procedures(tree / name):
            if any("apus-perf" in one.commands for one in procedure) and not binary.with_name("apus-perf").exists():
                outcome.skips.append((procedure[-1].location, "apus-perf is not beside the broker"))
            elif (verdict := runner.run_procedure(tree / name, procedure, binary, False)).startswith("skipped: "):
                outcome.skips.append((procedure[-1].location, verdict.removeprefix("skipped: ")))
    except runner.Failure as failure:
        record(failure)
    return outcome


def main(tree: Path, name: str, outcome_file: Path) -> int:
    os.chdir(tree)
    outcome = run_page(tree, name) if name.endswith(".md") else run_file(tree, name)
    outcome_file.write_text(json.dumps(dataclasses.asdict(outcome)))
    return 1 if outcome.failures else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])))
