"""`apus health`."""

import os
import socket

import harness


class HealthTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.socket_path = cls.cluster.write("http.socket", "")
        os.remove(cls.socket_path)
        return {"listeners.local.kind": "http", "listeners.local.address": f"unix:{cls.socket_path}"}

    def test_ready_node_gives_0_over_tcp_and_a_unix_socket(self):
        for url in (self.nodes[0].url, f"unix:{self.socket_path}"):
            done = harness.apus("health", environment={"APUSCTL_URL": url})
            self.assertEqual((done.returncode, done.stdout), (0, "The node is ready.\n"), done.stderr)

    def test_listener_with_a_self_signed_certificate_gives_0(self):
        certificate = self.cluster.certificate()
        node = self.cluster.add_node({
            "listeners.secure.kind": "http", "listeners.secure.address": "127.0.0.1:0",
            "listeners.secure.certificates": certificate.chain, "listeners.secure.keys": certificate.key})
        node.start()
        done = harness.apus("health", "--url", f"https://{node.listeners['secure']}")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_closed_and_silent_ports_give_1(self):
        with socket.socket() as server:
            server.bind(("127.0.0.1", 0))
            arguments = ["health", "--live", "--timeout", "1", "--url", f"127.0.0.1:{server.getsockname()[1]}"]
            closed = harness.apus(*arguments)
            server.listen()
            silent = harness.apus(*arguments)
        for done in (closed, silent):
            self.assertEqual(done.returncode, 1)
            self.assertIn("no response from 127.0.0.1", done.stderr)

    def test_invalid_url_is_a_usage_error(self):
        for url in ("ftp://127.0.0.1:1", "http://127.0.0.1:1/readyz", "http://"):
            self.assertEqual(harness.apus("health", "--url", url).returncode, 64, url)
