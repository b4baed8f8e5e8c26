"""What deleting a user or a tenant does before and after an upgrade from release 0.10.0 is finalized."""

from old_cluster import CURRENT, OldClusterTest


class DeletionTests(OldClusterTest):
    def test_a_user_goes_with_its_sessions_and_a_tenant_waits_for_version_9(self):
        cluster = self.unpack(8, CURRENT, "single")
        cluster.start()
        (node,) = cluster.nodes
        self.assertEqual(node.ctl("users", "set", "leaving/ann", stdin="secret\n").returncode, 0)
        items = [{"clientID": name, "user": name, "subscription": {"filter": "a"}} for name in ("ann", "bob")]
        node.api("POST", "/import/subscriptions?tenant=leaving", {"subscriptions": items})
        self.assertIn("Removed sessions: 1.", node.ctl("users", "delete", "leaving/ann").stdout)
        refused = node.ctl("tenants", "delete", "leaving", "--purge")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("apus ctl cluster finalize", refused.stderr)
        self.assertEqual(node.ctl("cluster", "finalize").returncode, 0)
        self.assertIn("Removed sessions: 1.", node.ctl("tenants", "delete", "leaving", "--purge").stdout)
