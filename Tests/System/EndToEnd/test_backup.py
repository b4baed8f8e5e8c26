"""Backs up three nodes under load, and restores the backup to one node that then grows to three."""

import json
import re
import shutil
import stat
import struct
import threading

import harness
import mqtt_client

FILES = ["inbox.rows", "manifest", "retain.rows", "system.rows"]
# Large enough to be stored once for all queues.
SHARED_PAYLOAD = bytes(range(256)) * 160
# Larger than one response of the API.
LARGE_PAYLOAD = bytes(range(251)) * 12_000
SENSORS = [f"sensor-{number}" for number in range(12)]


class Publisher(threading.Thread):
    """Publishes the numbers from 0 until it is stopped. `count` of them have been acknowledged."""

    def __init__(self, node, name, qos):
        super().__init__(daemon=True)
        self.client = node.connect(name, clean=False, timeout=harness.PATIENCE_SECONDS)
        self.topic, self.qos, self.count, self.is_stopped = f"load/{name}", qos, 0, False

    def burst(self, count):
        """Publishes at QoS 1 without waiting for each acknowledgement."""
        for number in range(count):
            head = mqtt_client.prefixed(self.topic) + struct.pack("!HB", number + 1, 0)
            self.client.send(mqtt_client.PUBLISH, head + str(number).encode(), 2)
        for _ in range(count):
            self.client.expect(mqtt_client.PUBACK)
        self.count = count

    def run(self):
        with self.client:
            while not self.is_stopped and self.client.publish(self.topic, str(self.count), self.qos) == 0:
                self.count += 1


def crc32c(data):
    value = 0xFFFFFFFF
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ 0x82F63B78 * (value & 1)
    return value ^ 0xFFFFFFFF


def succeed(result):
    assert result.returncode == 0, result.stderr
    return result.stdout


class BackupTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"tenantDefaults.MaxUserPayloadBytes": 4 << 20, "tenantDefaults.QueueQoS0Offline": True, "loops": 2}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.backup = cls.cluster.directory / "backup"
        connected = cls.fill()
        publishers = [Publisher(cls.nodes[index], f"qos{qos}", qos) for index, qos in enumerate([1, 2])]
        # Most of such a queue is only on disk.
        publishers[0].burst(500)
        for publisher in publishers:
            publisher.start()
        harness.wait_until(lambda: all(one.count > 10 for one in publishers), "the publishers are running")
        presplit = ["POST", "/cluster/presplit", {"store": "inbox", "count": 9}]
        splitter = threading.Thread(target=cls.node.api, args=presplit)
        cls.acknowledged = {one.topic: one.count for one in publishers}
        splitter.start()
        cls.summary = json.loads(succeed(cls.nodes[2].ctl("backup", "create", cls.backup, "--json")))
        splitter.join()
        for publisher in publishers:
            publisher.is_stopped = True
            publisher.join()
        for client in connected:
            client.close()
        cls.restore()

    @classmethod
    def fill(cls):
        """Returns the clients that stay connected during the backup."""
        subscriptions = {"backend": "load/#", "worker": "$share/team/jobs", "watcher": "wills/#"}
        for name, topic_filter in (subscriptions | dict.fromkeys(SENSORS, "firmware")).items():
            with cls.node.connect(name, clean=False) as client:
                assert client.subscribe(topic_filter, 2) == 2
        with cls.node.connect("writer") as writer:
            assert writer.publish("firmware", SHARED_PAYLOAD) == 0
            assert writer.publish("config/large", LARGE_PAYLOAD, retain=True) in (0, 16)
            assert writer.publish("config/small", "on", retain=True) in (0, 16)
            assert [writer.publish("jobs", str(number)) for number in range(3)] == [0] * 3
        succeed(cls.node.ctl("range", "split", "inbox-1"))
        assert cls.node.api("PUT", "/users/alice", {"password": "correct horse"}).status in (200, 201)
        online = cls.nodes[1].connect("online", clean=False, will=("wills/online", "gone"))
        online.subscribe("news")
        # This QoS 2 publish is not released before the backup.
        online.send(mqtt_client.PUBLISH, mqtt_client.prefixed("wills/first") + struct.pack("!HB", 1, 0), 4)
        online.expect(mqtt_client.PUBREC)
        clean = cls.nodes[2].connect("clean")
        clean.subscribe("clean/#")
        clean.subscribe("$share/visitors/clean/#")
        return [online, clean]

    @classmethod
    def restore(cls):
        cls.restored = harness.Cluster()
        cls.addClassCleanup(cls.restored.close)
        first = cls.restored.add_node(cls.options() | {"authentication.order": ["store", "anonymous"]})
        first.options["listeners.links"] = first.links
        succeed(harness.apus("restore", cls.backup, "--data", first.data))
        first.start()
        succeed(first.ctl("range", "split", "inbox-2"))
        cls.restored.join()
        cls.restored.join()
        harness.wait_until(
            lambda: all(len(one["voters"]) == 3 for one in first.api("GET", "/cluster/ranges").json["ranges"]),
            "every range has three voters")

    def resume(self, name):
        client = self.connect(self.restored.nodes[2], name, clean=False)
        self.assertTrue(client.session_present)
        return client

    def copy(self):
        copy = shutil.copytree(self.backup, self.cluster.directory / "copy")
        self.addCleanup(shutil.rmtree, copy)
        return copy

    def assert_refused(self, backup, name):
        data = self.cluster.directory / "refused"
        for arguments in [("backup", "verify", backup), ("restore", backup, "--data", data)]:
            result = harness.apus(*arguments)
            self.assertEqual(result.returncode, 1, result)
            self.assertIn(str(backup / name), result.stderr)
        self.assertFalse(data.exists())

    def test_acknowledged_messages_are_delivered_in_order_and_the_publishers_continue(self):
        for qos in (1, 2):
            self.assertEqual(self.resume(f"qos{qos}").publish(f"load/qos{qos}", "end", qos), 0)
        backend, received = self.resume("backend"), {topic: [] for topic in self.acknowledged}
        while any(payloads[-1:] != [b"end"] for payloads in received.values()):
            message = backend.receive()
            received[message.topic].append(message.payload)
        for topic, count in self.acknowledged.items():
            numbers = [int(payload) for payload in received[topic][:-1]]
            self.assertEqual(numbers[:count], list(range(count)))
            self.assertEqual(numbers, sorted(set(numbers)))

    def test_a_message_that_is_stored_once_reaches_every_queue(self):
        for name in SENSORS:
            self.assertEqual(self.resume(name).receive().payload, SHARED_PAYLOAD)

    def test_a_shared_group_keeps_its_queue_and_its_route(self):
        self.assertEqual(self.connect(self.restored.nodes[1]).publish("jobs", "3"), 0)
        worker = self.resume("worker")
        self.assertEqual([worker.receive().payload for _ in range(4)], [b"0", b"1", b"2", b"3"])

    def test_a_connected_client_has_lost_its_connection_and_may_reuse_packet_ids(self):
        watcher, online = self.resume("watcher"), self.resume("online")
        self.assertEqual(online.publish("wills/second", qos=2), 0)
        self.assertEqual([watcher.receive().topic for _ in range(3)], ["wills/first", "wills/online", "wills/second"])
        self.assertEqual(watcher.publish("news"), 0)
        self.assertEqual(online.receive().topic, "news")

    def test_clean_sessions_leave_no_routes_or_groups(self):
        self.assertEqual(self.connect(self.restored.nodes[0]).publish("clean/a"), 16)
        self.assertEqual(len(self.restored.nodes[0].api("GET", "/groups").json["items"]), 1)

    def test_users_and_retained_messages_are_there(self):
        node = self.restored.nodes[1]
        self.assertNotEqual(node.login(user="alice", password="wrong"), 0)
        client = self.connect(node, user="alice", password="correct horse")
        client.subscribe("config/#")
        received = {message.topic: message.payload for message in [client.receive(), client.receive()]}
        self.assertEqual(received, {"config/large": LARGE_PAYLOAD, "config/small": b"on"})

    def test_the_backup_is_private_and_verify_shows_its_contents(self):
        modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in [self.backup, *self.backup.iterdir()]}
        self.assertEqual(modes, {"backup": 0o700} | dict.fromkeys(FILES, 0o600))
        self.assertEqual(json.loads(succeed(harness.apus("backup", "verify", self.backup, "--json"))), self.summary)
        counts = [self.summary[name] for name in ["sessions", "retainedMessages", "configurationRecords"]]
        self.assertEqual(counts, [len(SENSORS) + 6, 2, 1])

    def test_a_damaged_truncated_or_missing_file_is_refused_by_name(self):
        copy = self.copy()
        for name in FILES:
            with self.subTest(name):
                intact = (copy / name).read_bytes()
                for damaged in [intact[:-3] + bytes([intact[-3] ^ 1]) + intact[-2:], b"\xff" + intact[1:], intact[:-1]]:
                    (copy / name).write_bytes(damaged)
                    self.assert_refused(copy, name)
                (copy / name).unlink()
                self.assert_refused(copy, name)
                (copy / name).write_bytes(intact)

    def test_a_backup_of_a_later_cluster_version_is_refused(self):
        manifest = self.copy() / "manifest"
        text = re.sub(r"cluster-version \d+", "cluster-version 200", manifest.read_text().rpartition("checksum")[0])
        manifest.write_text(f"{text}checksum {crc32c(text.encode())}\n")
        self.assertIn("cluster version 200", harness.apus("backup", "verify", manifest.parent).stderr)
        self.assert_refused(manifest.parent, "manifest")

    def test_nothing_is_overwritten(self):
        copy = self.copy()
        for result in [harness.apus("restore", self.backup, "--data", copy), self.node.ctl("backup", "create", copy)]:
            self.assertEqual(result.returncode, 1, result)
            self.assertIn("is not empty", result.stderr)
        self.assertEqual(sorted(path.name for path in copy.iterdir()), FILES)
        succeed(harness.apus("backup", "verify", copy))

    def test_the_restored_cluster_has_another_identity(self):
        old, new = [(nodes[0].data / "identity").read_text().split() for nodes in (self.nodes, self.restored.nodes)]
        self.assertEqual(old[1], self.summary["cluster"])
        self.assertNotEqual(old[1], new[1])

    def test_a_backup_succeeds_while_a_node_dies(self):
        self.nodes[1].kill()
        result = self.nodes[2].ctl("backup", "create", self.cluster.directory / "second", "--json")
        self.assertEqual(json.loads(succeed(result))["sessions"], self.summary["sessions"])
