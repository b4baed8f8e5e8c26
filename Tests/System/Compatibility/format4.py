"""Writes and reads the content that cluster version 4 introduced.

That is a stream with a persistent reader, a keyed group with a backlog and no member, and a delayed message.
"""

import content
from client import Client

TENANT = "history"
USER = f"{TENANT}/backend"


def is_in(release):
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 4


def create(node):
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"ExtendedTopics": True}})
    keep = {"age": "3650d", "bytes": "1MiB"}
    node.change("PUT", f"/streams/readings?tenant={TENANT}", {"topics": ["meters/#"], "key": "topic[1]", "keep": keep})
    node.change("PUT", f"/streams/due?tenant={TENANT}", {"topics": ["later"], "keep": keep})
    group = {"filter": "meters/#", "strategy": "topic[1]", "keepWithoutMembers": True}
    node.change("PUT", f"/groups/ingest?tenant={TENANT}", group)
    reader = Client(node, "reader", USER, is_persistent=True, is_new=True)
    reader.subscribe("$replay/readings/earliest/+/meters/#", qos=1)
    reader.publish("$delayed/42949669/later", "at last")
    reader.disconnect()


def publish(node, numbers):
    client = Client(node, "meter", USER, is_persistent=False)
    for number in numbers:
        client.publish(f"meters/{number % 5}", str(number))
    client.disconnect()


def drain(node):
    def payloads(path):
        return [one["payload"] for one in node.json(f"/api/v1{path}tenant={TENANT}")["items"]]

    reader = Client(node, "reader", USER, is_persistent=True)
    replayed = [reader.receive() for _ in range(50)]
    reader.disconnect()
    member = Client(node, "member", USER, is_persistent=False)
    member.subscribe("$share/ingest/meters/#", qos=1)
    shared = sorted((member.receive() for _ in range(50)), key=lambda one: one["topic"])
    member.disconnect()
    # The longest delay is shorter than the life of an archive.
    delayed = payloads("/delayed?") + payloads("/streams/due/messages?")
    return {"replayed": content.summary(replayed), "group": content.summary(shared), "delayed": delayed,
            "one key": payloads("/streams/readings/messages?filter=meters/3&")}
