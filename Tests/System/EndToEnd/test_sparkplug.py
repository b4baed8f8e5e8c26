"""Edge nodes of a Sparkplug library reach a host in sequence, although each of their devices has its own topics."""

import base64
import collections
import json
import unittest

import harness
import pysparkplug as sparkplug

EDGE_NODES, DEVICES = 100, 10


def metrics(value):
    return [sparkplug.Metric(1, "level", sparkplug.DataType.INT32, value=value)]


class SparkplugTests(unittest.TestCase):
    def start_edge_node(self, name, address):
        edge = sparkplug.EdgeNode("plant", name, metrics(0), sparkplug.Client(name))
        for number in range(DEVICES):
            edge.register(sparkplug.Device(f"device-{number}", metrics(0)))
        host, port = address.split(":")
        edge.connect(host, port=int(port))
        self.addCleanup(edge.disconnect)
        return edge

    def test_edge_nodes_reach_a_host_in_sequence_through_a_front_node(self):
        # Sparkplug uses QoS 0, which a node must not shed because the machine is busy.
        _, front = self.enterContext(harness.Cluster()).start_with_front({"loops": 2, "limits.loopLag": "60s"})
        host = self.enterContext(front.connect("host", timeout=harness.PATIENCE_SECONDS))
        self.assertEqual(host.subscribe("spBv1.0/plant/#"), 1)
        sequences = collections.defaultdict(list)

        def receive_from_each(count):
            for _ in range(EDGE_NODES * count):
                message = host.receive()
                topic = sparkplug.Topic.from_str(message.topic)
                sequences[topic.edge_node_id].append(topic.message_type.payload.decode(message.payload).seq)

        edges = [self.start_edge_node(f"edge-{number}", front.listeners["tcp"]) for number in range(EDGE_NODES)]
        receive_from_each(1 + DEVICES)
        for edge in edges:
            # Each device's topic is new to the broker, and the edge node's own is soon known.
            for device in edge.devices:
                edge.update_device(device, metrics(1))
                edge.update(metrics(1))
        receive_from_each(2 * DEVICES)
        wrong = [item for item in sequences.items() if item[1] != list(range(1 + 3 * DEVICES))]
        self.assertEqual(len(wrong), 0, f"edge nodes are out of sequence, such as {wrong[:1]}")

    def test_a_metric_without_a_type_is_decoded_as_far_as_its_payload_allows(self):
        def varint(number):
            return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)

        def metric(alias, value, datatype=0):
            body = b"\x10" + varint(alias) + (b"\x20" + varint(datatype) if datatype else b"") + value
            return b"\x12" + varint(len(body)) + body

        minus_five, array = b"\x50" + varint(2**32 - 5), b"\x82\x01\x02\xfb\x07"
        payload = b"".join([
            metric(1, minus_five), metric(2, b"\x50" + varint(2**64 - 5)), metric(3, b"\x58" + varint(2**64 - 5)),
            metric(4, b"\x50\x07"), metric(5, minus_five, 3), metric(5, minus_five), metric(6, minus_five, 7),
            metric(7, array), metric(7, array, 22), metric(8, array)])
        node, = self.enterContext(harness.Cluster()).start()
        decoded = node.api("POST", "/sparkplug", {"payloadBase64": base64.b64encode(payload).decode()}).json["json"]
        self.assertEqual([(one["value"], one.get("signedValue")) for one in json.loads(decoded)["metrics"]], [
            (2**32 - 5, -5), (-5, None), (2**64 - 5, -5), (7, None), (-5, None), (-5, None), (2**32 - 5, None),
            ([-5, 7], None), ([-5, 7], None), ("+wc=", None)])
