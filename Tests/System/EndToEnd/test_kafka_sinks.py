"""A Kafka sink against each class of error that Kafka gives for Produce and Metadata."""

import threading
import unittest

import destinations
from destinations import Kafka, running
from mqtt_client import Message
from relays import KafkaLink
from test_connectors import NUMBERS, ConnectorTest

CORRUPT, UNKNOWN_TOPIC, NO_LEADER, NOT_LEADER, TIMED_OUT, TOO_LARGE, INVALID_TOPIC = 2, 3, 5, 6, 7, 10, 17
LIST_TOO_LARGE, FEW_REPLICAS, INVALID_ACKS, TOPIC_DENIED, INVALID_TIMESTAMP, POLICY_VIOLATION = 18, 19, 21, 29, 32, 44
STORAGE_ERROR, UNSUPPORTED_COMPRESSION, INVALID_RECORD = 56, 76, 87
ALWAYS = 5000


@unittest.skipUnless(destinations.KCAT, destinations.REMEDY)
class SinkTest(ConnectorTest):
    brokers = 1

    def setUp(self):
        super().setUp()
        self.kafka = running(self, Kafka(self.brokers))
        self.link = running(self, KafkaLink(self.kafka))

    def sink(self, topic="t", **options):
        self.create(kafka={"servers": self.link.servers, "topic": topic, **options})

    def values(self, topic="t"):
        return [value for _, value in self.kafka.messages(topic)]


class ErrorClassTests(SinkTest):
    def test_passing_errors_are_retried(self):
        self.sink()
        self.kafka.fail_produce(NOT_LEADER, NO_LEADER, FEW_REPLICAS, STORAGE_ERROR, TIMED_OUT, -1)
        self.publish(*NUMBERS)
        self.expect(backlog=0, deadLetters=0)
        self.assertEqual(self.values(), NUMBERS)

    def test_an_error_of_the_message_makes_one_dead_letter(self):
        self.sink()
        for count, code in enumerate([CORRUPT, TOO_LARGE, LIST_TOO_LARGE, INVALID_TIMESTAMP, INVALID_RECORD], 1):
            self.kafka.fail_produce(code)
            self.publish("refused")
            self.expect(deadLetters=count)
            self.publish(str(count))
            self.expect(backlog=0)
        self.assertEqual(self.values(), NUMBERS[1:6])

    def test_an_error_of_the_setup_is_named_and_loses_nothing(self):
        for code, text in [(TOPIC_DENIED, "authorization failed"), (INVALID_ACKS, "Invalid required acks"),
                           (POLICY_VIOLATION, "Policy violation"),
                           (UNSUPPORTED_COMPRESSION, "Unsupported compression")]:
            with self.subTest(code=code):
                self.sink(f"t{code}")
                self.kafka.fail_produce(*[code] * ALWAYS)
                self.publish("kept")
                self.expect(text, state="blocked", backlog=1)
                self.kafka.heal(Kafka.PRODUCE)
                self.expect(backlog=0, deadLetters=0, delivered=1)

    def test_too_few_replicas_are_suggested_and_blame_no_message(self):
        self.sink(timeout="4s")
        self.kafka.fail_produce(*[FEW_REPLICAS] * ALWAYS)
        self.publish("kept")
        self.expect("check the topic's in-sync replicas", state="retrying")
        self.assertNotIn("skip", self.status["lastError"])

    def test_a_confirmed_record_is_not_sent_again(self):
        self.kafka.create_topic("t", 6)
        self.sink()
        self.node.api("POST", self.path + "/pause")
        for number in NUMBERS:
            self.publish(number, topic=f"t/{number}")
        self.kafka.fail_produce(0, 0, TOO_LARGE)
        self.node.api("POST", self.path + "/resume")
        self.expect(backlog=0)
        self.assertEqual(sorted(self.values(), key=int), NUMBERS)


