"""Nodes whose clock is wrong, whose disk is slow, or whose files have gone back in time."""

import datetime
import shutil
import socket
import time
import unittest

import harness
from destinations import Web, running
from harness import wait_until
from machine_faults import AWAITS_SERVER, ONLY_ERROR_KNOWN, QUERY_KILLS, Machine

DAY = 86_400


class MachineTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def queue(self, node, count):
        with node.connect("backend", clean=False, session_expiry=DAY) as backend:
            backend.subscribe("meter")
        with node.connect() as meter:
            for number in range(count):
                self.assertEqual(meter.publish("meter", str(number), message_expiry=DAY), 0)

    def expect_queued(self, node, count):
        with node.connect("backend", clean=False, session_expiry=DAY) as backend:
            self.assertEqual([int(backend.receive().payload) for _ in range(count)], list(range(count)))

    def three_nodes(self):
        """Returns a healthy node, and another with its machine."""
        healthy, _, faulty = self.cluster.start(3)
        machine = Machine(self.cluster, faulty)
        faulty.restart()
        return healthy, faulty, machine


class PortTests(MachineTest):
    def test_gossip_begins_when_its_port_becomes_free(self):
        first, _, late = self.cluster.start(3)
        with socket.create_server(("127.0.0.1", 0)) as occupier:
            late.options["listeners.gossip"] = f"127.0.0.1:{occupier.getsockname()[1]}"
            late.restart()
            self.assertIn("gossip failed", late.log)
        wait_until(lambda: all(one["isReachable"] for one in first.api("GET", "/cluster/nodes").json["nodes"]))


class ClockTests(MachineTest):
    def test_a_corrected_clock_expires_nothing_and_sinks_get_the_wall_time(self):
        for error, while_running in [(-2 * DAY, True), (-2 * DAY, False), (365 * DAY, True)]:
            with self.subTest(error=error, while_running=while_running):
                node, web = self.cluster.add_node(), running(self, Web())
                machine = Machine(self.cluster, node)
                machine.set(error)
                node.start()
                if while_running:
                    machine.set(0)
                    wait_until(lambda node=node: "CLOCK_JUMPED" in node.log)
                self.queue(node, 3)
                node.stop()
                machine.set(0)
                node.start()
                self.assertIn("CLOCK_JUMPED", node.log)
                expiry = node.api("GET", "/sessions/backend").json["expiresAt"] / 1000
                self.assertAlmostEqual(expiry, time.time() + DAY, delta=600)
                self.expect_queued(node, 3)
                node.api("PUT", "/sinks/s", {"topics": ["meter"], "http": {"url": web.url}})
                self.queue(node, 1)
                stamp = datetime.datetime.fromisoformat(wait_until(web.members)[0]["time"])
                self.assertAlmostEqual(stamp.timestamp(), time.time(), delta=600)

    def test_the_majority_overrules_one_wrong_clock(self):
        healthy, faulty, machine = self.three_nodes()
        machine.set(DAY)
        wait_until(lambda: "CLOCK_SKEW" in faulty.log)
        wait_until(lambda: faulty.metrics()["apus_clock_skew_seconds"] > DAY / 2)

        def stamp():
            faulty.api("POST", "/publish", {"topic": "t", "payload": "1", "qos": 1, "retain": True})
            return healthy.api("GET", "/retained/t").json["publishedAt"] / 1000

        wait_until(lambda: abs(stamp() - time.time()) < 600, "messages have the majority's time")


