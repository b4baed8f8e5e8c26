"""Small runs of `apus-perf fleet` and `apus-bench lifetime`. `make fleet` and `make turns` are the large ones."""

import pathlib
import subprocess
import tempfile
import unittest

import harness


class FleetTests(unittest.TestCase):
    def run_program(self, name, *arguments):
        program = pathlib.Path(harness.BINARY).with_name(name)
        if not program.exists():
            self.skipTest(f"{name} is not beside the broker")
        with tempfile.TemporaryDirectory() as directory:
            return subprocess.run(
                [program, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                env=harness.ENVIRONMENT | {"TMPDIR": directory}, timeout=6 * harness.PATIENCE_SECONDS)

    def test_clients_of_a_killed_front_node_return_and_lose_nothing(self):
        done = self.run_program(
            "apus-perf", "fleet", "-c", "600", "--generators", "2", "--rate", "100",
            "--duration", "1s", "--timeout", str(harness.PATIENCE_SECONDS))
        # The other checks can fail on a machine that stalls a node for seconds.
        self.assertRegex(done.stdout, r"failover: .* 600 clients")
        self.assertRegex(done.stdout, r"ok +acknowledged messages lost for persistent sessions: 0")
        self.assertRegex(done.stdout, r"ok +ranges whose replicas moved: 0")

    def test_a_node_that_cannot_start_ends_the_run_with_its_error(self):
        done = self.run_program("apus-perf", "fleet", "-c", "100", "--set", "noSuchOption=1")
        self.assertEqual(done.returncode, 1)
        self.assertIn("noSuchOption", done.stdout)

    def test_every_phase_of_the_turn_benchmark_finishes(self):
        done = self.run_program("apus-bench", "lifetime", "20000")
        self.assertEqual(done.returncode, 0, done.stdout)
