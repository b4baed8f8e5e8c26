"""With default settings, a client gets no more access than the operator meant, and the node says why."""

import json
import subprocess
import unittest

import harness
from certificates import issue, listener, presenting
from mock_server import MockServer

ALLOW, DENY = (200, {"result": "allow"}), (200, {"result": "deny"})
BAD_PASSWORD, NOT_AUTHORIZED, BANNED = 0x86, 0x87, 0x8A


def check(options):
    return harness.apus("check", *(f"--set={name}={value}" for name, value in options.items()))


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def start(self, options):
        self.cluster.add_key()
        self.node = self.cluster.start(1, options | {"admin.apiKeyFile": self.cluster.directory / "keys"})[0]

    def reload(self, **sections):
        self.node.config.write_text(json.dumps(sections))
        self.assertEqual(self.node.api("POST", "/reload").status, 200)

    def assert_logged(self, text):
        harness.wait_until(lambda: text in self.node.log, f"the log says: {text}")


class ServiceTests(NodeTest):
    def setUp(self):
        super().setUp()
        self.service = MockServer(lambda _: ALLOW)
        self.addCleanup(self.service.close)
        self.options = {"authentication.order": "http", "authentication.http.url": self.service.url}

    def test_a_prefix_needs_the_answer_or_an_explicit_option(self):
        self.start(self.options)
        self.assertEqual([self.node.login(user=user) for user in ("ann", "acme/ann")], [0, NOT_AUTHORIZED])
        self.assert_logged("the login service did not name a tenant")
        self.service.respond = lambda _: (200, {"result": "allow", "tenant": "acme"})
        self.assertEqual(self.node.login(user="acme/ann"), 0)
        self.service.respond = lambda _: ALLOW
        self.reload(tenancy={"fromUsername": True})
        self.assertEqual(self.node.login(user="acme/ann"), 0)

    def test_check_warns_of_prefixes_until_the_operator_decides(self):
        self.assertIn("acme/ann is refused", check(self.options).stderr)
        for decision in ({"tenancy.fromUsername": "true"}, {"authentication.http.tenantField": "tenant"}):
            self.assertEqual(check(self.options | decision).stderr, "")

    def test_a_saved_default_is_no_decision(self):
        settings = (f"--set={name}={value}" for name, value in self.options.items())
        saved = self.cluster.write("saved.yaml", harness.apus("serve", "--print-config", *settings).stdout)
        self.assertRegex(saved.read_text(), r"# fromUsername: true +# default")

    def test_a_revoked_login_does_not_return_from_the_cache(self):
        self.start(self.options)
        self.assertEqual(self.node.login("pump", user="pump"), 0)
        self.service.respond = lambda _: DENY
        self.assertEqual(self.node.login("pump", user="pump"), BAD_PASSWORD)

    def test_a_revoked_connect_or_subscription_does_not_return_from_the_cache(self):
        self.start({"authorisation.http.url": self.service.url})
        with self.node.connect("pump") as client:
            self.assertEqual(client.subscribe("a"), 1)
            self.service.respond = lambda _: DENY
            self.assertEqual([client.unsubscribe("a"), client.subscribe("a")], [0, NOT_AUTHORIZED])
        self.assertEqual(self.node.login("pump"), NOT_AUTHORIZED)


class ListenerTests(NodeTest):
    def test_a_listener_on_all_addresses_has_no_local_clients(self):
        options = {"listeners.public.kind": "tcp", "listeners.public.address": "0.0.0.0:0"}
        self.assertIn("listener public refuses every client", check(options).stderr)
        self.start(options)
        self.node.listeners["public"] = self.node.listeners["public"].replace("0.0.0.0", "127.0.0.1")
        self.assertEqual([self.node.login(), self.node.login(listener="public")], [0, NOT_AUTHORIZED])
        self.assert_logged("add a listener on 127.0.0.1 or a Unix socket")
        self.reload(authentication={"anonymous": "everywhere"})
        with self.node.connect() as local, self.node.connect(listener="public") as proxied:
            self.assertEqual(proxied.code, 0)
            self.reload()
            self.assertEqual((proxied.wait_closed(), local.is_connected()), (NOT_AUTHORIZED, True))

    def test_a_listener_without_tls_cannot_require_certificates(self):
        done = check({"listeners.tcp.clientCertificate": "required"})
        self.assertEqual(done.returncode, 1)
        self.assertIn("cannot require a certificate", done.stderr)


