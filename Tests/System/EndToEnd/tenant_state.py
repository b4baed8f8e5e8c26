"""Ways in which the tenant `maker` can fill a node. Each step adds a batch, and returns how much of it was accepted."""

import contextlib
import os
import socket
from collections.abc import Callable, Sequence

import harness
from mqtt_client import CONNECT, PUBLISH, SUBSCRIBE, Message, packet, prefixed

BATCH = 200
USER = "maker/device"


class State:
    """`node` takes the clients. `close` ends the connections that the steps have left open."""

    def __init__(self, node: harness.Node) -> None:
        self.node, self.count = node, 0
        self.links: list[socket.socket] = []
        self.sender = node.connect("sender", user=USER, timeout=harness.PATIENCE_SECONDS)

    def close(self) -> None:
        for link in [*self.links, self.sender.socket]:
            link.close()

    def numbers(self, count: int = BATCH) -> range:
        self.count += count
        return range(self.count - count, self.count)

    def connect(self, filters: Sequence[str] = (), is_clean: bool = False, will: bytes = b"") -> int:
        """Uses MQTT 3.1.1. Clean sessions stay connected. `%` in a filter stands for the device's number."""
        host, port = self.node.listeners["tcp"].rsplit(":", 1)
        links = []
        for number in self.numbers():
            # Several source addresses provide enough ports.
            source = (f"127.0.0.{2 + number // BATCH % 200}", 0)
            links.append(socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS, source))
            body = prefixed("MQTT") + bytes([4, 128 | is_clean << 1 | bool(will) << 2, 0, 0])
            body += prefixed(f"device-{number:09}") + (prefixed("gone") + prefixed(will) if will else b"")
            wanted = b"".join(prefixed(one.replace("%", f"{number:09}")) + b"\1" for one in filters)
            links[-1].sendall(packet(CONNECT, body + prefixed(USER), 0)
                              + (packet(SUBSCRIBE, b"\0\1" + wanted, 2) if filters else b""))
        suback = bytes([0x90, 2 + len(filters), 0, 1, *[1] * len(filters)]) if filters else b""
        expected, accepted = b"\x20\2\0\0" + suback, 0
        for link in links:
            with contextlib.suppress(ConnectionError), link.makefile("rb") as responses:
                accepted += responses.read(len(expected)) == expected
            if is_clean:
                self.links.append(link)
            else:
                link.close()
        return accepted

    def publish(self, topic: str, size: int, retain: bool = False) -> int:
        messages = [Message(topic.replace("%", f"{number:09}"), os.urandom(size), 1, retain, {})
                    for number in self.numbers()]
        return sum(code < 128 for code in self.sender.publish_all(messages))

    def begin_uploads(self, size: int) -> int:
        """Sends all of a packet but its last byte, as far as the node reads it."""
        accepted = self.connect(is_clean=True)
        for link in self.links[-BATCH:]:
            link.setblocking(False)
            with contextlib.suppress(OSError):
                link.send(packet(PUBLISH, prefixed("pictures") + os.urandom(size), 0)[:-1])
        return accepted


FILTERS = [f"fleet/%/channel/{number}/+/commands/#" for number in range(20)]
KINDS: dict[str, Callable[[State], int]] = {
    "session with one filter": lambda state: state.connect(["fleet/%/commands"]),
    "session with 20 filters": lambda state: state.connect(FILTERS),
    "connection with 100 filters": lambda state: state.connect(
        [f"{part}/{one}" for one in FILTERS for part in "abcde"], is_clean=True),
    "will of 32 kB": lambda state: state.connect(is_clean=True, will=os.urandom(32_000)),
    "retained message of 50 B": lambda state: state.publish("fleet/%/status", 50, retain=True),
    "delayed message of 50 B": lambda state: state.publish("$delayed/86400/fleet/%/commands", 50),
}


def is_served(node: harness.Node, name: str) -> bool:
    """Whether another tenant can connect, subscribe and store."""
    with node.connect(name, user="other/sensor", clean=False, timeout=harness.PATIENCE_SECONDS) as client:
        return bool(client.code == 0 and client.subscribe(name) == 1 and client.publish(name, "on", retain=True) == 0)
