"""The figures for a bill: `GET /usage`, the tenants' metrics and `clients top`."""

import unittest

import harness
from harness import wait_until
from mqtt_client import prefixed, varint

DISCONNECT = b"\xe0\0"


class UsageTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls) -> dict:
        return {"loops": 2, "tenants.events.EventTopicsEnabled": True}

    def rows(self, tenant: str) -> dict[tuple[int, int], tuple[int, int]]:
        """The messages in and out, by node and `since`."""
        return {(row["node"], row["since"]): (row["messagesIn"], row["messagesOut"])
                for row in self.node.api("GET", "/usage?limit=1000").json["items"] if row["tenant"] == tenant}

    def totals(self, tenant: str) -> list[int]:
        return [sum(column) for column in zip(*self.rows(tenant).values(), strict=True)]

    def metric(self, tenant: str, direction: str) -> float | None:
        return self.node.metrics().get(f'apus_tenant_messages_total{{tenant="{tenant}",direction="{direction}"}}')

    def top(self, tenant: str) -> list[tuple[str, int]]:
        rows = self.node.api("GET", f"/traffic?tenant={tenant}").json["items"]
        return [(row["clientID"], row["messagesIn"]) for row in rows]

    def visit(self, tenant: str, node: int = 0, name: str = "sensor") -> None:
        with self.nodes[node].connect(name, user=f"{tenant}/ann") as sensor:
            sensor.publish("in")

    def test_events_and_sinks_count_in_neither_direction(self) -> None:
        sink = {"tenant": "events", "topics": ["in"], "republish": {"topic": "out"}}
        self.assertEqual(self.node.api("PUT", "/sinks/copy", sink).status, 201)
        reader, *watchers = (self.connect(self.node, f"client{number}", user="events/ann") for number in range(3))
        for qos, watcher in enumerate(watchers):
            watcher.subscribe("$SYS/events/connected/sensor", qos=qos)
        reader.subscribe("out")
        for node in range(3):
            self.visit("events", node)
            for watcher in watchers:
                watcher.receive()
        self.node.api("POST", "/publish", {"tenant": "events", "topic": "in", "payload": "x", "qos": 1})
        self.assertEqual([reader.receive().topic for _ in range(4)], ["out"] * 4)
        self.assertEqual(self.totals("events"), [4, 4])
        self.assertEqual((self.metric("events", "in"), self.metric("events", "out")), (2, 4))

    def test_a_successor_starts_at_zero_with_a_new_since(self) -> None:
        self.node.api("PUT", "/tenants/reused", {})
        self.assertEqual(self.metric("reused", "in"), 0)
        for number in range(6):
            self.visit("reused", name=f"former{number}")
        wait_until(lambda: len(self.top("reused")) == 6)
        former = self.rows("reused")
        self.assertEqual(self.totals("reused"), [6, 0])

        self.assertEqual(self.node.ctl("tenants", "delete", "reused", "--purge").returncode, 0)
        wait_until(lambda: not self.rows("reused"), "no node lists the tenant")
        self.assertNotIn('"reused"', self.node.request("GET", "/metrics").text)

        self.node.api("PUT", "/tenants/reused", {})
        self.assertEqual(self.top("reused"), [])
        self.visit("reused")
        self.assertEqual((self.totals("reused"), self.metric("reused", "in")), ([1, 0], 1))
        self.assertFalse(former.keys() & self.rows("reused").keys())
        self.assertEqual(self.node.api("GET", "/tenants/reused/usage").json["totals"]["messagesIn"], 1)

    def test_pages_have_each_row_once(self) -> None:
        for number in range(5):
            for node in range(3):
                self.visit(f"paged{number}", node)
        rows: list[dict] = []
        page = {"cursor": ""}
        while "cursor" in page:
            page = self.node.api("GET", "/usage?limit=2" + (page["cursor"] and "&cursor=" + page["cursor"])).json
            self.assertLessEqual(len({row["tenant"] for row in page["items"]}), 2)
            rows += [row for row in page["items"] if row["tenant"].startswith("paged")]
        self.assertEqual([(row["tenant"], row["messagesIn"]) for row in rows],
                         [(f"paged{number}", 1) for number in range(5) for _ in range(3)])
        self.assertRegex(self.node.ctl("tenants", "totals").stdout, r"\npaged4 +\S+ +20\d\d-.* 1 +0 +\d+ +\d+\n")

    def test_the_ranking_has_a_message_that_came_with_the_disconnect(self) -> None:
        body = prefixed("in") + b"21.5"
        sensor = self.connect(self.node, "sensor", user="brief/ann", version=4)
        sensor.socket.sendall(b"\x30" + varint(len(body)) + body + DISCONNECT)
        wait_until(lambda: self.top("brief") == [("sensor", 1)])


if __name__ == "__main__":
    unittest.main()
