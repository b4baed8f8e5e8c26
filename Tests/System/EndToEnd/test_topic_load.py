"""The load by topic, and that of clients which reconnect, on three nodes."""

import concurrent.futures
import unittest

import harness
from harness import wait_until


class LoadTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"tenants.metered.TopicMetrics": "meter=cp/+/telemetry,all=#"}

    def ranking(self, query, publish):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            response = pool.submit(self.node.api, "GET", f"/traffic/topics?seconds=1&{query}")
            while not response.done():
                publish()
        return response.result().json

    def test_topics_of_all_nodes_are_merged_and_ranked(self):
        devices = [self.connect(node, f"cp-{node.name}", user="ranked/cp") for node in self.nodes]
        neighbour = self.connect(self.node, "neighbour", user="other/cp")

        def publish():
            for number, device in enumerate(devices):
                device.publish(f"cp/{number}/telemetry", "1")
            devices[0].publish("cp/0/log", bytes(1_000))
            neighbour.publish("secret")

        for sort, topics in [("messagesIn", ["telemetry", "log"]), ("bytesIn", ["log", "telemetry"])]:
            rows = self.ranking(f"tenant=ranked&group=cp/%2B/*&sort={sort}", publish)["items"]
            self.assertEqual([row["topic"] for row in rows], [f"cp/+/{topic}" for topic in topics])
        limited = self.ranking("allTenants=true&limit=1", publish)
        self.assertEqual((len(limited["items"]), limited["errorBound"]), (1, 0))
        self.assertGreater(limited["other"]["messagesIn"], 0)

    def test_each_filter_of_the_metrics_counts(self):
        device, backend = (self.connect(node, f"c-{node.name}", user="metered/c") for node in self.nodes[:2])
        backend.subscribe("cp/7/telemetry")
        for topic in ("cp/7/telemetry", "cp/8/telemetry", "cp/7/log"):
            device.publish(topic, "12345")
        backend.receive()

        def total(family, name, direction):
            sample = f'apus_topic_{family}_total{{tenant="metered",name="{name}",direction="{direction}"}}'
            return sum(node.metrics().get(sample, 0) for node in self.nodes)

        wait_until(lambda: [total("messages", "meter", "in"), total("messages", "all", "in"),
                            total("messages", "meter", "out"), total("bytes", "all", "in")] == [2, 3, 1, 15])

    def test_a_client_that_reconnects_is_ranked_with_all_its_connections(self):
        self.connect(self.node, "steady", user="flapping/c").publish("a")
        for node in self.nodes * 4:
            with node.connect("restless", user="flapping/c") as client:
                client.publish("a")

        def top(sort):
            rows = self.node.api("GET", f"/traffic?tenant=flapping&sort={sort}").json["items"]
            return [(row["clientID"], row["connects"], row["messagesIn"]) for row in rows]

        wait_until(lambda: top("messagesIn") == [("restless", 12, 12), ("steady", 1, 1)])
        self.assertEqual(top("connects"), [("restless", 12, 12)])


if __name__ == "__main__":
    unittest.main()
