"""Asks `why` on a node that has lost its quorum. It takes two timeouts, so it has a file of its own."""

import harness
from mqtt_client import Closed


class LostQuorumTests(harness.ClusterTest):
    node_count = 3

    def test_why_reports_the_lost_quorum_and_the_refused_publish(self):
        publisher = self.connect(self.node, "pub", timeout=harness.PATIENCE_SECONDS)
        for node in self.nodes[1:]:
            node.kill()
        with self.assertRaises(Closed) as closed:
            harness.wait_until(lambda: publisher.publish("a/b") >= 128, "the node closes its clients")
        self.assertEqual(closed.exception.code, 0x8B)
        result = self.node.api("GET", "/why?client=sub&topic=a/b").json
        self.assertEqual([finding["code"] for finding in result["findings"]], ["storeUnavailable", "recentDrops"])
        self.assertEqual([drop["reason"] for drop in result["drops"]], ["storeError"])
        self.assertEqual(len(result["unreachableNodes"]), 2)
