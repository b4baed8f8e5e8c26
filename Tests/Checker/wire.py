"""MQTT 3.1.1 by bare bytes, for tests that need many clients or exact moments."""

import pathlib
import select
import socket
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "System/EndToEnd"))
from mqtt_client import prefixed as text, varint  # noqa: E402


class Connection:
    """A client; its session stays, unless it is to be clean."""

    def __init__(self, address, name, is_clean=False):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer, self.unread = b"", []
        head = text(b"MQTT") + bytes([4, is_clean << 1, 0, 0])
        self.send(packet(0x10, head + text(name.encode())))

    def send(self, data):
        self.socket.sendall(data)

    def packets(self):
        """(first byte, body) of what has come; raises ConnectionError at the end."""
        received = self.socket.recv(1 << 18)
        if not received:
            raise ConnectionResetError
        whole, self.buffer = frames(self.buffer + received)
        return whole

    def expect(self, kind, seconds=20):
        """Waits for the next packet, which must be of this kind (0x20, 0x30 …), and returns its body."""
        self.socket.settimeout(seconds)
        while not self.unread:
            self.unread += self.packets()
        first, body = self.unread.pop(0)
        if first & 0xF0 != kind:
            raise ConnectionError(f"packet {first:#x} in the place of {kind:#x}")
        return body

    def is_alive(self):
        try:
            self.send(b"\xc0\x00")
            self.expect(0xD0)
            return True
        except OSError:
            return False

    def close(self):
        self.send(b"\xe0\x00")
        self.socket.close()


class Pair:
    """A publisher at one node, and a stored session at another that must get its messages."""

    def __init__(self, name, source, sink):
        self.topic, self.count = text(name.encode()), 0
        self.publisher, self.subscriber = source.connect(f"{name}-publisher"), sink.connect(name, is_clean=False)
        self.subscriber.send(packet(0x82, b"\0\1" + self.topic + b"\1"))
        self.subscriber.expect(0x90)

    def exchange(self, payload=b""):
        """One message with QoS 1; raises OSError if it does not get through."""
        self.count += 1
        payload = b"%d " % self.count + payload
        self.publisher.send(packet(0x32, self.topic + b"\0\1" + payload))
        self.publisher.expect(0x40)
        body = b""
        while body[2:] != payload:
            body = self.subscriber.expect(0x30)[len(self.topic) :]
            self.subscriber.send(packet(0x40, body[:2]))


def frames(data):
    """(first byte, body) of the whole packets at the front, and the bytes behind them."""
    whole, start = [], 0
    while len(data) - start >= 2:
        size, shift, at = 0, 0, start + 1
        while at < len(data):
            size |= (data[at] & 0x7F) << shift
            shift, at = shift + 7, at + 1
            if data[at - 1] < 0x80:
                break
        else:
            break
        if at + size > len(data):
            break
        whole.append((data[start], data[at : at + size]))
        start = at + size
    return whole, data[start:]


def packet(first, body):
    return bytes([first]) + varint(len(body)) + body


def serve(clients, is_over):
    """Reads for all clients until `is_over`; at the latest a minute after the last packet.

    Who is turned away, as by a server that has just begun, comes again.
    """
    poll, by_number = select.epoll(), {}

    def watch(client):
        number = client.connection.socket.fileno()
        by_number[number] = client
        poll.register(number, select.EPOLLIN)

    for client in clients:
        watch(client)
    last = time.monotonic()
    while not is_over(time.monotonic() - last) and time.monotonic() - last < 60:
        for number, _ in poll.poll(0.05):
            client = by_number[number]
            last = time.monotonic()
            try:
                client.read()
            except ConnectionError:
                poll.unregister(number)
                client.connection.socket.close()
                time.sleep(0.01)
                client.connect()
                watch(client)
    poll.close()
