"""Provokes `loopLate` and `mailboxFull` on the first node, and reads their explanation from `why` on every node."""

import functools
import signal
import time

import harness
from mqtt_client import PUBLISH, prefixed, varint


def stall(node, publisher, packet_count):
    """Keeps the publisher's loop busy and suspends the node. If that interrupts a turn, the turn is late."""
    body = prefixed("busy") + varint(0)
    publisher.socket.sendall((bytes([PUBLISH << 4]) + varint(len(body)) + body) * packet_count)
    node.process.send_signal(signal.SIGSTOP)
    try:
        # Longer than the lag limit, and far shorter than the silence after which a node is declared dead.
        time.sleep(0.03)
    finally:
        node.process.send_signal(signal.SIGCONT)
    publisher.ping()


def limit_lag(node, duration):
    node.config.write_text(f"limits: {{loopLag: {duration}}}\n")
    node.reload()


class OverloadCases:
    @classmethod
    def options(cls):
        return {"loops": 2, "limits.loopLag": None}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # Not in `options`, because a reload cannot override the command line.
        for node in cls.nodes:
            limit_lag(node, "1m")

    def client(self, node, name):
        """Retries, because a loop refuses clients for a second after a late turn."""
        def connect():
            client = node.connect(name, timeout=harness.PATIENCE_SECONDS)
            self.addCleanup(client.close)
            return client if client.code == 0 else None

        return harness.wait_until(connect, f"node {node.name} accepts {name}")

    def why(self, node, query):
        """Returns the verdict, the findings by code and the drops by reason."""
        response = node.api("GET", f"/why?qos=0&{query}")
        self.assertEqual(response.status, 200, response)
        result = response.json
        findings = {finding["code"]: finding for finding in result["findings"]}
        return result["verdict"], findings, {drop["reason"]: drop for drop in result["drops"]}

    def check_drop(self, drop, publisher, topic, words):
        node = self.node.api("GET", f"/sessions/{publisher}").json["node"]
        self.assertEqual(
            (drop["node"], drop["role"], drop["clientID"], drop["topic"]), (node, "publisher", publisher, topic))
        self.assertIn(words, drop["text"])

    def test_full_mailbox(self):
        """Each shared group gets a copy of its own, so one publish exceeds the 8 MiB of a mailbox in one turn.

        The member is on another loop of a single node, and on the second node of three.
        """
        member = self.client(self.nodes[len(self.nodes) // 2], "member")
        for group in range(100):
            self.assertEqual(member.subscribe(f"$share/{group}/full", qos=0), 0)

        def find(node):
            return self.why(node, "client=member&topic=full")[2].get("mailboxFull")

        def provoke():
            # The kernel chooses the loop of a connection, so reconnect until it is not the member's.
            publisher = self.client(self.node, "full-pub")
            publisher.publish("full", bytes(100_000), qos=0)
            publisher.ping()
            return find(self.node)

        harness.wait_until(provoke, "the mailbox is full")
        for node in self.nodes:
            drop = harness.wait_until(functools.partial(find, node), f"node {node.name} shows mailboxFull")
            self.check_drop(drop, "full-pub", "full", "buffer towards another event loop or node is full")
            self.assertNotIn("mailboxFull", self.why(node, "client=member&topic=other")[2])

    def test_late_loop(self):
        subscriber = self.client(self.node, "late-sub")
        self.assertEqual(subscriber.subscribe("late", qos=0), 0)
        publisher = self.client(self.node, "late-pub")
        query = "client=late-sub&topic=late&publisher=late-pub"
        packet_count = 1_000

        def provoke(node):
            # A fast node may finish the packets before it is suspended, so each miss doubles their number.
            nonlocal packet_count
            stall(self.node, publisher, packet_count)
            publisher.publish("late", qos=0)
            publisher.ping()
            verdict, findings, drops = self.why(node, query)
            if "loopLate" not in drops or "loopLate" not in findings:
                packet_count = min(2 * packet_count, 256_000)
                return None
            return drops["loopLate"]["topic"] == "late" and (verdict, findings["loopLate"], drops["loopLate"])

        self.addCleanup(limit_lag, self.node, "1m")
        limit_lag(self.node, "10ms")
        for node in self.nodes:
            verdict, finding, drop = harness.wait_until(
                functools.partial(provoke, node), f"node {node.name} shows loopLate")
            self.assertEqual((verdict, finding["effect"]), ("notDelivered", "prevents"))
            self.assertIn("limits.loopLag", finding["text"])
            self.check_drop(drop, "late-pub", "late", "overloaded and sheds QoS 0 (limits.loopLag)")

        # The finding ends with the lag, and the drop stays.
        limit_lag(self.node, "1m")
        harness.wait_until(lambda: self.why(self.nodes[-1], query)[0] == "possible", "the lag ends")
        _, findings, drops = self.why(self.nodes[-1], query)
        self.assertEqual([code for code, one in findings.items() if one["effect"] != "none"], ["recentDrops"])
        self.assertIn("loopLate", drops)


class OneNodeTests(OverloadCases, harness.ClusterTest):
    pass


class ThreeNodeTests(OverloadCases, harness.ClusterTest):
    node_count = 3
