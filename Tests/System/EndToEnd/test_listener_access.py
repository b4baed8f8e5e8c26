"""The logins and rules of a listener, when the configuration adds, renames or removes listeners."""

import contextlib
import json
import unittest

import harness
from destinations import Port
from service_test import BAD_PASSWORD, NOT_AUTHORIZED


class ListenerTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.node = self.cluster.add_node()
        port = self.enterContext(contextlib.closing(Port()))
        self.plain = {"kind": "tcp", "address": port.address}
        self.strict = self.plain | {"authentication": ["store"]}

    def write(self, listeners, rules="", **sections):
        sections["authorisation"] = {"file": self.cluster.write("rules", f"default allow\n{rules}\n")}
        self.node.config.write_text(json.dumps(sections | {"listeners": listeners}, default=str))

    def start(self, *arguments, **sections):
        self.write(*arguments, **sections)
        self.node.start()
        for user in ("ann", "acme/bob"):
            self.assertEqual(self.node.ctl("users", "set", user, stdin="secret\n").returncode, 0)

    def reload(self, *arguments, **sections):
        self.write(*arguments, **sections)
        return self.node.api("POST", "/reload")

    def connect(self, user, listener="public", password="secret"):
        client = self.enterContext(self.node.connect(listener=listener, user=user, password=password))
        self.assertEqual(client.code, 0)
        return client


class ReloadTests(ListenerTest):
    def test_an_open_port_keeps_its_logins_and_its_clients(self):
        self.start({"public": self.strict})
        ann = self.connect("ann")
        elsewhere = self.plain | {"address": "127.0.0.1:0"}
        for listeners in [{"public": "off"}, {"other": elsewhere}, {"public": elsewhere}, {"outer": self.strict},
                          {"outer": self.strict, "public": elsewhere}]:
            self.assertEqual(self.reload(listeners).status, 200, listeners)
            self.assertNotEqual(self.node.login(listener="public", user="acme/nobody"), 0, listeners)
            self.assertLess(ann.publish("a"), 0x80)
            self.connect("acme/bob")
        self.reload({"public": self.plain}, authentication={"order": ["anonymous"]})
        self.connect("nobody")

    def test_new_methods_wait_for_the_options_that_belong_with_them(self):
        self.start({"public": self.plain}, authentication={"order": ["store"]})
        for option in [{"tenant": "guests"}, {"proxyProtocol": True, "trustedNetworks": ["127.0.0.1/32"]}]:
            for own, order in [({"authentication": ["anonymous"]}, ["store"]), ({}, ["anonymous"])]:
                response = self.reload({"public": self.plain | option | own}, authentication={"order": order})
                self.assertIn("listener public keeps its login methods (store)", response.text)
                self.assertNotEqual(self.node.login(listener="public"), 0)
                self.connect("ann")
        response = self.reload({"public": self.plain}, authentication={"order": ["anonymous"]})
        self.assertNotIn("keeps its login", response.text)
        self.connect("nobody")

    def test_anonymous_clients_can_be_shut_out_while_an_option_awaits_a_restart(self):
        self.start({"public": self.plain}, authentication={"order": ["store", "anonymous"]})
        response = self.reload({"public": self.plain | {"tenant": "acme"}}, authentication={"order": ["store"]})
        self.assertNotIn("keeps its login", response.text)
        self.assertNotEqual(self.node.login(listener="public"), 0)

    def test_an_open_port_is_closed_although_an_option_awaits_a_restart(self):
        self.start({"public": self.plain})
        self.reload({"public": self.plain | {"tenant": "acme"}}, authentication={"order": ["store"]})
        self.assertNotEqual(self.node.login(listener="public"), 0)
        self.connect("ann")

    def test_a_reload_fails_if_the_options_of_the_methods_that_must_stay_are_gone(self):
        passwords = self.cluster.directory / "passwords"
        self.assertEqual(harness.apus("passwd", passwords, "eve", stdin="secret\n").returncode, 0)
        self.start({"public": self.plain}, authentication={"order": ["password"], "passwordFile": passwords})
        response = self.reload({"public": self.plain | {"tenant": "acme"}}, authentication={"order": ["store"]})
        self.assertGreaterEqual(response.status, 400)
        self.assertIn("has no login method that is safe until a restart", response.text)
        self.connect("eve")

    def test_a_removed_listener_without_restrictions_serves_until_the_restart(self):
        self.start({"public": self.plain})
        self.assertEqual(self.reload({"public": "off"}).status, 200)
        self.connect("nobody")

    def test_a_removed_listener_is_no_longer_exempt_from_logins(self):
        self.start({"public": self.plain | {"authentication": ["anonymous"]}}, authentication={"order": ["store"]})
        guest = self.connect("nobody")
        self.assertEqual(self.reload({"public": "off"}, authentication={"order": ["store"]}).status, 200)
        self.assertNotEqual(self.node.login(listener="public"), 0)
        self.assertEqual(guest.wait_closed(), NOT_AUTHORIZED)

    def test_a_listener_that_is_removed_together_with_the_logins_keeps_them(self):
        self.start({"public": self.plain}, authentication={"order": ["store"]})
        self.assertEqual(self.reload({"public": "off"}).status, 200)
        self.assertNotEqual(self.node.login(listener="public"), 0)
        self.connect("ann")

    def test_rules_know_a_renamed_listener_by_both_names(self):
        self.start({"public": self.plain}, "deny publish file listener=public")
        ann = self.connect("ann")
        self.assertEqual(self.reload({"outer": self.plain}, "deny publish file listener=outer").status, 200)
        stored = "default allow\ndeny publish old listener=public\ndeny publish new listener=outer\n"
        self.assertEqual(self.node.ctl("rules", "import", self.cluster.write("stored", stored)).returncode, 0)
        for client in (ann, self.connect("ann")):
            self.assertEqual([client.publish(topic) for topic in ("file", "old", "new")], [NOT_AUTHORIZED] * 3)
            self.assertLess(client.publish("other"), 0x80)

    def test_a_renamed_listener_keeps_its_mount_point(self):
        self.start({"public": self.plain}, tenantDefaults={"MountPoints": "guest/ listener=public"})
        response = self.reload({"outer": self.plain}, tenantDefaults={"MountPoints": "guest/ listener=outer"})
        self.assertEqual(response.status, 200)
        self.assertLess(self.connect("ann").publish("door", "open", retain=True), 0x80)
        self.assertEqual([item["topic"] for item in self.node.api("GET", "/retained").json["items"]], ["guest/door"])

    def test_the_denials_of_a_moved_listener_can_grow(self):
        self.start({"public": self.plain}, "deny publish a listener=public\ndeny publish b listener=public")
        moved = {"public": self.plain | {"address": "127.0.0.1:0"}}
        stricter = "deny publish,subscribe b listener=public\ndeny publish a c listener=public"
        self.assertEqual(self.reload(moved, stricter).status, 200)
        self.assertIn("open until a restart", self.reload(moved, stricter.replace(" a c ", " a ")).text)
        self.assertEqual([self.connect("ann").publish(topic) for topic in "abc"], [NOT_AUTHORIZED] * 3)

    def test_a_wider_denial_replaces_those_of_a_removed_listener(self):
        self.start({"public": self.plain}, "deny publish a/b listener=public user=ann")
        self.assertEqual(self.reload({"public": "off"}, "deny publish # listener=public").status, 200)
        self.assertEqual(self.connect("ann").publish("c"), NOT_AUTHORIZED)

    def test_a_removed_listener_keeps_its_denials(self):
        rule = "deny publish a listener=public"
        self.start({"public": self.plain}, rule)
        self.assertEqual(self.reload({"public": "off"}, "deny publish b\n" + rule).status, 200)
        self.assertIn("open until a restart", self.reload({"public": "off"}).text)
        self.assertEqual([self.connect("ann").publish(topic) for topic in "ab"], [NOT_AUTHORIZED] * 2)


