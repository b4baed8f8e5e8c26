"""Listeners behind a proxy: client certificates in the PROXY header, and peers that bypass the proxy."""

import os
import shutil
import socket
import struct
import subprocess
import unittest
import warnings

import harness
from certificates import issue, listener, presenting
from mqtt_client import Client

HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")


def field(kind, value):
    return struct.pack("!BH", kind, len(value)) + value


def ssl_field(*names, flags=7, result=0):
    return field(0x20, struct.pack("!BI", flags, result) + b"".join(field(0x22, name) for name in names))


class Header:
    """Takes the place of a client's TLS context, and sends a version 2 header first."""

    def __init__(self, fields=b"", command=0x21, then=None):
        addresses = bytes([192, 0, 2, 1, 192, 0, 2, 2, 4, 0, 7, 91])
        self.bytes, self.then = b"\r\n\r\n\0\r\nQUIT\n" + bytes([command]) + field(0x11, addresses + fields), then

    def wrap_socket(self, plain, **options):
        plain.sendall(self.bytes)
        return self.then.wrap_socket(plain, **options) if self.then else plain


class ProxyTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.server = cls.cluster.certificate()
        proxied = {"proxyProtocol": True, "trustedNetworks": "127.0.0.1"}
        options = {"authentication.order": ["certificate", "anonymous"], "authentication.anonymous": "everywhere"}
        for name, demand in [("none", None), ("optional", "optional"), ("required", "required"), ("probed", None)]:
            own = proxied | {"kind": "tcp", "address": "127.0.0.1:0", "proxyCertificate": demand}
            options |= {f"listeners.{name}.{option}": value for option, value in own.items()}
        return options | listener("tls", cls.server, proxyCertificate="optional", clientCertificate="required",
                                  authorities=cls.server.chain, **proxied)

    def setUp(self):
        # A `Client` that gets no CONNACK leaves its socket to the garbage collector.
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))

    def user(self, address, tls, **options):
        """The user that a client becomes: empty if it is anonymous, and None if its connection is closed."""
        try:
            client = Client(address, "who", tls=tls, **options)
        except TimeoutError:
            raise
        except OSError:
            return None
        with client:
            self.assertEqual(client.code, 0)
            return self.node.api("GET", "/sessions/who").json.get("user") or ""

    def test_only_a_verified_name_becomes_the_user(self):
        for what, header, optional, required in [
            ("verified", Header(field(4, b"pad") + ssl_field(b"pump")), "pump", "pump"),
            ("resumed session", Header(ssl_field(b"pump", flags=5)), "pump", "pump"),
            ("no SSL field", Header(field(0x22, b"pump")), "", None),
            ("no certificate", Header(ssl_field(b"pump", flags=1)), "", None),
            ("no TLS", Header(ssl_field(b"pump", flags=6)), "", None),
            ("health check", Header(ssl_field(b"pump"), command=0x20), "", None),
            ("not verified", Header(ssl_field(b"pump", result=21)), None, None),
            ("no name", Header(ssl_field()), None, None),
            ("empty name", Header(ssl_field(b"")), None, None),
            ("two names", Header(ssl_field(b"pump", b"root")), None, None),
            ("two fields", Header(ssl_field(b"pump") * 2), None, None),
            ("null character", Header(ssl_field(b"root\0pump")), None, None),
            ("Latin-1", Header(ssl_field(b"caf\xe9")), None, None),
            ("truncated", Header(field(0x20, b"\7\0")), None, None),
        ]:
            with self.subTest(what):
                users = [self.user(self.node.listeners[name], header) for name in ("none", "optional", "required")]
                self.assertEqual(users, ["", optional, required])

    def test_certificate_of_the_proxy_is_not_that_of_the_client(self):
        address, context = self.node.listeners["tls"], presenting(self.server, self.server)
        self.assertEqual(self.user(address, Header(ssl_field(b"pump"), then=context)), "pump")
        self.assertEqual(self.user(address, Header(then=context)), "")

    def test_an_untrusted_peer_is_closed_and_logged_only_if_it_sends(self):
        host, port = self.node.listeners["probed"].split(":")
        socket.create_connection((host, port), 30, ("127.0.0.2", 0)).close()
        with socket.create_connection((host, port), 30, ("127.0.0.2", 0)) as silent:
            self.assertEqual(silent.recv(1), b"")

        def is_logged():
            self.assertIsNone(self.user(self.node.listeners["required"], Header(ssl_field(b"a")), source="127.0.0.3"))
            return "127.0.0.3 may not send a PROXY header" in self.node.log

        harness.wait_until(is_logged)
        self.assertNotIn("127.0.0.2", self.node.log)

    def test_options_that_the_header_cannot_serve_are_errors(self):
        base = ["listeners.tcp.proxyCertificate=required", "listeners.tcp.proxyProtocol=true",
                "listeners.tcp.trustedNetworks=127.0.0.1"]
        for option, error in [
            ("listeners.tcp.proxyProtocol=false", "requires proxyProtocol"),
            ("listeners.http.proxyCertificate=required", "only to MQTT listeners"),
            ("tenancy.fromCertificate=organization", "only the common name"),
            ("authentication.certificateUser=alternativeName", "only the common name"),
        ]:
            self.assertIn(error, harness.apus("check", *(f"--set={one}" for one in [*base, option])).stderr)
        done = harness.apus("check", *(f"--set={one}" for one in [*base, "authentication.order=certificate"]))
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    @unittest.skipUnless(HAPROXY, "HAProxy is missing; run Packaging/install-deps.sh --haproxy")
    def test_haproxy_ends_mutual_tls_and_passes_the_name(self):
        ca = issue(self.cluster, "ca", "/CN=Fleet CA")
        device = issue(self.cluster, "device", "/O=Acme/CN=zähler-7", issuer=ca)
        forged = issue(self.cluster, "forged", "/O=Acme/CN=zähler-7")
        address = self.start_haproxy(ca)
        self.assertEqual(self.user(address, presenting(device, self.server), timeout=60), "zähler-7")
        self.assertIsNone(self.user(address, presenting(forged, self.server)))
        self.assertIsNone(self.user(address, harness.trusting(self.server)))
        harness.wait_until(lambda: "the proxy could not verify the certificate" in self.node.log)

    def start_haproxy(self, ca):
        """The proxy passes on every client, so that the node has to refuse those without a valid certificate."""
        identity = self.cluster.write("proxy.pem", self.server.chain.read_text() + self.server.key.read_text())
        with socket.create_server(("127.0.0.1", 0)) as port:
            configuration = self.cluster.write("haproxy.cfg", f"""
                global
                    maxconn 16
                    nbthread 1
                listen mqtt
                    timeout connect 60s
                    timeout client 60s
                    timeout server 60s
                    bind fd@{port.fileno()} ssl crt {identity} ca-file {ca.chain} verify optional crt-ignore-err all
                    server apus {self.node.listeners["required"]} send-proxy-v2-ssl-cn proxy-v2-options crc32c\n""")
            proxy = subprocess.Popen([HAPROXY, "-db", "-f", configuration], pass_fds=[port.fileno()])
            self.addCleanup(proxy.wait)
            self.addCleanup(proxy.kill)
            return f"127.0.0.1:{port.getsockname()[1]}"
