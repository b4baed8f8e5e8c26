"""Writes and reads the content that cluster version 6 introduced.

That is two tenant settings, an offline queue of expiring messages without an index, and a sink that was moved onto a
stream while it had a backlog. The data of formats 6 to 8 also stores a setting that no longer exists.
"""

from pathlib import Path

import mqtt_client
from broker import PATIENCE_SECONDS, Node
from client import Client

TENANT = "depot"
USER = f"{TENANT}/backend"
QUERY = f"tenant={TENANT}"
SETTINGS = {"ExtendedTopics": True, "RefuseWhenQueuesFull": False}
# The messages outlive any archive.
EXPIRY_SECONDS = 100 * 365 * 86_400
COPY = {"tenant": TENANT, "republish": {"topic": "copies"}}


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 6


def create(node: Node) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": SETTINGS})
    node.change("PUT", f"/streams/parcels?{QUERY}", {"topics": ["parcels"], "keep": {"age": "3650d", "bytes": "1MiB"}})
    node.change("PUT", "/sinks/mover", {"topics": ["parcels"]} | COPY)
    node.change("POST", "/sinks/mover/pause")
    client = Client(node, "scanner", USER, is_persistent=True, is_new=True)
    client.subscribe("parcels", qos=1)
    client.disconnect()


def publish(node: Node, numbers: range) -> None:
    """The first call leaves its messages in the sink's queue, and the second only in its stream."""
    with mqtt_client.Client(node.listeners["tcp"], "writer", user=USER, timeout=PATIENCE_SECONDS) as client:
        for number in numbers:
            assert client.publish("parcels", str(number), message_expiry=EXPIRY_SECONDS) == 0
    node.change("PUT", "/sinks/mover", {"from": {"stream": "parcels", "start": "latest"}} | COPY)


def drain(node: Node) -> dict[str, object]:
    def received(client: mqtt_client.Client) -> str:
        return " ".join(client.receive().payload.decode() for _ in range(50))

    def connect(name: str, **options: object) -> mqtt_client.Client:
        return mqtt_client.Client(node.listeners["tcp"], name, user=USER, timeout=PATIENCE_SECONDS, **options)

    with connect("scanner", clean=False, session_expiry=60) as scanner, connect("reader") as reader:
        reader.subscribe("copies")
        node.change("POST", "/sinks/mover/resume")
        result = {"session": received(scanner), "sink": received(reader)}
        scanner.ping()
    return result | {"settings": node.json(f"/api/v1/tenants/{TENANT}")["settings"]}