class OpenPortTests(ListenerTest):
    RULES = "deny publish who user=ann\ndeny publish where tenant=acme"

    def test_known_users_keep_their_name_and_tenant_beside_a_listener_with_logins(self):
        passwords = self.cluster.write("passwords", "")
        self.assertEqual(harness.apus("passwd", passwords, "acme/eve", stdin="secret\n").returncode, 0)
        self.start({"public": self.plain | {"authentication": ["store", "password"]}}, self.RULES,
                   authentication={"order": ["anonymous"], "passwordFile": passwords})
        for user, topic in {"acme/bob": "where", "acme/eve": "where"}.items():
            self.assertEqual(self.connect(user, "tcp").publish(topic), NOT_AUTHORIZED)
            self.assertEqual(self.node.login(user=user, password="wrong"), BAD_PASSWORD)
            self.assertLess(self.connect(user, "tcp", password=None).publish(topic), 0x80)
        self.assertLess(self.connect("ann", "tcp").publish("who"), 0x80)
        self.assertIn("listener 'tcp' now ignores the user name", self.node.log)

    def test_the_users_of_a_deleted_tenant_do_not_become_anonymous_clients(self):
        self.start({"public": self.plain | {"authentication": ["anonymous"]}}, authentication={"order": ["store"]})
        self.assertEqual(self.node.ctl("tenants", "delete", "acme", "--purge").returncode, 0)
        self.assertEqual(self.node.login(listener="public", user="acme/bob", password="secret"), NOT_AUTHORIZED)
        self.connect("ann")

    def test_an_exempt_listener_checks_only_the_users_of_other_tenants(self):
        self.start({"public": self.plain | {"authentication": ["anonymous"]}}, self.RULES,
                   authentication={"order": ["store"]})
        for password in ("secret", "outdated"):
            self.assertLess(self.connect("ann", password=password).publish("who"), 0x80)
        self.assertEqual(self.connect("acme/bob").publish("where"), NOT_AUTHORIZED)