class CertificateTests(NodeTest):
    def setUp(self):
        super().setUp()
        self.server, self.ca = self.cluster.certificate(), issue(self.cluster, "ca", "/CN=CA")
        mutual = {"clientCertificate": "required", "authorities": self.ca.chain}
        self.start({"authentication.order": "certificate", "tenancy.fromCertificate": "organization"}
                   | listener("tls", self.server, **mutual) | listener("north", self.server, tenant="north", **mutual))

    def device(self, subject, issuer=None):
        return issue(self.cluster, "device", subject, issuer=issuer or self.ca)

    def login(self, certificate, name="tls"):
        return self.node.login("box", listener=name, tls=presenting(certificate, self.server))

    def expired(self, subject, issuer):
        files, folder = self.device(subject, issuer), self.cluster.directory
        self.cluster.write("index", "")
        self.cluster.write("ca.cnf", "[ca]\ndefault_ca=ca\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\n"
                                     "default_md=sha256\npolicy=any\n[any]\nO=supplied\nCN=supplied\n")
        for words in (["req", "-new", "-key", files.key, "-subj", subject, "-out", "request"],
                      ["ca", "-batch", "-config", "ca.cnf", "-cert", issuer.chain, "-keyfile", issuer.key,
                       "-in", "request", "-out", files.chain, "-startdate", "20200101000000Z",
                       "-enddate", "20210101000000Z"]):
            subprocess.run(["openssl", *words], cwd=folder, check=True, capture_output=True)
        return files

    def why(self, user, **options):
        return self.node.api("GET", f"/why?client=box&tenant=north&user={user}", **options).json

    def test_a_certificate_cannot_leave_the_tenant_of_its_listener(self):
        codes = [self.login(self.device(f"/O={tenant}/CN=7"), "north") for tenant in ("north", "south")]
        self.assertEqual(codes, [0, NOT_AUTHORIZED])
        self.assert_logged("listeners.north.tenant")

    def test_a_banned_certificate_is_booked_to_its_tenant(self):
        self.node.api("POST", "/bans?tenant=north", {"user": "charger"})
        self.assertEqual(self.login(self.device("/O=north/CN=charger")), BANNED)
        self.assert_logged("banned by name")
        self.assertRegex(self.node.log, "tenant=north .*banned by name")

    def test_why_names_a_refused_certificate_and_shows_a_tenant_only_trusted_ones(self):
        key = self.node.api("POST", "/keys", {"name": "own", "role": "viewer", "tenant": "north"}).json["key"]
        for user, issuer in ("forged", issue(self.cluster, "other", "/CN=CA")), ("charger", self.ca):
            with self.assertRaises(OSError):
                self.login(self.expired(f"/O=north/CN={user}", issuer))
            harness.wait_until(lambda user=user: self.why(user)["summary"] == "The client's certificate was refused.")
        self.assertIn("certificate has expired", json.dumps(self.why("charger", key=key)))
        for user in "forged", "bystander":
            self.assertNotIn("certificate", json.dumps(self.why(user, key=key)))


class FileTests(NodeTest):
    def test_the_files_of_a_node_and_of_an_import_may_be_utf16(self):
        def saved(name, text):
            return self.cluster.write(name, text.replace("\n", "\r\n").encode("utf-16"))

        self.start({"authorisation.file": saved("rules", "default deny\nallow publish a\n")})
        with self.node.connect() as client:
            self.assertEqual([client.publish("a"), client.publish("b")], [16, NOT_AUTHORIZED])
        self.assertEqual(harness.apus("check", saved("saved.yaml", "loops: 1\n")).returncode, 0)
        for text in ("topics: [a]\nrepublish: {topic: b}\n", '{"topics": ["c"], "republish": {"topic": "d"}}'):
            done = self.node.ctl("sinks", "import", saved("copy", text))
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_comment_in_imported_rules_may_have_any_encoding(self):
        self.start({})
        for text, code in (b"# B\xfcro\ndefault deny\n", 0), (b"default deny\nallow publish B\xfcro\n", 64):
            self.assertEqual(self.node.ctl("rules", "import", self.cluster.write("rules", text)).returncode, code)

    def test_a_user_name_may_be_a_mac_address(self):
        self.start({"authentication.order": "store"})
        users = self.cluster.write("users.csv", "user,password\n02:00:5e:10:00:01,secret\n")
        self.assertEqual(self.node.ctl("users", "import", users).returncode, 0)
        self.assertEqual(self.node.login(user="02:00:5e:10:00:01", password="secret"), 0)

    def test_a_migration_ignores_what_follows_a_number(self):
        old = self.cluster.write("mosquitto.conf", (
            "listener 1883 127.0.0.1\nallow_anonymous true\nmax_keepalive 90 ; seconds\n"
            "connection cloud\naddress 127.0.0.1:1884\ntopic plant/# out 1\n"
            "keepalive_interval 30 # as the cloud demands\nbridge_max_packet_size 4096 # bytes\n"))
        new = self.cluster.directory / "new"
        done = harness.apus("migrate", "mosquitto", old, "--output", new)
        self.assertIn("bridges: 1", done.stdout, done.stderr)
        self.assertIn("MaxKeepAliveSeconds: 90", (new / "apus.yaml").read_text())