class DowntimeTests(MachineTest):
    def evening(self, is_synchronized):
        """Returns a node whose clock is half a day behind. It has a command for an hour, and one for this moment."""
        node = self.cluster.add_node({"tenantDefaults.ExtendedTopics": True})
        machine = Machine(self.cluster, node)
        machine.set(-DAY // 2)
        machine.set_synchronized(is_synchronized)
        node.start()
        with node.connect("valve", clean=False, session_expiry=DAY) as valve:
            valve.subscribe("valve")
        with node.connect() as backend:
            self.assertEqual(backend.publish("valve", "old", message_expiry=3600), 0)
            self.assertEqual(backend.publish(f"$delayed/{int(time.time())}/valve", "scheduled"), 0)
        return node, machine

    def expect_commands(self, node, commands):
        with node.connect("valve", clean=False, session_expiry=DAY) as valve:
            self.assertEqual([valve.receive().payload for _ in commands], commands)

    def test_a_night_without_power_counts_if_the_clock_is_synchronized_and_a_date_holds_anyway(self):
        for is_synchronized, commands in [(True, [b"scheduled"]), (False, [b"old", b"scheduled"])]:
            with self.subTest(is_synchronized=is_synchronized):
                node, machine = self.evening(is_synchronized)
                node.stop()
                machine.reboot()
                machine.set(0)
                node.start()
                self.expect_commands(node, commands)
                self.assertEqual("DOWNTIME_NOT_COUNTED" in node.log, not is_synchronized)

    def test_a_clock_that_is_synchronized_after_the_start_still_counts(self):
        node = self.cluster.add_node()
        machine = Machine(self.cluster, node)
        machine.set(-2 * DAY)
        machine.set_synchronized(True)
        node.start()
        self.queue(node, 1)
        node.stop()
        machine.reboot()
        machine.set_synchronized(False)
        node.start()
        machine.set(0)
        self.assertEqual(node.api("GET", "/sessions/backend").status, 200)
        machine.set_synchronized(True)
        wait_until(lambda: node.api("GET", "/sessions/backend").status == 404, "the session has expired")

    def test_a_restore_keeps_sessions_and_streams_and_counts_expired_messages(self):
        node = self.cluster.add_node()
        Machine(self.cluster, node).set(-21 * DAY)
        node.start()
        self.assertEqual(node.api("PUT", "/streams/s", {"topics": ["t/#"]}).status, 201)
        names = [f"valve-{number}" for number in range(8)]
        for name in names:
            with node.connect(name, clean=False, session_expiry=300) as valve:
                valve.subscribe("t/#")
        with node.connect() as backend:
            for topic, properties in [("t/old", {"message_expiry": DAY}), ("t/valid", {"message_expiry": 22 * DAY}),
                                      ("t/plain", {})]:
                self.assertEqual(backend.publish(topic, bytes(5000), retain=True, **properties), 0)
        backup = self.cluster.directory / "backup"
        self.assertEqual(node.ctl("backup", "create", backup).returncode, 0)
        for flags, days in [([], {"t/valid": 1, "t/plain": 0}),
                            (["--keep-expired"], {"t/old": 1, "t/valid": 22, "t/plain": 0})]:
            restored = self.cluster.add_node()
            Machine(self.cluster, restored).set_synchronized(True)
            done = harness.apus("restore", backup, "--data", restored.data, *flags)
            self.assertEqual("Expired messages: 10." in done.stdout, not flags, done)
            restored.start()
            readers = [self.enterContext(restored.connect(name, clean=False)) for name in [*names, "late", "replay"]]
            readers[-2].subscribe("t/#")
            readers[-1].subscribe("$replay/s/earliest/-/t/#")
            for reader in readers:
                messages = [reader.receive() for _ in days] + reader.pending()
                left = {one.topic.rpartition("-/")[2]: one.properties.get("message_expiry", 0) for one in messages}
                self.assertEqual({topic: round(seconds / DAY) for topic, seconds in left.items()}, days)

    def test_a_date_holds_through_a_restore(self):
        node, _ = self.evening(True)
        backup = self.cluster.directory / "backup"
        self.assertEqual(node.ctl("backup", "create", backup).returncode, 0)
        restored = self.cluster.add_node()
        self.assertEqual(harness.apus("restore", backup, "--data", restored.data).returncode, 0)
        restored.start()
        self.expect_commands(restored, [b"scheduled"])

    def test_an_orderly_stop_keeps_the_sessions_of_connected_clients(self):
        node, machine = self.evening(True)
        self.addCleanup(node.connect("pump", clean=False, session_expiry=3600).close)
        node.stop()
        machine.reboot()
        machine.set(0)
        node.start()
        self.expect_commands(node, [b"scheduled"])
        self.assertTrue(self.enterContext(node.connect("pump", clean=False)).session_present)

    def test_a_clock_with_a_known_error_is_synchronized(self):
        node, machine = self.evening(ONLY_ERROR_KNOWN)
        node.stop()
        machine.reboot()
        machine.set(0)
        node.start()
        self.expect_commands(node, [b"scheduled"])

    def test_a_clock_is_not_trusted_before_ntpd_has_reached_a_server(self):
        node, machine = self.evening(AWAITS_SERVER)
        node.stop()
        machine.reboot()
        machine.set(0)
        node.start()
        self.expect_commands(node, [b"old", b"scheduled"])

    def test_a_node_serves_under_a_filter_that_kills_at_a_query_of_the_clock(self):
        node, _ = self.evening(QUERY_KILLS)
        self.assertTrue(node.is_ready())

    def test_a_cluster_counts_the_night_by_its_earliest_synchronized_clock(self):
        nodes = self.cluster.start(3)
        machines = [Machine(self.cluster, node) for node in nodes]
        for machine in machines:
            machine.set_synchronized(True)
        self.cluster.restart()
        with nodes[0].connect("valve", clean=False, session_expiry=DAY) as valve:
            valve.subscribe("valve")
        with nodes[0].connect() as backend:
            for payload, seconds in [("old", 3600), ("valid", DAY)]:
                self.assertEqual(backend.publish("valve", payload, message_expiry=seconds), 0)
        for node in nodes:
            # This byte says that the clock was synchronized.
            wait_until(lambda path=node.data / "memory": path.exists() and path.read_bytes()[49] == 1)
        for node, machine, seconds in zip(nodes, machines, [9 * DAY, DAY // 2, DAY // 2], strict=True):
            node.kill()
            machine.reboot()
            machine.set(seconds)
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_ready()
        self.expect_commands(nodes[0], [b"valid"])


class DiskTests(MachineTest):
    def write_until(self, node, condition):
        message = {"topic": "t", "payload": "1", "qos": 1, "retain": True}
        wait_until(lambda: node.api("POST", "/publish", message) and (time.sleep(0.2) or condition()))

    def test_a_slow_disk_gives_up_its_ranges_and_a_hung_one_its_clients(self):
        healthy, faulty, machine = self.three_nodes()
        machine.set(sync_milliseconds=1000)
        self.write_until(healthy, lambda: "DISK_SLOW" in faulty.log)
        wait_until(lambda: any(one["isSelf"] and one["rangesLed"] == 0
                               for one in faulty.api("GET", "/cluster/nodes").json["nodes"]))
        client = faulty.connect("device")
        self.addCleanup(client.close)
        machine.set(sync_milliseconds=600_000)
        self.write_until(healthy, lambda: not client.is_connected())
        wait_until(lambda: "DISK_HUNG" in faulty.log)
        machine.set()
        faulty.wait_ready()

    def test_a_node_is_ready_during_the_hold_off_after_a_stall(self):
        healthy, faulty, machine = self.three_nodes()
        machine.set(sync_milliseconds=600_000)
        self.write_until(healthy, lambda: "DISK_HUNG" in faulty.log)
        machine.set()
        wait_until(lambda: faulty.is_ready() and any(
            one["isSelf"] and one.get("unfitReason") for one in faulty.api("GET", "/cluster/nodes").json["nodes"]))


class LostDataTests(MachineTest):
    def expect_refusal(self, node, words):
        node.launch()
        self.assertNotEqual(node.process.wait(harness.PATIENCE_SECONDS), 0)
        self.assertIn(words, node.log)
        check = harness.apus("fsck", "--data", node.data)
        self.assertEqual(check.returncode, 1)
        self.assertIn(words, check.stdout)

    def test_a_single_node_with_a_short_log_starts_only_when_told_to(self):
        node = self.cluster.start()[0]
        self.queue(node, 20)
        node.kill()
        segment = max(node.data.glob("log/*.log"))
        segment.write_bytes(segment.read_bytes().rstrip(b"\0")[:-500])
        for _ in range(2):
            self.expect_refusal(node, f"delete {node.data}/synced")
        (node.data / "synced").unlink()
        node.start()
        self.expect_queued(node, 5)

    def test_a_missing_segment_is_rebuilt(self):
        first, _, third = self.cluster.start(3)
        third.stop()
        older = {path: path.read_bytes() for path in third.data.glob("log/*.log")}
        third.start()
        self.queue(first, 20)
        third.kill()
        max(third.data.glob("log/*.log")).unlink()
        # The node may have removed the older segment by now, and it rightly refuses an empty log.
        if not any(third.data.glob("log/*.log")):
            max(older).write_bytes(older[max(older)])
        self.assertEqual(harness.apus("fsck", "--data", third.data).returncode, 1)
        third.start()
        self.assertIn("LOG_DAMAGED", third.log)
        self.expect_queued(third, 20)

    def test_a_node_with_an_unreadable_mark_keeps_its_log(self):
        nodes = first, _, third = self.cluster.start(3)
        self.queue(first, 20)
        for node in nodes:
            node.kill()
        (third.data / "synced").write_bytes(b"")
        self.expect_refusal(third, "`synced` is unreadable")
        (third.data / "synced").unlink()
        self.cluster.restart()
        self.expect_queued(third, 20)

    def test_a_front_node_restarts_when_its_store_is_put_back(self):
        store, front = self.cluster.start_with_front({})
        self.queue(front, 3)
        store.stop()
        copy = shutil.copytree(store.data, self.cluster.directory / "copy")
        store.start()
        front.wait_ready()
        store.restart()
        front.wait_ready()
        self.queue(front, 3)
        store.stop()
        store.data = copy
        store.launch()
        wait_until(lambda: "the stores have gone back" in front.log)
        store.wait_ready()
        front.wait_ready()
        self.expect_queued(front, 3)

    def test_an_old_copy_of_a_directory_does_not_rejoin(self):
        first, second, third = self.cluster.start(3)
        third.stop()
        copy = shutil.copytree(third.data, self.cluster.directory / "copy")
        third.start()
        self.queue(first, 20)
        # The link that opens now tells the restarted node how long the log is.
        second.restart()
        third.stop()
        third.data = copy
        for _ in range(2):
            self.expect_refusal(third, "apus ctl node evict")
