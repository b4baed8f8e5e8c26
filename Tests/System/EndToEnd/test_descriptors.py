"""A node with few file descriptors, which HTTP connections and devices share."""

import resource
import signal
import socket
import unittest

import harness
from harness import PATIENCE_SECONDS, wait_until
from mqtt_client import CONNECT, packet, prefixed

# Half of them are for clients.
DESCRIPTORS = 2_048
DEVICES = 1_000
SILENT_CONNECTIONS = 800
CONNACK_ACCEPTED = bytes([0x20, 2, 0, 0])


class SilentConnectionTests(unittest.TestCase):
    def setUp(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if most < DESCRIPTORS:
            self.skipTest(f"raise ulimit -Hn to {DESCRIPTORS}")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.node = self.enterContext(harness.Cluster()).add_node({"limits.loopLag": "60s"})
        self.node.program = lambda: ["prlimit", f"--nofile={DESCRIPTORS}", harness.BINARY]
        self.node.start()

    def open(self, listener):
        host, port = self.node.listeners[listener].rsplit(":", 1)
        return self.enterContext(socket.create_connection((host, int(port)), PATIENCE_SECONDS))

    def test_silent_http_connections_give_way_to_a_burst_of_devices(self):
        for _ in range(SILENT_CONNECTIONS):
            self.open("http")
        wait_until(lambda: self.node.metrics()["apus_http_connections_evicted_total"] > 0)
        # All devices are then in the listen backlog at once.
        self.node.process.send_signal(signal.SIGSTOP)
        try:
            devices = [self.open("tcp") for _ in range(DEVICES)]
            for number, device in enumerate(devices):
                device.sendall(packet(CONNECT, prefixed("MQTT") + bytes([4, 2, 0, 0]) + prefixed(f"d{number}"), 0))
        finally:
            self.node.process.send_signal(signal.SIGCONT)
        self.assertEqual({device.recv(4) for device in devices}, {CONNACK_ACCEPTED})
