#!/usr/bin/env -S python3 -B
# The modules nodes and wire have no type annotations.
# mypy: allow-untyped-calls, no-warn-return-any
"""Checks splitting, placement and replica changes on real nodes, and prints the figures.

    elastic.py load     an idle cluster does not split; a saturated one does, and spreads its leaders
    elastic.py split    how long splitting a range with 100,000 sessions delays acknowledgements
    elastic.py join     two nodes join under load, and the voters go from 3 to 5 and back
    elastic.py idle     the CPU time of idle nodes with 256 inbox ranges, compared with 4

A run fails if a message is lost, repeated (QoS 2) or reordered, or if an expected change does not happen.
Times and ratios depend on the machine, so they are printed beside their targets and never fail a run.
The nodes listen on loopback ports that the kernel chooses, and are linked by Unix sockets.
"""

import argparse
import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import selectors
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import nodes
from nodes import Cluster, Node
from wire import Connection, packet, text

CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = 0x20, 0x30, 0x40, 0x50, 0x62, 0x70
CONNECT, SUBSCRIBE, SUBACK, DISCONNECT = 0x10, 0x82, 0x90, 0xE0
# A payload begins with the number of the publisher's connection and of the message on that connection.
NUMBERS = struct.Struct(">II")
PADDING = bytes(256 - NUMBERS.size)
DRAIN_SECONDS = 30
# Below the usual limit of 1,024 open files.
SESSIONS_PER_BATCH = 800
Range = dict[str, Any]


class Failure(Exception):
    """A guarantee was broken, or an expected change did not happen."""


@dataclasses.dataclass
class Stream:
    """The messages of one connection of a publisher, numbered from 0. Order is guaranteed only among those."""

    sent: int = 0
    acknowledged: int = 0
    # One more than the highest number that has arrived, and the lower numbers that have not.
    expected: int = 0
    skipped: set[int] = dataclasses.field(default_factory=set)
    repeated: int = 0
    reordered: int = 0

    def receive(self, number: int) -> None:
        if number == self.expected:
            self.expected += 1
        elif number > self.expected:
            self.skipped.update(range(self.expected, number))
            self.expected = number + 1
        elif number in self.skipped:
            self.skipped.remove(number)
            self.reordered += 1
        else:
            self.repeated += 1

    @property
    def missing(self) -> int:
        """The number of acknowledged messages that have not arrived."""
        gaps = sum(number < self.acknowledged for number in self.skipped)
        return gaps + max(self.acknowledged - self.expected, 0)


