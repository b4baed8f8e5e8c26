"""Writes and reads the content that cluster version 5 introduced.

That is a group with a dead letter, a stream with erased messages, a message for a date, a sink with a syntax,
rules that name prefixes, and an offline session whose rules deny some of its messages.
"""

import time
from pathlib import Path

from broker import Node, wait_until
from client import Client

TENANT = "works"
USER = f"{TENANT}/backend"
QUERY = f"tenant={TENANT}"
RULES = """default allow
deny subscribe $share/reserved/#
deny publish $delayed/secret/#
deny subscribe notices/private
"""
DAYS_TO_DATE = 490


def is_in(release: Path) -> bool:
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 5


def create(node: Node) -> None:
    node.change("PUT", f"/tenants/{TENANT}", {"settings": {"ExtendedTopics": True}})
    node.change("PUT", f"/rules?{QUERY}", {"text": RULES})
    keep = {"age": "3650d", "bytes": "1MiB"}
    node.change("PUT", f"/streams/log?{QUERY}", {"topics": ["log/#"], "key": "topic[1]", "partitions": 2, "keep": keep})
    node.change("PUT", f"/streams/due?{QUERY}", {"topics": ["date"], "keep": keep})
    group = {"filter": "orders", "keepWithoutMembers": True, "maxDeliveries": 3, "ackTimeout": "1h"}
    node.change("PUT", f"/groups/orders?{QUERY}", group)
    http = {"url": "http://127.0.0.1:9/write", "format": "single", "syntax": "text", "body": "set ${payload}"}
    node.change("PUT", "/sinks/lamps", {"topics": ["lamps"], "outageMaxAge": "10s", "http": http})
    node.change("POST", "/sinks/lamps/pause")
    client = Client(node, "board", USER, is_persistent=True, is_new=True)
    client.subscribe("notices/#", qos=1)
    client.publish(f"$delayed/{int(time.time()) + DAYS_TO_DATE * 86_400}/date", "on the day")
    client.publish("orders", "poison")
    client.disconnect()
    node.change("POST", f"/groups/orders/skip?sequence=1&{QUERY}")


def publish(node: Node, numbers: range) -> None:
    client = Client(node, "writer", USER, is_persistent=False)
    for number in numbers:
        for topic in [f"log/{number % 5}", "orders", "notices/private", "notices/public"]:
            client.publish(topic, str(number))
    client.disconnect()
    node.change("POST", f"/streams/log/purge?{QUERY}", {"filter": "log/0"})


def drain(node: Node) -> dict[str, object]:
    def payloads(path: str) -> list[str]:
        return [one["payload"] for one in node.json(f"/api/v1{path}{QUERY}")["items"]]

    def received(client: Client, count: int) -> str:
        messages = [client.receive() for _ in range(count)]
        client.disconnect()
        return " ".join(f"{one['topic']}={one['propertiesAndPayload'][1:]}" for one in messages)

    group = node.json(f"/api/v1/groups/orders?{QUERY}")["definition"]
    sink = node.json("/api/v1/sinks/lamps")["definition"]
    letters = payloads("/groups/orders/dead-letters?")
    node.change("POST", f"/groups/orders/dead-letters/replay?{QUERY}")
    wait_until(lambda: not payloads("/groups/orders/dead-letters?"), "the dead letter is replayed")
    member = Client(node, "member", USER, is_persistent=False)
    member.subscribe("$share/orders/orders", qos=1)
    return {
        "limits of the group": [group["maxDeliveries"], group["ackTimeout"]],
        "dead letters": letters,
        "group": received(member, 51),
        "session": received(Client(node, "board", USER, is_persistent=True), 50),
        "stream": sorted(payloads("/streams/log/messages?"), key=int),
        # The latest date is nearer than the end of an archive's life.
        "delayed": payloads("/delayed?") + payloads("/streams/due/messages?"),
        "sink": [sink["outageMaxAge"], sink["http"]["syntax"]],
        "rules": node.json(f"/api/v1/rules?{QUERY}")["text"],
    }
