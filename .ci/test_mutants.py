"""Tests of Tests/Mutants/run.sh, in a small repository whose tests and simulator are shell scripts."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[1] / "Tests/Mutants"
MAKEFILE = """build-tests:
\tinstall -D program .build/release/simulate
\tinstall -D program .build/release/apusPackageTests.xctest
"""
# The last argument says what the program does with a mutant.
PROGRAM = """#!/usr/bin/env bash
[ -n "$APUS_MUTANT" ] || exit 0
case ${!#} in
Fails) exit 1 ;;
Sleeps) exec sleep 600 ;;
IgnoresTerm) trap '' TERM; exec sleep 600 ;;
FailsAndSleeps) echo 'recorded an issue'; exec sleep 600 ;;
esac
"""


class MutantTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(SCRIPTS, self.root / "Tests/Mutants")
        self.source = self.root / "Sources/Base/A.swift"
        self.source.parent.mkdir(parents=True)
        self.source.write_text("act()\n")
        (self.root / "Makefile").write_text(MAKEFILE)
        (self.root / "program").write_text(PROGRAM)
        self.environment = {"PATH": os.environ["PATH"]}
        subprocess.run("git init -q && git add .", shell=True, cwd=self.root, env=self.environment, check=True)

    def run_mutants(self, tests: list[str], *arguments: str) -> tuple[int, dict[int, str]]:
        """Runs a mutant for each item of `tests`. Returns the exit status, and the verdicts by index."""
        entries = [f"== {index}\nin Sources/Base/A.swift\nby {by}\n< act()\n" for index, by in enumerate(tests)]
        (self.root / "Tests/Mutants/mutants").write_text("".join(entries))
        done = subprocess.run(
            [self.root / "Tests/Mutants/run.sh", *arguments], env=self.environment, capture_output=True, text=True)
        rows = [line.split() for line in done.stdout.splitlines() if " s  " in line]
        return done.returncode, {int(row[-1]): row[0] for row in rows}

    def shorten_limit_of_mutants(self) -> None:
        """Runs without a mutant keep their limit, so a busy machine cannot fail them."""
        wrapper = self.root / "timeout"
        wrapper.write_text(
            '#!/usr/bin/env bash\n[ -z "$APUS_MUTANT" ] || set -- "${@:1:3}" 0.5 "${@:5}"\n'
            f'exec {shutil.which("timeout")} "$@"\n')
        wrapper.chmod(0o755)
        self.environment["PATH"] = f"{self.root}:{os.environ['PATH']}"

    def test_a_failed_test_catches_a_mutant(self) -> None:
        status, verdicts = self.run_mutants(["Fails", "simulate Fails", "FailsAndSleeps", "Fails\nhangs in a loop"])
        self.assertEqual((status, list(verdicts.values())), (0, ["caught"] * 4))

    def test_a_survivor_fails_the_run_even_if_it_may_hang(self) -> None:
        self.assertEqual(self.run_mutants(["Passes\nhangs in a loop"]), (1, {0: "SURVIVED"}))

    def test_a_timeout_catches_only_a_mutant_that_is_marked(self) -> None:
        self.shorten_limit_of_mutants()
        self.assertEqual(self.run_mutants(["Sleeps\nhangs in a loop"]), (0, {0: "hangs"}))
        status, verdicts = self.run_mutants(["Sleeps", "simulate Sleeps", "IgnoresTerm"])
        self.assertEqual((status, list(verdicts.values())), (1, ["TIMEOUT"] * 3))

    def test_each_mutant_is_in_exactly_one_share(self) -> None:
        shares = [self.run_mutants(["simulate Fails"] * 6, "--share", share)[1] for share in ["1/2", "2/2"]]
        self.assertTrue(all(shares))
        self.assertEqual(sorted(index for share in shares for index in share), list(range(6)))
        self.assertEqual(self.run_mutants(["Fails"], "--share", "3/2"), (2, {}))

    def test_the_check_finds_a_stale_mutant_and_changes_nothing(self) -> None:
        self.assertEqual(self.run_mutants(["Fails"], "--check"), (0, {}))
        self.assertEqual([file.read_text() for file in self.source.parent.iterdir()], ["act()\n"])
        self.source.write_text("other()\n")
        self.assertEqual(self.run_mutants(["Fails"], "--check"), (1, {}))
