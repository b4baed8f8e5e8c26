"""A Kafka source against the answers of a real Kafka: expired offsets, deleted topics and each class of error."""

import unittest

import destinations
from destinations import Kafka, running
from harness import wait_until
from relays import KafkaLink
from test_connectors import NUMBERS, ConnectorTest

UNKNOWN_TOPIC, NOT_LEADER, COORDINATOR_LOADING, NOT_COORDINATOR, UNKNOWN_MEMBER = 3, 6, 14, 16, 25
INVALID_GROUP, TOPIC_DENIED, GROUP_DENIED, STORAGE_ERROR = 24, 29, 30, 56
ALWAYS = 5000


@unittest.skipUnless(destinations.KCAT, destinations.REMEDY)
class SourceTest(ConnectorTest):
    def setUp(self):
        super().setUp()
        self.kafka = running(self, Kafka())
        self.kafka.create_topic("orders", 2)
        self.reader = self.subscriber(self.node, "#")

    def source(self, topics=("orders",), **options):
        self.create("sources", topics, kafka={"servers": [self.kafka.address], "group": "g", **options})

    def produce(self, *values, topic="orders", partition=0):
        self.kafka.produce(topic, [("key", value) for value in values], partition)

    def assert_once(self, *values):
        """A later record shows that nothing has been repeated."""
        self.assert_receives(self.reader, *values)
        self.produce("last")
        self.assert_receives(self.reader, "last")
        self.expect(state="running")


class OffsetTests(SourceTest):
    def test_the_offset_of_a_quiet_partition_is_committed_again(self):
        self.produce(*NUMBERS)
        self.source()
        wait_until(lambda: self.kafka.offset("g", "orders") == len(NUMBERS))
        self.kafka.set_offset("g", "orders", -1)
        self.node.api("POST", self.path + "/pause")
        wait_until(lambda: self.kafka.offset("g", "orders") == len(NUMBERS), "the offset is back")

    def test_a_deleted_group_repeats_no_record(self):
        self.source()
        self.produce(*NUMBERS)
        self.assert_receives(self.reader, *NUMBERS)
        self.node.api("POST", self.path + "/pause")
        self.kafka.set_offset("g", "orders", -1)
        wait_until(lambda: self.kafka.offset("g", "orders") == len(NUMBERS), "the offset is back")
        self.node.api("POST", self.path + "/resume")
        self.assert_once()

    def test_latest_skips_only_what_precedes_the_first_start(self):
        self.produce("old")
        self.source(start="latest")
        wait_until(lambda: [self.kafka.offset("g", "orders", number) for number in (0, 1)] == [1, 0])
        self.node.api("DELETE", self.path + "?purge=true")
        # A partition that is added meanwhile has no offset.
        self.kafka.set_offset("g", "orders", -1, partition=1)
        self.produce("added", partition=1)
        self.source(start="latest")
        self.assert_once("added")

    def test_latest_reads_a_topic_from_the_time_at_which_it_was_missing(self):
        self.produce("old")
        self.kafka.fail_topic("orders", UNKNOWN_TOPIC)
        link = running(self, KafkaLink(self.kafka))
        self.source(start="latest", servers=link.servers)
        self.expect("Unknown topic")
        link.relays[0].is_refusing = True
        self.kafka.fail_topic("orders", 0)
        self.produce(*NUMBERS)
        link.relays[0].is_refusing = False
        self.assert_once(*NUMBERS)

    def test_a_resume_follows_an_offset_that_was_reset(self):
        self.produce(*NUMBERS)
        link = running(self, KafkaLink(self.kafka))
        self.source(servers=link.servers)
        self.assert_receives(self.reader, *NUMBERS)
        wait_until(lambda: [self.kafka.offset("g", "orders", number) for number in (0, 1)] == [len(NUMBERS), 0])
        self.node.api("POST", self.path + "/pause")
        self.expect(state="paused")
        # The next renewal of the offsets shows that the source's thread has seen the pause.
        link.answered.clear()
        wait_until(lambda: Kafka.OFFSET_COMMIT in link.answered)
        self.kafka.set_offset("g", "orders", 20)
        self.node.api("POST", self.path + "/resume")
        self.assert_once(*NUMBERS[20:])

    def test_a_refused_commit_repeats_no_record(self):
        self.source()
        # The ends of the empty partitions are committed first.
        wait_until(lambda: [self.kafka.offset("g", "orders", number) for number in (0, 1)] == [0, 0])
        self.kafka.fail(Kafka.OFFSET_COMMIT, *[UNKNOWN_MEMBER] * ALWAYS)
        self.produce(*NUMBERS)
        self.expect("no other consumer", state="blocked")
        self.kafka.heal(Kafka.OFFSET_COMMIT)
        self.assert_once(*NUMBERS)


