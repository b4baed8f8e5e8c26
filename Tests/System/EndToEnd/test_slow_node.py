"""Large messages on a slow link between two nodes do not hold up another tenant."""

import concurrent.futures
import contextlib
import os
import time
import unittest

import harness
from destinations import Port
from harness import PATIENCE_SECONDS, UNTIMED
from relays import Relay

OPTIONS = UNTIMED | {"limits.memory": "256MiB", "loops": 2}
IMAGE = os.urandom(4 << 20)
DEVICE_COUNT = 40
# All images would take longer than any test waits.
RATE = 200_000


class SlowNodeTests(unittest.TestCase):
    is_slow = False

    def carry(self, data: bytes, _: object) -> bytes:
        if self.is_slow:
            time.sleep(len(data) / RATE)
        return data

    def behind_relay(self) -> dict[str, str]:
        """The options of a node that the others reach through a relay."""
        port = Port()
        self.enterContext(port.socket)
        relay = self.enterContext(contextlib.closing(Relay(port.port)))
        relay.upload = relay.download = self.carry
        relay.start()
        return {"listeners.links": port.address, "cluster.address": relay.address}

    def test_a_quiet_tenant_is_served_while_images_wait_for_a_front_node(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        store = cluster.add_node(OPTIONS | self.behind_relay())
        store.start()
        joining = {"cluster.role": "front", "cluster.join": store.options["cluster.address"]}
        front = cluster.add_node(OPTIONS | self.behind_relay() | joining)
        front.start()
        devices = [front.connect(f"device-{number}", user="fleet/user", clean=False, timeout=PATIENCE_SECONDS)
                   for number in range(DEVICE_COUNT)]
        for number, device in enumerate(devices):
            self.addCleanup(device.close)
            self.assertEqual(device.subscribe(f"own/{number}"), 1)

        self.is_slow = True
        with store.connect(user="fleet/user", timeout=PATIENCE_SECONDS) as sender:
            for number in range(DEVICE_COUNT):
                self.assertEqual(sender.publish(f"own/{number}", bytes([number]) + IMAGE), 0)
        for size in (50, 300_000, len(IMAGE)):
            with store.connect("quiet", user="quiet/user", clean=False, timeout=PATIENCE_SECONDS) as quiet:
                self.assertEqual((quiet.code, quiet.subscribe("t"), quiet.publish("t", IMAGE[:size])), (0, 1, 0))
                self.assertTrue(quiet.receive().payload == IMAGE[:size])

        self.is_slow = False
        with concurrent.futures.ThreadPoolExecutor(DEVICE_COUNT) as threads:
            for number, message in enumerate(threads.map(lambda device: device.receive(), devices)):
                self.assertTrue(message.payload == bytes([number]) + IMAGE)