class Pair:
    """A publisher and its subscriber. Either reconnects if its node closes the connection.

    The subscriber has a persistent session, so an inbox range acknowledges the messages. With `is_retained`,
    there is no subscriber, and a retain range acknowledges them.
    """

    # A subclass can put a prefix, such as `$share/NAME/`, before the topic of either client.
    publish_prefix = subscribe_prefix = ""

    def __init__(self, name: str, source: Node, sink: Node, qos: int, window: int, is_retained: bool = False) -> None:
        self.name, self.source, self.sink, self.qos, self.window = name, source, sink, qos, window
        self.is_retained = is_retained
        self.topic = text(name.encode())
        self.streams: list[Stream] = []
        self.sent_at: collections.deque[float] = collections.deque()
        self.unreleased: set[bytes] = set()
        self.longest_wait = 0.0
        if not is_retained:
            self.connect_subscriber()
            topic_filter = text((self.subscribe_prefix + name).encode())
            self.subscriber.send(packet(SUBSCRIBE, b"\0\1" + topic_filter + bytes([qos])))
            if self.subscriber.expect(SUBACK)[2] != qos:
                raise Failure(f"the subscription of {name} was refused")
        self.connect_publisher()

    def connect_publisher(self) -> Connection:
        self.publisher: Connection = self.source.connect(f"{self.name}-publisher")
        self.streams.append(Stream())
        self.sent_at.clear()
        return self.publisher

    def connect_subscriber(self) -> Connection:
        self.subscriber: Connection = self.sink.connect(self.name, is_clean=False)
        # Queued messages may have arrived together with the CONNACK.
        self.deliver(self.subscriber.unread)
        self.subscriber.unread = []
        return self.subscriber

    def publish(self) -> None:
        """Fills the window. The backlog is limited too, because a full queue may drop messages."""
        stream = self.streams[-1]
        count = self.window - len(self.sent_at)
        if not self.is_retained:
            count = min(count, stream.expected + 4 * self.window - stream.sent)
        if count <= 0:
            return
        first = PUBLISH | self.qos << 1 | self.is_retained
        topic = text((self.publish_prefix + self.name).encode())
        packets = [
            packet(first, topic + (number % 0xFFFF + 1).to_bytes(2, "big")
                   + NUMBERS.pack(len(self.streams) - 1, number) + PADDING)
            for number in range(stream.sent, stream.sent + count)]
        stream.sent += count
        self.sent_at.extend([time.monotonic()] * count)
        # The next read detects a broken connection.
        with contextlib.suppress(ConnectionError):
            self.publisher.send(b"".join(packets))

    def read_publisher(self) -> None:
        replies, now = [], time.monotonic()
        for first, body in self.publisher.packets():
            if first in (PUBACK, PUBREC):
                self.streams[-1].acknowledged += 1
            if first == PUBREC:
                replies.append(packet(PUBREL, body))
            else:
                self.longest_wait = max(self.longest_wait, now - self.sent_at.popleft())
        if replies:
            self.publisher.send(b"".join(replies))

    def read_subscriber(self) -> None:
        self.deliver(self.subscriber.packets())

    def deliver(self, packets: list[tuple[int, bytes]]) -> None:
        replies, at = [], len(self.topic)
        for first, body in packets:
            if first == PUBREL:
                self.unreleased.discard(body)
                replies.append(packet(PUBCOMP, body))
                continue
            packet_id = body[at : at + 2]
            if packet_id not in self.unreleased:
                stream, number = NUMBERS.unpack_from(body, at + 2)
                self.streams[stream].receive(number)
            if self.qos == 2:
                self.unreleased.add(packet_id)
            replies.append(packet(PUBREC if self.qos == 2 else PUBACK, packet_id))
        if replies:
            self.subscriber.send(b"".join(replies))

    @property
    def missing(self) -> int:
        return 0 if self.is_retained else sum(stream.missing for stream in self.streams)


class Traffic:
    """Runs pairs on a thread for the duration of a `with` block, and then checks every message.

    The publishers fill their windows every `interval` seconds; with 0 they saturate the cluster.
    """

    def __init__(self, pairs: list[Pair], interval: float) -> None:
        self.pairs, self.interval = pairs, interval
        self.is_publishing = self.is_running = True
        self.reconnects = 0
        self.error: Exception | None = None
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.started = time.monotonic()

    def __enter__(self) -> "Traffic":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_publishing = False
        seconds = time.monotonic() - self.started
        holds_within(DRAIN_SECONDS, lambda: self.error is not None or self.is_drained())
        self.is_running = False
        self.thread.join()
        if self.error:
            raise Failure(f"a client failed: {self.error!r}") from self.error
        self.check(seconds)

    def is_drained(self) -> bool:
        return not any(pair.sent_at or pair.missing for pair in self.pairs)

    def run(self) -> None:
        try:
            with selectors.DefaultSelector() as selector:
                self.serve(selector)
        except Exception as error:
            self.error = error

    def serve(self, selector: selectors.BaseSelector) -> None:
        for pair in self.pairs:
            sides = [(pair.publisher, pair.read_publisher, pair.connect_publisher)]
            if not pair.is_retained:
                sides.append((pair.subscriber, pair.read_subscriber, pair.connect_subscriber))
            for connection, read, connect in sides:
                selector.register(connection.socket, selectors.EVENT_READ, (connection, read, connect))
        due = 0.0
        while self.is_running:
            if self.is_publishing and time.monotonic() >= due:
                due = time.monotonic() + self.interval
                for pair in self.pairs:
                    pair.publish()
            for key, _ in selector.select(self.interval or 0.05):
                connection, read, connect = key.data
                try:
                    read()
                except ConnectionError:
                    self.reconnects += 1
                    selector.unregister(connection.socket)
                    connection.socket.close()
                    connection = connect()
                    selector.register(connection.socket, selectors.EVENT_READ, (connection, read, connect))

    def check(self, seconds: float) -> None:
        streams = [(pair.qos, stream) for pair in self.pairs for stream in pair.streams]
        count = sum(stream.acknowledged for _, stream in streams)
        faults = {
            "lost": sum(pair.missing for pair in self.pairs),
            "repeated with QoS 2": sum(stream.repeated for qos, stream in streams if qos == 2),
            "reordered": sum(stream.reordered for _, stream in streams),
            "never acknowledged": sum(len(pair.sent_at) for pair in self.pairs),
        }
        summary = ", ".join(f"{number} {name}" for name, number in faults.items())
        redelivered = sum(stream.repeated for qos, stream in streams if qos == 1)
        print(f"messages: {count:,} ({count / seconds:,.0f} a second); {summary}")
        print(f"allowed: {redelivered} redelivered with QoS 1, {self.reconnects} reconnects")
        if any(faults.values()) or not count:
            raise Failure(f"of {count:,} messages: {summary}")


