"""Slow devices, and a tenant that fills a node. measure_memory.py does the same at full size."""

import contextlib
import os
import signal
import socket
import time
import unittest

import certificates
import harness
import tenant_state
from harness import wait_until
from mqtt_client import PINGREQ, PINGRESP, PUBACK, PUBLISH, Message, packet, prefixed


def gauge(node, name, tenant="maker"):
    return node.metrics().get(f'apus_tenant_{name}_bytes{{tenant="{tenant}"}}', 0)


class SlowDeviceTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.server = cls.cluster.certificate()
        full = certificates.listener("full", cls.server, compact=False)
        return certificates.listener("secure", cls.server) | full | {
            "tenants.cameras.TotalSessionMemoryBytes": "1MiB", "tenants.tight.TotalSessionMemoryBytes": "5MiB"}

    def test_a_stalled_download_holds_little_memory_and_other_packets_follow_it(self):
        sender = self.connect(self.node, user="tight/sender")
        secure = {"listener": "secure", "tls": harness.trusting(self.server)}
        for name, options, qos in [("plain", {}, 1), ("secure", secure, 1), ("exact", {}, 2)]:
            device = self.connect(self.node, name, user="tight/device", clean=False, **options)
            device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65_536)
            device.subscribe(name, qos)
            payloads = [os.urandom(size) for size in (3 << 20, 10, 1 << 20, 70_000)]
            self.assertEqual([sender.publish(name, payload, qos) for payload in payloads], [0] * 4)
            wait_until(lambda: 0 < gauge(self.node, "buffered", "tight") <= 64 << 10, "the image is only on disk")
            device.send(PINGREQ)
            device.expect(PINGRESP)
            self.assertTrue([device.receive().payload for _ in payloads] == payloads)
            wait_until(lambda: gauge(self.node, "buffered", "tight") == 0, "the download is released")

    def test_a_client_that_acknowledges_nothing_still_gets_its_window(self):
        device = self.connect(self.node, "batches", clean=False, receive_maximum=100)
        device.subscribe("chunks")
        self.connect(self.node).publish_all([Message("chunks", bytes(8_000), 1, False, {})] * 100)
        received = []
        wait_until(lambda: received.extend(device.unacknowledged()) or len(received) == 100)

    def test_a_replay_continues_on_the_next_connection_also_after_a_crash(self):
        node = self.enterContext(harness.Cluster()).start(1, {"tenantDefaults.SessionInboxSize": 10})[0]
        topics = {f"state/{number}" for number in range(40)}
        self.connect(node).publish_all([Message(topic, "on", 1, True, {}) for topic in topics])
        for name, end in [("cut", lambda: None), ("crashed", lambda: node.restart(signal.SIGKILL))]:
            with contextlib.closing(node.connect(name, clean=False)) as device:
                device.subscribe("state/#")
                # This is read once the replay waits, and is stored after it.
                device.send(PUBLISH, prefixed("marker") + b"\0\7\0on", 3)
                wait_until(lambda: node.api("GET", "/retained/marker").status == 200)
                self.connect(node).publish("marker", retain=True)
                end()
            with node.connect(name, clean=False) as device:
                self.assertEqual({device.receive().topic for _ in topics}, topics)
                self.assertEqual(device.pending(), [])
            self.assertEqual(self.connect(node, name, clean=False).pending(), [])

    def test_a_tenant_is_charged_for_tls_until_its_connection_closes(self):
        device = self.connect(self.node, user="bank/device", listener="full", tls=harness.trusting(self.server))
        wait_until(lambda: gauge(self.node, "memory", "bank") > 20_000, "the TLS state is charged")
        device.close()
        wait_until(lambda: gauge(self.node, "memory", "bank") == 0, "all is released")

    def test_uploads_wait_for_their_own_tenant_and_then_finish(self):
        picture = packet(PUBLISH, prefixed("pictures") + b"\0\1\0" + bytes(100_000), 2)
        cameras = [self.connect(self.node, user="cameras/camera") for _ in range(30)]
        for camera in cameras:
            camera.socket.sendall(picture[:90_000])
        wait_until(lambda: gauge(self.node, "memory", "cameras") > 800_000)
        sensor = self.connect(self.node, user="cameras/sensor")
        reading = packet(PUBLISH, prefixed("readings") + b"\0\1\0" + bytes(6_000), 2)
        sensor.socket.sendall(reading[:3_000])
        self.assertEqual(self.connect(self.node).publish("pictures", bytes(1 << 20)), 16)
        sensor.socket.sendall(reading[3_000:])
        sensor.expect(PUBACK)
        sensor.close()
        self.assertLess(gauge(self.node, "memory", "cameras"), 1_300_000)
        for camera in cameras:
            camera.socket.sendall(picture[90_000:])
        self.assertEqual({camera.expect(PUBACK).rest[2] for camera in cameras}, {16})
        for camera in cameras:
            camera.close()
        wait_until(lambda: gauge(self.node, "memory", "cameras") == 0, "all is released")


class FullTenantTests(unittest.TestCase):
    def test_a_front_node_stops_the_tenant_that_fills_a_store_until_it_cleans_up(self):
        options = harness.UNTIMED | {"limits.memory": "160MiB"}
        store, front = self.enterContext(harness.Cluster()).start_with_front(options)
        state = self.enterContext(contextlib.closing(tenant_state.State(front)))
        filters = [f"%/{number}/" + "/".join(["level" * 6] * 7) for number in range(10)]
        wait_until(lambda: state.connect(filters) == 0, "the tenant is refused", 3 * harness.PATIENCE_SECONDS)
        wait_until(lambda: "has used up its share" in front.log, "the log names the limit")
        self.assertTrue(tenant_state.is_served(front, "sensor"))
        self.assertEqual(front.ctl("clients", "expire", "--idle", "0s", "--tenant", "maker").returncode, 0)
        wait_until(lambda: gauge(store, "memory") < 1 << 20, "the state is released")
        wait_until(lambda: state.connect(filters) == tenant_state.BATCH, "the tenant may grow again")

    def test_a_front_node_refuses_broadcasts_when_indexes_fill_a_store_and_drops_nothing(self):
        options = {"limits.memory": "160MiB", "limits.loopLag": "30s", "tenantDefaults.QoS0DropOldest": True,
                   "tenantDefaults.SessionInboxSize": 60_000}
        _, front = self.enterContext(harness.Cluster()).start_with_front(options)
        state = self.enterContext(contextlib.closing(tenant_state.State(front)))
        state.connect(["news"])
        accepted = 0
        while (count := state.publish("news", 1)) == tenant_state.BATCH and accepted < 20_000:
            accepted += count
            # The front node hears of the shortage a second or two late, and must not fill the store meanwhile.
            time.sleep(0.2)
        self.assertLess(count, tenant_state.BATCH)
        self.assertEqual(sum(value for name, value in front.metrics().items() if "queueBudget" in name), 0)
        # The store can be at its limit until it has returned the memory that the growing indexes have freed.
        wait_until(lambda: state.publish("telemetry", 1) == tenant_state.BATCH, "other publishes pass")
        self.assertEqual(state.publish("news", 1), 0)
        self.assertTrue(tenant_state.is_served(front, "sensor"))
