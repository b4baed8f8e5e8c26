"""What operators and clients see of an unfit node. `stalling_disk.py` has the long check."""

import unittest

import harness
from harness import wait_until


class UnfitNodeTests(unittest.TestCase):
    def test_a_node_with_a_full_disk_says_so_leads_nothing_and_serves_its_clients(self):
        cluster = self.enterContext(harness.Cluster())
        healthy, _, full = cluster.start(3)
        full.options["limits.diskReserve"] = "1000000GiB"
        full.stop()
        full.listeners = {}
        full.launch()
        wait_until(lambda: not full.is_ready() and full.listeners, "the node listens")

        def own():
            return next(one for one in full.api("GET", "/cluster/nodes").json["nodes"] if one["isSelf"])

        wait_until(lambda: "NODE_UNFIT fullDisk" in full.log)
        wait_until(lambda: "unfit(fullDisk)" in healthy.ctl("cluster", "status").stdout)
        wait_until(lambda: full.login() == 0)
        wait_until(lambda: (own()["unfitReason"], own()["rangesLed"]) == ("fullDisk", 0))
        self.assertEqual(full.metrics()["apus_node_unfit"], 1)
        self.assertIn("diskFull", [one["code"] for one in full.request("GET", "/readyz").json["reasons"]])
        with full.connect() as publisher:
            wait_until(lambda: publisher.publish("t", "kept", retain=True) < 0x80, "the other nodes store the message")
        self.assertEqual(healthy.api("GET", "/retained/t").status, 200)

    def test_nodes_whose_disks_fill_together_stay_ready_and_raise_the_alert(self):
        nodes = self.enterContext(harness.Cluster()).start(3)
        with nodes[0].connect("backend", clean=False) as backend:
            self.assertEqual(backend.subscribe("readings"), 1)
        with nodes[0].connect() as sensor:
            self.assertEqual(sensor.publish("readings", "20"), 0)
            self.assertLess(sensor.publish("door", "open", retain=True), 0x80)
            for node in nodes:
                node.config.write_text("limits: {diskReserve: 1000000GiB}\n")
                self.assertEqual(node.api("POST", "/reload").status, 200)
            wait_until(lambda: all(node.metrics()["apus_disk_full"] for node in nodes))
            wait_until(lambda: sensor.publish("readings", "21") == 0x97)
            wait_until(lambda: all(node.is_ready() for node in nodes))
            self.assertEqual(sensor.publish("door", "ajar", retain=True), 0x97)
            sensor.publish("door", "closed", qos=0, retain=True)
            self.assertEqual(sensor.publish("window", "closed", retain=True), 0x97)
        wait_until(lambda: "ApusDiskFull" in nodes[0].api("GET", "/cluster/alerts").text)
        with nodes[1].connect("backend", clean=False) as backend:
            self.assertEqual(backend.receive().payload, b"20")
        self.assertEqual(nodes[2].api("GET", "/retained/door").json["payload"], "closed")


if __name__ == "__main__":
    unittest.main()
