"""The end-to-end client, made strict: an unexpected packet or reason code is a failure."""

import sys
import time
from pathlib import Path
from typing import Any

from broker import PATIENCE_SECONDS, Failure, Node

sys.path.append(str(Path(__file__).resolve().parents[1] / "EndToEnd"))
import mqtt_client  # noqa: E402
from mqtt_client import PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, Reader  # noqa: E402

FOREVER = 0xFFFF_FFFF
NO_MATCHING_SUBSCRIBERS = 0x10


class Client(mqtt_client.Client):
    def __init__(self, node: Node, client_id: str, user: str, is_persistent: bool, is_new: bool = False,
                 has_will: bool = False) -> None:
        self.name = f"client '{client_id}' of user '{user}'"
        self.unreleased: set[bytes] = set()
        super().__init__(
            node.listeners["tcp"], client_id, user=user or None, clean=not is_persistent, timeout=PATIENCE_SECONDS,
            will=("wills", "gone", {"will_delay": FOREVER}) if has_will else None,
            **({"session_expiry": FOREVER} if is_persistent else {}))
        if self.code or self.session_present != (is_persistent and not is_new):
            raise Failure(f"{self.name}: CONNACK has code {self.code:#x} and Session Present {self.session_present}")

    def next_packet(self) -> tuple[int, Reader]:
        try:
            return self._read_frame(time.monotonic() + self.timeout)
        except OSError as error:
            raise Failure(f"{self.name}: {error}") from None

    def expect(self, kind: int) -> Reader:
        first, reader = self.next_packet()
        if first >> 4 != kind:
            raise Failure(f"{self.name}: expected packet type {kind}, got {first:#x} with {reader.rest[:40]}")
        return reader

    def publish(self, topic: str, payload: str, is_retained: bool = False) -> None:
        """Publishes with QoS 2, so that each subscriber receives the QoS of its subscription."""
        code = super().publish(topic, payload, qos=2, retain=is_retained)
        if code and not (is_retained and code == NO_MATCHING_SUBSCRIBERS):
            raise Failure(f"{self.name}: PUBREC for '{topic}' has reason code {code:#x}")

    def receive(self) -> dict[str, Any]:
        """Acknowledges the next message. Returns its flags and undecoded properties, which the digests cover."""
        first, reader = self.next_packet()
        while first >> 4 == PUBREL:
            self.complete(reader.take(2))
            first, reader = self.next_packet()
        qos = first >> 1 & 3
        if first >> 4 != PUBLISH or qos == 0:
            raise Failure(f"{self.name}: expected a PUBLISH with QoS 1 or 2, got {first:#x} with {reader.rest[:40]}")
        topic = reader.read("text")
        packet_id = reader.take(2)
        self.send(PUBACK if qos == 1 else PUBREC, packet_id)
        if qos == 2:
            self.unreleased.add(packet_id)
        return {"topic": topic, "qos": qos, "dup": bool(first & 0x08), "retain": bool(first & 0x01),
                "propertiesAndPayload": reader.rest.decode("latin-1")}

    def complete(self, packet_id: bytes) -> None:
        if packet_id not in self.unreleased:
            raise Failure(f"{self.name}: PUBREL for a message that it has not received")
        self.unreleased.remove(packet_id)
        self.send(PUBCOMP, packet_id)

    def disconnect(self) -> None:
        """Completes the QoS 2 exchanges first. Fails if another message arrives."""
        while self.unreleased:
            self.complete(self.expect(PUBREL).take(2))
        self.ping()
        super().disconnect()
