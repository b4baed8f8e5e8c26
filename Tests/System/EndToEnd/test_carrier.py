"""One thread runs the loops of a light node."""

import unittest

import harness
from harness import wait_until


class CarrierTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def assert_delivers(self, nodes):
        backend = nodes[-1].connect("backend", version=4, clean=False)
        backend.subscribe("fleet/#")
        devices = [nodes[number % len(nodes)].connect(f"device-{number}") for number in range(12)]
        for reading in range(20):
            for number, device in enumerate(devices):
                self.assertEqual(device.publish(f"fleet/{number}", f"{number} {reading}"), 0)
            received = {backend.receive().payload.decode() for _ in devices}
            self.assertEqual(received, {f"{number} {reading}" for number in range(len(devices))})

    def test_a_light_node_carries_its_loops_by_default(self):
        node, = self.cluster.start(1, {"loops": 4})
        wait_until(lambda: node.metrics()["apus_loops_carried"] == 4)
        self.assert_delivers([node])
        self.assertGreater(node.metrics()["apus_carrier_changes_total"], 0)

    def test_the_option_keeps_each_loop_on_its_thread(self):
        node, = self.cluster.start(1, {"loops": 4, "carryLoops": "never"})
        self.assert_delivers([node])
        metrics = node.metrics()
        self.assertEqual((metrics["apus_loops_carried"], metrics["apus_carrier_changes_total"]), (0, 0))

    def test_a_node_that_keeps_changing_threads_delivers_and_stops(self):
        node, = self.cluster.start(1, {"loops": 3, "carryLoops": "alternate"})
        self.assert_delivers([node])
        wait_until(lambda: node.metrics()["apus_carrier_changes_total"] > 20)
        node.stop()
        self.assertEqual(node.process.returncode, 0)

    def test_a_cluster_that_keeps_changing_threads_delivers(self):
        nodes = self.cluster.start(3, {"loops": 2, "carryLoops": "alternate"})
        self.assert_delivers(nodes)
        wait_until(lambda: all(node.metrics()["apus_carrier_changes_total"] > 20 for node in nodes))
