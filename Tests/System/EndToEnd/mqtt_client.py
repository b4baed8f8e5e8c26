"""A small blocking MQTT 3.1, 3.1.1 and 5 client that shows reason codes and properties."""

import collections
import socket
import struct
import time

Message = collections.namedtuple("Message", "topic payload qos retain properties")

CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = range(1, 8)
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT, AUTH = range(8, 16)

# Identifier: (name, encoding). An encoding is a struct format or the name of an MQTT data type.
PROPERTIES = {
    1: ("payload_format", "B"), 2: ("message_expiry", "I"), 3: ("content_type", "text"),
    8: ("response_topic", "text"), 9: ("correlation_data", "bytes"), 11: ("subscription_id", "varint"),
    17: ("session_expiry", "I"), 18: ("assigned_client_id", "text"), 19: ("server_keep_alive", "H"),
    21: ("auth_method", "text"), 22: ("auth_data", "bytes"), 23: ("request_problem", "B"),
    24: ("will_delay", "I"), 25: ("request_response", "B"), 26: ("response_information", "text"),
    28: ("server_reference", "text"), 31: ("reason_string", "text"), 33: ("receive_maximum", "H"),
    34: ("topic_alias_maximum", "H"), 35: ("topic_alias", "H"), 36: ("maximum_qos", "B"),
    37: ("retain_available", "B"), 38: ("user_properties", "pairs"), 39: ("maximum_packet_size", "I"),
    40: ("wildcards_available", "B"), 41: ("subscription_ids_available", "B"), 42: ("shared_available", "B"),
}


class Closed(ConnectionError):
    """The server closed the connection. `code` is the reason code of its DISCONNECT, or None."""

    def __init__(self, code):
        super().__init__(f"the server closed the connection (reason code {code})")
        self.code = code


def as_bytes(value):
    return value.encode() if isinstance(value, str) else bytes(value)


def prefixed(value):
    return struct.pack("!H", len(as_bytes(value))) + as_bytes(value)


