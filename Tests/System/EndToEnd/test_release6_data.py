"""What data of release 0.6.0 keeps, and where its tenants behave like all others."""

import tarfile
import unittest

import harness
from destinations import Web, running
from harness import wait_until


class Release6DataTests(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(harness.Cluster())
        with tarfile.open(harness.ROOT / "Tests/System/Compatibility/d822905c/single.tar.xz") as archive:
            archive.extractall(cluster.directory)
        [self.node] = cluster.start(1, {"tenantDefaults.ExtendedTopics": True})

    def test_a_new_sink_gets_the_current_syntax(self):
        web = running(self, Web())
        http = {"url": web.url + "/write", "format": "single", "body": "climate ${topic[1]}=${payload}"}
        self.assertLess(self.node.api("PUT", "/sinks/db", {"topics": ["d/+"], "http": http}).status, 300)
        for value in "12":
            self.node.api("POST", "/publish", {"topic": "d/living room", "payload": value, "qos": 1})
            end = f"={value}".encode()
            bodies = wait_until(lambda end=end: [one.body for one in web.accepted if end in one.body])
            self.assertEqual(bodies[0], b"climate living room" + end)
            self.node.restart()

    def test_only_a_stored_replay_keeps_positions_of_three_parts(self):
        with self.node.connect("historian", clean=False) as stored, self.node.connect("new", clean=False) as new:
            new.subscribe("$replay/log/earliest/+/#")
            self.assertRegex(stored.receive().topic.split("/")[3], r"^\d+-\d+-\d+$")
            self.assertRegex(new.receive().topic.split("/")[3], r"^\d+-\d+-\d+-.+$")
