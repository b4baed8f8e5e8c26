#!/usr/bin/env -S python3 -B
# The modules network, nodes and wire have no type annotations.
# mypy: allow-untyped-calls, no-warn-return-any
"""Cuts links among real nodes: in all 63 ways among three, and in ten random ways among five. Needs root.

    partitions.py [--seed 1] [--jobs 6]
    partitions.py --cut '1>2 3>1' [--nodes 5]

From ten seconds after each cut until it heals, a fully connected majority must serve, if there is one. The other
nodes must be unready, have no clients and refuse new ones. The status must name the broken links. No acknowledged
message may be lost. Several clusters run side by side, each in its own network namespaces.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import multiprocessing
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Iterable

from elastic import CONNACK, PUBACK, PUBLISH, SUBACK, SUBSCRIBE, Failure, holds_within
from network import Network, Unavailable
from nodes import Cluster, Node, wait_until
from wire import Connection, packet, text

SETTLING_SECONDS = 10
RESPONSE_SECONDS = 3
PUBLISH_INTERVAL = 0.3
TOPIC = text(b"load")


@dataclasses.dataclass
class Cut:
    """The directions in which packets are dropped, by node name."""

    ways: list[tuple[str, ...]]

    def __str__(self) -> str:
        return " ".join(">".join(way) for way in self.ways)

    def connects(self, nodes: Iterable[Node]) -> bool:
        names = {node.name for node in nodes}
        return not any(names.issuperset(way) for way in self.ways)

    def spares(self, node: Node) -> bool:
        return not any(node.name in way for way in self.ways)


class Subscriber(threading.Thread):
    """Collects the messages of one connection. The thread ends with that connection."""

    def __init__(self, node: Node, name: str, is_clean: bool) -> None:
        super().__init__(daemon=True)
        self.received: set[bytes] = set()
        self.is_subscribed = False
        self.connection = node.connect(name, is_clean)
        self.connection.socket.settimeout(None)
        self.connection.send(packet(SUBSCRIBE, b"\0\1" + TOPIC + b"\1"))
        self.start()
        wait_until(lambda: self.is_subscribed, f"node {node.name} accepts a subscription")

    def run(self) -> None:
        packets, at = self.connection.unread, len(TOPIC)
        with contextlib.suppress(OSError), self.connection.socket:
            while True:
                for first, body in packets:
                    if first == SUBACK:
                        self.is_subscribed = body[2] == 1
                    else:
                        self.received.add(body[at + 2 :])
                        self.connection.send(packet(PUBACK, body[at : at + 2]))
                packets = self.connection.packets()


class Publisher(threading.Thread):
    """Publishes through one node whenever that node lets it."""

    numbers = itertools.count()

    def __init__(self, node: Node, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self.node, self.is_over = node, is_over
        self.acknowledged: set[bytes] = set()
        self.start()

    def run(self) -> None:
        while not self.is_over.wait(PUBLISH_INTERVAL):
            with contextlib.suppress(OSError):
                connection = Connection(self.node.ports["tcp"], f"publisher-{self.node.name}", is_clean=True)
                with connection.socket:
                    is_accepted = connection.expect(CONNACK)[1] == 0
                    while is_accepted and not self.is_over.wait(PUBLISH_INTERVAL):
                        payload = b"%d" % next(self.numbers)
                        connection.send(packet(PUBLISH | 2, TOPIC + b"\0\1" + payload))
                        connection.expect(PUBACK)
                        self.acknowledged.add(payload)


def try_client(node: Node) -> str:
    """What a new client gets. Its requests need every store, and the subscribers on all serving nodes."""
    step = "CONNECT"
    try:
        connection = Connection(node.ports["tcp"], f"probe-{next(Publisher.numbers)}", is_clean=True)
        with connection.socket:
            if connection.expect(CONNACK, RESPONSE_SECONDS)[1]:
                return "refused"
            step = "SUBSCRIBE"
            connection.send(packet(SUBSCRIBE, b"\0\1" + text(b"probe") + b"\1"))
            if connection.expect(SUBACK, RESPONSE_SECONDS)[2] != 1:
                return "SUBSCRIBE refused"
            step = "PUBLISH"
            connection.send(packet(PUBLISH | 3, TOPIC + b"\0\1probe"))
            connection.expect(PUBACK, RESPONSE_SECONDS)
            return "served"
    except OSError as error:
        return f"{step}: {error!r}"


class Round:
    """One cut of a whole cluster."""

    def __init__(self, cluster: Cluster, cut: Cut) -> None:
        self.cluster, self.cut = cluster, cut
        self.nodes: list[Node] = cluster.nodes
        self.quorum = len(self.nodes) // 2 + 1
        self.names = {node.itself()["id"]: node.name for node in self.nodes}
        self.clean = {node: Subscriber(node, f"clean-{node.name}", is_clean=True) for node in self.nodes}
        self.stored = Subscriber(cluster.rng.choice(self.nodes), "stored", is_clean=False)

    def play(self, hold_seconds: float) -> str:
        hosts = {node.name: node.host for node in self.nodes}
        is_over = threading.Event()
        publishers = [Publisher(node, is_over) for node in self.nodes]
        try:
            time.sleep(3 * PUBLISH_INTERVAL)
            with self.cluster.network.cut((hosts[one], hosts[other]) for one, other in self.cut.ways):
                ready, seconds = self.settle()
                end = time.monotonic() + hold_seconds
                while time.monotonic() < end:
                    self.check_service(ready)
                    time.sleep(1)
                for node in ready:
                    self.check_status(node, ready)
                if len(self.cut.ways) == 1:
                    self.check_restart(ready)
        finally:
            healed = time.monotonic()
            self.cluster.await_whole()
            is_over.set()
        recovery = time.monotonic() - healed
        for publisher in publishers:
            publisher.join()
        acknowledged = {payload for publisher in publishers for payload in publisher.acknowledged}
        self.check_messages(acknowledged)
        return (f"{names(ready)} ready after {seconds:.1f} s, whole {recovery:.1f} s after healing, "
                f"{len(acknowledged)} messages")

    def ready(self) -> list[Node]:
        return [node for node in self.nodes if node.is_ready()]

    def settle(self) -> tuple[list[Node], float]:
        """The nodes that are ready when the time is up, and when that last changed."""
        began, ready, seconds = time.monotonic(), self.nodes, 0.0
        while (left := began + SETTLING_SECONDS - time.monotonic()) > 0:
            time.sleep(min(left, 1))
            if (found := self.ready()) != ready:
                ready, seconds = found, time.monotonic() - began
        has_majority = any(map(self.cut.connects, itertools.combinations(self.nodes, self.quorum)))
        if ((has_majority or ready) and len(ready) < self.quorum) or not self.cut.connects(ready):
            raise Failure(f"the ready nodes {names(ready)} are not a fully connected majority")
        return ready, seconds

    def check_service(self, ready: list[Node]) -> None:
        for node in self.nodes:
            state, expected = ("ready", "served") if node in ready else ("unready", "refused")
            if node not in ready and self.clean[node].is_alive():
                raise Failure(f"unready node {node.name} keeps its clients")
            if ready and self.cut.spares(node) and not self.clean[node].is_alive():
                raise Failure(f"node {node.name} has no broken link, and closed its clients")
            if (outcome := try_client(node)) != expected:
                raise Failure(f"a new client of {state} node {node.name}: {outcome}")
        if (found := self.ready()) != ready:
            raise Failure(f"the ready nodes changed from {names(ready)} to {names(found)}")

    def check_restart(self, ready: list[Node]) -> None:
        """A node that starts with its link broken refuses clients too, and displaces nobody."""
        node = self.cluster.besides(*ready)[0]
        node.stop(signal.SIGTERM)
        node.launch()
        wait_until(node.nodes, f"node {node.name} has loaded its data")
        holds_within(SETTLING_SECONDS, lambda: try_client(node) == "refused")
        self.check_service(ready)

    def check_status(self, node: Node, ready: list[Node]) -> None:
        """A node that the majority cannot reach at all looks dead, so its links need not be named."""
        rows = wait_until(node.nodes, f"node {node.name} lists the nodes", RESPONSE_SECONDS)
        links = json.loads(node.body)["brokenLinks"]
        named = {frozenset((self.names[link["from"]], self.names[link["to"]])) for link in links}
        broken = {frozenset(way) for way in self.cut.ways}
        reached = {one.name for one in self.nodes if any(self.cut.connects([one, other]) for other in ready)}
        if not {link for link in broken if link <= reached} <= named <= broken:
            raise Failure(f"node {node.name} names the broken links {sorted(map(sorted, named))}")
        serving = {self.names[row["id"]] for row in rows if row["state"] == "up" and not row["isExcluded"]}
        if serving != {one.name for one in ready}:
            raise Failure(f"node {node.name} lists {sorted(serving)} as up, but {names(ready)} are ready")

    def check_messages(self, acknowledged: set[bytes]) -> None:
        resumed = Subscriber(self.nodes[0], "stored", is_clean=False)

        def missing() -> dict[str, int]:
            found = {f"clean-{node.name}": one.received for node, one in self.clean.items() if one.is_alive()}
            found["stored"] = self.stored.received | resumed.received
            return {name: len(acknowledged - received) for name, received in found.items()}

        if not holds_within(SETTLING_SECONDS, lambda: not any(missing().values())):
            raise Failure(f"acknowledged messages are missing: {missing()}")


def names(nodes: list[Node]) -> str:
    return f"[{' '.join(node.name for node in nodes)}]"


def run_cluster(count: int, cuts: list[Cut], options: argparse.Namespace) -> None:
    """The body of one process, because `Network` moves its process into new namespaces."""
    try:
        network = Network()
    except Unavailable as reason:
        sys.exit(f"FAILED: {reason}")
    work, has_failed = pathlib.Path(tempfile.mkdtemp(prefix="apus-partitions-")), False
    settings = {"cluster.voters": options.voters, "pinLoops": "false"}
    try:
        with contextlib.closing(Cluster(work, count, random.Random(options.seed), settings, network)) as cluster:
            for cut in cuts:
                title = f"{time.strftime('%T')} --nodes {count} --cut '{cut}'"
                try:
                    print(f"{title}: {Round(cluster, cut).play(options.hold)}", flush=True)
                except Failure as failure:
                    has_failed = True
                    print(f"FAILED: {title}: {failure} ({work})", flush=True)
    except (AssertionError, RuntimeError, OSError) as error:
        sys.exit(f"FAILED: {error}; the remaining cuts of this cluster were not tried ({work})")
    if has_failed:
        sys.exit(1)
    shutil.rmtree(work)


def directions(count: int) -> list[tuple[str, ...]]:
    return list(itertools.permutations([str(number + 1) for number in range(count)], 2))


def plan(seed: int, jobs: int) -> list[tuple[int, list[Cut]]]:
    """The number of nodes of each cluster, and its cuts."""
    rng = random.Random(seed)
    three = [Cut(list(ways)) for size in range(1, 7) for ways in itertools.combinations(directions(3), size)]
    rng.shuffle(three)
    five = [Cut(sorted(rng.sample(directions(5), rng.randint(1, 7)))) for _ in range(10)]
    return [(3, three[job :: jobs - 1]) for job in range(jobs - 1)] + [(5, five)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=6, choices=range(2, 17), metavar="2..16", help="clusters at once")
    parser.add_argument("--hold", type=float, default=4, help="seconds for which the majority must stay the same")
    parser.add_argument("--voters", type=int, default=3, choices=(3, 5, 7), help="cluster.voters")
    parser.add_argument("--cut", action="append", help="only this cut; may be repeated")
    parser.add_argument("--nodes", type=int, default=3, choices=(3, 5, 7), help="with --cut")
    options = parser.parse_args()
    cuts = [Cut([tuple(way.split(">")) for way in cut.split()]) for cut in options.cut or []]
    if any(way not in directions(options.nodes) for cut in cuts for way in cut.ways):
        parser.error(f"--cut takes directions such as '1>2 2>1', with nodes from 1 to {options.nodes}")
    clusters = [(options.nodes, cuts)] if cuts else plan(options.seed, options.jobs)
    # Exiting ends the daemon processes, and they end their nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    processes = [multiprocessing.Process(target=run_cluster, args=(*one, options), daemon=True) for one in clusters]
    for process in processes:
        process.start()
        time.sleep(2)
    for process in processes:
        process.join()
    has_failed = any(process.exitcode for process in processes)
    print(f"partitions: {'FAILED' if has_failed else 'passed'}")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
