"""Stored users, rules, bans and settings: their effect on other nodes, after restarts and on a joining node."""

import base64
import hashlib
import signal
import unittest

import harness

NOT_AUTHORIZED, BAD_PASSWORD, BANNED, QUOTA_EXCEEDED = 0x87, 0x86, 0x8A, 0x97


def fast_hash(password):
    salt = b"0123456789ab"
    digest = hashlib.sha512(password.encode() + salt).digest()
    return f"$6${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}"


class StoredTest(harness.ClusterTest):
    def change(self, method, path, body=None, node=None):
        response = (node or self.node).api(method, path, body)
        self.assertIn(response.status, (200, 201, 204), response)
        return response

    def add_user(self, tenant, password="pw", node=None):
        self.change("PUT", f"/users/ann?tenant={tenant}", {"passwordHash": fast_hash(password)}, node)
        return {"user": f"{tenant}/ann", "password": password}

    def connect_when_known(self, node, client_id="", **login):
        harness.wait_until(lambda: node.login(client_id, **login) == 0, "the user has reached the node")
        return self.connect(node, client_id, **login)


class ClusterTests(StoredTest):
    """Each test has a tenant of its own."""

    node_count = 3

    @classmethod
    def options(cls):
        return {"authentication.order": ["store"], "loops": 2}

    def test_changed_password_disconnects_only_that_user(self):
        changed = self.connect_when_known(self.nodes[1], **self.add_user("changed"))
        other = self.connect_when_known(self.nodes[1], **self.add_user("other"))
        login = self.add_user("changed", "new", self.nodes[2])
        self.assertEqual(changed.wait_closed(), NOT_AUTHORIZED)
        self.assertTrue(other.is_connected())
        self.assertEqual(self.nodes[1].login(user="changed/ann", password="pw"), BAD_PASSWORD)
        self.assertEqual(self.nodes[1].login(**login), 0)

    def test_ban_disconnects_an_idle_client_and_is_deleted_when_it_expires(self):
        login = self.add_user("expiring")
        client = self.connect_when_known(self.nodes[2], "pest", **login)
        self.change("POST", "/bans", {"address": "127.0.0.1", "tenant": "expiring", "durationSeconds": 2})
        self.assertEqual(client.wait_closed(), NOT_AUTHORIZED)
        harness.wait_until(lambda: not self.nodes[1].api("GET", "/bans?tenant=expiring").json["items"])
        self.connect_when_known(self.nodes[2], "pest", **login)

    def test_new_rules_stop_deliveries_to_an_existing_subscription(self):
        client = self.connect_when_known(self.nodes[1], **self.add_user("ruled"))
        self.assertEqual(client.subscribe("#"), 1)
        self.change("PUT", "/rules?tenant=ruled", {"text": "default allow\ndeny subscribe secret\ndeny publish p\n"})
        harness.wait_until(lambda: client.publish("p") == NOT_AUTHORIZED)
        client.pending()
        client.publish("secret")
        client.publish("open")
        self.assertEqual(client.receive().topic, "open")

    def test_setting_applies_to_a_connected_client(self):
        client = self.connect_when_known(self.nodes[1], **self.add_user("set"))
        self.change("PUT", "/tenants/set", {"settings": {"WildcardSubscriptionEnabled": False, "TotalConnections": 1}})
        harness.wait_until(lambda: self.nodes[1].login(user="set/ann", password="pw") == QUOTA_EXCEEDED)
        self.assertTrue(client.is_connected())
        self.change("PUT", "/tenants/set", {"settings": {"MQTT5Enabled": False}}, self.nodes[2])
        client.wait_closed()

    def test_nodes_serve_no_client_before_they_have_the_configuration(self):
        login = self.add_user("kept")
        self.change("PUT", "/rules?tenant=kept", {"text": "default deny\nallow publish open\n"})
        self.change("PUT", "/tenants/kept", {"settings": {"MaximumQoS": 1}})
        self.change("POST", "/bans", {"client": "early", "tenant": "kept"})
        key = self.change("POST", "/keys", {"name": "k", "role": "viewer", "tenant": "kept"}).json["key"]

        def check(node, *banned):
            for client_id in banned:
                self.assertEqual(node.login(client_id, **login), BANNED)
            with node.connect(**login) as client:
                self.assertEqual((client.publish("open"), client.publish("closed")), (0x10, NOT_AUTHORIZED))
            self.assertEqual(node.api("GET", "/tenants/kept", key=key).json["effectiveSettings"]["MaximumQoS"], 1)

        self.nodes[2].stop()
        self.change("POST", "/bans", {"client": "missed", "tenant": "kept"})
        self.nodes[2].start()
        check(self.nodes[2], "missed", "early")
        self.cluster.restart(signal.SIGKILL)
        for node in self.nodes[:3]:
            check(node, "missed", "early")
        check(self.cluster.join(), "missed", "early")


class MemoryNodeTests(StoredTest):
    """A single node with the default authentication."""

    @classmethod
    def options(cls):
        return {"storage": "memory"}

    def test_stored_user_needs_its_password_and_can_be_banned(self):
        login = self.add_user("default")
        client = self.connect(self.node, **login)
        self.assertEqual(self.node.login(user="ann", password="wrong"), BAD_PASSWORD)
        self.assertEqual(self.node.login(user="bob"), 0)
        self.change("POST", "/bans", {"user": "ann"})
        self.assertEqual(client.wait_closed(), NOT_AUTHORIZED)
        self.assertEqual(self.node.login(**login), BANNED)


class DiskNodeTests(StoredTest):
    @classmethod
    def options(cls):
        return {"authentication.order": ["store"]}

    def test_users_and_deletions_survive_a_checkpoint_and_a_crash(self):
        kept, deleted = self.add_user("kept"), self.add_user("deleted")
        self.node.restart()
        self.change("DELETE", "/users/ann?tenant=deleted")
        self.node.restart(signal.SIGKILL)
        self.assertEqual((self.node.login(**kept), self.node.login(**deleted)), (0, BAD_PASSWORD))


if __name__ == "__main__":
    unittest.main()
