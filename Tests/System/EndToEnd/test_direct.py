"""Direct delivery, as an operator sees it."""

import itertools
import socket

import harness
from harness import wait_until
from mqtt_client import PUBACK, PUBLISH, prefixed

DIRECT = "apus_deliveries_direct_total"


class Pair:
    """A publisher on the first node, and a persistent subscriber on the last."""

    def __init__(self, test, name, prefix="", **login):
        self.test, self.name, self.login = test, name, login
        self.numbers = itertools.count()
        self.publisher = test.connect(test.node, f"to-{name}", **login)
        self.connect()
        self.subscriber.subscribe(prefix + name)

    def connect(self):
        self.subscriber = self.test.connect(self.test.nodes[-1], self.name, clean=False, **self.login)

    def exchange(self, count=1):
        """The subscriber acknowledges messages before their publisher has a PUBACK."""
        numbers = [next(self.numbers) for _ in range(count)]
        for number in numbers:
            packet_id = (number % 1000 + 1000).to_bytes(2, "big")
            self.publisher.send(PUBLISH, prefixed(self.name) + packet_id + b"\0%d" % number, 2)
        for number in numbers:
            self.test.assertEqual(self.subscriber.receive().payload, b"%d" % number)
        for _ in numbers:
            self.publisher.expect(PUBACK)

    def direct_count(self):
        return self.test.node.metrics().get(DIRECT, 0)

    def go_direct(self, condition=lambda: True):
        """Exchanges messages until one goes directly and the condition holds."""
        def attempt():
            for _ in range(20):
                self.exchange()
            before = self.direct_count()
            self.exchange()
            return self.direct_count() > before and condition()
        wait_until(attempt, "messages go directly")


class DirectTests(harness.ClusterTest):
    node_count = 3

    def test_an_unacknowledged_message_is_stored(self):
        for index, prefix in enumerate(["", "$share/g/", "$oshare/g/"]):
            with self.subTest(prefix=prefix):
                pair = Pair(self, f"silent{index}", prefix)
                pair.go_direct()
                self.assertEqual(pair.publisher.publish(pair.name, "last"), 0)
                pair.subscriber.close()
                pair.connect()
                self.assertEqual(pair.subscriber.receive().payload, b"last")
        self.assertGreater(self.node.metrics()['apus_deliveries_handed_back_total{cause="slow"}'], 0)

    def test_a_group_has_a_rate_without_stored_messages(self):
        pair = Pair(self, "rate", "$share/g/")
        pair.go_direct()

        def has_rate():
            items = self.node.api("GET", "/consumers?kind=group").json["items"]
            return any(one["name"] == "$share/g/rate" and one.get("rate", 0) > 0 for one in items)
        pair.go_direct(has_rate)

    def test_a_trace_shows_a_direct_message(self):
        pair = Pair(self, "traced")
        pair.go_direct()
        path = "/traces/" + self.node.api("POST", "/traces", {"client": "traced"}).json["id"]
        self.addCleanup(self.node.api, "DELETE", path)
        start, records = next(pair.numbers), []
        pair.go_direct()
        count = next(pair.numbers) - start - 1

        def is_complete():
            records.extend(one["type"] for one in self.node.api("GET", path).json["records"])
            return records.count("PUBLISH") == records.count("PUBACK") == count
        wait_until(is_complete, "the trace has every message")


class SingleNodeTests(harness.ClusterTest):
    def test_a_subscriber_with_nagles_algorithm_stays_direct(self):
        pair = Pair(self, "nagle")
        pair.subscriber.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 0)

        def stays_direct():
            pair.go_direct()
            before = pair.direct_count()
            for _ in range(20):
                pair.exchange(3)
            return pair.direct_count() - before > 30
        wait_until(stays_direct, "overlapping messages go directly")

    def test_a_new_rule_stops_direct_messages(self):
        pair = Pair(self, "secret", user="acme/ann")
        pair.go_direct()
        text = "default allow\ndeny subscribe secret\n"
        self.assertLess(self.node.api("PUT", "/rules?tenant=acme", {"text": text}).status, 300)

        def is_withheld():
            pair.publisher.publish("secret")
            return not pair.subscriber.pending()
        wait_until(is_withheld, "the rule applies")
        for _ in range(30):
            self.assertTrue(is_withheld())


class DisabledTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"directDelivery": False}

    def test_every_message_is_stored(self):
        pair = Pair(self, "stored")
        for _ in range(300):
            pair.exchange()
        self.assertEqual(pair.direct_count(), 0)
