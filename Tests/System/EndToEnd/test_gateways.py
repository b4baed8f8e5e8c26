"""A gateway with thousands of subscriptions, which sends its packets without waiting for their responses."""

import json
import struct
import unittest

import harness
from mqtt_client import SUBACK, SUBSCRIBE, UNSUBACK, UNSUBSCRIBE, Closed, encode_properties, packet, prefixed

NO_SUBSCRIPTION, NOT_AUTHORIZED = 0x11, 0x87


def subscribe(packet_id, filters, **properties):
    entries = b"".join(prefixed(one) + b"\1" for one in filters)
    return packet(SUBSCRIBE, struct.pack("!H", packet_id) + encode_properties(properties) + entries, 2)


def unsubscribe(packet_id, filters):
    return packet(UNSUBSCRIBE, struct.pack("!HB", packet_id, 0) + b"".join(map(prefixed, filters)), 2)


def response(client, kind):
    reader = client.expect(kind)
    packet_id = reader.read("H")
    reader.properties()
    return packet_id, list(reader.rest)


class GatewayTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"authorisation.file": cls.cluster.write("rules", "default allow\ndeny subscribe secret\n")}

    def test_each_packet_gets_its_own_response_in_order(self):
        for clean in (False, True):
            with self.subTest(clean=clean):
                self.check_responses(self.connect(self.node, "ordered", clean=clean))

    def check_responses(self, gateway):
        gateway.socket.sendall(
            subscribe(1, ["a"]) + subscribe(2, ["b", "secret"]) + subscribe(3, ["a"])
            + subscribe(4, ["c"], subscription_id=7) + subscribe(5, ["d"])
            + unsubscribe(6, ["b"]) + unsubscribe(7, ["never", "d"]) + subscribe(8, ["d"]))
        self.assertEqual([response(gateway, SUBACK) for _ in range(5)],
                         [(1, [1]), (2, [1, NOT_AUTHORIZED]), (3, [1]), (4, [1]), (5, [1])])
        self.assertEqual([response(gateway, UNSUBACK) for _ in range(2)], [(6, [0]), (7, [NO_SUBSCRIPTION, 0])])
        self.assertEqual(response(gateway, SUBACK), (8, [1]))
        sender = self.connect(self.nodes[1], "sender")
        for topic in "abcd":
            sender.publish(topic)
        received = [gateway.receive() for _ in range(3)]
        self.assertEqual([(one.topic, "subscription_id" in one.properties) for one in received],
                         [("a", False), ("c", True), ("d", False)])

    def test_an_invalid_packet_among_valid_ones_closes_the_connection(self):
        for last in (subscribe(0, ["z"]), subscribe(3, ["z/#/z"])):
            gateway = self.connect(self.node, "invalid", clean=False)
            gateway.socket.sendall(subscribe(1, ["x"]) + subscribe(2, ["y"]) + last)
            self.assertEqual([response(gateway, SUBACK)[0] for _ in range(2)], [1, 2])
            with self.assertRaises(Closed):
                gateway.ping()

    def test_a_repeated_filter_gets_its_retained_message_again(self):
        gateway = self.connect(self.node, "repeating", clean=False)
        gateway.publish("kept", "value", retain=True)
        gateway.socket.sendall(subscribe(1, ["kept"]) + subscribe(2, ["kept"]))
        self.assertEqual([response(gateway, SUBACK)[0] for _ in range(2)], [1, 2])
        self.assertEqual([gateway.receive().payload for _ in range(2)], [b"value"] * 2)

    def test_a_long_list_of_subscriptions_is_complete(self):
        filters = [f"valves/{number}/#" for number in range(1_500)]
        for clean in (False, True):
            gateway = self.connect(self.nodes[2], "long", user="listed/gateway", clean=clean)
            gateway.socket.sendall(b"".join(subscribe(number, [one]) for number, one in enumerate(filters, 1)))
            self.assertEqual([response(gateway, SUBACK)[0] for _ in filters], list(range(1, len(filters) + 1)))
            listed = json.loads(self.node.ctl("subscriptions", "list", "--tenant", "listed", "--all", "--json").stdout)
            self.assertCountEqual([one["filter"] for one in listed["items"][0]["subscriptions"]], filters)
            self.assertIn("not all", self.node.ctl("clients", "show", "long", "--tenant", "listed").stderr)

    def test_a_page_ends_before_a_long_list_of_subscriptions_instead_of_cutting_it(self):
        filters = [f"valves/{number}" for number in range(4_000)]
        for clean, tenant in ((False, "stored"), (True, "clean")):
            for name in "abcde":
                gateway = self.connect(self.node, name, user=f"{tenant}/gateway", clean=clean)
                for start in range(0, len(filters), 100):
                    gateway.socket.sendall(subscribe(1, filters[start:start + 100]))
                    response(gateway, SUBACK)
            page = self.node.api("GET", f"/subscribers?tenant={tenant}").json
            self.assertLess(len(page["items"]), 5)
            listed = json.loads(self.node.ctl("subscriptions", "list", "--tenant", tenant, "--all", "--json").stdout)
            self.assertCountEqual([(one["clientID"], len(one["subscriptions"])) for one in listed["items"]],
                                  [(name, len(filters)) for name in "abcde"])
        exported = self.node.ctl("subscriptions", "export", "--tenant", "stored")
        self.assertIn(f"subscriptions: {5 * len(filters)}.", exported.stderr)


class MissingNodeTests(harness.ClusterTest):
    node_count = 3

    def test_a_list_of_all_rows_fails_if_a_node_does_not_respond(self):
        self.connect(self.node, "gateway")
        self.nodes[2].kill()
        harness.wait_until(lambda: self.node.ctl("clients", "list", "--all-tenants").returncode == 0)
        listed = self.node.ctl("clients", "list", "--all-tenants", "--all")
        self.assertEqual(listed.returncode, 2)
        self.assertIn("gateway", listed.stdout)
        self.assertIn("rows may be missing", listed.stderr)


if __name__ == "__main__":
    unittest.main()
