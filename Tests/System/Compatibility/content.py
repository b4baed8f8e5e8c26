"""Reads the stored content through the HTTP API and MQTT, and reduces it to counts and digests.

Only the fields of the release are read, so a new field does not change a digest. No value depends on the date.
"""

import hashlib
import json
import sys
from pathlib import Path
from urllib.parse import quote

from broker import PATIENCE_SECONDS
from client import Client

sys.path.append(str(Path(__file__).resolve().parents[1] / "EndToEnd"))
import mqtt_client  # noqa: E402

# The user name with which a client reaches each tenant.
USERS = {"default": "", "acme": "acme/pump"}
SESSION_FIELDS = [
    "clientID", "user", "online", "stored", "hasWill", "subscriptionCount", "queuedMessages", "queuedBytes",
    "sessionExpiryInterval", "expiresAt",
]
SUBSCRIPTION_FIELDS = ["filter", "qos", "noLocal", "retainAsPublished"]
RETAINED_FIELDS = ["topic", "qos", "publisher", "publishedAt", "expiresAt", "payload"]
# These count all tenants, so they also show content outside USERS.
TOTALS = ["apus_sessions_stored", "apus_subscriptions_stored", "apus_messages_stored", "apus_retained_topics"]
# archive.py gives this tenant settings, a user, rules and a ban.
CONFIGURED_TENANT = "staff"
# log_stream.py checks this session, which has no queue.
STREAM_READER = "historian"
MARKER = "end of the queue"
MARKER_BYTES = 94
# After a downtime that did not count, the header of a new message also holds the offset to the wall time.
WALL_OFFSET_BYTES = 16


def summary(items):
    digest = hashlib.sha256(json.dumps(items, sort_keys=True).encode()).hexdigest()
    return f"{len(items)} sha256:{digest[:16]}"


def pick(item, fields):
    return {field: item.get(field) for field in fields}


def details(node, tenant, collection, key):
    """Lists a collection in several pages, and returns the full form of each item, sorted by `key`."""
    names, cursor = [], ""
    while True:
        page = node.json(f"/api/v1/{collection}?tenant={tenant}&limit=16{cursor}")
        names += [item[key] for item in page["items"]]
        if not page.get("cursor"):
            break
        cursor = f"&cursor={quote(page['cursor'], safe='')}"
    return [node.json(f"/api/v1/{collection}/{quote(name, safe='')}?tenant={tenant}") for name in sorted(names)]


def sessions(node, tenant):
    return [
        pick(session, SESSION_FIELDS)
        | {"subscriptions": [pick(one, SUBSCRIPTION_FIELDS) for one in session["subscriptions"]]}
        for session in details(node, tenant, "sessions", "clientID") if session["clientID"] != STREAM_READER
    ]


def retained_by_mqtt(node, tenant, count):
    client = Client(node, "retained-reader", USERS[tenant], is_persistent=False)
    client.subscribe("state/#", qos=2)
    messages = [client.receive() for _ in range(count)]
    client.disconnect()
    return sorted(messages, key=lambda message: message["topic"])


def inspect(node, marker_growth=0):
    """Reads sessions, subscriptions and retained messages without changing them."""
    result = {name: node.metric(name) for name in TOTALS}
    for tenant in USERS:
        stored = [one for one in sessions(node, tenant) if one["stored"]]
        for session in stored:
            markers = sum(not one["filter"].startswith("$share/") for one in session["subscriptions"])
            session["queuedBytes"] -= markers * marker_growth
        result[f"{tenant} sessions"] = summary(stored)
        retained = [pick(one, RETAINED_FIELDS) for one in details(node, tenant, "retained", "topic")]
        result[f"{tenant} retained by HTTP"] = summary(retained)
        result[f"{tenant} retained by MQTT"] = summary(retained_by_mqtt(node, tenant, len(retained)))
    return result


def inspect_configuration(node, tenant):
    query = f"?tenant={tenant}"
    return {
        "settings": node.json(f"/api/v1/tenants/{tenant}")["settings"],
        "users": [user["name"] for user in node.json("/api/v1/users" + query)["items"]],
        "rules": node.json("/api/v1/rules" + query)["text"],
        "bans": [ban["client"] for ban in node.json("/api/v1/bans" + query)["items"]],
    }


def try_access(node):
    """The reason codes with which the stored user, rules and ban of the tenant `plant` respond to clients."""
    def connect(client_id, password="pw-ann"):
        return mqtt_client.Client(
            node.listeners["tcp"], client_id, user="plant/ann", password=password, timeout=PATIENCE_SECONDS)

    with connect("pump-1") as client, connect("pump-2", "wrong") as stranger, connect("pump-7") as banned:
        return {
            "the right password": client.code,
            "a wrong password": stranger.code,
            "the banned client": banned.code,
            "an allowed filter": client.subscribe("devices/ann/#"),
            "another user's filter": client.subscribe("devices/bob/#"),
            "an allowed topic": client.publish("devices/ann/state"),
            "another user's topic": client.publish("devices/bob/state"),
        }


def publish_markers(node):
    """Publishes one message for each subscription. It tests the stored route and marks the end of the queue.

    Returns the stored size of the message for `device-1`.
    """
    before = node.json("/api/v1/sessions/device-1")["queuedBytes"]
    for tenant, user in USERS.items():
        filters = [one["filter"] for session in sessions(node, tenant) for one in session["subscriptions"]]
        client = Client(node, "marker-publisher", user, is_persistent=False)
        for topic_filter in filters:
            topic = topic_filter.removeprefix("$share/pool/").replace("+", "marker").replace("#", "marker")
            client.publish(topic, MARKER)
        client.disconnect()
    return node.json("/api/v1/sessions/device-1")["queuedBytes"] - before


def drain(nodes):
    """Resumes each session, on the nodes in turn, and receives its messages up to the marker."""
    result = {}
    for tenant, user in USERS.items():
        for index, session in enumerate(one for one in sessions(nodes[0], tenant) if one["stored"]):
            client = Client(nodes[index % len(nodes)], session["clientID"], user, is_persistent=True)
            messages = []
            while not (message := client.receive())["propertiesAndPayload"].endswith(MARKER):
                messages.append(message)
            client.disconnect()
            result[f"{tenant} {session['clientID']}"] = summary(messages)
    return result


def resume_copying_sink(node):
    """Returns the payloads that the sink `copy` publishes to each topic."""
    result = {}
    with mqtt_client.Client(node.listeners["tcp"], "copy-reader", timeout=PATIENCE_SECONDS) as client:
        client.subscribe("copied/#")
        node.change("POST", "/sinks/copy/resume")
        for message in (client.receive() for _ in range(50)):
            result[message.topic] = f"{result.get(message.topic, '')} {message.payload.decode()}".strip()
    return result
