"""Clients of four TLS libraries exchange messages with a compact listener."""

import pathlib
import random
import socket
import ssl
import subprocess
import unittest

import certificates
import harness
from mqtt_client import varint

SOURCE = pathlib.Path(__file__).with_name("tls_client.c")
HAS_LIBRARIES = all(pathlib.Path("/usr/include", name).is_dir() for name in ("gnutls", "mbedtls", "wolfssl"))


def frame(header, body):
    return bytes([header]) + varint(len(body)) + body


CONNECT, CONNACK = frame(0x10, b"\0\4MQTT\4\2\0\0\0\1c"), frame(0x20, b"\0\0")


@unittest.skipUnless(HAS_LIBRARIES, "TLS libraries are missing; run Packaging/install-deps.sh --tls-clients")
class CompactTLSTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return certificates.listener("tls", cls.cluster.certificate(), compact=True, recordBytes=16384)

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
