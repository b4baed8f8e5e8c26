"""What a node without keys may listen on, the cluster key's file, and old or careless HTTP clients."""

import http.client
import socket

import harness


def check(*options):
    return harness.apus("check", *(f"--set={option}" for option in options))


class ExposureTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"admin.bifromqAPI": True}

    def test_links_and_gossip_need_a_key_beyond_loopback(self):
        local = ["listeners.links=127.0.0.1:7947", "cluster.address=127.0.0.1:7947"]
        key = self.cluster.write("cluster.key", "k" * 32)
        for exposed in ("listeners.links=0.0.0.0:7947", "listeners.gossip=0.0.0.0:7946"):
            refused = check(*local, exposed)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(f"cluster.keyFile: is required because {exposed.split('=')[0]}", refused.stderr)
            for remedy in (f"cluster.keyFile={key}", "cluster.insecure=true"):
                self.assertEqual(check(*local, exposed, remedy).returncode, 0)
        self.assertEqual(check(*local, "listeners.gossip=localhost:7946").returncode, 0)

    def test_warning_names_what_an_editor_added_to_the_cluster_key(self):
        def warnings(content):
            done = check("listeners.links=127.0.0.1:7947", f"cluster.keyFile={self.cluster.write('key', content)}")
            self.assertEqual(done.returncode, 0)
            return done.stderr

        text = "0123456789abcdef" * 4
        for content, cause in [(text.encode("utf-8-sig"), "byte order mark"), (text.encode("utf-16"), "UTF-16"),
                               (text + "\r\n", "CRLF"), (text + "\n\n", "blank line")]:
            self.assertIn(cause, warnings(content))
        for content in (text, text + "\n", bytes(range(0, 256, 8)) + b"\r\n"):
            self.assertEqual(warnings(content), "")

    def test_misspelt_variable_stops_the_check_and_the_start(self):
        for command in (["check"], ["serve", "--print-config"]):
            done = harness.apus(*command, environment={"APUS_AUTHORIZATION__FILE": "rules"})
            self.assertEqual(done.returncode, 1)
            self.assertIn("did you mean APUS_AUTHORISATION__FILE?", done.stderr)
            self.assertEqual(harness.apus(*command, environment={"APUS_PORT": "tcp://10.0.0.1:1883"}).returncode, 0)

    def test_log_says_that_the_api_needs_no_key(self):
        harness.wait_until(lambda: "every process on this host is an administrator" in self.node.log)

    def exchange(self, connection, head):
        """Returns the Connection header of a long response."""
        connection.sendall(f"GET /api/v1/openapi.json {head}\r\nHost: localhost\r\n\r\n".encode())
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            self.assertIn(b'"openapi"', response.read())
            return response.getheader("Connection")

    def test_connection_is_closed_unless_it_is_persistent(self):
        address = tuple(self.node.listeners["http"].split(":"))
        for head in ("HTTP/1.0", "HTTP/1.1\r\nConnection: TE, Close"):
            with socket.create_connection(address, 30) as connection:
                self.assertEqual(self.exchange(connection, head), "close")
                self.assertEqual(connection.recv(1), b"")
        for head, expected in [("HTTP/1.0\r\nConnection: Keep-Alive", "keep-alive"), ("HTTP/1.1", None)]:
            with socket.create_connection(address, 30) as connection:
                self.assertEqual([self.exchange(connection, head) for _ in range(2)], [expected] * 2)

    def test_bifromq_header_that_is_not_utf8_is_refused(self):
        for encoding, expected in [("latin-1", (400, "header is not UTF-8: topic")), ("utf-8", (200, "NO_MATCH"))]:
            headers = {"tenant_id": "default", "topic": "café".encode(encoding), "qos": "1", "client_type": "test"}
            response = self.node.request("POST", "/pub", b"", headers=headers)
            self.assertEqual((response.status, response.text), expected)
