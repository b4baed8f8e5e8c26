"""Writes and reads the content that cluster version 3 introduced.

That is a paused sink whose queue is longer than a start reads, a user with a generated secret, and a locked ban.
"""

import contextlib
import json
import sys
from pathlib import Path

import content
from broker import PATIENCE_SECONDS, wait_until
from client import Client

sys.path.append(str(Path(__file__).resolve().parents[1] / "EndToEnd"))
import mqtt_client  # noqa: E402
from mock_server import MockServer  # noqa: E402

SINK = "/sinks/archive"
MESSAGES_PER_NUMBER = 24
# The secret is shown once, so the archive keeps it in a retained message.
SECRET_TOPIC = "secret"
SECRET_TENANT = "devices"


def is_in(release):
    return release.name.startswith("format-") and int(release.name.removeprefix("format-")) >= 3


def put_sink(node, url):
    node.change("PUT", SINK, {"topics": ["export/#"], "http": {"url": url}})


def create(node):
    with contextlib.closing(MockServer(lambda _: (503, {}))) as server:
        put_sink(node, server.url)
        node.change("POST", f"{SINK}/pause")
    user = json.loads(node.change("PUT", f"/users/meter?tenant={SECRET_TENANT}", {"generate": True}))
    client = Client(node, "writer", f"{SECRET_TENANT}/writer", is_persistent=False)
    client.publish(SECRET_TOPIC, user["secret"], is_retained=True)
    client.disconnect()


def publish(node, numbers):
    client = Client(node, "exporter", "", is_persistent=False)
    for number in numbers:
        for index in range(MESSAGES_PER_NUMBER):
            client.publish("export/readings", f"{number}.{index}")
    client.disconnect()


def drain(node):
    """Sends the sink's queue to a new server, and returns what was stored and what arrived."""
    backlog = node.json(f"/api/v1{SINK}")["backlog"]
    payloads = {}

    def take(request):
        payloads.update({one["id"]: one["payload"] for one in request.json})
        return 200, {}

    with contextlib.closing(MockServer(take)) as server:
        put_sink(node, server.url)
        node.change("POST", f"{SINK}/resume")
        wait_until(lambda: node.json(f"/api/v1{SINK}")["backlog"] == 0, "the sink's queue is empty")
    return {"backlog": backlog, "delivered": content.summary(list(payloads.values()))}


def try_access(node):
    def code(password):
        user = f"{SECRET_TENANT}/meter"
        with mqtt_client.Client(
                node.listeners["tcp"], "meter", user=user, password=password, timeout=PATIENCE_SECONDS) as client:
            return client.code

    secret = node.json(f"/api/v1/retained/{SECRET_TOPIC}?tenant={SECRET_TENANT}")["payload"]
    bans = node.json(f"/api/v1/bans?tenant={content.CONFIGURED_TENANT}")["items"]
    return {"the secret": code(secret), "another secret": code(secret[::-1]), "locked": [ban["locked"] for ban in bans]}
