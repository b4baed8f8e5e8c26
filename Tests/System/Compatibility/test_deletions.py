"""Users and tenants in the data of cluster version 8 are deleted with their sessions, without finalizing."""

from old_cluster import CURRENT, OldClusterTest


class DeletionTests(OldClusterTest):
    def test_a_user_and_a_tenant_go_with_their_sessions(self):
        cluster = self.unpack(8, CURRENT, "single")
        cluster.start()
        (node,) = cluster.nodes
        self.assertEqual(node.ctl("users", "set", "leaving/ann", stdin="secret\n").returncode, 0)
        items = [{"clientID": name, "user": name, "subscription": {"filter": "a"}} for name in ("ann", "bob")]
        node.api("POST", "/import/subscriptions?tenant=leaving", {"subscriptions": items})
        self.assertIn("Removed sessions: 1.", node.ctl("users", "delete", "leaving/ann").stdout)
        self.assertIn("Removed sessions: 1.", node.ctl("tenants", "delete", "leaving", "--purge").stdout)
