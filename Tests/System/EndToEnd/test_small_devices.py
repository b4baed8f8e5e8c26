"""What embedded TLS and WebSocket libraries need: small records, small tickets, session IDs and lenient upgrades."""

import contextlib
import datetime
import re
import socket
import ssl
import subprocess

import certificates
import harness
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from mqtt_client import CONNECT, SUBSCRIBE, packet, prefixed
from test_tls import Resuming

CONNACK = b"\x20\x02\0\0"
NOT_AUTHORIZED = 5


def connect_packet(client_id):
    return packet(CONNECT, prefixed("MQTT") + b"\x04\x02\0\0" + prefixed(client_id), 0)


def frame(payload):
    return bytes([0x82, 0x80 | len(payload)]) + bytes(4) + payload


def upgrade(*fields):
    lines = ["GET /mqtt HTTP/1.1", "Host: localhost", "Upgrade: websocket", "Connection: Upgrade",
             "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==", *fields]
    return ("\r\n".join(lines) + "\r\n\r\n").encode()


def open_socket(node, listener):
    host, port = node.listeners[listener].rsplit(":", 1)
    return socket.create_connection((host, int(port)), 10)


class SmallDeviceTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.server = cls.cluster.certificate()
        cls.root = certificates.issue(cls.cluster, "root", "/CN=root")
        names = ",".join(f"DNS:name{number}.example" for number in range(30))
        cls.issuing = certificates.issue(cls.cluster, "issuing", "/CN=issuing", names, cls.root)
        both = cls.cluster.write("both.pem", cls.root.chain.read_text() + cls.issuing.chain.read_text())
        options = {}
        for name, more in {
            "tls": {"compact": False}, "compact": {}, "wss": {"kind": "wss"}, "fixed": {"recordBytes": 512},
            "both": {"clientCertificate": "required", "authorities": both},
            "root": {"clientCertificate": "required", "authorities": cls.root.chain},
        }.items():
            options |= certificates.listener(name, cls.server, **more)
        return options

    def record_sizes(self, listener, request, count):
        """Sends `request`, and returns the plaintext size of each record until `count` bytes have arrived."""
        with harness.trusting(self.server).wrap_socket(
                open_socket(self.node, listener), server_hostname="localhost") as stream:
            stream.sendall(request)
            sizes = []
            while sum(sizes) < count:
                # OpenSSL returns one record for each call.
                sizes.append(len(stream.recv(1 << 16)))
                self.assertGreater(sizes[-1], 0)
            return sizes

    def test_records_are_small(self):
        publisher = self.connect(self.node)
        for number in range(21):
            publisher.publish(f"commands/{number}", bytes(200 if number else 5000), retain=True)
        request = connect_packet("") + packet(SUBSCRIBE, b"\0\1" + prefixed("commands/#") + b"\0", 2)
        framed = upgrade("Sec-WebSocket-Protocol: mqtt") + frame(request)
        for listener, largest in {"tls": 1400, "compact": 1400, "wss": 1400, "fixed": 512}.items():
            sizes = self.record_sizes(listener, framed if listener == "wss" else request, 9000)
            self.assertEqual(max(sizes), largest, listener)

    def test_a_ticket_leaves_out_listed_authorities_and_is_withheld_if_too_large(self):
        device = certificates.issue(self.cluster, "device", "/CN=device", issuer=self.issuing)
        device.chain.write_text(device.chain.read_text() + self.issuing.chain.read_text())
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = certificates.presenting(device, self.server)
            context.maximum_version = version
            for listener, has_ticket in {"both": True, "root": False}.items():
                session = self.connect(self.node, listener=listener, tls=context).socket.session
                self.assertEqual(session.has_ticket, has_ticket, (version, listener))
                again = self.connect(self.node, listener=listener, tls=Resuming(context, session))
                self.assertEqual(again.socket.session_reused, has_ticket, (version, listener))

    def test_no_ticket_exceeds_1536_bytes(self):
        sizes = []
        for count in range(44, 56, 2):
            names = ",".join(f"DNS:name{number}.example" for number in range(count))
            device = certificates.issue(self.cluster, "sized", "/CN=sized", names, self.root)
            for version in ("-tls1_2", "-tls1_3"):
                # The node closes the connection at the DISCONNECT, which is after the ticket.
                done = subprocess.run(
                    ["openssl", "s_client", "-connect", self.node.listeners["root"], version, "-msg", "-ign_eof",
                     "-cert", device.chain, "-key", device.key, "-servername", "localhost", "-alpn", "mqtt"],
                    input=connect_packet("") + b"\xe0\0", capture_output=True, timeout=30)
                found = re.findall(rb"length (\w+)\], NewSessionTicket", done.stdout)
                sizes.append(max((int(size, 16) for size in found), default=0))
        self.assertTrue(min(sizes) == 0 and 1400 < max(sizes) <= 1536, sizes)

    def without_tickets(self, seconds):
        """A TLS 1.2 client whose certificate expires after `seconds`."""
        device = certificates.issue(self.cluster, "old", "/CN=old", issuer=self.root)
        old = x509.load_pem_x509_certificate(device.chain.read_bytes())
        now = datetime.datetime.now(datetime.UTC).replace(tzinfo=None)
        builder = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), old.serial_number,
            now - datetime.timedelta(hours=1), now + datetime.timedelta(seconds=seconds))
        signed = builder.sign(serialization.load_pem_private_key(self.root.key.read_bytes(), None), hashes.SHA256())
        device.chain.write_bytes(signed.public_bytes(serialization.Encoding.PEM))
        context = certificates.presenting(device, self.server)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_TICKET
        return context

    def session(self, context):
        """Returns None if the handshake fails."""
        with contextlib.suppress(ssl.SSLError), self.node.connect(listener="root", tls=context) as client:
            return client.socket.session
        return None

    def test_a_session_id_does_not_outlive_its_certificate(self):
        # On a slow machine the certificate may expire before the first handshake.
        for seconds in (2, 8):
            context = self.without_tickets(seconds)
            if session := self.session(context):
                break
        self.assertIsNotNone(session)
        harness.wait_until(lambda: self.session(context) is None)
        self.assertIsNone(self.session(Resuming(context, session)))

    def test_a_session_id_resumes_on_its_own_listener(self):
        context = self.without_tickets(3600)
        for listener, other in [("tls", "compact"), ("compact", "root"), ("root", "both")]:
            session = self.connect(self.node, listener=listener, tls=context).socket.session
            resumed = [self.connect(self.node, listener=name, tls=Resuming(context, session)).socket.session_reused
                       for name in (listener, listener, other)]
            self.assertEqual(resumed, [True, True, False], listener)

    def test_a_message_and_a_disconnect_count_although_a_broken_record_follows(self):
        watcher = self.connect(self.node)
        watcher.subscribe("last/#")
        for listener in ("tls", "compact"):
            client = self.connect(
                self.node, listener, listener=listener, tls=harness.trusting(self.server), will=("last/will", "x"))
            with socket.fromfd(client.socket.fileno(), socket.AF_INET, socket.SOCK_STREAM) as plain:
                # The cork puts all records into one segment.
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
                client.publish("last/words", qos=0)
                client.socket.sendall(b"\xe0\0")
                plain.sendall(b"\x17\x03\x03\0\x20" + bytes(32))
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
            self.assertEqual(watcher.receive().topic, "last/words")
            # A will would come before the messages of the next connection.
            self.connect(self.node, listener).publish("last/next")
            self.assertEqual(watcher.receive().topic, "last/next")


class WebSocketTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        options = {
            "authentication.anonymous": "everywhere",
            "authorisation.file": cls.cluster.write("rules", "deny connect network=198.51.100.0/24\ndefault allow\n")}
        for name, more in {
            "strict": {}, "lenient": {"requireSubprotocol": False},
            "cdn": {"proxyProtocol": True, "trustedNetworks": ["127.0.0.0/8"], "trustedForwarders": ["192.0.2.0/24"]},
        }.items():
            listener = {"kind": "ws", "address": "127.0.0.1:0"} | more
            options |= {f"listeners.{name}.{option}": value for option, value in listener.items()}
        return options

    def login(self, listener, *fields, prefix=b""):
        """Sends the upgrade and CONNECT together. Returns the header of the response, and CONNACK's code."""
        with open_socket(self.node, listener) as stream, contextlib.closing(stream.makefile("rb")) as reader:
            stream.sendall(prefix + upgrade(*fields) + frame(connect_packet("")))
            header = b"".join(iter(lambda: reader.readline().strip(), b"")).decode()
            return header, reader.read(2 + len(CONNACK))[-1] if " 101 " in header else None

    def test_subprotocols(self):
        header, code = self.login("strict", "Sec-WebSocket-Protocol: mqttv3.1.1")
        self.assertEqual((header.endswith("Protocol: mqttv3.1.1"), code), (True, 0))
        self.assertIn(" 400 ", self.login("strict")[0])
        header, code = self.login("lenient")
        self.assertEqual(("Protocol:" in header, code), (False, 0))

    def test_only_a_trusted_forwarder_names_the_client_behind_the_proxy_protocol(self):
        for source, code in {"192.0.2.1": NOT_AUTHORIZED, "203.0.113.1": 0, "127.0.0.9": 0}.items():
            prefix = f"PROXY TCP4 {source} 127.0.0.1 4000 8083\r\n".encode()
            fields = "Sec-WebSocket-Protocol: mqtt", "X-Forwarded-For: 198.51.100.7"
            self.assertEqual(self.login("cdn", *fields, prefix=prefix)[1], code, source)
