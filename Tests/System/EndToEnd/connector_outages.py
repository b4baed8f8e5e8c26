"""Every kind of sink and source on one cluster of three nodes under load: `make connector-outages`.

The destinations stop for OUTAGE_SECONDS, every node is killed in turn, and then all at once. Every acknowledged
message must arrive, and the first copies of each topic must be in order.
"""

import collections
import contextlib
import itertools
import os
import threading
import time
import unittest

import harness
from destinations import Kafka, Mosquitto, Postgres, Web, running
from mqtt_client import PUBACK, prefixed

OUTAGE_SECONDS = int(os.environ.get("OUTAGE_SECONDS", 60))
# The mock cluster keeps 5 MiB for each partition, so it does not get the topic of the bulk publisher.
MESSAGES_PER_SECOND = 40


class Publisher(threading.Thread):
    """Publishes 0, 1, 2 and so on, each until it is acknowledged. `count` is how many are."""

    def __init__(self, topic, brokers):
        super().__init__(daemon=True)
        self.topic, self.brokers, self.count, self.stopping = topic, itertools.cycle(brokers), 0, threading.Event()
        self.start()

    def run(self):
        while not self.stopping.wait(0.1):
            with contextlib.suppress(OSError), contextlib.closing(next(self.brokers).connect()) as client:
                while not self.stopping.wait(1 / MESSAGES_PER_SECOND):
                    self.count += client.publish(self.topic, str(self.count)) < 128


class BulkPublisher(Publisher):
    """Has 50 messages in flight, and repeats those that were not acknowledged."""

    def run(self):
        while not self.stopping.wait(0.1):
            with contextlib.suppress(OSError), contextlib.closing(next(self.brokers).connect(version=4)) as client:
                while not self.stopping.wait(1 / MESSAGES_PER_SECOND):
                    bodies = [prefixed(self.topic) + bytes([1, n]) + b"%d" % (self.count + n) for n in range(50)]
                    client.socket.sendall(b"".join(bytes([0x32, len(body)]) + body for body in bodies))
                    for _ in bodies:
                        client.expect(PUBACK)
                        self.count += 1


def stored_messages(broker):
    messages = []
    with broker.connect("reader", clean=False) as client, contextlib.suppress(TimeoutError):
        while message := client.receive(5):
            messages.append((message.topic, message.payload))
    return messages


class OutageTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.write("postgres.secret", Postgres.password)
        return {"sinks.secretsDirectory": cls.cluster.directory}

    def setUp(self):
        self.all = [running(self, kind()) for kind in (Web, Mosquitto, Kafka, Postgres)]
        self.web, self.mosquitto, self.kafka, self.database = self.all
        # What the sources publish is read through a sink too.
        self.inbound = running(self, Web())
        self.database.run("CREATE TABLE m (n serial, id text, topic text, time timestamptz, payload text);"
                          "CREATE TABLE progress (queue text PRIMARY KEY, sequence bigint, milliseconds bigint)")
        with self.mosquitto.connect("reader", clean=False) as client:
            client.subscribe("out/#")
        self.kafka.produce("in", [("kafka", 0)])
        self.produced = 1
        out, servers = {"topics": ["out/#"], "partitions": 2}, {"servers": [self.kafka.address]}
        self.definitions = {
            "/sinks/inbound": {"topics": ["in/#"], "http": {"url": self.inbound.url}},
            "/sinks/http": out | {"http": {"url": self.web.url}},
            "/sinks/kafka": out | {"kafka": servers | {"topic": "out"}, "topics": ["out/+"]},
            "/sinks/republish": out | {"republish": {"topic": "in/${topic}"}},
            "/sinks/postgres": out | {"postgres": self.database.login() | {"table": "m", "progressTable": "progress"}},
            "/sinks/bridge": {
                "topics": ["out/#"], "mqtt": {"address": self.mosquitto.address, "inbound": {"topics": ["in/bridge"]}}},
            "/sources/mqtt": {"topics": ["in/source"], "mqtt": {"address": self.mosquitto.address}},
            "/sources/kafka": {"topics": ["in"], "kafka": servers, "publish": {"topic": "in/${key}"}},
        }
        for path, definition in self.definitions.items():
            response = self.node.api("PUT", path, definition)
            self.assertEqual(response.status, 201, response)

    def wait_for_all(self, node, **fields):
        for path in self.definitions:
            harness.wait_until(
                lambda path=path: fields.items() <= node.api("GET", path).json.items(), f"{path}: {fields}")

    def run_for(self, seconds):
        for _ in range(seconds):
            time.sleep(1)
            self.kafka.produce("in", [("kafka", self.produced + offset) for offset in range(100)])
            self.produced += 100

    def disturb(self):
        self.run_for(3)
        for destination in self.all:
            destination.stop()
        time.sleep(OUTAGE_SECONDS)
        for destination in self.all:
            destination.start()
        for node, other in zip(self.nodes, self.nodes[1:] + self.nodes[:1], strict=True):
            self.run_for(4)
            node.kill()
            self.run_for(4)
            self.wait_for_all(other, state="running")
            node.start()
        self.run_for(3)
        self.cluster.restart()
        self.run_for(5)

    def check(self, name, messages, counts):
        first = collections.defaultdict(dict)
        for topic, payload in messages:
            first[topic][int(payload)] = None
        print(f"{name}: {sum(counts.values())} acknowledged, {len(messages)} received")
        for topic, count in counts.items():
            with self.subTest(destination=name, topic=topic):
                self.assertGreaterEqual(len(first[topic]), max(count, 100))
                self.assertIsNone(next((pair for pair in enumerate(first[topic]) if pair[0] != pair[1]), None))

    def test_every_acknowledged_message_arrives_in_order(self):
        self.wait_for_all(self.node, state="running")
        local = [Publisher(f"out/{n}", self.nodes[n % 3:] + self.nodes[:n % 3]) for n in range(6)]
        local.append(BulkPublisher("out/bulk/1", self.nodes))
        remote = [Publisher(topic, [self.mosquitto]) for topic in ("in/bridge", "in/source")]
        try:
            self.disturb()
        finally:
            for publisher in local + remote:
                publisher.stopping.set()
                publisher.join()
        counts = {publisher.topic: publisher.count for publisher in remote} | {"in/kafka": self.produced}
        counts |= {f"in/{publisher.topic}": publisher.count for publisher in local}
        last = {(topic, str(count - 1)) for topic, count in counts.items()}
        harness.wait_until(lambda: last <= set(self.inbound.messages()), "the sources have caught up")
        self.wait_for_all(self.node, state="running", backlog=0, deadLetters=0)
        self.check("sources and republish", self.inbound.messages(), counts)
        counts = {publisher.topic: publisher.count for publisher in local}
        self.check("HTTP", self.web.messages(), counts)
        self.check("mosquitto", stored_messages(self.mosquitto), counts)
        self.check("Kafka", self.kafka.messages("out"), {one.topic: one.count for one in local[:-1]})
        self.check("PostgreSQL", self.database.rows("SELECT topic, payload FROM m ORDER BY n"), counts)
        self.assertEqual(self.database.rows("SELECT id FROM m GROUP BY id HAVING count(*) > 1"), [])


if __name__ == "__main__":
    unittest.main()
