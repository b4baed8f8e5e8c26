"""`apus ctl cluster verify`, `apus fsck`, and the repair of a node whose files are damaged."""

import hashlib
import json
import os
import random
import unittest

import harness

# Random payloads do not compress, so they fill the table files.
PAYLOADS = {f"state/{number}": random.Random(number).randbytes(2000) for number in range(100)}
OPTIONS = {"cluster.ranges.inbox": 1, "cluster.ranges.retain": 1, "cluster.ranges.dist": 2}


def fill(node):
    with node.connect("publisher") as client:
        for topic, payload in PAYLOADS.items():
            client.publish(topic, payload, retain=True)


def retained(node):
    with node.connect("reader") as client:
        client.subscribe("state/#")
        return {message.topic: message.payload for message in (client.receive() for _ in PAYLOADS)}


def flip_bit(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 4]))


def damage_state(node):
    """Flips a bit in the middle of the largest table file, and returns the file."""
    table = max((node.data / "state").glob("*.sst"), key=lambda path: path.stat().st_size)
    assert table.stat().st_size > 100_000, "the messages are not in the state store"
    flip_bit(table, table.stat().st_size // 2)
    return table


def contents(directory):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in directory.rglob("*") if path.is_file()}


def fsck(node):
    return harness.apus("fsck", "--data", node.data)


class ClusterTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return OPTIONS

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        fill(cls.node)

    def verify(self):
        done = self.node.ctl("cluster", "verify", "--json")
        return done.returncode, json.loads(done.stdout)["ranges"]

    def wait_repaired(self):
        def is_repaired():
            code, ranges = self.verify()
            return code == 0 and all(sum(one["isVoter"] for one in item["replicas"]) == 3 for item in ranges)
        harness.wait_until(is_repaired, "all ranges have three equal voters")

    def test_equal_replicas_are_consistent(self):
        self.wait_repaired()
        done = self.nodes[1].ctl("cluster", "verify", "--range", "retain-1")
        self.assertEqual(done.returncode, 0, done)
        self.assertRegex(done.stdout, r"retain-1 +consistent +\d+ +\d{3} +3 of 3 +-")
        self.assertEqual(self.node.ctl("cluster", "verify", "--range", "retain-99").returncode, 1)
        self.assertEqual(self.node.ctl("cluster", "verify", "--range", "../nodes").returncode, 64)

    def test_damage_found_at_the_start_is_repaired(self):
        node = self.nodes[1]
        node.stop()
        table = damage_state(node)
        self.assertIn(table.name, fsck(node).stdout)
        node.start()
        self.assertEqual(retained(node), PAYLOADS)
        self.wait_repaired()
        self.assertTrue((node.data / "state" / "damaged" / table.name).exists())
        self.assertEqual(node.metrics()["apus_damaged_state_kept"], 1)

    @unittest.skipUnless(os.environ.get("VERIFY_RUNNING_NODE"), "waits up to 20 s for the repair; run make repair-test")
    def test_damage_in_a_running_node_is_found_and_repaired(self):
        node = self.nodes[2]
        node.restart()
        self.wait_repaired()
        own, = [one["id"] for one in node.api("GET", "/cluster/nodes").json["nodes"] if one["isSelf"]]
        damage_state(node)
        code, ranges = self.verify()
        faulty = [(item["range"], item["state"], one["node"]) for item in ranges for one in item["replicas"]
                  if one["finding"] == "damaged"]
        self.assertEqual((code, faulty), (1, [("retain-1", "repairing", own)]))
        self.assertIn("REPLICA_DAMAGED", "".join(one.log for one in self.nodes))
        harness.wait_until(lambda: "being rebuilt from other nodes" in node.log, "the node has restarted")
        node.wait_ready()
        self.assertEqual(retained(node), PAYLOADS)
        self.wait_repaired()


class SingleNodeTests(unittest.TestCase):
    def setUp(self):
        self.node, = self.enterContext(harness.Cluster()).start(1, OPTIONS)
        fill(self.node)

    def test_fsck_changes_nothing_and_names_damaged_files(self):
        running = fsck(self.node)
        self.assertEqual(running.returncode, 2)
        self.assertIn("is in use", running.stderr)
        self.assertEqual(harness.apus("fsck", "--data", self.node.data.parent).returncode, 2)
        self.node.stop()
        before = contents(self.node.data)
        sound = fsck(self.node)
        self.assertEqual(sound.returncode, 0, sound)
        self.assertEqual(contents(self.node.data), before)

        table, segment = damage_state(self.node), max((self.node.data / "log").glob("*.log"))
        flip_bit(segment, 100)
        damaged = fsck(self.node)
        self.assertEqual(damaged.returncode, 1, damaged)
        self.assertIn(table.name, damaged.stdout)
        self.assertIn(segment.name, damaged.stdout)

    def test_the_schedule_reports_damage_and_the_only_copy_is_kept(self):
        self.node.options["cluster.verifyInterval"] = "1s"
        self.node.restart()
        table = damage_state(self.node)
        harness.wait_until(lambda: "RANGE_UNRESOLVED" in self.node.log, "the schedule finds the damage")
        self.assertGreater(self.node.metrics()["apus_verifications_unresolved_total"], 0)
        self.node.stop()
        self.node.launch()
        self.assertNotEqual(self.node.process.wait(harness.PATIENCE_SECONDS), 0)
        self.assertIn("restore a backup", self.node.log)
        self.assertTrue(table.exists())
