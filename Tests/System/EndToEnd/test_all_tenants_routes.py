"""The routes and queues of a sink for all tenants: cached plans, front nodes, starting nodes and purges."""

import unittest
from typing import Any

import harness
from destinations import Web, running
from harness import wait_until

PATH = "/sinks/all"
NO_SUBSCRIBERS = 16


class RouteTests(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = harness.Cluster()
        self.addCleanup(self.cluster.close)
        self.web = running(self, Web())

    def call(self, node: harness.Node, method: str, path: str, body: Any = None) -> None:
        response = node.api(method, path, body)
        self.assertLess(response.status, 300, response.text)

    def put(self, node: harness.Node, *topics: str) -> None:
        self.call(node, "PUT", PATH, {"tenant": "*", "topics": topics, "http": {"url": self.web.url}})

    def connect(self, node: harness.Node, tenant: str, client_id: str = "", **options: Any) -> Any:
        client = node.connect(client_id, user=f"{tenant}/device", timeout=harness.PATIENCE_SECONDS, **options)
        self.addCleanup(client.close)
        self.assertEqual(client.code, 0)
        return client

    def expect(self, *messages: tuple[str, str]) -> None:
        """Each message is a tenant and a payload. Events are left out."""
        def arrived() -> set[tuple[str, str]]:
            return {(one["tenant"], one["payload"]) for one in self.web.members() if one["topic"][0] != "$"}

        wait_until(lambda: arrived() >= set(messages), f"{messages} arrive")
        self.assertEqual(arrived(), set(messages))

    def test_each_change_is_in_force_on_a_front_node_when_it_returns(self) -> None:
        store, front = self.cluster.start_with_front(harness.UNTIMED)
        client = self.connect(front, "a")
        for topic in ["old", "new"] * 3:
            self.assertEqual(client.publish(topic, "before"), NO_SUBSCRIBERS)
        self.put(store, "old")
        self.assertEqual(client.publish("old", "first"), 0)
        self.put(store, "old", "new")
        client.publish("new", "second", qos=0)
        self.expect(("a", "first"), ("a", "second"))
        self.call(store, "DELETE", PATH + "?purge=true")
        self.assertEqual(client.publish("old", "after"), NO_SUBSCRIBERS)

    def test_a_node_that_starts_queues_the_wills_and_events_of_its_clients(self) -> None:
        node, = self.cluster.start(1, harness.UNTIMED)
        self.call(node, "PUT", "/tenants/a", {"settings": {"EventTopicsEnabled": True}})
        self.put(node, "t", "$SYS/events/#")
        for qos in range(3):
            self.connect(node, "a", f"pump-{qos}", will=("t", f"gone {qos}"), will_qos=qos)
        self.cluster.restart()
        self.expect(*[("a", f"gone {qos}") for qos in range(3)])
        wait_until(lambda: any("NODE_LOST" in str(one) for one in self.web.members()), "the event arrives")

    def test_the_successor_of_a_purged_tenant_inherits_no_backlog(self) -> None:
        node, = self.cluster.start(1, harness.UNTIMED)
        self.put(node, "t")
        self.call(node, "POST", PATH + "/pause")
        self.call(node, "PUT", "/tenants/a", {})
        for tenant in "ab":
            self.assertEqual(self.connect(node, tenant).publish("t", "early"), 0)
        self.assertIn("queued messages: 1", node.api("DELETE", "/tenants/a").text)
        self.call(node, "DELETE", "/tenants/a?purge=true")
        self.call(node, "PUT", "/tenants/a", {})
        self.assertEqual(self.connect(node, "a").publish("t", "late"), 0)
        self.call(node, "POST", PATH + "/resume")
        self.expect(("a", "late"), ("b", "early"))

    def test_a_deleted_sink_leaves_no_backlog_in_a_tenant(self) -> None:
        node, = self.cluster.start(1, harness.UNTIMED)
        self.put(node, "t")
        self.call(node, "POST", PATH + "/pause")
        self.call(node, "PUT", "/tenants/a", {})
        self.assertEqual(self.connect(node, "a").publish("t", "x"), 0)
        self.assertEqual(node.api("DELETE", PATH).status, 409)
        self.call(node, "DELETE", PATH + "?purge=true")
        self.call(node, "DELETE", "/tenants/a")
