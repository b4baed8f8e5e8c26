"""The listener option `userAsClientID`."""

import unittest

import harness
from migration import passwords

IDENTIFIER_NOT_VALID, NOT_AUTHORIZED, BANNED, TAKEN_OVER = 0x85, 0x87, 0x8A, 0x8E
PLUGS = [f"plug-{number}" for number in range(5)]
LONG = "x" * 24


class UserAsClientIDTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        users = passwords(*PLUGS, "ann", "eve", "acme/bob", "banned", LONG)
        rules = cls.cluster.write("rules", "default deny\nallow publish,subscribe own/%c/#\n")
        return {"listeners.plugs.kind": "tcp", "listeners.plugs.address": "127.0.0.1:0",
                "listeners.plugs.userAsClientID": True, "authorisation.file": rules,
                "tenantDefaults.MaxClientIdBytes": len(LONG) - 1,
                "authentication.order": ["password", "anonymous"],
                "authentication.passwordFile": cls.cluster.write("passwd", users)}

    def device(self, user, client_id="fixed", listener="plugs", **options):
        return self.connect(self.node, client_id, listener=listener, user=user, password="secret", **options)

    def test_devices_with_one_client_id_have_their_own_sessions(self):
        for version in (3, 4, 5):
            plugs = [self.device(user, version=version, clean=False) for user in PLUGS]
            self.assertEqual([plug.is_connected() for plug in plugs], [True] * 5)
        self.assertEqual(self.node.api("GET", "/sessions/plug-3").json["user"], "plug-3")
        self.assertEqual(self.node.api("GET", "/sessions/fixed").status, 404)

    def test_a_user_has_one_session_whatever_id_it_sends(self):
        first = self.device("ann", "one", clean=False)
        self.assertTrue(self.device("ann", "two", clean=False).session_present)
        self.assertEqual(first.wait_closed(), TAKEN_OVER)

    def test_the_rules_see_the_user_as_the_client_id(self):
        eve = self.device("eve", "ann")
        self.assertEqual([eve.subscribe(f"own/{name}/#") for name in ("eve", "ann")], [1, NOT_AUTHORIZED])

    def test_only_a_client_without_an_id_is_told_its_id(self):
        self.assertEqual(self.device("acme/bob", "").properties["assigned_client_id"], "bob")
        self.assertNotIn("assigned_client_id", self.device("acme/bob").properties)

    def test_a_ban_of_a_client_id_applies_to_the_user(self):
        self.node.api("POST", "/bans", {"client": "banned"})
        self.assertEqual(self.node.login("other", listener="plugs", user="banned", password="secret"), BANNED)

    def test_a_user_that_is_no_valid_client_id_is_refused(self):
        self.assertEqual(self.node.login("a", listener="plugs", user=LONG, password="secret"), IDENTIFIER_NOT_VALID)

    def test_an_anonymous_client_is_refused_only_there(self):
        self.assertEqual([self.node.login("guest", listener=name) for name in ("plugs", "tcp")], [NOT_AUTHORIZED, 0])
        harness.wait_until(lambda: "userAsClientID" in self.node.log, "the log names the option")

    def test_another_listener_keeps_the_client_id(self):
        self.device("eve", "kept", listener="tcp")
        self.assertEqual(self.node.api("GET", "/sessions/kept").json["user"], "eve")


if __name__ == "__main__":
    unittest.main()
