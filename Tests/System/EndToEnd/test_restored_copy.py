"""A restored copy leaves other systems alone until it is resumed (Docs/Run/BACKUP.md)."""

import contextlib
import json
import select
import unittest

import harness
from destinations import Port, Web, running
from harness import wait_until

PAUSED = ["sink archive", "sink bridge", "source orders", "webhooks"]


class RestoredCopyTests(unittest.TestCase):
    def setUp(self):
        """`remote` stands for a broker. The original has stopped before it listens, so any caller is the copy."""
        self.archive, self.hook = (self.enterContext(contextlib.closing(Web())) for _ in range(2))
        self.remote = self.enterContext(contextlib.closing(Port()))
        self.cluster = self.enterContext(harness.Cluster())
        backup, mqtt = self.cluster.directory / "backup", {"address": self.remote.address}
        with harness.Cluster() as original:
            [node] = original.start(1, harness.UNTIMED)
            self.definitions = {
                "/sinks/archive": {"topics": ["t/#"], "http": {"url": self.archive.url}},
                "/sinks/bridge": {"topics": ["t/#"], "mqtt": mqtt},
                "/sources/orders": {"topics": ["orders/#"], "mqtt": mqtt},
                "/sources/idle": {"topics": ["idle/#"], "mqtt": mqtt}}
            for path, definition in self.definitions.items():
                self.assertEqual(node.api("PUT", path, definition).status, 201)
            self.ctl(node, "sources", "pause", "idle")
            self.publish(node, "saved")
            self.ctl(node, "backup", "create", backup)
        self.remote.socket.listen(64)
        running(self, self.archive), running(self, self.hook)
        self.node = self.cluster.add_node(harness.UNTIMED | {"webhooks.urls": self.hook.url})
        self.node.options["listeners.links"] = self.node.links
        done = harness.apus("restore", backup, "--data", self.node.data)
        self.assertIn("apus ctl cluster resume", done.stdout, done.stderr)
        self.node.start()

    def ctl(self, node, *arguments):
        done = node.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def publish(self, node, name):
        with node.connect(name, timeout=harness.PATIENCE_SECONDS) as client:
            self.assertEqual(client.publish("t/a", name), 0)

    def is_remote_called(self, seconds=0):
        return bool(select.select([self.remote.socket], [], [], seconds)[0])

    def paused(self, node):
        return node.api("GET", "/cluster/nodes").json.get("pausedByRestore")

    def alerts(self, node):
        items = node.api("GET", "/cluster/alerts").json["items"]
        return [alert["summary"] for alert in items if alert["name"] == "ApusPausedByRestore"]

    def connected(self):
        events = [event for request in self.hook.accepted for event in json.loads(request.body)["events"]]
        return sorted(event["clientID"] for event in events if event["type"] == "connected")

    def test_a_cluster_waits_through_a_restart_and_then_resumes_what_was_running(self):
        self.publish(self.node, "first")
        self.node.restart()
        joined = self.cluster.join()
        self.publish(joined, "second")
        changed = self.definitions["/sources/orders"] | {"topics": ["orders/+"]}
        self.assertEqual(joined.api("PUT", "/sources/orders", changed).status, 200)
        for path in self.definitions:
            wait_until(lambda path=path: joined.api("GET", path).json["partitions"][0].get("owner"), "it has an owner")
            self.assertEqual(joined.api("GET", path).json["state"], "paused")
        self.assertEqual(self.paused(joined), PAUSED)
        self.assertIn(", ".join(PAUSED), self.ctl(joined, "cluster", "status"))
        self.assertEqual(self.alerts(joined), [f"Paused since the restore: {', '.join(PAUSED)}."])
        self.assertFalse(self.is_remote_called(2))
        self.assertEqual((self.archive.accepted, self.hook.accepted), ([], []))

        self.assertEqual(self.ctl(joined, "cluster", "resume"), f"Resumed: {', '.join(PAUSED)}.\n")
        wait_until(lambda: [payload for _, payload in self.archive.messages()] == ["saved", "first", "second"])
        wait_until(lambda: self.connected() == ["first", "second"], "the webhook gets the events of both nodes")
        self.assertTrue(self.is_remote_called(harness.PATIENCE_SECONDS))
        sources = joined.api("GET", "/sources").json["items"]
        self.assertEqual({one["name"]: one["paused"] for one in sources}, {"idle": True, "orders": False})
        self.assertEqual((self.paused(joined), self.alerts(joined)), (None, []))
        self.assertIn("Nothing was changed", self.ctl(joined, "cluster", "resume"))

    def test_one_sink_can_be_resumed_or_left_out(self):
        self.ctl(self.node, "sinks", "resume", "archive")
        self.ctl(self.node, "sinks", "pause", "bridge")
        wait_until(lambda: self.archive.messages() == [("t/a", "saved")])
        self.assertEqual(self.paused(self.node), ["source orders", "webhooks"])
        self.assertFalse(self.is_remote_called(2))
        self.ctl(self.node, "cluster", "resume")
        self.assertTrue(self.node.api("GET", "/sinks/bridge").json["paused"])
