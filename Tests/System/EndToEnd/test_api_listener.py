"""The HTTP listener of one node: TLS, reloads, log levels, audit events, and requests without a key."""

import http.client
import json
import os
import shutil
import socket
import ssl
import unittest

import harness


class TLSTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.files = cls.cluster.certificate()
        cls.cluster.tls = harness.trusting(cls.files)
        cls.cluster.add_key()
        return {
            "admin.apiKeyFile": cls.cluster.directory / "keys",
            "listeners.http.certificates": cls.files.chain, "listeners.http.keys": cls.files.key}

    def test_large_bodies_pass_in_both_directions_on_one_connection(self):
        connection = http.client.HTTPSConnection(self.node.listeners["http"], context=self.node.tls)
        self.addCleanup(connection.close)
        headers = {"X-API-Key": self.node.key, "Content-Type": "application/json"}
        for size in (1, 16_384, 100_000):
            payload = os.urandom(size).hex()
            body = json.dumps({"topic": "big", "qos": 1, "retain": True, "payload": payload})
            connection.request("POST", "/api/v1/publish", body, headers)
            self.assertIn(b"outcome", connection.getresponse().read())
            connection.request("GET", "/api/v1/retained/big", headers=headers)
            self.assertEqual(json.load(connection.getresponse())["payload"], payload)

    def test_a_refusal_reaches_the_client(self):
        self.assertEqual(self.node.api("POST", "/publish", {"topic": "a"}, key="wrong").status, 401)
        self.assertIn("https://" + self.node.listeners["http"], self.node.log)

    def test_an_unknown_path_gets_a_problem_that_names_the_route_list(self):
        for path in ("/nope", "/sessions/a/b/c"):
            response = self.node.api("GET", path)
            self.assertEqual((response.status, response.json["code"]), (404, "pathUnknown"))

    def test_plain_http_is_told_to_use_tls(self):
        response = self.node.request("GET", "/healthz", tls=None, key=None)
        self.assertEqual(response.status, 400)
        self.assertIn("https://", response.text)

    def test_a_broken_handshake_ends_only_its_connection(self):
        host, port = self.node.listeners["http"].rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=10) as connection:
            connection.sendall(b"\x16\x03\x01\x00\x04abcd")
            while connection.recv(4096):
                pass
        self.assertEqual(self.node.request("GET", "/healthz").status, 200)

    def test_a_reload_replaces_the_certificate_and_keeps_it_if_the_next_is_invalid(self):
        old = self.node.tls
        renewed = self.cluster.certificate("renewed")
        shutil.copy(renewed.chain, self.files.chain)
        shutil.copy(renewed.key, self.files.key)
        self.assertIn("certificates", self.node.api("POST", "/reload").json["reloaded"])
        self.node.tls = harness.trusting(renewed)
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.node.request("GET", "/healthz", tls=old)
        self.files.key.write_text("not a key")
        self.addCleanup(shutil.copy, renewed.key, self.files.key)
        response = self.node.api("POST", "/reload")
        self.assertEqual((response.status, response.json["code"]), (422, "reloadFailed"))
        self.assertIn(str(self.files.key), response.json["detail"])
        self.assertEqual(self.node.request("GET", "/healthz").status, 200)


class ClientCertificateTests(unittest.TestCase):
    def test_a_listener_can_require_a_client_certificate(self):
        with harness.Cluster() as cluster:
            server, client = cluster.certificate(), cluster.certificate("client")
            cluster.tls = harness.trusting(server)
            cluster.tls.load_cert_chain(client.chain, client.key)
            [node] = cluster.start(1, {
                "listeners.http.certificates": server.chain, "listeners.http.keys": server.key,
                "listeners.http.clientCertificate": "required", "listeners.http.authorities": client.chain})
            self.assertEqual(node.api("GET", "/whoami").status, 200)
            with self.assertRaises((ssl.SSLError, ConnectionError)):
                node.api("GET", "/whoami", tls=harness.trusting(server))


class KeylessTests(harness.ClusterTest):
    def logs(self, text):
        harness.wait_until(lambda: text in self.node.log, f"the log has {text}", seconds=10)

    def test_stored_keys_neither_lock_out_the_host_nor_outlive_their_deletion(self):
        local = {"role": "admin", "source": "local", "tenantFromUsername": True}
        self.assertEqual(self.node.api("GET", "/whoami", key="left-over").json, local)
        key = self.node.api("POST", "/keys", {"name": "watch", "role": "viewer"}).json["key"]
        self.assertEqual(self.node.api("GET", "/whoami").json, local)
        self.assertEqual(self.node.api("POST", "/reload", key=key).status, 403)
        proxied = {"X-Forwarded-For": "203.0.113.9"}
        self.assertEqual(self.node.api("GET", "/whoami", key=key, headers=proxied).json["name"], "watch")
        self.assertEqual(self.node.api("DELETE", "/keys/watch").status, 204)
        self.assertEqual(self.node.api("GET", "/whoami", key=key).status, 401)
        self.assertEqual(self.node.api("GET", "/whoami", headers=proxied).status, 401)
        self.assertNotIn(key, self.node.log)

    def test_the_level_of_events_changes_until_the_next_reload(self):
        self.node.login("before")
        changed = self.node.api("PUT", "/log-level", {"events": "info"})
        self.assertEqual(changed.json, {"level": "info", "events": "info"})
        harness.wait_until(lambda: self.node.login("after") == 0 and "client='after'" in self.node.log, seconds=10)
        self.assertNotIn("client='before'", self.node.log)
        self.assertEqual(self.node.api("PUT", "/log-level", {"level": "loud"}).status, 400)
        self.assertEqual(self.node.api("POST", "/reload").status, 200)
        self.assertEqual(self.node.api("GET", "/log-level").json, {"level": "info", "events": "notice"})

    def test_a_reload_reports_an_invalid_configuration(self):
        self.node.config.write_text("noSuchOption: 1\n")
        self.addCleanup(self.node.config.write_text, "{}\n")
        response = self.node.api("POST", "/reload")
        self.assertEqual(response.status, 422)
        self.assertIn("noSuchOption", response.json["detail"])

    def test_an_audit_line_has_the_change_but_no_secret_and_no_raw_text(self):
        self.node.api("PUT", "/users/anna?tenant=acme", {"password": "very-secret"})
        self.logs("AUDIT tenant=acme method='PUT' target='/api/v1/users/anna?tenant=acme' status=201")
        self.node.api("POST", "/publish", {"topic": "a\nforged line"})
        self.logs("forged line")
        self.assertNotIn("\nforged line", self.node.log)
        self.assertNotIn("very-secret", self.node.log)


class KeyFileTests(unittest.TestCase):
    def test_replacing_a_key_keeps_its_role_and_tenant(self):
        with harness.Cluster() as cluster:
            file = cluster.directory / "keys"
            old = cluster.add_key("app", "--role", "viewer", "--tenant", "acme")
            self.assertNotEqual(cluster.add_key("app"), old)
            self.assertTrue(file.read_text().endswith(":viewer:acme\n"))
            cluster.add_key("app", "--role", "operator")
            self.assertTrue(file.read_text().endswith(":operator:acme\n"))
            self.assertEqual(harness.apus("apikey", file, "app", "--role", "root").returncode, 64)