def varint(number):
    return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + varint(number // 128)


def packet(kind, body, flags):
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


def encode_properties(properties):
    by_name = {name: (bytes([identifier]), kind) for identifier, (name, kind) in PROPERTIES.items()}
    body = b""
    for name, value in properties.items():
        identifier, kind = by_name[name]
        if kind == "pairs":
            body += b"".join(identifier + prefixed(key) + prefixed(text) for key, text in value)
        elif kind in ("text", "bytes"):
            body += identifier + prefixed(value)
        else:
            body += identifier + (varint(value) if kind == "varint" else struct.pack("!" + kind, value))
    return varint(len(body)) + body


class Reader:
    def __init__(self, data):
        self.rest = bytes(data)

    def take(self, count):
        if count > len(self.rest):
            raise EOFError
        taken, self.rest = self.rest[:count], self.rest[count:]
        return taken

    def read(self, kind):
        if kind == "varint":
            byte = self.read("B")
            return byte if byte < 128 else byte - 128 + 128 * self.read("varint")
        if kind == "bytes":
            return self.take(self.read("H"))
        if kind == "text":
            return self.read("bytes").decode()
        return int.from_bytes(self.take(struct.calcsize("!" + kind)), "big")

    def properties(self):
        block, result = Reader(self.take(self.read("varint"))), {}
        while block.rest:
            name, kind = PROPERTIES[block.read("B")]
            if kind == "pairs":
                result.setdefault(name, []).append((block.read("text"), block.read("text")))
            else:
                result[name] = block.read(kind)
        return result


class Client:
    """Connects and waits for CONNACK. A refusal raises nothing: check `code`.

    `version` is 5, 4 (MQTT 3.1.1) or 3 (MQTT 3.1). `will` is (topic, payload) or (topic, payload, properties).
    `tls` is an `ssl.SSLContext`. `source` is a local
    loopback address to connect from. Further keywords are CONNECT properties, named as in PROPERTIES. With
    `clean=False`, `session_expiry` defaults to an hour.
    """

    def __init__(self, address, client_id="", *, user=None, password=None, version=5, clean=True, keep_alive=0,
                 will=None, will_qos=0, will_retain=False, tls=None, source=None, timeout=10, **properties):
        host, port = address.rsplit(":", 1)
        self.version, self.timeout = version, timeout
        self.socket = socket.create_connection((host, int(port)), timeout, (source, 0) if source else None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._input, self._messages, self._packet_id, self._closed = bytearray(), collections.deque(), 0, None
        if not clean:
            properties.setdefault("session_expiry", 3600)
        flags = clean << 1 | bool(will) << 2 | (password is not None) << 6 | (user is not None) << 7
        if will:
            flags |= will_qos << 3 | will_retain << 5
        body = prefixed("MQIsdp" if version == 3 else "MQTT") + struct.pack("!BBH", version, flags, keep_alive)
        body += self._properties(properties) + prefixed(client_id)
        if will:
            body += self._properties(dict(*will[2:])) + prefixed(will[0]) + prefixed(will[1])
        self.send(CONNECT, body + b"".join(prefixed(field) for field in (user, password) if field is not None))
        reader = self.expect(CONNACK)
        self.session_present, self.code = bool(reader.read("B")), reader.read("B")
        self.properties = reader.properties() if version == 5 and reader.rest else {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.disconnect()

    def subscribe(self, topic_filter, qos=1, **properties):
        """Returns the reason code of SUBACK."""
        self.send(SUBSCRIBE, self._next_id() + self._properties(properties) + prefixed(topic_filter) + bytes([qos]), 2)
        return self.expect(SUBACK).rest[-1]

    def unsubscribe(self, topic_filter):
        """Returns the reason code of UNSUBACK."""
        self.send(UNSUBSCRIBE, self._next_id() + self._properties({}) + prefixed(topic_filter), 2)
        body = self.expect(UNSUBACK).rest
        return body[-1] if self.version == 5 else 0

    def publish(self, topic, payload=b"", qos=1, retain=False, **properties):
        """Returns the reason code of PUBACK or PUBREC (16: no matching subscribers), or None for QoS 0."""
        packet_id = self._next_id() if qos else b""
        body = prefixed(topic) + packet_id + self._properties(properties) + as_bytes(payload)
        self.send(PUBLISH, body, qos << 1 | retain)
        if qos == 0:
            return None
        code = (self.expect(PUBACK if qos == 1 else PUBREC).rest + b"\0")[2]
        if qos == 2 and code < 128:
            self.send(PUBREL, packet_id, 2)
            self.expect(PUBCOMP)
        return code

    def publish_all(self, messages):
        """Sends every `Message` in one write. Returns the reason codes of those with QoS 1 or 2, as they arrive."""
        packets = []
        for topic, payload, qos, retain, properties in messages:
            body = prefixed(topic) + (self._next_id() if qos else b"") + self._properties(properties)
            packets.append(packet(PUBLISH, body + as_bytes(payload), qos << 1 | retain))
        self.socket.settimeout(self.timeout)
        self.socket.sendall(b"".join(packets))
        codes, unfinished = [], sum(message.qos > 0 for message in messages)
        while unfinished:
            kind, reader = self._read_packet(time.monotonic() + self.timeout)
            if kind in (PUBACK, PUBREC):
                codes.append((reader.rest + b"\0")[2])
            if kind == PUBREC and codes[-1] < 128:
                self.send(PUBREL, reader.take(2), 2)
            elif kind in (PUBACK, PUBREC, PUBCOMP):
                unfinished -= 1
        return codes

    def receive(self, timeout=None):
        """Returns the next `Message`, which has been acknowledged. Raises TimeoutError or Closed."""
        deadline = time.monotonic() + (timeout or self.timeout)
        while not self._messages:
            self._read_packet(deadline)
        return self._messages.popleft()

    def pending(self):
        """Returns the messages that arrive before the response to a ping."""
        self.ping()
        return [self._messages.popleft() for _ in range(len(self._messages))]

    def unacknowledged(self):
        """Yields topic, packet ID and payload of the QoS 1 messages that have arrived. Skips other packets."""
        while True:
            try:
                first, reader = self._read_frame(time.monotonic() + 0.001)
            except TimeoutError:
                return
            if first >> 4 == PUBLISH:
                topic, packet_id, _ = reader.read("text"), reader.take(2), reader.properties()
                yield topic, packet_id, reader.rest

    def ping(self):
        self.send(PINGREQ)
        self.expect(PINGRESP)

    def is_connected(self):
        try:
            self.ping()
        except ConnectionError:
            return False
        return True

    def wait_closed(self, timeout=None):
        """Waits until the server closes the connection. Returns the reason code of its DISCONNECT, or None."""
        deadline = time.monotonic() + (timeout or self.timeout)
        try:
            while True:
                self._read_packet(deadline)
        except Closed as closed:
            return closed.code

    def disconnect(self):
        """Sends DISCONNECT and waits until the server has closed the connection."""
        if self.socket.fileno() >= 0:
            self.send(DISCONNECT)
            self.wait_closed()
            self.close()

    def close(self):
        """Closes the socket without DISCONNECT, so that the will is published."""
        self.socket.close()

    def send(self, kind, body=b"", flags=0):
        try:
            self.socket.sendall(packet(kind, body, flags))
        except ConnectionError:
            pass  # The next read raises Closed, with the reason code if the server sent one.

    def expect(self, kind):
        """Returns a `Reader` over the body of the next packet of this kind."""
        deadline = time.monotonic() + self.timeout
        while True:
            received, reader = self._read_packet(deadline)
            if received == kind:
                return reader

    def _properties(self, properties):
        return encode_properties(properties) if self.version == 5 else b""

    def _next_id(self):
        self._packet_id = self._packet_id % 65535 + 1
        return struct.pack("!H", self._packet_id)

    def _read_packet(self, deadline):
        first, reader = self._read_frame(deadline)
        kind = first >> 4
        if kind == PUBLISH:
            qos, topic = first >> 1 & 3, reader.read("text")
            packet_id = reader.take(2 if qos else 0)
            properties = reader.properties() if self.version == 5 else {}
            self._messages.append(Message(topic, reader.rest, qos, bool(first & 1), properties))
            if qos:
                self.send(PUBACK if qos == 1 else PUBREC, packet_id)
        elif kind == PUBREL:
            self.send(PUBCOMP, reader.take(2))
        elif kind == DISCONNECT:
            self._closed = Closed((reader.rest + b"\0")[0])
        return kind, reader

    def _read_frame(self, deadline):
        while not self._closed:
            header = Reader(self._input[:5])
            try:
                first, length = header.read("B"), header.read("varint")
                start = min(len(self._input), 5) - len(header.rest)
                if len(self._input) >= start + length:
                    body = Reader(self._input[start:start + length])
                    del self._input[:start + length]
                    return first, body
            except EOFError:
                pass
            self.socket.settimeout(max(deadline - time.monotonic(), 0.001))
            try:
                data = self.socket.recv(65536)
            except ConnectionError:
                data = b""
            self._input += data
            if not data:
                self._closed = Closed(None)
        raise self._closed
