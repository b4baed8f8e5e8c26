"""Writes and reads the content that cluster version 7 introduced.

That is a larger tenant setting, the fingerprints of two unreleased QoS 2 messages, and the queue of a session that has
left its ordered group.
"""

import struct
from pathlib import Path

import mqtt_client
from broker import PATIENCE_SECONDS, Node
from client import FOREVER, Client

TENANT = "yard"
USER = f"{TENANT}/backend"
GROUP = "$oshare/cranes/lifts"


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 7


def connect(node: Node, name: str, **options: object) -> mqtt_client.Client:
    return mqtt_client.Client(node.listeners["tcp"], name, user=USER, timeout=PATIENCE_SECONDS, **options)


def publish_unreleased(node: Node, payloads: list[str]) -> None:
    """The packet IDs are 1, 2 and so on in every call."""
    with connect(node, "gate", clean=False, session_expiry=FOREVER) as client:
        for packet_id, payload in enumerate(payloads, 1):
            body = mqtt_client.prefixed("arrivals") + struct.pack("!HB", packet_id, 0) + payload.encode()
            client.send(mqtt_client.PUBLISH, body, flags=2 << 1)
            client.expect(mqtt_client.PUBREC)


def create(node: Node) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"MaxTopicFiltersPerSub": 5_000}})
    for name, topic_filter in [("office", "arrivals"), ("old-crane", GROUP)]:
        client = Client(node, name, USER, is_persistent=True, is_new=True)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()
    publish_unreleased(node, ["first", "second"])
    with connect(node, "writer") as writer:
        for number in range(50):
            assert writer.publish("lifts", str(number)) == 0
    member = Client(node, "old-crane", USER, is_persistent=True)
    member.send(mqtt_client.UNSUBSCRIBE, struct.pack("!HB", 1, 0) + mqtt_client.prefixed(GROUP), flags=2)
    # The messages that arrive meanwhile stay unacknowledged.
    while member.next_packet()[0] >> 4 != mqtt_client.UNSUBACK:
        pass
    member.close()


def drain(node: Node) -> dict[str, object]:
    def received(client: mqtt_client.Client, count: int) -> str:
        return " ".join(client.receive().payload.decode() for _ in range(count))

    # Only a message with the stored fingerprint is a repeat.
    publish_unreleased(node, ["first", "third"])
    with connect(node, "office", clean=False, session_expiry=60) as office, connect(node, "new-crane") as crane:
        crane.subscribe(GROUP)
        connect(node, "old-crane", clean=True).disconnect()
        result = {"arrivals": received(office, 3), "lifts": received(crane, 50)}
        office.ping()
        crane.ping()
    return result | {"settings": node.json(f"/api/v1/tenants/{TENANT}")["settings"]}
