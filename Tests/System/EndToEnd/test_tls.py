"""TLS under load and across nodes: the queue of handshakes, key exchange groups and session tickets."""

import concurrent.futures
import secrets
import ssl
import subprocess
import unittest

import certificates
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


class ChainTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.root, self.stranger = (certificates.issue(self.cluster, name, "/CN=" + name) for name in ("root", "other"))
        self.issuer = certificates.issue(self.cluster, "issuer", "/CN=issuer", issuer=self.root)
        self.leaf = certificates.issue(self.cluster, "leaf", "/CN=leaf", "IP:127.0.0.1", self.issuer)

    def bundle(self, name, *parts):
        return self.cluster.write(name, "".join(part.chain.read_text() for part in parts))

    def test_a_resumed_client_stays_for_as_long_as_the_chain_that_it_sent_is_trusted(self):
        server = self.cluster.certificate()
        [node] = self.cluster.start(1, certificates.listener(
            "tls", server, clientCertificate="required", authorities=self.bundle("trusted", self.root)))

        def connect(tls):
            client = node.connect(listener="tls", tls=tls)
            self.addCleanup(client.close)
            return client

        def trust(*authorities):
            self.bundle("trusted", *authorities)
            self.assertEqual(node.api("POST", "/reload").status, 200)
        device = self.leaf._replace(chain=self.bundle("device", self.leaf, self.issuer))
        context = certificates.presenting(device, server)
        for authorities in [(self.root, self.issuer), (self.issuer,)]:
            trust(*authorities)
            first = connect(context)
            resumed = connect(Resuming(context, first.socket.session))
            self.assertTrue(resumed.socket.session_reused)
            bare_context = certificates.presenting(self.leaf, server)
            bare = [connect(bare_context)]
            for _ in range(2):
                bare.append(connect(Resuming(bare_context, bare[-1].socket.session)))
                self.assertTrue(bare[-1].socket.session_reused)
            trust(self.root)
            for one in bare:
                harness.wait_until(lambda client=one: not client.is_connected(), "a client without a chain is closed")
            self.assertTrue(resumed.is_connected())
            trust(self.stranger)
            harness.wait_until(lambda client=resumed: not client.is_connected(), "the resumed client is closed")

    def test_an_issuer_that_is_not_valid_yet_is_passed_over(self):
        self.cluster.write("index", "")
        self.cluster.write("ca.cnf", "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nserial=serial\n"
                           "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")
        command = ("openssl ca -batch -notext -config ca.cnf -cert root.crt -keyfile root.key -rand_serial "
                   "-startdate 20900101000000Z -enddate 20910101000000Z -in early.csr -out early.crt")
        for line in ("openssl req -new -key issuer.key -subj /CN=issuer -out early.csr", command):
            subprocess.run(line.split(), cwd=self.cluster.directory, check=True, capture_output=True)
        early = self.issuer._replace(chain=self.cluster.directory / "early.crt")
        chain = self.bundle("chain", early, self.issuer)
        [node] = self.cluster.start(1, certificates.listener("tls", self.leaf, intermediates=chain))
        self.assertEqual(node.login(listener="tls", tls=harness.trusting(self.root)), 0)
        self.assertNotIn("has no issuer", node.log)

    def test_options_without_an_effect_get_a_warning(self):
        [node] = self.cluster.start(1, certificates.listener(
            "tls", self.leaf, intermediates=self.stranger.chain, trustedForwarders="192.0.2.0/24"))
        for text in ("other.crt: has no issuer of", "trustedForwarders: has no effect"):
            self.assertIn(text, node.log)
