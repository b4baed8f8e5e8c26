"""Tests of the nightly run's plan, time limit and saved results."""

import contextlib
import io
import os
import re
import signal
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import long_checks
import steps
from long_checks import NIGHTLY, NIGHTS, RELEASE, Check
from runner import GRACE_SECONDS, STOP_SIGNALS, Step
from seeds import SeedRun

# The targets of Tests/targets.mk that no suite names.
NOT_IN_A_SUITE = {
    # They build, install or record.
    "deps", "build-checker", "uninstall", "dist", "data", "interface", "bench-baselines",
    # Another target covers them.
    "core", "fuzz", "fuzz-files", "manual-check",
    # They measure, and are run by hand.
    "measure-streams", "measure-delayed", "backup-scaling", "callback-latency", "login-cost", "paging",
    "bench-features", "revocation-latency",
    "bench-targets", "cluster-costs", "failover", "elections", "digests", "simulate-coverage", "postgres-logins",
}


class PlanTests(unittest.TestCase):
    def test_every_night_fits_into_two_hours(self) -> None:
        self.assertLess(long_checks.NIGHT_MINUTES_MAX + GRACE_SECONDS / 60, 120)
        self.assertLess(long_checks.PLANNED_MINUTES_MAX, long_checks.NIGHT_MINUTES_MAX)
        self.assertEqual([one.name for one in NIGHTLY if not 0 < one.planned < one.limit], [])
        for night in NIGHTS:
            minutes = sum(one.planned for one in long_checks.plan(NIGHTLY, str(night), {}))
            self.assertLessEqual(long_checks.PREPARATION_MINUTES + minutes, long_checks.PLANNED_MINUTES_MAX, night)

    def test_a_week_runs_every_nightly_check(self) -> None:
        week = {one.name for night in NIGHTS for one in long_checks.plan(NIGHTLY, str(night), {})}
        self.assertCountEqual(week, [one.name for one in NIGHTLY])

    def test_every_check_is_in_a_suite(self) -> None:
        targets = set(re.findall(r"^([a-z-]+):", (steps.ROOT / "Tests/targets.mk").read_text(), re.MULTILINE))
        long = {one.arguments.split()[0] for one in NIGHTLY + RELEASE}
        short = {name for step in steps.ci_steps() for name in re.findall(r"make ([a-z-]+)", step.command)}
        self.assertLessEqual(long, targets | {"lint"})
        self.assertEqual(targets - long - short, NOT_IN_A_SUITE)


class NightTests(unittest.TestCase):
    """Runs `.ci/nightly` with a Makefile whose targets fail while a file `break-TARGET` exists."""

    def setUp(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(root))
        for number in STOP_SIGNALS:
            self.addCleanup(signal.signal, number, signal.getsignal(number))
        Path("Makefile").write_text("build a b c:\n\techo $@$(SEED) >>ran; test ! -e break-$@\nslow:\n\tsleep 600\n")
        self.commit = "first"
        self.checks = [Check("a SEED={seed}", 5), Check("b SEED={seed}", 5, night=1), Check("c", 5, night=2)]
        self.enterContext(mock.patch.dict(os.environ))
        self.enterContext(mock.patch.object(long_checks, "NIGHTLY", self.checks))
        self.enterContext(mock.patch.multiple(
            steps, ROOT=root, LOGS=root / "logs", current_commit=lambda _: self.commit,
            setup=lambda *_: Step("setup", "true", steps.SERIAL, 5)))

    def nightly(self, arguments: str) -> tuple[int, str]:
        """Returns the exit status, and the targets that ran with their seeds."""
        Path("ran").write_text("")
        with contextlib.redirect_stdout(io.StringIO()) as output:
            status = steps.main("nightly", arguments.split())
        self.output = output.getvalue()
        return status, " ".join(Path("ran").read_text().split())

    def test_a_failure_runs_first_with_its_seed_until_it_passes(self) -> None:
        Path("break-b").touch()
        self.assertEqual(self.nightly("--night 1 --seed 10"), (1, "build a10 b10"))
        self.assertEqual(self.nightly("--night 2 --seed 20"), (1, "build b10 a20 c"))
        Path("break-b").unlink()
        self.assertEqual(self.nightly("--night 3 --seed 30"), (0, "build b10 a30"))
        self.assertEqual(self.nightly("--night 3 --seed 40"), (0, "build a40"))

    def test_results_keep_their_commit_and_survive_an_edit(self) -> None:
        Path("break-b").touch()
        self.nightly("--night 1 --seed 10")
        Path("break-b").unlink()
        self.commit = "second"
        self.assertEqual(self.nightly("--resume"), (0, "build b10"))
        self.assertRegex(self.output, r"Passed earlier:\na +first")
        self.assertEqual(self.nightly("--results"), (1, ""))
        self.assertRegex(self.output, r"\na +first .* passed\nb +second .* passed\nc +no result")

    def test_a_damaged_file_of_results_makes_every_step_run(self) -> None:
        Path("nightly.json").write_text("[")
        self.assertEqual(self.nightly("--resume c"), (0, "build c"))

    def test_a_night_fails_at_its_time_limit_and_the_next_one_catches_up(self) -> None:
        self.checks.insert(0, Check("slow", 20))
        with mock.patch.object(long_checks, "NIGHT_MINUTES_MAX", 0.01):
            self.assertEqual(self.nightly("--night 1 --seed 10")[0], 1)
        del self.checks[0]
        self.assertEqual(self.nightly("--night 2 --seed 20"), (0, "build a10 b10 c"))


class SeedTests(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def run_seeds(self, script: str, first: int, seconds: float, cores: int = 1) -> tuple[list[int], list[int]]:
        seeds = SeedRun(["sh", "-c", script], first, seconds, Path("unfinished"))
        with contextlib.redirect_stdout(io.StringIO()):
            seeds.run(cores)
        return sorted(seeds.passed), seeds.failed

    def test_a_failed_seed_runs_with_any_budget_until_it_passes(self) -> None:
        self.assertEqual(self.run_seeds("test {} != 3", 3, 0), ([], [3]))
        self.assertEqual(self.run_seeds("test {} != 3", 10, 0), ([10], [3]))
        self.assertEqual(self.run_seeds("true", 20, 0), ([3, 20], []))
        self.assertEqual(self.run_seeds("true", 30, 0), ([30], []))

    def test_a_run_goes_on_after_a_failure_until_the_tenth(self) -> None:
        self.assertEqual(self.run_seeds("test {} = 2", 1, 600), ([2], [1, *range(3, 12)]))

    def test_seeds_run_together(self) -> None:
        os.mkfifo("pipe")
        script = "case {} in 1) echo >pipe ;; 2) cat pipe ;; *) false ;; esac"
        self.assertEqual(self.run_seeds(script, 1, 600, cores=2)[0], [1, 2])
