"""Clients of four TLS libraries exchange messages with a compact listener, which is the default."""

import pathlib
import random
import socket
import ssl
import subprocess
import unittest
import unittest.mock

import certificates
import harness
from mqtt_client import varint

SOURCE = pathlib.Path(__file__).with_name("tls_client.c")
HAS_LIBRARIES = all(pathlib.Path("/usr/include", name).is_dir() for name in ("gnutls", "mbedtls", "wolfssl"))


def frame(header, body):
    return bytes([header]) + varint(len(body)) + body


CONNECT, CONNACK = frame(0x10, b"\0\4MQTT\4\2\0\0\0\1c"), frame(0x20, b"\0\0")
UPGRADE = (b"GET /mqtt HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
           b"Sec-WebSocket-Protocol: mqtt\r\n\r\n")


def send_frames(link, data):
    """Sends short WebSocket frames with a mask of zeros."""
    parts = [data[start:start + 125] for start in range(0, len(data), 125)]
    link.sendall(b"".join(bytes([0x82, 0x80 | len(part), 0, 0, 0, 0]) + part for part in parts))


def read_frames(responses, count):
    data = b""
    while len(data) < count:
        size = responses.read(2)[1]
        data += responses.read(size if size < 126 else int.from_bytes(responses.read(2 if size == 126 else 8)))
    return data


@unittest.skipUnless(HAS_LIBRARIES, "TLS libraries are missing; run Packaging/install-deps.sh --tls-clients")
class CompactTLSTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return certificates.listener("tls", cls.cluster.certificate(), recordBytes=16384)

    def await_compact_connections(self, count):
        harness.wait_until(lambda: self.node.metrics()["apus_tls_compact_connections"] == count)

    def open_socket(self, timeout):
        host, port = self.node.listeners["tls"].rsplit(":", 1)
        return socket.create_connection((host, int(port)), timeout)

    def exchange(self, client, request, response):
        client.stdin.write(b"%d %d:" % (len(request), len(response)) + request)
        client.stdin.flush()
        self.assertEqual(client.stdout.read(len(response)), response)

    def check(self, library, flags, versions=("1.2", "1.3")):
        program = self.cluster.directory / library
        subprocess.run(["cc", "-Wall", f"-DUSE_{library}", SOURCE, "-o", program, *flags], check=True)
        for version in versions:
            with (
                self.subTest(version),
                self.open_socket(timeout=None) as plain,
                subprocess.Popen(["timeout", "120", program, str(plain.fileno()), version], pass_fds=[plain.fileno()],
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client,
            ):
                self.exchange(client, CONNECT, CONNACK)
                self.exchange(client, frame(0x82, b"\0\1\0\1t\0"), frame(0x90, b"\0\1\0"))
                self.await_compact_connections(1)
                # A payload of 16,378 bytes fills one record exactly.
                for size in (0, 1, 16_377, 16_378, 16_379, 100_000):
                    message = frame(0x30, b"\0\1t" + random.Random(size).randbytes(size))
                    self.exchange(client, message, message)
            self.await_compact_connections(0)

    def test_data_that_arrives_with_the_handshake_does_not_count_against_its_limit(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        packets = CONNECT + frame(0x32, b"\0\1t\0\1" + bytes(200_000))
        # How much arrives with the last handshake message depends on timing.
        for _ in range(60):
            with context.wrap_socket(self.open_socket(timeout=60)) as client, client.makefile("rb") as responses:
                client.sendall(packets)
                self.assertEqual(responses.read(8), CONNACK + frame(0x40, b"\0\1"))
        self.await_compact_connections(0)

    def test_openssl(self):
        self.check("OPENSSL", ["-lssl"])

    def test_gnutls(self):
        self.check("GNUTLS", ["-lgnutls"])

    def test_mbedtls(self):
        # Debian 12 has mbedTLS 2.28, which lacks TLS 1.3.
        self.check("MBEDTLS", ["-lmbedtls", "-lmbedx509", "-lmbedcrypto"], ["1.2"])

    def test_wolfssl(self):
        self.check("WOLFSSL", ["-lwolfssl"])


class DefaultTests(unittest.TestCase):
    def start(self, **environment):
        cluster = self.enterContext(harness.Cluster())
        server = cluster.certificate()
        options = {}
        for name, more in {"tls": {}, "wss": {"kind": "wss"}, "full": {"compact": False},
                           "fullwss": {"kind": "wss", "compact": False}}.items():
            options |= certificates.listener(name, server, **more)
        files = {name: str(cluster.write(name, text)) for name, text in environment.items()}
        with unittest.mock.patch.dict(harness.ENVIRONMENT, files):
            self.node, = cluster.start(1, options)
        self.tls = harness.trusting(server)

    def await_compact(self, count):
        harness.wait_until(lambda: self.node.metrics()["apus_tls_compact_connections"] == count)

    def check(self, listener, compact, charged=None):
        with self.node.connect(listener, listener=listener, tls=self.tls, user=f"{listener}/device") as client:
            self.assertEqual(client.subscribe("t"), 1)
            for size in (0, 100_000):
                self.assertEqual(client.publish("t", bytes(size)), 0)
                self.assertEqual(client.receive().payload, bytes(size))
            self.await_compact(compact)
            if charged:
                name = f'apus_tenant_memory_bytes{{tenant="{listener}"}}'
                harness.wait_until(lambda: self.node.metrics().get(name, 0) in charged, "the TLS state is charged")
        self.await_compact(0)

    def test_tls_is_compact_unless_that_is_turned_off(self):
        self.start()
        self.check("tls", 1, range(1_000, 16_000))
        self.check("full", 0, range(16_000, 32_000))
        self.assertNotIn("`compact` has no effect", self.node.log)

    def test_wss_is_compact_unless_that_is_turned_off(self):
        self.start()
        message = frame(0x30, b"\0\1t" + random.Random(1).randbytes(100_000))
        for listener, compact in {"wss": 1, "fullwss": 0}.items():
            host, port = self.node.listeners[listener].rsplit(":", 1)
            plain = socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS)
            with self.tls.wrap_socket(plain, server_hostname=host) as link, link.makefile("rb") as responses:
                link.sendall(UPGRADE)
                while responses.readline().strip():
                    pass
                for request, response in [(CONNECT, CONNACK), (frame(0x82, b"\0\1\0\1t\0"), frame(0x90, b"\0\1\0")),
                                          (message, message)]:
                    send_frames(link, request)
                    self.assertEqual(read_frames(responses, len(response)), response)
                self.await_compact(compact)
            self.await_compact(0)

    def test_a_cbc_connection_is_charged_for_the_state_of_openssl(self):
        self.start()
        self.tls.maximum_version = ssl.TLSVersion.TLSv1_2
        self.tls.set_ciphers("ECDHE-ECDSA-AES128-SHA256:ECDHE-RSA-AES128-SHA256")
        self.check("tls", 0, range(16_000, 32_000))

    def test_a_connection_with_configured_padding_stays_with_openssl(self):
        sections = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n"
        self.start(OPENSSL_CONF=sections + "[c]\nRecordPadding = 512\n")
        self.check("tls", 0)
