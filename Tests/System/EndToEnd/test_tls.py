"""TLS under load and across nodes: the queue of handshakes, key exchange groups and session tickets."""

import concurrent.futures
import secrets
import ssl
import subprocess

import harness
import mqtt_client


class Resuming:
    """A client context that offers an earlier TLS session."""

    def __init__(self, context, session):
        self.context, self.session = context, session

    def wrap_socket(self, plain, **options):
        return self.context.wrap_socket(plain, session=self.session, **options)


class TLSTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.server, cls.device = cls.cluster.certificate(), cls.cluster.certificate("device")
        options = {"cluster.keyFile": cls.cluster.write("cluster.key", secrets.token_hex(32))}
        for name in ("tls", "other", "mutual"):
            listener = {"kind": "tls", "address": "127.0.0.1:0", "certificates": [str(cls.server.chain)],
                        "keys": [str(cls.server.key)]}
            options |= {f"listeners.{name}.{option}": value for option, value in listener.items()}
        return options | {
            "listeners.tls.handshakes": 2, "listeners.other.groups": ["P-256", "ffdhe2048"],
            "listeners.mutual.clientCertificate": "required", "listeners.mutual.authorities": cls.device.chain}

    def session(self, node, context, listener="tls"):
        with node.connect(listener=listener, tls=context) as client:
            return client.socket.session

    def resumes(self, node, context, session, listener="tls"):
        with node.connect(listener=listener, tls=Resuming(context, session)) as client:
            self.assertEqual(client.code, 0)
            return client.socket.session_reused

    def test_clients_above_the_handshake_limit_are_not_refused(self):
        context = harness.trusting(self.server)
        before = self.node.metrics()["apus_tls_handshakes_total"]
        with concurrent.futures.ThreadPoolExecutor(60) as pool:
            codes = list(pool.map(lambda _: self.node.login(listener="tls", tls=context), range(60)))
        self.assertEqual(codes, [0] * 60)
        harness.wait_until(lambda: self.node.metrics()["apus_tls_handshakes_total"] >= before + 60)

    def test_a_ticket_resumes_on_every_node_but_not_on_another_listener(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = harness.trusting(self.server)
            context.maximum_version = version
            for node in self.nodes:
                self.assertTrue(self.resumes(node, context, self.session(self.node, context)), version)
                self.assertFalse(self.resumes(node, context, self.session(self.node, context), "other"), version)

    def test_a_ticket_does_not_replace_a_client_certificate(self):
        context = harness.trusting(self.server)
        session = self.session(self.node, context)
        with self.assertRaises((OSError, mqtt_client.Closed)):
            self.resumes(self.nodes[1], context, session, "mutual")
        context.load_cert_chain(self.device.chain, self.device.key)
        self.assertTrue(self.resumes(self.nodes[1], context, self.session(self.node, context, "mutual"), "mutual"))

    def test_a_ticket_survives_the_restart_of_its_node(self):
        context, node = harness.trusting(self.server), self.nodes[2]
        sessions = [self.session(node, context) for _ in range(2)]
        node.stop()
        self.assertTrue(self.resumes(self.node, context, sessions[0]))
        node.start()
        self.assertTrue(self.resumes(node, context, sessions[1]))

    def test_groups_default_to_curves_and_follow_the_option(self):
        def accepts(listener, group):
            command = ["openssl", "s_client", "-tls1_3", "-groups", group, "-connect", self.node.listeners[listener]]
            return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=30).returncode == 0

        groups = ["X25519", "P-256", "ffdhe2048"]
        self.assertEqual([accepts("tls", group) for group in groups], [True, True, False])
        self.assertEqual([accepts("other", group) for group in groups], [False, True, True])