def holds_within(seconds: float, condition: Callable[[], bool]) -> bool:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.25)
    return True


@contextlib.contextmanager
def three_nodes(options: argparse.Namespace, inbox_ranges: int, loops: int) -> Iterator[Cluster]:
    settings = {"cluster.ranges.inbox": str(inbox_ranges), "loops": str(options.loops or loops)}
    settings.update(setting.split("=", 1) for setting in options.set)
    work = pathlib.Path(tempfile.mkdtemp(dir=options.work))
    with contextlib.closing(Cluster(work, 3, random.Random(1), settings)) as cluster:
        try:
            yield cluster
        except Exception:
            for node in cluster.made:
                print(f"--- the log of node {node.name} ends with:", *node.log.splitlines()[-15:], sep="\n")
            raise


def ctl(node: Node, command: str) -> Any:
    """Runs `apus ctl` against a node and returns its JSON output."""
    done = subprocess.run(
        [nodes.BUILD / "apus", "ctl", *command.split(), "--json", "--url", node.ports["http"]],
        capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failure(f"apus ctl {command}: exit code {done.returncode}: {done.stderr.strip()}")
    return json.loads(done.stdout)


def list_ranges(node: Node, store: str | None = None) -> list[Range]:
    nodes.wait_until(
        lambda: node.status("GET", "/api/v1/cluster/ranges") == 200, "the list of ranges")
    return [one for one in json.loads(node.body)["ranges"] if store in (None, one["store"])]


def make_pairs(cluster: Cluster, count: int, window: int) -> list[Pair]:
    """Each publisher is on another node than its subscriber. Every tenth pair uses QoS 2, and the rest QoS 1."""
    return [
        Pair(f"pair-{number}", cluster.nodes[number % 3], cluster.nodes[(number + 1) % 3],
             qos=2 if number % 10 == 9 else 1, window=window)
        for number in range(count)]


def check_load(options: argparse.Namespace) -> None:
    with three_nodes(options, inbox_ranges=1, loops=len(os.sched_getaffinity(0))) as cluster:
        node = cluster.nodes[0]
        pairs = make_pairs(cluster, 200, window=20)
        count = len(list_ranges(node))
        if holds_within(options.idle_seconds, lambda: len(list_ranges(node)) != count):
            raise Failure("an idle cluster has split a range")
        print(f"idle for {options.idle_seconds:g} s: no split")

        def state() -> tuple[int, int]:
            ranges = list_ranges(node, "inbox")
            return len(ranges), len({one["leader"] for one in ranges if "leader" in one})

        def is_spread() -> bool:
            ranges, leaders = state()
            return ranges >= 3 and leaders > 1

        with Traffic(pairs, interval=0) as traffic:
            has_spread = holds_within(60, is_spread)
            ranges, leaders = state()
            seconds = time.monotonic() - traffic.started
            print(f"after {seconds:.1f} s of load: {ranges} inbox ranges, led by {leaders} nodes (target: 40 s)")
            # The last change must also be followed by traffic.
            time.sleep(3)
        if not has_spread:
            raise Failure("expected at least 3 inbox ranges, led by more than one node")


def create_sessions(cluster: Cluster, count: int) -> None:
    """Creates offline persistent sessions with one subscription each."""
    addresses = [node.ports["tcp"].split(":") for node in cluster.nodes]
    accepted = packet(CONNACK, b"\0\0") + packet(SUBACK, b"\0\1\1")
    for start in range(0, count, SESSIONS_PER_BATCH):
        host, port = addresses[start // SESSIONS_PER_BATCH % len(addresses)]
        names = [text(b"offline-%d" % number) for number in range(start, min(start + SESSIONS_PER_BATCH, count))]
        requests = [
            packet(CONNECT, text(b"MQTT") + b"\4\0\0\0" + name) + packet(SUBSCRIBE, b"\0\1" + name + b"\1")
            for name in names]
        # Requests that arrive together share an fsync, so open all sockets before sending.
        sockets = [socket.create_connection((host, int(port)), timeout=30) for _ in names]
        for client, request in zip(sockets, requests, strict=True):
            client.sendall(request)
        for client in sockets:
            with client.makefile("rb") as replies:
                if (reply := replies.read(len(accepted))) != accepted:
                    raise Failure(f"a new session got {reply.hex()} instead of CONNACK and SUBACK")
        for client in sockets:
            client.sendall(packet(DISCONNECT, b""))
            # Closing with a reset leaves no port in TIME_WAIT.
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()


def longest_waits(groups: list[list[Pair]], action: Callable[[], object]) -> list[float]:
    """The longest wait for an acknowledgement in each group, in ms, during an action and three more seconds."""
    for group in groups:
        for pair in group:
            pair.longest_wait = 0
    action()
    time.sleep(3)
    return [1000 * max(pair.longest_wait for pair in group) for group in groups]


def check_split(options: argparse.Namespace) -> None:
    # With one loop, the other ranges share a loop with the range that is split.
    with three_nodes(options, inbox_ranges=1, loops=1) as cluster:
        node = cluster.nodes[0]
        ctl(node, "balancer pause")
        create_sessions(cluster, options.sessions)
        (whole,) = list_ranges(node, "inbox")
        print(f"{options.sessions:,} sessions in {whole['name']}")
        own = make_pairs(cluster, 16, window=1)
        others = [Pair(f"retained-{one.name}", one, one, qos=1, window=1, is_retained=True) for one in cluster.nodes]
        with Traffic(own + others, interval=0.005):
            time.sleep(2)
            before = longest_waits([own, others], lambda: None)
            during = longest_waits([own, others], lambda: ctl(node, f"range split {whole['id']}"))
        for name, target, usual, longest in zip(("the range", "other ranges"), (250, 50), before, during, strict=True):
            print(f"longest acknowledgement of {name}: {longest:.0f} ms with the split, {usual:.0f} ms without "
                  f"(target: at most {target} ms more)")
        halves = list_ranges(node, "inbox")
        print("keys of the halves:", ", ".join(str(half.get("keys", "unknown")) for half in halves))
        if len(halves) != 2:
            raise Failure(f"expected 2 inbox ranges, found {len(halves)}")


def await_placement(node: Node) -> None:
    """Waits until all five nodes have inbox replicas, and no replica has moved for five seconds."""
    last: list[list[int]] = []
    changed_at = time.monotonic()

    def is_stable() -> bool:
        nonlocal last, changed_at
        members = [one["voters"] + one["learners"] for one in list_ranges(node, "inbox")]
        if members != last:
            last, changed_at = members, time.monotonic()
        return len({one for some in members for one in some}) == 5 and time.monotonic() - changed_at >= 5

    if not holds_within(60, is_stable):
        raise Failure(f"the inbox replicas have not settled on five nodes within 60 s: {last}")


def print_balance(node: Node, when: str) -> None:
    for store in ("inbox", None):
        counts = collections.Counter(
            member for one in list_ranges(node, store) for member in one["voters"] + one["learners"])
        ratio = max(counts.values()) * 5 / counts.total()
        print(f"{when}, {store or 'all'} replicas per node: {sorted(counts.values())}; "
              f"the most is {ratio:.2f} times the mean (target: 1.3)")


def check_join(options: argparse.Namespace) -> None:
    with three_nodes(options, inbox_ranges=8, loops=1) as cluster:
        node = cluster.nodes[0]
        with Traffic(make_pairs(cluster, 60, window=5), interval=0.05):
            for _ in range(2):
                added = cluster.node()
                added.options["cluster.join"] = node.links
                added.launch()
                added.wait_ready()
                cluster.nodes.append(added)
            cluster.await_whole()
            await_placement(node)
            print_balance(node, "after the joins")
            for voters in (5, 3):
                started = time.monotonic()
                ctl(node, f"cluster replicas --store inbox --voters {voters} --wait --wait-timeout 60")
                print(f"{voters} voters after {time.monotonic() - started:.1f} s")
            await_placement(node)
            print_balance(node, "at the end")


def cpu_seconds(cluster: Cluster) -> float:
    """The user and system time of all nodes so far."""
    ticks = 0
    for node in cluster.nodes:
        fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def idle_cpu(options: argparse.Namespace, count: int) -> float:
    with three_nodes(options, inbox_ranges=count, loops=len(os.sched_getaffinity(0))) as cluster:
        def has_leaders() -> bool:
            return sum("leader" in one for one in list_ranges(cluster.nodes[0], "inbox")) == count

        if not holds_within(30, has_leaders):
            raise Failure(f"expected {count} inbox ranges with leaders")
        time.sleep(options.idle_seconds)
        before = cpu_seconds(cluster)
        time.sleep(options.idle_seconds)
        share: float = (cpu_seconds(cluster) - before) / options.idle_seconds
        print(f"three idle nodes with {count} inbox ranges: {100 * share:.1f} % of one core")
        return share


def check_idle(options: argparse.Namespace) -> None:
    few, many = idle_cpu(options, 4), idle_cpu(options, 256)
    print(f"ratio: {many / few:.2f} (target: at most 2)" if few else "no ratio: raise --idle-seconds")


def main() -> int:
    checks = {"load": check_load, "split": check_split, "join": check_join, "idle": check_idle}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("check", choices=checks)
    parser.add_argument("--apus", type=pathlib.Path, default=nodes.BUILD / "apus", help="the binary to test")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="an option of the nodes")
    parser.add_argument("--loops", type=int, help="loops per node (load and idle: one per core; otherwise 1)")
    parser.add_argument("--sessions", type=int, default=100_000, help="split: the sessions in the range")
    parser.add_argument("--idle-seconds", type=float, default=15, help="load and idle: how long to watch idle nodes")
    options = parser.parse_args()
    if not os.access(options.apus, os.X_OK):
        parser.error(f"{options.apus} is not an executable; build it, or name another with --apus")
    with tempfile.TemporaryDirectory(prefix="apus-elastic-") as folder:
        options.work = pathlib.Path(folder)
        # `Node` runs the file named apus in `nodes.BUILD`.
        (options.work / "apus").symlink_to(options.apus.resolve())
        nodes.BUILD = options.work
        try:
            checks[options.check](options)
        except (Failure, AssertionError, RuntimeError, OSError) as error:
            print(f"{options.check}: FAILED: {error}")
            return 1
    print(f"{options.check}: passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
