"""After `cluster recover`, whatever still exists gets every message that is acknowledged."""

import contextlib

import harness
from destinations import Web, running
from harness import wait_until

TOPICS = [f"jobs/{number}" for number in range(16)]


class RecoveryTests(harness.ClusterTest):
    node_count = 5

    @classmethod
    def options(cls):
        return {"cluster.replicas": 3, "cluster.ranges.inbox": 5}

    def lose_an_inbox_range(self):
        """Returns a survivor as soon as it is ready again."""
        nodes = {one["id"]: node for node in self.nodes
                 for one in node.api("GET", "/cluster/nodes").json["nodes"] if one["isSelf"]}
        lost = self.node.api("GET", "/cluster/ranges?store=inbox").json["ranges"][0]["voters"]
        # A survivor may lack the latest writes. A comparison of the replicas shows that it has them.
        wait_until(lambda: self.node.ctl("cluster", "verify").returncode == 0, "all replicas are equal")
        for number in lost:
            nodes.pop(number).kill()
        survivor = next(iter(nodes.values()))
        survivor.forget_listeners()
        command = ["cluster", "recover", "--lost", ",".join(map(str, lost)), "--accept-data-loss"]
        wait_until(lambda: survivor.ctl(*command).returncode == 0, "the recovery begins")

        def has_restarted():
            with contextlib.suppress(OSError):
                return survivor.is_ready()
        wait_until(has_restarted, "the survivor has restarted", 2 * harness.PATIENCE_SECONDS)
        return survivor

    def test_subscriptions_and_definitions_work_when_a_node_is_ready(self):
        web = running(self, Web(lambda _: 200))
        for path, definition in {
            "/sinks/copy": {"topics": ["jobs/#"], "partitions": 8, "http": {"url": web.url}},
            "/streams/log": {"topics": ["jobs/#"], "partitions": 16},
        }.items():
            self.assertEqual(self.node.api("PUT", path, definition).status, 201)
        for number, topic in enumerate(TOPICS):
            with self.node.connect(topic, version=4, clean=False) as member:
                self.assertEqual(member.publish(topic, "old"), 0)
                member.subscribe("$share/workers/" + topic if number % 4 else topic)
        node = self.lose_an_inbox_range()

        publisher = self.connect(node, timeout=harness.PATIENCE_SECONDS)
        self.assertEqual([publisher.publish(topic, "new") for topic in TOPICS], [0] * len(TOPICS))
        members = [self.connect(node, topic, version=4, clean=False) for topic in TOPICS]
        self.assertEqual({member.receive().payload for member in members if member.session_present}, {b"new"})
        wait_until(lambda: {(topic, "new") for topic in TOPICS} <= set(web.messages()), "the sink has all")
        page = node.api("GET", "/streams/log/messages?start=earliest").json
        payloads = [item["payload"] for item in page["items"]]
        self.assertEqual(payloads.count("new"), len(TOPICS))
        self.assertTrue(page["gap"] or payloads.count("old") == len(TOPICS), page)
