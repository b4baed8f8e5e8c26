"""Large messages, which the loops read and send without copying, and the values of `gatherEvents`."""

import random
import socket
import time
import unittest

import harness
from mqtt_client import PUBACK, PUBREC

SIZES = [131_072, 131_072, 10, 32_767, 32_768, 40_000, 131_072, 0, 262_144, 700_000, 8_192, 131_072]


class LargeMessageTests(harness.ClusterTest):
    poller = "auto"

    @classmethod
    def options(cls):
        return {"loops": 1, "poller": cls.poller}

    def setUp(self):
        generator = random.Random(1)
        self.payloads = [generator.randbytes(size) for size in SIZES * 2]
        self.publisher = self.connect(self.node)

    def subscriber(self, **options):
        client = self.connect(self.node, **options)
        client.subscribe(self.id())
        return client

    def expect(self, subscriber, payload):
        self.assertTrue(subscriber.receive().payload == payload, f"a payload of {len(payload)} bytes differs")

    def test_a_subscriber_that_keeps_up_gets_every_message(self):
        subscriber = self.subscriber()
        for qos in (0, 1, 2):
            for payload in self.payloads:
                self.publisher.publish(self.id(), payload, qos=qos)
                self.expect(subscriber, payload)

    def test_a_subscriber_that_reads_late_gets_every_message_in_order(self):
        subscriber = self.subscriber(version=4)
        for payload in self.payloads:
            self.publisher.publish(self.id(), payload)
        for payload in self.payloads:
            self.expect(subscriber, payload)

    def test_several_subscribers_get_every_message(self):
        subscribers = [self.subscriber() for _ in range(10)]
        for payload in self.payloads[: len(SIZES)]:
            self.publisher.publish(self.id(), payload)
            for subscriber in subscribers:
                self.expect(subscriber, payload)

    def acknowledge_header(self, name, qos, image):
        """Returns a persistent client that has acknowledged an image, and has read only its header."""
        device = self.connect(self.node, name, version=4, clean=False)
        device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        device.subscribe(name, qos)
        self.assertEqual(self.publisher.publish(name, image, qos=qos), 0)
        device.send(PUBACK if qos == 1 else PUBREC, self.read(device, 9 + len(name))[-2:])
        return device

    def read(self, device, count):
        data = bytearray()
        while len(data) < count and (more := device.socket.recv(count - len(data))):
            data += more
        return bytes(data)

    def is_empty(self, name):
        return self.node.api("GET", f"/sessions/{name}").json["queuedMessages"] == 0

    def test_a_slow_client_may_acknowledge_before_it_reads_the_payload(self):
        image = random.Random(2).randbytes(6_000_000)
        for qos in (1, 2):
            device = self.acknowledge_header(f"early{qos}", qos, image)
            time.sleep(1)  # The node drops its copy of a message whose client has stalled.
            self.assertTrue(self.read(device, len(image)) == image)
            self.publisher.publish(f"early{qos}", b"next", qos=qos)
            self.expect(device, b"next")
            harness.wait_until(lambda device=device, qos=qos: device.is_connected() and self.is_empty(f"early{qos}"))


class EpollLargeMessageTests(LargeMessageTests):
    poller = "epoll"


class LargeMessageClusterTests(harness.ClusterTest):
    """Records that other loops get by ticket, and that other nodes fetch."""

    node_count = 3

    @classmethod
    def options(cls) -> dict[str, object]:
        return {"loops": 2}

    def test_each_kind_of_subscriber_gets_large_and_small_messages_in_order(self) -> None:
        generator = random.Random(3)
        payloads = [generator.randbytes(size) for size in (700_000, 10, 1_300_000, 300_000, 20)]
        for qos in (0, 1, 2):
            topic = f"kinds/{qos}"
            subscribers = []
            for number, node in enumerate(self.nodes):
                for kind in ("clean", "stored", "clean-member", "stored-member"):
                    name = f"{kind}-{number}-{qos}"
                    client = self.connect(node, name, version=4, clean=kind.startswith("clean"))
                    client.subscribe(f"$share/{name}/{topic}" if kind.endswith("member") else topic, qos)
                    subscribers.append((name, client))
            publisher = self.connect(self.nodes[qos], f"publisher-{qos}", version=4, clean=False)
            for payload in payloads:
                publisher.publish(topic, payload, qos=qos)
            for name, client in subscribers:
                received = [client.receive().payload for _ in payloads]
                # A group promises no order.
                order = sorted if "member" in name else list
                self.assertTrue(order(received) == order(payloads), name)

    def test_a_large_message_is_read_from_the_store_for_each_node(self) -> None:
        image = random.Random(4).randbytes(900_000)
        for number, node in enumerate(self.nodes):
            offline = self.connect(node, f"offline-{number}", version=4, clean=False)
            offline.subscribe("image", 1)
            offline.disconnect()
        self.connect(self.node).publish("image", image, retain=True)
        for number, node in enumerate(self.nodes):
            clients = [self.connect(node, f"offline-{number}", version=4, clean=False)]
            for is_clean in (True, False):
                clients.append(self.connect(node, f"late-{number}-{is_clean}", version=4, clean=is_clean))
                clients[-1].subscribe("image", 1)
            self.assertTrue(all(client.receive().payload == image for client in clients))


class GatherEventsTests(unittest.TestCase):
    def effective(self, *arguments):
        result = harness.apus("serve", "--print-config", *arguments)
        self.assertEqual(result.returncode, 0, result.stderr)
        return next(line.split()[1] for line in result.stdout.splitlines() if line.startswith("gatherEvents:"))

    def test_the_default_is_auto(self):
        self.assertEqual(self.effective(), "auto")

    def test_explicit_values_are_kept(self):
        for text, value in [("true", "auto"), ("off", "false"), ("auto", "auto"), ("2ms", "2ms"), ("0", "false")]:
            self.assertEqual(self.effective("--set", f"gatherEvents={text}"), value)

    def test_another_value_is_refused(self):
        result = harness.apus("serve", "--print-config", "--set", "gatherEvents=sometimes")
        self.assertNotEqual(result.returncode, 0)
        self.assertIn("must be auto, false, or a duration", result.stderr)
