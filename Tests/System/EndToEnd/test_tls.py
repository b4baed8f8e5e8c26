"""TLS under load and across nodes: the queue of handshakes, key exchange groups and session tickets."""

import concurrent.futures
import itertools
import re
import secrets
import ssl
import subprocess
import unittest
import unittest.mock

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


class AlgorithmTests(unittest.TestCase):
    """The node and its clients read a configuration of OpenSSL that the test writes, and not the system's."""

    KEYS = {"rsa": "rsa:2048", "pss": "rsa-pss", "ed25519": "ed25519", "ed448": "ed448"} | {
        f"p{bits}": f"ec -pkeyopt ec_paramgen_curve:P-{bits}" for bits in (256, 384, 521)}

    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def start(self, options, settings=""):
        text = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMinProtocol = TLSv1.2\n" + settings
        path = str(self.cluster.write("own.cnf", text))
        self.enterContext(unittest.mock.patch.dict(harness.ENVIRONMENT, OPENSSL_CONF=path))
        [node] = self.cluster.start(1, options)
        return node

    def agreement(self, node, listener, *more):
        """Connects, and returns the client's summary, such as `New, TLSv1.3, Cipher is …`."""
        done = subprocess.run(["openssl", "s_client", "-connect", node.listeners[listener], "-ign_eof", *more],
                              input=b"\x10\x0d\0\4MQTT\4\2\0\0\0\1c\xe0\0", capture_output=True, timeout=30,
                              env=harness.ENVIRONMENT)
        self.assertIn(b"\x20\2\0\0", done.stdout, done.stderr)
        return re.search(rb"^(New|Reused), .*", done.stdout, re.MULTILINE)[0].decode()

    def test_every_kind_of_key_connects_and_resumes(self):
        files, options = {}, {}
        for name, key in self.KEYS.items():
            path = self.cluster.directory / name
            own = files[name] = harness.Certificate(path.with_suffix(".crt"), path.with_suffix(".key"))
            subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj", "/CN=localhost", "-newkey", *key.split(),
                            "-out", own.chain, "-keyout", own.key], check=True, capture_output=True)
            options |= certificates.listener(name, own, clientCertificate="required", authorities=own.chain)
        node, ticket = self.start(options), self.cluster.directory / "ticket"
        for (name, own), version in itertools.product(files.items(), ("-tls1_2", "-tls1_3")):
            first = self.agreement(node, name, version, "-cert", own.chain, "-key", own.key, "-sess_out", ticket)
            self.assertEqual(self.agreement(node, name, version, "-sess_in", ticket), first.replace("New", "Reused"))

    def test_clients_connect_if_the_system_has_turned_tickets_off(self):
        own = certificates.issue(self.cluster, "own", "/CN=localhost")
        options = certificates.listener("tls", own, clientCertificate="required", authorities=own.chain)
        node = self.start(options, "Options = -SessionTicket\n")
        for version in ("-tls1_3", "-tls1_2", "-tls1_3"):
            self.assertIn("New", self.agreement(node, "tls", version, "-cert", own.chain, "-key", own.key))

    def ciphers(self, node, listener):
        return [self.agreement(node, listener, version).split()[-1] for version in ("-tls1_2", "-tls1_3")]

    def test_aes_128_is_preferred_unless_the_operator_has_chosen_an_order(self):
        server = certificates.issue(self.cluster, "server", "/CN=localhost")
        small = ["ECDHE-ECDSA-AES128-GCM-SHA256", "TLS_AES_128_GCM_SHA256"]
        large = ["ECDHE-ECDSA-AES256-GCM-SHA384", "TLS_AES_256_GCM_SHA384"]
        ciphers, suites = zip(large, small, strict=True)
        options = certificates.listener("tls", server)
        node = self.start(
            options | certificates.listener("own", server, ciphers=list(ciphers), cipherSuites=list(suites)))
        self.assertEqual((self.ciphers(node, "tls"), self.ciphers(node, "own")), (small, large))
        node = self.start(options, f"CipherString = {':'.join(ciphers)}\nCiphersuites = {':'.join(suites)}\n")
        self.assertEqual(self.ciphers(node, "tls"), large)
