#!/usr/bin/env -S python3 -B
"""How long a stored session is without messages when its node is killed, or told to end.

    failover.py [--nodes 3] [--rounds 20] [--sessions 20] [--seed 1] [--signal TERM]

Clients with stored sessions at one node get messages from the others, 50 a second each. That node is killed
with `kill -9` or another signal. Its clients connect elsewhere at once, and again at once if they are turned away. Time runs from the kill
until each has its first message that was sent after it; then the node comes back, and it is another one's turn.
Nothing that was acknowledged may be missing in the end.
"""

import argparse
import pathlib
import random
import select
import signal
import struct
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from nodes import Cluster  # noqa: E402
from wire import Connection, packet, text  # noqa: E402

EVERY_SECONDS = 0.02
# What must have come back by then, or is held to be lost.
PATIENCE_SECONDS = 30


class Client:
    """Reads what is there without waiting, and connects anew at a node of those that live."""

    def __init__(self, name, nodes):
        self.name, self.connection = name, None
        self.connect(nodes)

    def connect(self, nodes):
        self.is_accepted = False
        for node in nodes:
            try:
                self.connection = Connection(node.ports["tcp"], self.name)
                return
            except OSError:
                continue

    def read(self, others):
        """Packets that have come; none from a connection that has ended."""
        while self.connection and select.select([self.connection.socket], [], [], 0)[0]:
            try:
                packets = list(self.connection.packets())
            except OSError:
                self.connection.socket.close()
                self.connect(others)
                return
            for first, body in packets:
                if first >> 4 == 2:
                    self.is_accepted = body[1] == 0
                else:
                    yield first, body

    def write(self, data):
        try:
            self.connection.send(data)
        except OSError:
            pass  # It has ended, as the next read finds.


class Subscriber(Client):
    def __init__(self, name, nodes):
        super().__init__(name, nodes)
        self.got, self.accepted_at, self.served_at = set(), None, None
        self.is_subscribed = False
        self.connection.send(packet(0x82, b"\0\1" + text(name.encode()) + b"\1"))

    def step(self, others, killed_at):
        for first, body in self.read(others):
            self.is_subscribed |= first >> 4 == 9
            if first >> 4 != 3:
                continue
            size = struct.unpack(">H", body[:2])[0]
            self.write(packet(0x40, body[2 + size : 4 + size]))
            number, sent_at = struct.unpack(">Qd", body[4 + size :])
            self.got.add(number)
            if killed_at and sent_at > killed_at and not self.served_at:
                self.served_at = time.monotonic()
        if killed_at and self.is_accepted and not self.accepted_at:
            self.accepted_at = time.monotonic()


class Publisher(Client):
    """Sends to one subscriber, and again what was not acknowledged when its connection ended."""

    def __init__(self, name, nodes, topic):
        self.topic, self.next, self.open, self.acked = text(topic), 1, {}, set()
        super().__init__(name, nodes)

    def connect(self, nodes):
        super().connect(nodes)
        for number in self.open:
            self.send(number)

    def send(self, number):
        self.open.setdefault(number, time.monotonic())
        self.write(
            packet(0x32, self.topic + struct.pack(">HQd", number, number, self.open[number])))

    def step(self, others, is_sending):
        for first, body in self.read(others):
            if first >> 4 == 4:
                number = struct.unpack(">H", body[:2])[0]
                self.open.pop(number, None)
                self.acked.add(number)
        if is_sending and self.is_accepted:
            self.send(self.next)
            self.next += 1


def run(cluster, number, sessions, end):
    """Seconds until each session was accepted and served again, and how many messages are missing."""
    victim = cluster.nodes[number % len(cluster.nodes)]
    others = [node for node in cluster.nodes if node is not victim]
    subscribers, publishers = [], []
    for one in range(sessions):
        name = f"failover-{number}-{one}"
        subscribers.append(Subscriber(name, [victim]))
        cluster.rng.shuffle(others)
        publishers.append(Publisher(f"{name}-publisher", others, name.encode()))
    begin, killed_at = time.monotonic(), None
    while True:
        now = time.monotonic()
        is_served = all(one.served_at for one in subscribers)
        is_sending = all(one.is_subscribed for one in subscribers) and not is_served
        for one in publishers:
            one.step(others, is_sending)
        for one in subscribers:
            one.step(others if killed_at else [victim], killed_at)
        if not killed_at and now > begin + 1:
            victim.process.send_signal(end)
            killed_at = time.monotonic()
            for one in subscribers:
                one.is_accepted = False
        missing = sum(len(a.acked - b.got) for a, b in zip(publishers, subscribers))
        is_done = is_served and missing == 0 and not any(one.open for one in publishers)
        if is_done or now > begin + PATIENCE_SECONDS:
            break
        time.sleep(max(0, now + EVERY_SECONDS - time.monotonic()))
    for one in subscribers + publishers:
        one.connection.socket.close()
    victim.process.wait()
    victim.launch()
    victim.wait_ready()
    late = PATIENCE_SECONDS
    return (
        [(one.accepted_at or killed_at + late) - killed_at for one in subscribers],
        [(one.served_at or killed_at + late) - killed_at for one in subscribers], missing)


def describe(name, seconds):
    seconds = sorted(seconds)
    p50, p99 = seconds[len(seconds) // 2], seconds[len(seconds) * 99 // 100]
    return f"{name} p50 {p50:.2f} s, p99 {p99:.2f} s, longest {seconds[-1]:.2f} s"


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--sessions", type=int, default=20)
    parser.add_argument("--signal", default="KILL")
    options = parser.parse_args()
    end = signal.Signals["SIG" + options.signal]
    accepted, served, missing = [], [], 0
    with tempfile.TemporaryDirectory(prefix="apus-failover-") as work:
        cluster = Cluster(pathlib.Path(work), options.nodes, random.Random(options.seed))
        try:
            for number in range(options.rounds):
                one = run(cluster, number, options.sessions, end)
                accepted += one[0]
                served += one[1]
                missing += one[2]
                print(
                    f"round {number + 1}: {describe('accepted', one[0])}; "
                    f"{describe('served', one[1])}; {one[2]} missing", flush=True)
        finally:
            cluster.close()
    print(describe("accepted", accepted))
    print(describe("served", served))
    print(f"{missing} acknowledged messages missing")
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
