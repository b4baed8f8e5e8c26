"""Reads the stream `log` in the data from d822905c on, with its reader, its keyed group and a delayed message."""

from typing import Any

import content
from broker import Node, wait_until
from client import Client

MESSAGE_COUNT = 50
# The stream's reader has acknowledged the others.
UNREAD_COUNT = 25
MESSAGE_FIELDS = ["topic", "payload", "qos", "retain", "publisher", "publishedAt"]


def inspect(node: Node) -> dict[str, Any]:
    wait_until(lambda: node.json("/api/v1/streams/log")["state"] == "ready", "the stream is ready")
    stream = node.json("/api/v1/streams/log")["definition"]
    group = node.json("/api/v1/groups/keyed")["definition"]
    items = node.json("/api/v1/streams/log/messages?limit=100")["items"]
    stored = [content.pick(one, [*MESSAGE_FIELDS, "position"]) for one in items]
    # Without a synchronized clock, `dueAt` moves with the date. The ID contains the original due time.
    delayed = [content.pick(one, [*MESSAGE_FIELDS, "id"]) for one in node.json("/api/v1/delayed")["items"]]
    return {
        "stream": content.pick(stream, ["topics", "key", "partitions"]),
        "stream keeps": content.pick(stream["keep"], ["age", "bytes"]),
        "stream messages": content.summary(sorted(stored, key=lambda one: one["topic"])),
        "group": content.pick(group, ["filter", "strategy", "keepWithoutMembers"]),
        "delayed": delayed,
    }


def by_key(client: Client, count: int) -> str:
    """Only the messages of one key have an order, which the stable sort keeps."""
    messages = [client.receive() for _ in range(count)]
    return content.summary(sorted(messages, key=lambda one: one["topic"].rpartition("/")[2]))


def drain(nodes: list[Node]) -> dict[str, Any]:
    """Receives both backlogs, and then a new message, which tests the stored routes."""
    reader = Client(nodes[0], content.STREAM_READER, "", is_persistent=True)
    result: dict[str, Any] = {"replayed": by_key(reader, UNREAD_COUNT)}
    member = Client(nodes[-1], "member", "", is_persistent=False)
    # It precedes the subscription, which would otherwise replace a lost route of the group.
    member.publish("log/0", content.MARKER)
    member.subscribe("$share/keyed/log/#", qos=1)
    result["group"] = by_key(member, MESSAGE_COUNT + 1)
    result["reader continues"] = reader.receive()["propertiesAndPayload"].endswith(content.MARKER)
    member.disconnect()
    reader.disconnect()
    return result
