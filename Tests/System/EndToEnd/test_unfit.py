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


if __name__ == "__main__":
    unittest.main()
