"""The traffic counters of clients, and the usage of tenants."""

import contextlib
import resource
import struct
import threading

import harness
from harness import wait_until
from mqtt_client import PUBACK, prefixed, varint
from test_configuration_api import mosquitto_hash


def burst(topic, qos, count, size):
    """Equal PUBLISH packets of MQTT 3.1.1. In one write, they take the batch paths."""
    bodies = [prefixed(topic) + struct.pack("!H", index + 1)[:2 * qos] + bytes(size) for index in range(count)]
    return b"".join(bytes([0x30 | qos << 1]) + varint(len(body)) + body for body in bodies)


@contextlib.contextmanager
def repeating(action):
    """Calls `action` about 50 times a second, on a thread of its own."""
    done = threading.Event()

    def run():
        while not done.wait(0.02):
            action()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


class CounterTests(harness.ClusterTest):
    def traffic(self, name):
        return self.node.api("GET", f"/sessions/{name}").json["traffic"]

    def test_a_tenant_with_short_connections_is_ranked(self):
        def is_shown():
            with self.node.connect(user="brief/sender") as client:
                client.publish("a")
            rows = self.node.api("GET", "/tenants?rates=true").json["items"]
            return any(one["name"] == "brief" and one["rates"]["messagesIn"] and not one["connections"] for one in rows)
        wait_until(is_shown, "the tenant has rates")

    def test_every_delivery_path_counts_each_message_and_byte_once(self):
        kinds = [("", True), ("", False), ("$share/g/", True)]
        cases = [(*kind, qos, size) for kind in kinds for qos in (0, 1) for size in (10, 20_000)]
        for index, (share, clean, qos, size) in enumerate(cases):
            with self.subTest(share=share, clean=clean, qos=qos, size=size):
                sender = self.connect(self.node, f"from{index}", version=4)
                receiver = self.connect(self.node, f"to{index}", version=4, clean=clean)
                receiver.subscribe(f"{share}t/{index}", qos)
                bytes_in, bytes_out = self.traffic(f"from{index}")["bytesIn"], self.traffic(f"to{index}")["bytesOut"]
                packets = burst(f"t/{index}", qos, 10, size)
                # The second burst finds its route in the cache.
                for _ in range(2):
                    sender.socket.sendall(packets)
                    for _ in range(10):
                        receiver.receive()
                    for _ in range(10 * qos):
                        sender.expect(PUBACK)
                sent, got = self.traffic(f"from{index}"), self.traffic(f"to{index}")
                self.assertEqual([(one["messagesIn"], one["messagesOut"]) for one in (sent, got)], [(20, 0), (0, 20)])
                self.assertEqual([sent["bytesIn"] - bytes_in, got["bytesOut"] - bytes_out], [2 * len(packets)] * 2)

    def test_the_ranking_covers_more_connections_than_one_scan(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        with harness.Cluster() as cluster:
            (node,) = cluster.start(1, {"limits.loopLag": "1m"})
            clients = [self.connect(node, f"c{index}") for index in range(8_300)]
            for index in [8_299] * 3 + [5] * 2 + [8_250]:
                clients[index].publish("a")
            items = node.api("GET", "/traffic?limit=3").json["items"]
            self.assertEqual([item["clientID"] for item in items], ["c8299", "c5", "c8250"])
            with repeating(lambda: clients[8_290].publish("a")):
                wait_until(lambda: '"c8290"' in node.api("GET", "/traffic?limit=1&rate=true").text)

    def test_the_ranking_by_rate_ignores_earlier_traffic(self):
        earlier, flooding = (self.connect(self.node, name, user="now/ann") for name in ("earlier", "flooding"))
        earlier.publish("a", bytes(200_000))

        def ranking():
            items = self.node.api("GET", "/traffic?tenant=now&sort=bytesIn&rate=true").json["items"]
            return items[0]["rate"] > 0 and [(item["clientID"], item["rate"] > 0) for item in items[:2]]
        with repeating(lambda: flooding.publish("a")):
            self.assertEqual(wait_until(ranking), [("flooding", True), ("earlier", False)])
            self.assertIn("PER-SECOND", self.node.ctl("clients", "top", "--rate").stdout)
        first = self.node.api("GET", "/traffic?tenant=now&sort=bytesIn").json["items"][0]
        self.assertEqual((first["clientID"], "rate" in first), ("earlier", False))

    def test_a_wrong_order_names_the_right_ones(self):
        self.assertIn("bytesOut", self.node.api("GET", "/traffic?sort=size").json["detail"])
        self.assertIn("bytesOut", self.node.ctl("clients", "top", "--sort", "size").stderr)


class TenantTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        users = "".join(f"{tenant}/ann:{mosquitto_hash('pw')}\n" for tenant in ("ranked", "other", "used", "busy"))
        return {"loops": 2, "authentication.order": ["password"],
                "authentication.passwordFile": cls.cluster.write("passwords", users),
                "tenants.used.TotalConnections": 5}

    def client(self, tenant, name, node, **options):
        return self.connect(self.nodes[node], name, user=f"{tenant}/ann", password="pw", **options)

    def get(self, path):
        response = self.nodes[2].api("GET", path)
        self.assertEqual(response.status, 200, response)
        return response.json

    def test_clients_of_all_nodes_are_ranked_by_each_counter(self):
        names = ["chatty", "bulky", "reader"]
        chatty, bulky, reader = [self.client("ranked", name, node) for node, name in enumerate(names)]
        self.client("other", "stranger", 0).publish("a", bytes(50_000))
        reader.subscribe("a")
        for client, size in [(chatty, 1)] * 5 + [(bulky, 9_000)]:
            client.publish("a", bytes(size))
            reader.receive()
        for query, expected in [
                ("tenant=ranked", names), ("tenant=ranked&sort=bytesIn&limit=1", ["bulky"]), ("tenant=nobody", []),
                ("tenant=ranked&sort=messagesOut&limit=1", ["reader"]),
                ("allTenants=true&sort=bytesIn&limit=2", ["stranger", "bulky"])]:
            self.assertEqual([item["clientID"] for item in self.get(f"/traffic?{query}")["items"]], expected)
        top = self.node.ctl("clients", "top", "--tenant", "ranked", "--sort", "bytesOut").stdout
        self.assertRegex(top, r"CONNECTS\nranked +reader +ann +0 +6 ")
        self.assertRegex(self.node.ctl("clients", "show", "bulky", "--tenant", "ranked").stdout, r"messagesIn +1\n")

    def test_usage_counts_replicated_data_once_and_shows_the_fullest_node(self):
        reader, sender = self.client("used", "reader", 0, version=4, clean=False), self.client("used", "sender", 1)
        self.client("used", "idle", 1)
        reader.subscribe("a/#")
        for topic in ["a/1", "a/2", "b"]:
            sender.publish(topic, "x", retain=True)
        self.assertEqual([reader.receive().topic for _ in range(2)], ["a/1", "a/2"])
        quotas = [{"name": "TotalConnections", "scope": "node", "used": 2, "limit": 5}]
        quotas += [{"name": name, "scope": "cluster", "used": used} for name, used in [
            ("TotalRetainTopics", 3), ("TotalPersistentSessions", 1), ("TotalStreamBytes", 1 << 20)]]
        self.node.api("PUT", "/streams/s?tenant=used", {"topics": ["unused"], "keep": {"bytes": "1MiB"}})
        wait_until(lambda: all(one in self.get("/tenants/used/usage")["quotas"] for one in quotas))
        usage = self.get("/tenants/used/usage")
        totals = usage["totals"]
        self.assertEqual((usage["connections"], totals["messagesIn"], totals["messagesOut"]), (3, 3, 2))
        self.assertRegex(self.node.ctl("tenants", "usage", "used").stdout, r"TotalConnections +2 +5 +node\n")
        self.assertIn("did you mean 'used'", self.node.ctl("tenants", "usage", "usde").stderr)

    def test_rates_and_history_show_the_busy_tenant_only(self):
        client = self.client("busy", "sender", 0)

        def is_shown():
            for _ in range(10):
                client.publish("a")
            samples = self.get("/tenants/busy/history")["samples"]
            return (any(one["rates"]["messagesIn"] and one["gauges"]["connections"] == 1 for one in samples)
                    and self.get("/tenants/busy/usage")["rates"]["bytesIn"] > 0
                    and "\nbusy " in self.node.ctl("tenants", "top", "--limit", 1).stdout)
        wait_until(is_shown, "the tenant has rates")
        self.assertEqual({one["rates"]["bytesIn"] for one in self.get("/tenants/bus/history")["samples"]}, {0})
