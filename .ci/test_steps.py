"""Tests of the CI scripts themselves. The step `lint` runs them."""

import contextlib
import io
import re
import signal
import tempfile
import unittest
from pathlib import Path

import skips
import steps
import swift_suites
from runner import STOP_SIGNALS, Lane, Result, Runner, Step

WIDE = Lane("wide", width=4)


class RunnerTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.folder))
        for number in STOP_SIGNALS:
            self.addCleanup(signal.signal, number, signal.getsignal(number))

    def problems(self, *listed: Step) -> list[str]:
        with contextlib.redirect_stdout(io.StringIO()):
            return [result.problem for result in Runner(listed, self.folder).run()]

    def test_a_failure_stops_only_the_steps_that_need_it(self) -> None:
        problems = self.problems(
            Step("a", "echo once >>count; exit 3", WIDE, 5),
            Step("b", "true", WIDE, 5, needs=["a"]),
            Step("c", "true", WIDE, 5, needs=["b"]),
            Step("d", "test -e count", WIDE, 5, after=["a"]))
        self.assertEqual(problems, ["exit status 3", "not run: it needs a", "not run: it needs b", ""])
        self.assertEqual(Path("count").read_text(), "once\n")

    def test_a_failure_in_a_list_or_a_pipeline_fails_the_step(self) -> None:
        problems = self.problems(Step("a", "false; true", WIDE, 5), Step("b", "false | true", WIDE, 5))
        self.assertEqual(problems, ["exit status 1"] * 2)

    def test_a_skip_fails_unless_it_is_allowed_for_that_step(self) -> None:
        allowed = f"skipped: {skips.RAFT_SCRIPTS}"
        problems = self.problems(
            Step("test/timed", f"echo {allowed}", WIDE, 5), Step("soak", f"echo {allowed}", WIDE, 5),
            Step("sanitize", f"echo {allowed}; echo skipped: no root", WIDE, 5))
        self.assertEqual(problems, ["", f"unexpected skip: {allowed}", "unexpected skip: skipped: no root"])

    def test_a_step_ends_at_its_time_limit(self) -> None:
        self.assertEqual(self.problems(Step("a", "sleep 600", WIDE, 0.001)), ["not finished within 0.001 minutes"])

    def test_a_process_in_another_session_ends_with_its_step(self) -> None:
        command = "mkfifo ready; setsid sh -c 'echo $$ >ready; exec sleep 600' & cat ready >process"
        self.assertEqual(self.problems(Step("a", command, WIDE, 5)), [""])
        self.assertFalse(Path("/proc", Path("process").read_text().strip()).exists())

    def test_a_step_cannot_undo_the_niceness_of_its_lane(self) -> None:
        command = 'test "$(nice -n -5 nice)" = "$(nice)"'
        self.assertEqual(self.problems(Step("a", command, Lane("yielding", width=1, niceness=5), 5)), [""])

    def test_steps_of_a_wide_lane_run_together(self) -> None:
        problems = self.problems(
            Step("pipe", "mkfifo pipe", WIDE, 5),
            Step("a", "echo >pipe", WIDE, 5, needs=["pipe"]),
            Step("b", "cat pipe", WIDE, 5, needs=["pipe"]))
        self.assertEqual(problems, [""] * 3)

    def test_steps_of_a_narrow_lane_take_turns(self) -> None:
        narrow = Lane("narrow", width=1)
        problems = self.problems(*(Step(name, "mkdir lock; sleep 0.3; rmdir lock", narrow, 5) for name in "ab"))
        self.assertEqual(problems, [""] * 2)


class ReportTests(unittest.TestCase):
    def result(self, name: str, output: str, problem: str = "") -> Result:
        return Result(Step(name, "", WIDE, 1), problem, output, start=0)

    def test_skips_are_listed_and_test_names_are_not(self) -> None:
        skipped = [
            '➜ Test "a full disk" skipped: "needs root"',
            "➜ Suite DirectWriteTests skipped.",
            "test_repair (test_verify.Tests.test_repair) ... skipped 'run make repair-test'",
            "skipped 'no Helm'",
            "README.md: skipped: cannot create a network namespace",
            "skipped: the soak with io_uring",
            "paho-c                 skipped: a C compiler is missing",
        ]
        others = [
            '◇ Test "an unknown field is skipped" started.',
            '✔ Test "skipped: nothing" passed after 0.1 seconds.',
            "test_counted_as_skipped (test_trace.Tests.test_counted_as_skipped) ... ok",
        ]
        self.assertEqual(skips.found("\n".join(skipped + others)), skipped)

    def test_the_report_names_the_failure_before_the_swift_summary(self) -> None:
        summary = "✔ Test run with 7 tests in 2 suites passed after 1.0 seconds."
        report = steps.report([self.result("test", summary), self.result("soak", "", "exit status 2")], 1)
        self.assertEqual(report[-2:], ["FAILED: soak. The lines below count only the Swift tests.", summary])

    def test_the_report_names_the_exception_that_ended_a_test(self) -> None:
        for exception in ["TimeoutError: timed out", "mqtt_client.Closed: the server closed the connection"]:
            report = steps.report([self.result("soak", f"ERROR: test_a\n{exception}", "exit status 2")], 1)
            self.assertIn(f"  {exception}", report)

    def test_the_summary_of_a_failed_part_of_the_swift_tests_comes_last(self) -> None:
        failed, passed = "Test run with 7 tests failed", "Test run with 2 tests passed"
        results = [self.result("test/deterministic", failed, "exit status 2"), self.result("test/timed", passed)]
        self.assertEqual(steps.report(results, 1)[-2:], [passed, failed])

    def test_the_timed_swift_tests_skip_exactly_the_deterministic_ones(self) -> None:
        deterministic, timed = steps.select(steps.ci_steps(), ["test"], with_needs=False)
        self.assertEqual(deterministic.command.replace("run-tests FILTER=", "test SKIP="), timed.command)

    def test_suites_with_sockets_and_unknown_targets_are_timed(self) -> None:
        pattern = swift_suites.deterministic_pattern(steps.ROOT)
        suites = ["BrokerTests.SimulationTests", "BrokerTests.LimitTests", "BrokerTests.NodeEventTests", "New.Tests"]
        self.assertEqual([suite for suite in suites if re.search(pattern, f"{suite}/test()")], suites[:1])

    def test_every_predecessor_is_listed_before_its_step(self) -> None:
        for listed in [steps.suite_steps(suite, "all", 1, {}) for suite in ["run", "nightly", "release"]]:
            for index, step in enumerate(listed):
                self.assertLessEqual({*step.needs, *step.after}, {one.name for one in listed[:index]})

    def test_a_selected_step_brings_the_steps_that_it_needs(self) -> None:
        selected = steps.select(steps.ci_steps(), ["soak"], with_needs=True)
        self.assertEqual([step.name for step in selected], ["libraries", "setup", "build-apus", "soak"])

    def test_a_run_installs_a_browser_and_opens_the_console_beside_the_build_of_the_tests(self) -> None:
        _, setup, build, console = steps.select(steps.ci_steps(), ["console-test"], with_needs=True)
        self.assertIn("install-deps.sh --console", setup.command)
        self.assertEqual((build.name, console.lane, console.after), ("build-apus", steps.SYSTEM, ()))
        self.assertNotIn(console.name, skips.ALLOWED)
        # Before Python 3.12, unittest passes if its pattern matches no file.
        self.assertTrue((steps.ROOT / "Tests/System/Console" / console.command.partition("FILTER=")[2]).is_file())
