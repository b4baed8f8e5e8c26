"""Certificates as deployments have them: their names, their files, and their renewal."""

import ssl
import subprocess
import unittest

import harness
from certificates import issue, listener, presenting


class ClientCertificateTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.server, cls.ca = cls.cluster.certificate(), issue(cls.cluster, "ca", "/CN=Fleet CA")
        cls.pinned = issue(cls.cluster, "pinned", f"/O={'o' * 60}/OU={'u' * 60}/CN=meter-000", "DNS:meter")
        der = ssl.PEM_cert_to_DER_cert(cls.pinned.chain.read_text())
        fleet = "".join(ssl.DER_cert_to_PEM_cert(der.replace(b"meter-000", b"meter-%03d" % n)) for n in range(450))
        return (
            {"authentication.order": "certificate", "authentication.certificateUser": "alternativeName"}
            | listener("tls", cls.server, clientCertificate="required", authorities=cls.ca.chain)
            | listener("pinned", cls.server, clientCertificate="required", authorities=cls.cluster.write("all", fleet))
            | listener("aws", cls.server, alpn=["x-amzn-mqtt-ca", "mqtt"]))

    def test_first_alternative_name_of_any_kind_is_the_user(self):
        for first in ("URI:spiffe://example.org/doors", "email:a@example.org", "IP:192.0.2.1", "DNS:a.example"):
            device = issue(self.cluster, "device", "/CN=device", first + ",DNS:shared.example", self.ca)
            with self.node.connect("named", listener="tls", tls=presenting(device, self.server)):
                self.assertEqual(self.node.api("GET", "/sessions/named").json["user"], first.split(":", 1)[1])

    def test_authorities_are_announced_only_if_their_names_fit(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = presenting(self.pinned, self.server)
            context.maximum_version = version
            self.assertEqual(self.node.login(listener="pinned", tls=context), 0)
        command = ["openssl", "s_client", "-connect", self.node.listeners["tls"]]
        self.assertIn(b"Fleet CA", subprocess.run(command, input=b"", capture_output=True, timeout=60).stdout)

    def test_log_names_a_refused_certificate_on_one_line(self):
        stranger = issue(self.cluster, "stranger", "/CN=pump-7\nforged", issuer=self.server)
        with self.assertRaises(OSError):
            self.node.login(listener="tls", tls=presenting(stranger, self.server))
        harness.wait_until(lambda: "forged" in self.node.log)
        self.assertRegex(self.node.log, r"refused: .*subject CN=pump-7.*forged; issuer CN=server; serial \w")

    def test_alpn_follows_the_option(self):
        context = harness.trusting(self.server)
        context.set_alpn_protocols(["x-amzn-mqtt-ca"])
        with self.node.connect(listener="aws", tls=context) as client:
            self.assertEqual(client.socket.selected_alpn_protocol(), "x-amzn-mqtt-ca")
        context.set_alpn_protocols(["h2"])
        with self.assertRaises(OSError):
            self.node.login(listener="aws", tls=context)


class FileTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.server = self.cluster.certificate()

    def check(self, options):
        return harness.apus("check", *(f"--set={name}={value}" for name, value in options.items()))

    def test_changed_files_are_loaded_without_a_signal(self):
        renewed = self.cluster.certificate("renewed")
        live = harness.Certificate(self.cluster.directory / "live.crt", self.cluster.directory / "live.key")
        broken = harness.Certificate(self.cluster.write("broken.crt", self.server.chain.read_text()), self.server.key)
        for link, target in zip(live, self.server, strict=True):
            link.symlink_to(target)
        authorities = self.cluster.write("authorities", renewed.chain.read_text())
        (node,) = self.cluster.start(
            1, listener("tls", live) | listener("fixed", live, watchCertificates=False) | listener("broken", broken)
            | listener("mutual", self.server, clientCertificate="required", authorities=authorities))
        old = harness.trusting(self.server)
        connected = self.enterContext(node.connect(listener="tls", tls=old))
        self.addCleanup(node.connect(listener="mutual", tls=presenting(renewed, self.server)).close)
        for link, target in zip(live, renewed, strict=True):
            link.unlink()
            link.symlink_to(target)
        broken.chain.write_text(renewed.chain.read_text())
        authorities.write_text(self.server.chain.read_text())
        harness.wait_until(lambda: "subject CN=renewed" in node.log, "the client of the removed CA is disconnected")
        harness.wait_until(lambda: "the key does not match" in node.log)
        self.assertEqual(node.login(listener="tls", tls=harness.trusting(renewed)), 0)
        self.assertEqual([node.login(listener=name, tls=old) for name in ("fixed", "broken")], [0, 0])
        self.assertEqual(connected.subscribe("a"), 1)

    def test_pem_files_work_however_they_are_saved(self):
        device, options = self.cluster.certificate("device"), {}
        forms = {"bom": ("utf-8-sig", "\n"), "crlf": ("ascii", "\r\n"), "cr": ("ascii", "\r"),
                 "utf16": ("utf-16", "\r\n"), "utf16be": ("utf-16-be", "\n")}
        for name, (encoding, ending) in forms.items():
            chain, key, trusted = [(path.read_text() + "\n").replace("\n", ending).encode(encoding)
                                   for path in (*self.server, device.chain)]
            files = harness.Certificate(self.cluster.write(f"{name}.crt", chain), self.cluster.write(f"{name}.k", key))
            options |= listener(
                name, files, clientCertificate="required", authorities=self.cluster.write(name, chain + trusted))
        (node,) = self.cluster.start(1, options)
        for name in forms:
            self.assertEqual(node.login(listener=name, tls=presenting(device, self.server)), 0, name)

    def test_error_says_that_a_file_is_der(self):
        der = self.cluster.write("der", ssl.PEM_cert_to_DER_cert(self.server.chain.read_text()))
        self.assertIn("is binary (DER", self.check(listener("tls", self.server, certificates=der)).stderr)

    def test_key_password_may_have_a_byte_order_mark(self):
        key = self.cluster.write("encrypted", "")
        subprocess.run(["openssl", "pkey", "-in", self.server.key, "-aes128", "-passout", "pass:sesame", "-out", key],
                       check=True)
        for encoding, expected in [("utf-8-sig", "is valid"), ("utf-16", "UTF-16")]:
            password = self.cluster.write("password", "sesame\r\n\r\n".encode(encoding))
            done = self.check(listener("tls", self.server, keys=key, keyPasswordFile=password))
            self.assertIn(expected, done.stdout + done.stderr)
