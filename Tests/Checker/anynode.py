#!/usr/bin/env -S python3 -B
"""What holds at one node of a cluster holds at all of them, at once and often.

    anynode.py [--nodes 3] [--subscriptions 10000] [--takeovers 1000] [--seed 1]

Subscriptions: a client subscribes at one node; when SUBACK has come, another publishes at another node, at
once. The message must arrive, each time. Takeovers: three clients with one client id, each at its own node,
connect again whenever they are thrown out. That must go on and never stand still; in the end one of
them has the session, and gets a message once.
"""

import argparse
import pathlib
import random
import select
import struct
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from nodes import Cluster  # noqa: E402
from wire import Connection, packet, serve, text  # noqa: E402

PAIRS = 120
# Nothing of this may take longer, on a busy machine either.
PATIENCE_SECONDS = 20


class Pair:
    """A subscriber at one node and a publisher at another, which take turns for ever."""

    def __init__(self, number, here, there, counts):
        self.number, self.counts, self.round = number, counts, 0
        self.subscriber = Connection(here, f"subscriber-{number}", is_clean=True)
        self.publisher = Connection(there, f"publisher-{number}", is_clean=True)
        self.since = time.monotonic()
        self.subscribe()

    @property
    def topic(self):
        return text(b"at-once/%d/%d" % (self.number, self.round))

    def subscribe(self):
        self.subscriber.send(packet(0x82, b"\0\1" + self.topic + b"\1"))

    def read_subscriber(self):
        for first, body in self.subscriber.packets():
            if first >> 4 == 9:
                self.publisher.send(packet(0x32, self.topic + b"\0\1" + b"now"))
            elif first >> 4 == 3:
                size = struct.unpack(">H", body[:2])[0]
                self.subscriber.send(
                    packet(0x40, body[2 + size : 4 + size]) + packet(0xA2, b"\0\2" + self.topic))
                self.counts["arrived"] += 1
                self.round += 1
                self.since = time.monotonic()
                self.subscribe()

    def read_publisher(self):
        for _ in self.publisher.packets():
            pass


def try_subscriptions(cluster, count):
    """Whether every message came."""
    counts, begin, readers = {"arrived": 0}, time.monotonic(), {}
    poll, pairs = select.epoll(), []
    for number in range(PAIRS):
        here, there = cluster.rng.sample(cluster.nodes, 2)
        pair = Pair(number, here.ports["tcp"], there.ports["tcp"], counts)
        pairs.append(pair)
        for connection, read in (
                (pair.subscriber, pair.read_subscriber), (pair.publisher, pair.read_publisher)):
            readers[connection.socket.fileno()] = read
            poll.register(connection.socket, select.EPOLLIN)
    lost = []
    while counts["arrived"] < count and not lost:
        for number, _ in poll.poll(1):
            readers[number]()
        late = time.monotonic() - PATIENCE_SECONDS
        lost = [pair for pair in pairs if pair.since < late]
    print(
        f"{counts['arrived']} times SUBACK at one node, then a message from another: {len(lost)} lost, "
        f"{time.monotonic() - begin:.0f} s", flush=True)
    return not lost


class Rival:
    """One of those who want the same session. It comes back whenever it is thrown out."""

    def __init__(self, node):
        self.node, self.is_owner, self.got = node, False, []
        self.connect()

    def connect(self):
        self.is_owner = False
        self.connection = Connection(self.node.ports["tcp"], "wanted")

    def read(self):
        """Whether it has just become the owner."""
        won = False
        for first, body in self.connection.packets():
            if first >> 4 == 2 and body[1] == 0:
                self.is_owner = won = True
            elif first >> 4 == 3:
                self.got.append(body)
        return won


def try_takeovers(cluster, count):
    """Whether the session went round, and ended with one of them."""
    owner = Rival(cluster.nodes[0])
    while not owner.is_owner:
        owner.read()
    owner.connection.send(packet(0x82, b"\0\1" + text(b"wanted") + b"\0"))
    owner.read()
    rivals = [owner] + [Rival(node) for node in cluster.nodes[1:3]]
    begin = last = time.monotonic()
    done = 0
    while done < count and time.monotonic() - last < PATIENCE_SECONDS:
        ready, _, _ = select.select([one.connection.socket for one in rivals], [], [], 1)
        for one in rivals:
            if one.connection.socket not in ready:
                continue
            try:
                if one.read():
                    done, last = done + 1, time.monotonic()
            except ConnectionError:
                one.connect()
    seconds = time.monotonic() - begin
    # Nobody comes back any more: the last one stays.
    left, quiet = list(rivals), time.monotonic()
    while time.monotonic() - quiet < 2:
        ready, _, _ = select.select([one.connection.socket for one in left], [], [], 0.2)
        for one in [one for one in left if one.connection.socket in ready]:
            quiet = time.monotonic()
            try:
                one.read()
            except ConnectionError:
                left.remove(one)
    for one in left:
        one.got = []
    writer = Connection(cluster.nodes[0].ports["tcp"], "writer", is_clean=True)
    writer.send(packet(0x30, text(b"wanted") + b"once"))
    for one in left:
        serve([one], lambda quiet: quiet > 1)
    copies = sum(len(one.got) for one in left)
    print(
        f"{done} takeovers of one client id between three nodes in {seconds:.0f} s; "
        f"{len(left)} of them stayed, {copies} copies of a message", flush=True)
    return done >= count and len(left) == 1 and copies == 1


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--subscriptions", type=int, default=10_000)
    parser.add_argument("--takeovers", type=int, default=1_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="apus-anynode-") as work:
        cluster = Cluster(pathlib.Path(work), options.nodes, random.Random(options.seed))
        try:
            is_fine = try_subscriptions(cluster, options.subscriptions)
            is_fine = try_takeovers(cluster, options.takeovers) and is_fine
        finally:
            cluster.close()
    return 0 if is_fine else 1


if __name__ == "__main__":
    sys.exit(main())
