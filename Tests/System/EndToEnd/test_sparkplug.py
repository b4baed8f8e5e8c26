"""Edge nodes of a Sparkplug library reach a host in sequence, although each of their devices has its own topics."""

import collections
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
