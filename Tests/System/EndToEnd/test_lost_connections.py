"""Wills and `disconnected` events of connections that have ended earlier, or with their node."""

import json
import socket
import unittest

import harness
from mqtt_client import CONNECT, prefixed

DEVICES = ["kept", "banned", "deleted", "denied", "silenced"]
PASSWORD = "secret"


class LostConnectionTests(unittest.TestCase):
    def start(self, count, options):
        return self.enterContext(harness.Cluster()).start(count, options)

    def connect(self, node, name, **options):
        client = self.enterContext(node.connect(name, timeout=30, **options))
        self.assertEqual(client.code, 0)
        return client

    def change(self, node, *request):
        self.assertLess(node.api(*request).status, 300)

    def test_delayed_will_is_authorized_when_it_is_due_after_a_crash(self):
        (node,) = self.start(1, {"authentication.order": "store"})
        for name in [*DEVICES, "watcher"]:
            self.change(node, "PUT", f"/users/{name}", {"password": PASSWORD})
        for name in DEVICES:
            will = (f"wills/{name}", "gone", {"will_delay": 3000})
            self.connect(node, name, user=name, password=PASSWORD, clean=False, will=will)
        node.kill()
        node.start()
        watcher = self.connect(node, "watcher", user="watcher", password=PASSWORD)
        watcher.subscribe("wills/#")
        self.change(node, "POST", "/bans", {"user": "banned"})
        self.change(node, "POST", "/bans", {"user": "silenced", "noWill": True})
        self.change(node, "DELETE", "/users/deleted?keepSessions=true")
        self.change(node, "PUT", "/rules", {"text": "default allow\ndeny publish wills/denied\n"})
        for name in DEVICES:
            self.change(node, "DELETE", f"/sessions/{name}?discard=true&will=true")
        for reason in "noPubPermission", "willSuppressed":
            harness.wait_until(lambda reason=reason: sum(
                value for name, value in node.metrics().items()
                if name.startswith("apus_messages_dropped_total") and reason in name) == 1)
        self.assertEqual({watcher.receive().topic for _ in range(3)}, {"wills/kept", "wills/banned", "wills/deleted"})
        self.assertEqual(watcher.pending(), [])

    def test_connect_that_its_client_has_closed_takes_nothing_over(self):
        nodes = self.start(3, {})
        device = self.connect(nodes[0], "device")
        device.subscribe("will")
        host, port = nodes[1].listeners["tcp"].rsplit(":", 1)
        for flags, fields in (2, ["device"]), (6, ["earlier-id", "will", "gone"]):
            body = prefixed("MQTT") + bytes([4, flags, 0, 0]) + b"".join(map(prefixed, fields))
            with socket.create_connection((host, int(port)), 30) as abandoned:
                # The packet and the end of the stream arrive together, as they do after a stall.
                abandoned.sendall(bytes([CONNECT << 4, len(body)]) + body, socket.MSG_MORE)
                abandoned.shutdown(socket.SHUT_WR)
                self.assertEqual(abandoned.recv(4), b"")
        self.assertEqual(device.pending(), [])

    def test_other_nodes_report_the_clients_of_a_dead_node_and_publish_their_wills(self):
        nodes = self.start(3, {"tenantDefaults.EventTopicsEnabled": True})
        watcher, wills = self.connect(nodes[0], "watcher"), self.connect(nodes[1], "wills")
        wills.subscribe("wills/#")
        names = [f"device-{number}" for number in range(18)]
        for number, name in enumerate(names):
            watcher.subscribe(f"$SYS/events/+/{name}")
            self.connect(nodes[2], name, **[{}, {"clean": False}, {"will": (f"wills/{name}", "gone")}][number % 3])

        def events(kind):
            found = {}
            while len(found) < len(names):
                event = json.loads(watcher.receive().payload)
                if event["type"] == kind:
                    found[event["clientID"]] = event["connection"], event.get("reason")
            return found

        connected = events("connected")
        nodes[2].kill()
        self.assertEqual(events("disconnected"), {name: (connected[name][0], "NODE_LOST") for name in names})
        missing = {f"wills/{name}" for name in names[2::3]}
        while missing:
            missing.discard(wills.receive().topic)
