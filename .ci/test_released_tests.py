"""Tests of the verdict of `make released-tests`."""

import contextlib
import io
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import released_tests
from released_driver import END_TO_END, Outcome
from released_tests import Accepted, judge
from runner import STOP_SIGNALS

SUBTESTS = """
import unittest
class Tests(unittest.TestCase):
    def test_b(self):
        for number in (1, 2):
            with self.subTest(number):
                self.assertEqual(number, 0)
"""


class ReleasedTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        for number in STOP_SIGNALS:
            self.addCleanup(signal.signal, number, signal.getsignal(number))

    def outcomes(self, source: str) -> dict[str, Outcome]:
        tree = self.folder / "tree"
        (tree / END_TO_END).mkdir(parents=True)
        (tree / END_TO_END / "test_a.py").write_text(source)
        return released_tests.run(tree, ["test_a.py"], [], 1, self.folder)

    def test_every_failure_of_a_test_needs_an_entry_with_its_message(self) -> None:
        outcomes = self.outcomes(SUBTESTS)
        accepted = [Accepted("test_a.Tests.test_b", f"{number} != 0", internal="a count") for number in (1, 2)]
        self.assertEqual([judge(outcomes, accepted[:count])[0] for count in range(3)], [False, False, True])

    def test_an_entry_can_accept_additions_but_not_removals(self) -> None:
        entry = Accepted("test", "added", unless="removed", internal="a list")
        self.assertEqual([entry.covers("test", message) for message in ("added", "added, removed")], [True, False])

    def test_a_file_that_ends_without_an_outcome_fails(self) -> None:
        self.assertFalse(judge(self.outcomes("import os; os._exit(0)"), [])[0])

    def test_every_accepted_failure_has_a_reason(self) -> None:
        released_tests.accepted_failures()
        self.assertRaises(ValueError, Accepted, "test", "message")

    def test_a_filter_names_files_and_pages_and_must_match(self) -> None:
        names = ["test_a.py", "test_b.py", "Pages/A.md"]
        self.assertEqual(released_tests.matching(names, ["test_b*", "A.md", "Pages/A.md"]), names[1:])
        self.assertRaises(ValueError, released_tests.matching, names, ["A.md", "B.md"])

    def test_nodes_get_a_setting_only_if_the_binary_knows_it(self) -> None:
        binary = self.folder / "apus"
        binary.write_text('#!/bin/bash\n[[ $* != *Unknown* ]] && printf %s "$APUS_TENANT_DEFAULTS__Known"\n')
        binary.chmod(0o755)
        self.assertEqual(released_tests.with_setting(binary, "Unknown", self.folder / "programs"), binary)
        wrapper = released_tests.with_setting(binary, "Known", self.folder / "programs")
        self.assertEqual([subprocess.check_output([wrapper, one], env={}) for one in ("serve", "ctl")], [b"true", b""])
