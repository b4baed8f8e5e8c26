"""A first node that has lost its disk, and a copy of a running node."""

import shutil
import unittest

import harness
from harness import wait_until


class ReinstalledNodeTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.first = self.cluster.add_node()
        self.first.options["listeners.links"] = self.first.links
        self.first.start()

    def test_an_empty_first_node_is_not_ready_and_stops_no_member(self):
        second, third = self.cluster.join(), self.cluster.join()
        wait_until(lambda: all(
            node.api("GET", "/cluster/nodes").json["toleratedFailures"] == 1 for node in self.cluster.nodes))
        with second.connect() as client:
            self.assertLess(client.publish("door", "open", retain=True), 0x80)
        self.first.kill()
        shutil.rmtree(self.first.data)
        self.first.launch()
        wait_until(lambda: self.first.is_listening() and "another cluster" in self.first.request("GET", "/readyz").text)
        for role in ("front", "full"):
            joiner = self.cluster.add_node({"cluster.role": role, "cluster.join": self.first.links})
            joiner.options["listeners.links"] = joiner.links
            joiner.launch()
            wait_until(lambda joiner=joiner: f"join of {joiner.links} refused" in self.first.log)
        self.assertFalse(self.first.is_ready())
        # The joiner has not bound itself to the empty node, and passes it over among its seeds.
        joiner.kill()
        joiner.options["cluster.join"] = f"{self.first.links},{second.links}"
        joiner.start()
        self.assertEqual(joiner.api("GET", "/retained/door").status, 200)
        second.restart()
        self.assertIn("belongs to another cluster", second.log)
        wait_until(lambda: third.api("GET", "/retained/door").status == 200)

    def test_a_copy_of_a_running_node_is_refused(self):
        self.first.stop()
        clone = self.cluster.add_node()
        shutil.copytree(self.first.data, clone.data)
        self.first.start()
        clone.options |= {"listeners.links": clone.links, "cluster.join": self.first.links}
        clone.launch()
        self.assertEqual(clone.process.wait(harness.PATIENCE_SECONDS), 2)
        self.assertIn("is a copy of the directory of the running node", clone.log)