class OrderTests(SinkTest):
    """Each request has one record, and several are ready before the first response."""

    brokers = 2
    RECORDS = tuple(f"<{number}>".ljust(1100, ".") for number in range(6))

    def setUp(self):
        super().setUp()
        self.kafka.create_topic("t", 1)
        self.kafka.set_leader("t", 0, 1)
        self.link.round_trip = 0.05

    def backlog(self, **options):
        self.use("sinks", self.name)
        kafka = {"servers": self.link.servers, "topic": "t", "maximumRecordSize": "2KiB"} | options
        self.node.api("PUT", self.path + "?pause=true", {"topics": ["t/#"], "kafka": kafka})
        self.publish(*self.RECORDS)
        self.node.api("POST", self.path + "/resume")

    def assert_written(self, records):
        self.expect(backlog=0)
        self.assertEqual([value[:3] for value in self.values()], [record[:3] for record in records])

    def test_a_replica_that_returns_between_two_requests_costs_no_record(self):
        codes = iter([FEW_REPLICAS])
        self.link.refuse = lambda *_: next(codes, 0)
        self.backlog()
        self.assert_written(self.RECORDS)

    def test_no_record_overtakes_one_that_is_retried_until_the_timeout(self):
        self.link.refuse = lambda _, records: FEW_REPLICAS * (b"<0>" in records)
        self.backlog(timeout="2s")
        self.expect(state="retrying")
        self.link.refuse = lambda *_: 0
        self.assert_written(self.RECORDS)

    def test_a_new_leader_gets_the_refused_request_first(self):
        def move(*_):
            self.link.refuse = lambda *_: 0
            self.kafka.set_leader("t", 0, 2)
            return NOT_LEADER
        self.link.refuse = move
        self.backlog()
        self.assert_written(self.RECORDS)

    def test_no_record_overtakes_one_that_shares_its_request_with_a_refused_one(self):
        self.link.refuse = lambda _, records: TOO_LARGE * (b"<1>" in records)
        self.backlog(maximumRecordSize="3KiB")
        self.assert_written(self.RECORDS[:1] + self.RECORDS[2:])
        self.expect(deadLetters=1)


class BacklogTests(SinkTest):
    def test_small_messages_go_in_large_requests_once_and_in_order(self):
        rounds, keys, partitions, sizes = 180, 500, 16, []
        self.kafka.create_topic("t", partitions)
        self.link.round_trip = 0.02
        self.link.refuse = lambda _, records: sizes.append(int.from_bytes(records[57:61], "big")) or 0
        # With this delay, only full batches are sent.
        self.create(kafka={"servers": self.link.servers, "topic": "t"}, batch={"delay": "60s"})
        for number in range(rounds):
            self.client.publish_all([Message(f"t/{key}", b"%d" % number, 1, False, {}) for key in range(keys)])
        self.expect(backlog=0, delivered=rounds * keys)
        self.assertGreater(max(sizes), 20_000 / partitions)
        values = {}
        for line in self.kafka.kcat("-C", "-t", "t", "-e", "-f", "%k %s\n", "-X", "fetch.wait.max.ms=10").splitlines():
            key, value = line.split()
            values.setdefault(key, []).append(int(value))
        self.assertEqual(values, {f"t/{key}": list(range(rounds)) for key in range(keys)})


class SlowLinkTests(SinkTest):
    def setUp(self):
        super().setUp()
        self.link = running(self, KafkaLink(self.kafka, rate=32 << 10))
        self.sink(timeout="3s")

    def test_an_upload_may_outlast_the_timeout(self):
        self.publish("x" * (256 << 10))
        self.expect(delivered=1, retried=0)

    def test_endless_retries_are_not_shown_as_running(self):
        self.link.refuse = lambda *_: FEW_REPLICAS
        self.publish("x" * (64 << 10))
        self.expect("in-sync replicas", state="retrying")


class TemplateTests(SinkTest):
    def setUp(self):
        super().setUp()
        self.sink("${topic[1]}")

    def test_a_topic_that_may_not_be_written_stops_no_other(self):
        self.kafka.fail_produce(*[TOPIC_DENIED] * ALWAYS)
        self.publish("denied", topic="t/south")
        self.expect("topic south")
        self.kafka.heal(Kafka.PRODUCE)
        self.kafka.fail_topic("south", TOPIC_DENIED)
        self.publish(*NUMBERS, topic="t/north")
        self.expect(delivered=len(NUMBERS))
        self.assertEqual(self.values("north"), NUMBERS)

    def test_a_topic_that_is_being_created_gets_all_its_messages(self):
        self.kafka.fail_topic("south", UNKNOWN_TOPIC)
        threading.Timer(1, self.kafka.fail_topic, ("south", 0)).start()
        for number in NUMBERS:
            self.publish(number, topic="t/south")
            self.publish(number, topic="t/north")
        self.expect(backlog=0, deadLetters=0)
        self.assertEqual(self.values("south"), NUMBERS)

    def test_an_invalid_topic_makes_a_dead_letter(self):
        self.kafka.fail_topic("south", INVALID_TOPIC)
        self.publish("refused", topic="t/south")
        self.publish("accepted", topic="t/north")
        self.expect(backlog=0, deadLetters=1, delivered=1)
