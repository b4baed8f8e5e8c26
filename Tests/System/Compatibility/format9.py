"""Writes and reads the content that cluster version 9 introduced.

That is a mounted session with withdrawn messages, a subscription that the API has added, a direct message that was
handed back, a purged tenant, bans of a certificate and of a will, and a rule that binds the client ID.
The checkpoint and the log each have a withdrawal and a purge.
"""

import struct
from pathlib import Path

import mqtt_client
from broker import PATIENCE_SECONDS, Node, wait_until
from client import FOREVER, Client

TENANT = "dock"
PURGED_TENANT = "gone"
MOUNT_POINT = "legacy/old-7/"
HANDED_BACK = "handed back"
COMMANDS = 25


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 9


def connect(node: Node, name: str, user: str = "backend", **options: object) -> mqtt_client.Client:
    return mqtt_client.Client(node.listeners["tcp"], name, user=f"{TENANT}/{user}", timeout=PATIENCE_SECONDS, **options)


def hand_back(node: Node) -> None:
    """Leaves a message in the queue of `scale` that has the mark of a direct delivery."""
    scale = connect(node, "scale", clean=False, session_expiry=FOREVER)
    scale.subscribe("weights")

    def count(name: str) -> float:
        return node.metrics().get(name, 0)

    with connect(node, "writer") as writer:
        def is_direct() -> bool:
            before = count("apus_deliveries_direct_total")
            writer.send(mqtt_client.PUBLISH, mqtt_client.prefixed("weights") + struct.pack("!HB", 1, 0), flags=2)
            scale.receive()
            writer.expect(mqtt_client.PUBACK)
            return count("apus_deliveries_direct_total") > before

        wait_until(lambda: all([is_direct() for _ in range(20)]), "messages go directly")
        before = count('apus_deliveries_handed_back_total{cause="slow"}')
        assert writer.publish("weights", HANDED_BACK) == 0
        assert count('apus_deliveries_handed_back_total{cause="slow"}') == before + 1
    scale.close()


def withdraw(node: Node) -> None:
    with connect(node, "writer") as writer:
        for number in range(COMMANDS):
            for topic in ["cmd", "firmware"]:
                assert writer.publish(MOUNT_POINT + topic, str(number)) == 0
    node.change("POST", "/expire/queued", {"tenant": TENANT, "filter": "legacy/+/firmware"})


def purge(node: Node) -> None:
    # A purged tenant admits no client until it is created again.
    node.change("PUT", f"/tenants/{PURGED_TENANT}", {"settings": {}})
    client = Client(node, "ghost", f"{PURGED_TENANT}/ghost", is_persistent=True, is_new=True)
    client.subscribe("haunts", qos=1)
    client.publish("state", "here", is_retained=True)
    client.disconnect()
    node.change("DELETE", f"/tenants/{PURGED_TENANT}?purge=true")


def create(node: Node) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"MountPoints": "legacy/%u/ user=old-*"}})
    node.change("PUT", f"/rules?tenant={TENANT}", {"text": "default allow\ndeny connect user=bound client=%u\n"})
    node.change("POST", "/bans", {"tenant": TENANT, "client": "liar", "noWill": True})
    node.change("POST", "/bans", {"tenant": TENANT, "certificate": "5a" * 32})
    with connect(node, "charger", "old-7", clean=False, session_expiry=FOREVER) as charger:
        charger.subscribe("firmware")
    node.change("POST", f"/sessions/charger/subscriptions?tenant={TENANT}", {"filter": MOUNT_POINT + "cmd", "qos": 1})
    hand_back(node)
    withdraw(node)
    purge(node)


def finish(node: Node) -> None:
    withdraw(node)
    purge(node)


def drain(node: Node) -> dict[str, object]:
    def received(name: str, user: str, count: int) -> str:
        with connect(node, name, user, clean=False, session_expiry=60) as client:
            messages = [*(client.receive() for _ in range(count)), *client.pending()]
        return ", ".join(f"{message.topic} {message.payload.decode()}" for message in messages)

    def login(name: str) -> int:
        with connect(node, name, "bound") as client:
            return client.code

    bans = node.json(f"/api/v1/bans?tenant={TENANT}")["items"]
    return {
        "charger": received("charger", "old-7", 2 * COMMANDS),
        "scale": received("scale", "backend", 1),
        "bans": [f"{ban.get('client') or ban['certificate']} {bool(ban.get('noWill'))}" for ban in bans],
        "logins": [login("bound"), login("other")],
        "purged": [node.json(f"/api/v1/{kind}?tenant={PURGED_TENANT}")["items"] for kind in ["sessions", "retained"]],
    }
