"""A thousand keys and five members on three nodes, through joins and failures."""

import collections
import os
import select
import signal
import struct
import time

import harness
from mqtt_client import PUBACK, PUBLISH, UNSUBSCRIBE, Closed, prefixed

KEYS = 1_000
FILTER = "$share/keyed/d/#"


class KeyedGroupTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"loops": 2, "cluster.balancer.enabled": False}

    def declare(self, strategy):
        self.assertLess(self.node.api("PUT", "/groups/keyed", {"filter": "d/#", "strategy": strategy}).status, 300)

    def join(self, number):
        member = self.connect(self.nodes[number % 3], f"member-{number}", clean=number % 2 == 0, timeout=60)
        self.assertEqual(member.subscribe(FILTER), 1)
        self.members[number] = member

    def die(self, number):
        self.members.pop(number).close()
        self.held.pop(number, None)

    def publish(self, rounds):
        for _ in range(rounds):
            self.round += 1
            for key in range(KEYS):
                self.sender.send(PUBLISH, prefixed(f"d/{key}") + struct.pack("!HBI", key + 1, 0, self.round), 2)
            for _ in range(KEYS):
                self.assertIn(self.sender.expect(PUBACK).rest[2:3], (b"", b"\0"))

    def read(self, seconds):
        """Checks what has arrived, and acknowledges nothing."""
        select.select([member.socket for member in self.members.values()], [], [], seconds)
        for number, member in self.members.items():
            for topic, packet_id, payload in member.unacknowledged():
                self.assertEqual([other for other, held in self.held.items() if other != number and topic in held], [])
                self.held[number].setdefault(topic, []).append(packet_id)
                serial = int.from_bytes(payload)
                self.assertLessEqual(serial, self.newest[topic] + 1, f"{topic} has a gap")
                self.newest[topic], self.owners[topic] = max(serial, self.newest[topic]), number

    def acknowledge(self, number):
        for packet_ids in self.held.pop(number, {}).values():
            for packet_id in packet_ids:
                self.members[number].send(PUBACK, packet_id)

    def drain(self):
        def step():
            for number in self.members:
                self.read(0.005)
                self.acknowledge(number)
            return not self.held and self.newest.total() == KEYS * self.round
        harness.wait_until(step, "every message has arrived", 120)
        return dict(self.owners)

    def during(self, change):
        """The members hold messages before the change, and for a while after it."""
        self.publish(2)
        self.read(1)
        change()
        self.publish(1)
        end = time.monotonic() + 0.5
        while time.monotonic() < end:
            self.read(0.1)
        return self.drain()

    def test_a_key_is_at_one_member_and_in_order(self):
        self.members, self.owners, self.round = {}, {}, 0
        self.held, self.newest = collections.defaultdict(dict), collections.Counter()
        self.sender = self.connect(self.node, timeout=60)
        self.declare("topic[1]")
        for number in range(5):
            self.join(number)
        before = self.during(lambda: None)
        after = self.during(lambda: self.join(5))
        moved = [after[key] for key in before if before[key] != after[key]]
        print(f"A sixth member took {len(moved)} of {KEYS} keys.")
        self.assertEqual(set(moved), {5})
        self.assertIn(len(moved), range(100, 240))
        self.during(lambda: self.die(0))
        self.during(lambda: self.die(1))
        self.during(lambda: self.join(1))
        self.during(lambda: self.declare("topic"))
        self.during(self.nodes[1].lead_inboxes)
        self.during(self.nodes[2].lead_inboxes)
        self.during(lambda: (self.nodes[2].kill(), self.die(2), self.die(5)))
        leave = struct.pack("!HB", 9, 0) + prefixed(FILTER)
        self.assertNotIn(4, self.during(lambda: self.members[4].send(UNSUBSCRIBE, leave, 2)).values())


class PausedNodeTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"cluster.balancer.enabled": False}

    def test_a_node_that_wakes_after_its_fence_delivers_no_key_that_has_moved(self):
        [own] = [one["id"] for one in self.node.api("GET", "/cluster/nodes").json["nodes"]
                 if one["address"] == self.node.links]
        for one in self.node.api("GET", "/cluster/ranges").json["ranges"]:
            path = f"/cluster/ranges/{one['id']}/transfer"
            harness.wait_until(lambda path=path: self.node.api("POST", path, {"node": own}).status == 200)
        self.assertEqual(self.node.api("PUT", "/groups/keyed", {"filter": "d/#", "strategy": "topic"}).status, 201)
        paused = self.nodes[2]
        harness.wait_until(lambda: paused.api("GET", "/groups/keyed").status == 200, "the node has the declaration")
        old, new, sender = (self.connect(node, timeout=harness.PATIENCE_SECONDS) for node in self.nodes[::-1])
        old.subscribe(FILTER), new.subscribe(FILTER)
        paused.process.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.process.send_signal, signal.SIGCONT)
        # Other threads run on until one has been scheduled to take the signal.
        os.waitid(os.P_PID, paused.process.pid, os.WSTOPPED | os.WNOWAIT)
        for key in range(30):
            sender.publish(f"d/{key}")
        topics = set()
        while len(topics) < 30:
            topics.add(new.receive().topic)
        paused.process.send_signal(signal.SIGCONT)
        self.assertRaises(Closed, old.receive)
