"""Writes and reads the content that cluster version 8 introduced.

That is a hand-over with the size of its backlog. In the checkpoint it waits for room in its group, and the log has its
remaining steps.
"""

from pathlib import Path

import mqtt_client
from broker import PATIENCE_SECONDS, Node, wait_until
from client import Client

TENANT = "mill"
USER = f"{TENANT}/backend"
GROUP = "$oshare/saws/logs"
MESSAGES = 50
GROUP_ROOM = 20


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 8


def connect(node: Node, name: str, **options: object) -> mqtt_client.Client:
    return mqtt_client.Client(node.listeners["tcp"], name, user=USER, timeout=PATIENCE_SECONDS, **options)


def join(node: Node, name: str) -> None:
    member = Client(node, name, USER, is_persistent=True, is_new=True)
    member.subscribe(GROUP, qos=2)
    member.disconnect()


def backlogs(node: Node) -> dict[str, int]:
    return {one["name"]: one["backlog"] for one in node.json(f"/api/v1/consumers?tenant={TENANT}")["items"]}


def create(node: Node) -> None:
    join(node, "old-saw")
    with connect(node, "writer") as writer:
        for number in range(MESSAGES):
            assert writer.publish("logs", str(number), qos=2) == 0
    join(node, "new-saw")
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"SessionInboxSize": GROUP_ROOM}})
    connect(node, "old-saw", clean=True).disconnect()
    wait_until(lambda: backlogs(node).get(GROUP) == GROUP_ROOM, "the queue of the group is full")


def finish(node: Node) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"SessionInboxSize": 2 * MESSAGES}})
    wait_until(lambda: backlogs(node) == {GROUP: MESSAGES}, "the group has all messages of its former member")


def drain(node: Node) -> dict[str, object]:
    waiting = backlogs(node)
    with connect(node, "new-saw", clean=False, session_expiry=60) as member:
        logs = " ".join(member.receive().payload.decode() for _ in range(MESSAGES))
        member.ping()
    return {"waiting": waiting, "logs": logs}
