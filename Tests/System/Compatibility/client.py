"""A blocking MQTT 5 client that reports every field of the messages that it receives."""

import socket
import sys
from pathlib import Path

from broker import PATIENCE_SECONDS, Failure

sys.path.append(str(Path(__file__).resolve().parents[2] / "Checker"))
from wire import frames, packet, text  # noqa: E402

CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBACK = 0x20, 0x30, 0x40, 0x50, 0x60, 0x70, 0x90
NO_PROPERTIES = b"\0"
NEVER_EXPIRES = b"\x05\x11\xff\xff\xff\xff"

LONGEST_WILL_DELAY = b"\5\x18\xff\xff\xff\xff"
NO_MATCHING_SUBSCRIBERS = b"\x10"


class Client:
    def __init__(self, node, client_id, user, is_persistent, is_new=False, has_will=False):
        host, port = node.listeners["tcp"].split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=PATIENCE_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.name = f"client '{client_id}' of user '{user}'"
        self.buffer, self.unread, self.unreleased = b"", [], set()
        flags = (0 if is_persistent else 0x02) | (0x80 if user else 0) | (0x04 if has_will else 0)
        body = text(b"MQTT") + bytes([5, flags, 0, 0]) + (NEVER_EXPIRES if is_persistent else NO_PROPERTIES)
        will = LONGEST_WILL_DELAY + text(b"wills") + text(b"gone") if has_will else b""
        self.send(0x10, body + text(client_id.encode()) + will + (text(user.encode()) if user else b""))
        session_present, code = self.expect(CONNACK)[:2]
        if code or session_present != (is_persistent and not is_new):
            raise Failure(f"{self.name}: CONNACK has reason code {code:#x} and Session Present {session_present}")

    def send(self, first, body):
        self.socket.sendall(packet(first, body))

    def next_packet(self):
        while not self.unread:
            try:
                data = self.socket.recv(1 << 16)
            except TimeoutError:
                raise Failure(f"{self.name}: timed out waiting for a packet") from None
            if not data:
                raise Failure(f"{self.name}: the broker closed the connection")
            self.unread, self.buffer = frames(self.buffer + data)
        return self.unread.pop(0)

    def expect(self, kind):
        first, body = self.next_packet()
        if first & 0xF0 != kind:
            raise Failure(f"{self.name}: expected packet {kind:#x}, got {first:#x} with {body[:40]}")
        return body

    def publish(self, topic, payload, is_retained=False):
        """Publishes with QoS 2, so that each subscriber receives the QoS of its subscription."""
        self.send(PUBLISH | 0x04 | is_retained, text(topic.encode()) + b"\0\1" + NO_PROPERTIES + payload.encode())
        code = self.expect(PUBREC)[2:3].strip(b"\0")
        if code and not (is_retained and code == NO_MATCHING_SUBSCRIBERS):
            raise Failure(f"{self.name}: PUBREC for '{topic}' has reason code {code[0]:#x}")
        self.send(PUBREL | 0x02, b"\0\1")
        self.expect(PUBCOMP)

    def subscribe(self, topic_filter, qos=2):
        self.send(0x82, b"\0\1" + NO_PROPERTIES + text(topic_filter.encode()) + bytes([qos]))
        self.expect(SUBACK)

    def receive(self):
        """Acknowledges and returns the next message."""
        first, body = self.next_packet()
        while first & 0xF0 == PUBREL:
            self.complete(body[:2])
            first, body = self.next_packet()
        qos = first >> 1 & 3
        if first & 0xF0 != PUBLISH or qos == 0:
            raise Failure(f"{self.name}: expected a PUBLISH with QoS 1 or 2, got {first:#x} with {body[:40]}")
        topic_end = 2 + int.from_bytes(body[:2])
        packet_id = body[topic_end : topic_end + 2]
        self.send(PUBACK if qos == 1 else PUBREC, packet_id)
        if qos == 2:
            self.unreleased.add(packet_id)
        return {
            "topic": body[2:topic_end].decode(),
            "qos": qos,
            "dup": bool(first & 0x08),
            "retain": bool(first & 0x01),
            "propertiesAndPayload": body[topic_end + 2 :].decode("latin-1"),
        }

    def complete(self, packet_id):
        if packet_id not in self.unreleased:
            raise Failure(f"{self.name}: PUBREL for a message that it has not received")
        self.unreleased.remove(packet_id)
        self.send(PUBCOMP, packet_id)

    def disconnect(self):
        """Completes the QoS 2 exchanges first. Fails if another message arrives."""
        while self.unreleased:
            self.complete(self.expect(PUBREL)[:2])
        self.send(0xC0, b"")
        self.expect(0xD0)
        self.send(0xE0, b"")
        self.socket.close()
