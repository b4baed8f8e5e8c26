"""Ceilings for the log entries of common operations, on two loops."""

import time

import harness
from test_direct import Pair

COUNT = 300
# The cluster loop publishes its metrics once a second, at one of its ticks.
METRICS_DELAY_SECONDS = 1.5


class WriteCountTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"loops": 2}

    def entries_for_each(self, action):
        def entries():
            time.sleep(METRICS_DELAY_SECONDS)
            return sum(value for name, value in self.node.metrics().items()
                       if name.startswith("apus_raft_commit_duration_seconds_count"))
        before = entries()
        for number in range(COUNT):
            action(number)
        return (entries() - before) / COUNT

    def test_the_acknowledgements_of_a_persistent_group_share_entries(self):
        member, device = self.connect(self.node, "member", clean=False), self.connect(self.node)
        member.subscribe("$share/g/data/#")
        each = self.entries_for_each(lambda number: (device.publish(f"data/{number}"), member.receive()))
        self.assertTrue(0.5 < each <= 1.2, each)

    def test_a_quick_subscriber_takes_no_entry(self):
        pair = Pair(self, "quick", "$share/g/")
        pair.go_direct()
        # A stall of the machine has messages stored for a while.
        harness.wait_until(lambda: self.entries_for_each(lambda _: pair.exchange()) < 0.1, "a round has few entries")

    def test_a_sink_of_one_key_rarely_stores_its_position_in_other_partitions(self):
        stream = {"topics": ["meters/#"], "key": "topic[1]", "partitions": 4}
        self.assertEqual(self.node.api("PUT", "/streams/meters", stream).status, 201)
        device = self.connect(self.node)
        for key in range(8):
            device.publish(f"meters/{key}")
        items = self.node.api("GET", "/streams/meters/messages").json["items"]
        own, other, *_ = {item["position"].split("-")[0]: item["topic"] for item in items}.values()
        sink = {"from": {"stream": "meters"}, "topics": [own], "republish": {"topic": "copy"}}
        self.assertEqual(self.node.api("PUT", "/sinks/meter", sink).status, 201)
        self.addCleanup(self.node.api, "DELETE", "/sinks/meter")
        start = time.monotonic()
        each = self.entries_for_each(lambda _: (device.publish(other), time.sleep(0.02)))
        self.assertLess((each - 1) * COUNT / (time.monotonic() - start), 3)

    def test_an_unchanged_subscribe_takes_no_entry(self):
        client = self.connect(self.node, "device", clean=False)
        client.subscribe("commands/#")
        client.disconnect()
        client = self.connect(self.node, "device", clean=False)
        self.assertLess(self.entries_for_each(lambda _: client.subscribe("commands/#")), 0.1)
