"""A node with little memory accepts and forwards every message before, during and after an outage of Kafka."""

import collections
import time
import unittest

import destinations
import harness
from destinations import Kafka, running
from mqtt_client import Message

SINKS, MESSAGES, BACKLOG, WINDOW = 6, 10_000, 8_000, 20
PAYLOAD = b"x" * 10_000
# The mock cluster keeps 5 MiB for each partition.
PARTITIONS = 32


@unittest.skipUnless(destinations.KCAT, destinations.REMEDY)
class SmallNodeTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"limits.memory": "256MiB", "loops": 2}

    def sinks(self):
        return self.node.api("GET", "/sinks").json["items"]

    def test_no_publish_is_refused_while_the_sinks_read_their_backlogs(self):
        kafka, codes = running(self, Kafka()), collections.Counter()
        topics = [f"t{number}" for number in range(SINKS)]
        for topic in topics:
            kafka.create_topic(topic, PARTITIONS)
            definition = {"topics": ["t/#"], "kafka": {"servers": [kafka.address], "topic": topic}}
            self.assertEqual(self.node.api("PUT", f"/sinks/{topic}", definition).status, 201)
        client = self.connect(self.node, timeout=harness.PATIENCE_SECONDS)

        def publish(start):
            numbers = range(start, start + WINDOW)
            codes.update(client.publish_all([Message(f"t/{number}", PAYLOAD, 1, False, {}) for number in numbers]))

        kafka.stop()
        for start in range(0, BACKLOG, WINDOW):
            publish(start)
        harness.wait_until(lambda: all(sink["state"] == "retrying" for sink in self.sinks()))
        kafka.start()
        # These are spread over the time in which the sinks reconnect and catch up.
        for start in range(BACKLOG, MESSAGES, WINDOW):
            publish(start)
            time.sleep(0.08)
        self.assertEqual(codes, {0: MESSAGES}, self.node.log)
        harness.wait_until(lambda: all(sink["backlog"] == 0 for sink in self.sinks()), "the sinks catch up", 300)
        for topic in topics:
            keys = kafka.kcat("-C", "-t", topic, "-e", "-f", "%k\n", "-X", "fetch.wait.max.ms=10").split()
            self.assertEqual(set(keys), {f"t/{number}" for number in range(MESSAGES)})