class ErrorTests(SourceTest):
    def test_passing_errors_are_retried(self):
        self.produce(*NUMBERS)
        self.kafka.fail(Kafka.OFFSET_FETCH, COORDINATOR_LOADING, NOT_COORDINATOR)
        self.kafka.fail(Kafka.FETCH, NOT_LEADER, STORAGE_ERROR, -1)
        self.kafka.fail(Kafka.OFFSET_COMMIT, COORDINATOR_LOADING, NOT_COORDINATOR, -1)
        self.source()
        self.assert_once(*NUMBERS)

    def test_an_error_of_the_setup_is_named(self):
        for request, code, text in [
            (Kafka.FIND_COORDINATOR, GROUP_DENIED, "group g: Broker: Group authorization failed"),
            (Kafka.OFFSET_FETCH, GROUP_DENIED, "group g: Broker: Group authorization failed"),
            (Kafka.OFFSET_COMMIT, INVALID_GROUP, "Invalid group.id"),
            (Kafka.FETCH, TOPIC_DENIED, "orders: Broker: Topic authorization failed"),
        ]:
            with self.subTest(request=request):
                self.kafka.fail(request, *[code] * ALWAYS)
                self.source()
                self.expect(text, state="blocked")
                self.node.api("DELETE", self.path + "?purge=true")
                self.kafka.heal(request)


class StallTests(SourceTest):
    def test_a_fetch_that_keeps_failing_is_not_shown_as_running(self):
        self.produce(*NUMBERS)
        self.kafka.fail(Kafka.FETCH, *[STORAGE_ERROR] * ALWAYS)
        self.source()
        self.expect("gives no records", state="retrying")
        self.kafka.heal(Kafka.FETCH)
        self.assert_once(*NUMBERS)

    def test_a_busy_partition_does_not_hide_one_without_a_leader(self):
        # The mock gives one of these records to each fetch, so they last for more than a minute.
        count = 4000
        self.kafka.kcat("-P", "-t", "orders", "-p", "0", "-X", "batch.num.messages=1", stdin="busy\n" * count)
        self.kafka.set_leader("orders", 1, -1)
        self.reader.close()
        self.source(servers=running(self, KafkaLink(self.kafka, round_trip=0.02)).servers)
        self.expect("partition 1 of Kafka topic orders has no leader", state="retrying")
        self.assertIn(self.status["delivered"], range(1, count))
        self.kafka.set_leader("orders", 1, 1)
        self.expect(state="running")


class DeletedTopicTests(SourceTest):
    def test_the_other_topics_go_on_and_the_source_recovers(self):
        self.kafka.create_topic("prices", 2)
        self.produce("old", topic="prices")
        self.source(("orders", "prices"))
        self.assert_receives(self.reader, "old")
        self.kafka.fail_topic("prices", UNKNOWN_TOPIC)
        self.expect("Unknown topic", state="blocked")
        self.produce("meanwhile")
        self.assert_receives(self.reader, "meanwhile")
        self.kafka.fail_topic("prices", 0)
        self.produce("new", topic="prices")
        self.assert_once("new")
