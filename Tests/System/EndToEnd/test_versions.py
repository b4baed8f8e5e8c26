"""The cluster version of one release. `make upgrade-test` checks a real upgrade."""

import json
import subprocess
import unittest

import harness


class ClusterVersionTests(harness.ClusterTest):
    node_count = 3

    def status(self, node):
        return json.loads(node.ctl("cluster", "version", "--json").stdout)

    def test_every_node_registers_its_versions(self):
        for node in self.nodes:
            harness.wait_until(lambda node=node: [one["isCurrent"] for one in self.status(node)["nodes"]] == [True] * 3)
            status = self.status(node)
            self.assertEqual({one["newestVersion"] for one in status["nodes"]}, {status["activeVersion"]})
            self.assertFalse(status["canFinalize"])
            self.assertEqual((node.data / "format").read_text(), f"apus data {status['activeVersion']}\n")

    def test_finalize_without_an_upgrade_changes_nothing(self):
        done = self.nodes[1].ctl("cluster", "finalize")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("is already", done.stdout)

    def test_directory_of_a_finalized_upgrade_is_refused(self):
        data = self.cluster.directory / "finalized"
        data.mkdir()
        (data / "format").write_text("apus data 200\n")
        done = harness.apus(
            "serve", "--data", data, "--set", "listeners.tcp=127.0.0.1:0", "--set", "listeners.http=127.0.0.1:0")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("cannot be rolled back", done.stdout + done.stderr)


class NextVersionTests(unittest.TestCase):
    def test_the_patch_of_the_upgrade_test_applies(self):
        done = subprocess.run(
            ["git", "apply", "--check", "Tests/System/Compatibility/next-version.patch"],
            cwd=harness.ROOT, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
