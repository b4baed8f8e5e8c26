"""The tenant setting `CompatibleWithRelease6`, and the upgrades that make it the default."""

import tarfile
import unittest

import harness
import test_stream_readers
from destinations import Web, running
from harness import wait_until
from test_stream_readers import position

SETTING = "CompatibleWithRelease6"


class OriginTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def unpack(self, commit, name):
        folder = self.cluster.directory / f"{commit}-{name}"
        with tarfile.open(harness.ROOT / f"Tests/System/Compatibility/{commit}/{name}.tar.xz") as archive:
            archive.extractall(folder)
        return next(folder.iterdir())

    def upgraded(self, commit):
        node = self.cluster.add_node()
        node.data = self.unpack(commit, "single")
        node.start()
        return node

    def restored(self, backup):
        node = self.cluster.add_node()
        self.assertEqual(harness.apus("restore", backup, "--data", node.data).returncode, 0)
        node.start()
        return node

    def is_set(self, node):
        return node.api("GET", "/tenants/default").json["effectiveSettings"][SETTING]

    def test_only_data_of_that_release_makes_it_the_default(self):
        for commit, is_set in [("a44ef866", False), ("d822905c", True), ("4f4ba2b2", False)]:
            with self.subTest(commit):
                node = self.upgraded(commit)
                self.assertEqual(self.is_set(node), is_set)
                self.assertEqual(node.api("POST", "/cluster/finalize").status, 200)
                self.assertLess(node.api("PUT", "/tenants/default", {"settings": {}}).status, 300)
                node.restart()
                node.reload()
                self.assertEqual(self.is_set(node), is_set)
                backup = self.cluster.directory / commit
                self.assertEqual(node.ctl("backup", "create", backup).returncode, 0)
                for source in (backup, self.unpack(commit, "backup")):
                    self.assertEqual(self.is_set(self.restored(source)), is_set)

    def test_a_sink_keeps_its_syntax_until_it_is_stored_again(self):
        node, web = self.upgraded("d822905c"), running(self, Web())
        http = {"url": web.url + "/write", "format": "single", "body": "climate ${topic[1]}=${payload}"}

        def store():
            self.assertLess(node.api("PUT", "/sinks/db", {"topics": ["d/+"], "http": http}).status, 300)

        def expect(value, pattern):
            node.api("POST", "/publish", {"topic": "d/living room", "payload": value, "qos": 1})
            bodies = wait_until(lambda: [one.body for one in web.accepted if f"={value}".encode() in one.body])
            self.assertRegex(bodies[0], pattern)

        store()
        expect("1", rb"living\\ room=1 \d{19}")
        self.assertEqual(node.api("POST", "/cluster/finalize").status, 200)
        self.assertEqual(node.ctl("tenants", "set", "default", f"{SETTING}=false").returncode, 0)
        node.restart()
        expect("2", rb"living\\ room=2 \d{19}")
        store()
        expect("3", rb"living room=3$")


class BehaviourTests(test_stream_readers.ReaderTest):
    @classmethod
    def options(cls):
        return super().options() | {f"tenantDefaults.{SETTING}": True, "tenantDefaults.ExtendedTopics": True}

    def test_a_position_has_three_parts_and_a_replay_replaces_none(self):
        self.define("short", partitions=4)
        self.publish("short/a", [0])
        reader = self.replay("$replay/short/earliest/+/#", "short", clean=False)
        last = position(reader.receive())
        self.assertRegex(last, r"^\d+-\d+-\d+$")
        self.assertEqual(reader.subscribe(f"$replay/short/after={last}/+/#"), 1)
        self.assertEqual(len(self.filters("short")), 2)

    def test_a_gap_waits_for_the_next_message(self):
        self.define("gap")
        self.leave(self.replay("$replay/gap/earliest/+/#", "gap", clean=False), "gap")
        self.publish("gap/a", [0])
        self.purge("gap")
        reader = self.connect(self.node, "gap", clean=False)
        self.assertRaises(TimeoutError, reader.receive, 5)
        self.publish("gap/a", [1])
        self.assertRegex(reader.receive().topic, "-gap/gap/a$")

    def test_a_changed_password_stops_delayed_messages(self):
        for user in ("changed", "kept"):
            self.node.api("PUT", f"/users/{user}?tenant=acme", {"password": "secret"})
        reader = self.connect(self.node, user="acme/kept", password="secret")
        reader.subscribe("later")
        for user in ("changed", "kept"):
            with self.node.connect(user=f"acme/{user}", password="secret") as client:
                self.assertEqual(client.publish("$delayed/10/later", user), 0)
        self.node.api("PUT", "/users/changed?tenant=acme", {"password": "other"})
        self.assertEqual(reader.receive(harness.PATIENCE_SECONDS).payload, b"kept")
