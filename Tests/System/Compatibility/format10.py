"""Writes and reads the content that cluster version 10 introduced.

That is a deleted tenant, a sink for all tenants with a queue in two of them, a sink whose backlog keeps an earlier
condition, a session that has moved to another mount point with messages set aside, and a large message.
The checkpoint and the log each have a part of both backlogs, and a large message.
"""

import hashlib
from pathlib import Path

import mqtt_client
from broker import PATIENCE_SECONDS, Node
from client import FOREVER

TENANT = "yard"
DELETED_TENANT = "closed"
CUSTOMERS = ["north", "south"]
MESSAGES = 10
# This exceeds the size from which the state store divides a value, and still packs well.
IMAGE = bytes(range(251)) * 5000


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 10


def connect(node: Node, name: str, user: str = f"{TENANT}/backend", **options: object) -> mqtt_client.Client:
    return mqtt_client.Client(node.listeners["tcp"], name, user=user, timeout=PATIENCE_SECONDS, **options)


def resume(node: Node, name: str) -> mqtt_client.Client:
    return connect(node, name, f"{TENANT}/{name}", clean=False, session_expiry=FOREVER)


def mount(node: Node, prefix: str) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"MountPoints": f"{prefix} user=crane"}})


def select(node: Node, condition: str) -> None:
    node.change("PUT", "/sinks/selected", {
        "tenant": TENANT, "topics": ["loads"], "where": condition, "republish": {"topic": "selected"}})


def publish(node: Node, half: str) -> None:
    for customer in CUSTOMERS:
        with connect(node, "writer", f"{customer}/writer") as writer:
            for number in range(MESSAGES):
                assert writer.publish("alarms", f"{half}{number}") == 0
    with connect(node, "writer") as writer:
        for number in range(MESSAGES):
            assert writer.publish("loads", f'{{"tons":{number}}}') == 0
        assert writer.publish("image", IMAGE + half.encode()) == 0


def move(node: Node) -> None:
    """Leaves one message of the old prefix and one of the new prefix in the queue of `crane`."""
    with resume(node, "crane") as crane:
        crane.subscribe("cmd")
    with connect(node, "writer") as writer:
        assert writer.publish("old/cmd", "lift") == 0
        mount(node, "new/")
        resume(node, "crane").disconnect()
        assert writer.publish("new/cmd", "lower") == 0


def create(node: Node) -> None:
    mount(node, "old/")
    move(node)
    with resume(node, "updater") as updater:
        updater.subscribe("image")
    node.change("PUT", "/sinks/platform", {
        "tenant": "*", "topics": ["alarms"], "republish": {"tenant": TENANT, "topic": "customers/${tenant}"}})
    select(node, "payload.tons < 3")
    for sink in ["platform", "selected"]:
        node.change("POST", f"/sinks/{sink}/pause")
    publish(node, "a")


def finish(node: Node) -> None:
    select(node, "payload.tons > 6")
    publish(node, "b")
    node.change("PUT", f"/tenants/{DELETED_TENANT}", {"settings": {}})
    node.change("DELETE", f"/tenants/{DELETED_TENANT}")


def republished(node: Node, sink: str, topic_filter: str, count: int) -> dict[str, str]:
    """Resumes a sink, and returns the payloads that it publishes to each topic."""
    payloads: dict[str, list[str]] = {}
    with connect(node, "reader") as reader:
        reader.subscribe(topic_filter)
        node.change("POST", f"/sinks/{sink}/resume")
        for message in (reader.receive() for _ in range(count)):
            payloads.setdefault(message.topic, []).append(message.payload.decode())
    return {topic: " ".join(payloads[topic]) for topic in sorted(payloads)}


def drain(node: Node) -> dict[str, object]:
    def received(name: str, count: int) -> list[bytes]:
        with resume(node, name) as client:
            return [message.payload for message in [*(client.receive() for _ in range(count)), *client.pending()]]

    moved = received("crane", 1)
    mount(node, "old/")
    with connect(node, "ghost", f"{DELETED_TENANT}/ghost") as ghost:
        return {
            "the deleted tenant": ghost.code,
            "the new prefix": [payload.decode() for payload in moved],
            "the old prefix": [payload.decode() for payload in received("crane", 1)],
            "images": [hashlib.sha256(payload).hexdigest()[:16] for payload in received("updater", 2)],
            "all tenants": republished(node, "platform", "customers/+", 2 * MESSAGES * len(CUSTOMERS)),
            "both conditions": republished(node, "selected", "selected", 6),
        }
