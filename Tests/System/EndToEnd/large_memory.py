"""Moves messages of the largest default size through clusters in poor conditions. `make large-memory` runs it.

Each run has uploads on all nodes at once, broadcasts, snapshots, a backup and downloads, beside a quiet tenant.
It fails if a transfer does not finish, the quiet tenant gets an error, or a node exceeds 1.1 times its memory limit.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import multiprocessing
import os
import socket
import struct
import subprocess
import sys
import time
import traceback
from collections.abc import Callable

import harness
from harness import UNTIMED, Node, wait_until
from machine_faults import Machine
from mqtt_client import Client, Closed
from relays import spawn
from rollout import neighbour, peak_mib

CONDITIONS = ["busy-cores", "slow-link", "slow-disk", "unequal-limits"]
LIMIT_MIB = 256
# The limits of the first and of the last node, if they are unequal.
LARGE_LIMIT_MIB, SMALL_LIMIT_MIB = 1024, 192
SPINNERS_PER_CORE = 2
LINK_BYTES_PER_SECOND = 12 << 20
SYNC_MILLISECONDS = 100
DEVICES = 10
# The longest wait for one step of a transfer. A slow node must first catch up.
PATIENCE_SECONDS = 180
IMAGE = os.urandom(8_000_000)


@dataclasses.dataclass
class Result:
    """`peaks` has the peak and the limit of each node, in MiB. The other tenant has `p99_ms` and `errors`."""

    peaks: list[tuple[int, int]]
    p99_ms: float
    errors: list[str]

    @property
    def load(self) -> float:
        """The highest peak as a fraction of its limit."""
        return max(peak / limit for peak, limit in self.peaks)


class LinkRelay:
    """Carries the links that other nodes open to `node`. Those from and to `slow` have a limited rate."""

    def __init__(self, node: Node, slow: Node) -> None:
        self.node, self.slow, self.address = node, slow, node.links + "-relay"
        self.listener = socket.create_server(self.address.removeprefix("unix:"), family=socket.AF_UNIX)
        spawn(self.accept)

    def accept(self) -> None:
        while True:
            spawn(self.carry, self.listener.accept()[0])

    def carry(self, near: socket.socket) -> None:
        with near, socket.socket(socket.AF_UNIX) as far:
            far.connect(self.node.links.removeprefix("unix:"))
            caller = struct.unpack("3i", near.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
            is_slow = self.node is self.slow or self.slow.process and caller == self.slow.process.pid
            spawn(self.pump, far, near, is_slow)
            self.pump(near, far, is_slow)

    def pump(self, source: socket.socket, target: socket.socket, is_slow: bool) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                if is_slow:
                    time.sleep(len(data) / LINK_BYTES_PER_SECOND)
                target.sendall(data)
        target.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def at_once(*jobs: Callable[[], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(jobs)) as threads:
        list(threads.map(lambda job: job(), jobs))


class Fleet:
    """Devices with persistent sessions. Each has a topic of its own, and all share two more."""

    def __init__(self, nodes: list[Node], image: bytes = IMAGE) -> None:
        self.image = image
        self.rounds = self.broadcasts = 0
        for number in range(DEVICES):
            with self.device(nodes, number) as device:
                assert [device.subscribe(topic) for topic in (f"own/{number}", "all", "probe")] == [1, 1, 1]

    def device(self, nodes: list[Node], number: int) -> Client:
        return nodes[number % len(nodes)].connect(f"device-{number}", clean=False, timeout=PATIENCE_SECONDS)

    def send(self, node: Node, topic: str, turn: int) -> None:
        with node.connect(timeout=PATIENCE_SECONDS) as sender:
            code = sender.publish(topic, bytes([turn]) + self.image, retain=topic == "all")
            assert code == 0, f"node {node.name} responds to '{topic}' with {code:#x}"

    def is_served(self, node: Node) -> bool:
        """Whether the queues of all devices take a message."""
        with contextlib.suppress(Closed), node.connect(timeout=PATIENCE_SECONDS) as sender:
            return sender.publish("probe") == 0
        return False

    def upload(self, nodes: list[Node], broadcasts: bool = True) -> None:
        """Sends one image to each device at once, through all of the nodes, and a retained one to all devices."""
        jobs = [functools.partial(self.send, nodes[number % len(nodes)], f"own/{number}", self.rounds)
                for number in range(DEVICES)]
        at_once(*jobs, *[functools.partial(self.send, nodes[-1], "all", self.broadcasts)] * broadcasts)
        self.rounds += 1
        self.broadcasts += broadcasts

    def download(self, nodes: list[Node], rounds: int, broadcasts: int) -> None:
        """All devices connect at once, and must get each image whole and in order."""
        def receive(number: int) -> None:
            turns: dict[str, list[int]] = {f"own/{number}": [], "all": []}
            with self.device(nodes, number) as device:
                while sum(map(len, turns.values())) < rounds + broadcasts:
                    try:
                        message = device.receive()
                    except OSError as error:
                        raise AssertionError(f"device {number} got only {turns}") from error
                    if message.topic in turns:
                        assert message.payload[1:] == self.image, f"device {number} got a damaged image"
                        turns[message.topic].append(message.payload[0])
            assert list(turns.values()) == [list(range(rounds)), list(range(broadcasts))], turns

        at_once(*[functools.partial(receive, number) for number in range(DEVICES)])


def start(cluster: harness.Cluster, count: int, condition: str, stack: contextlib.ExitStack) -> list[int]:
    """Starts the nodes, and returns their limits. The last node is the slow or the small one."""
    limits = [LIMIT_MIB] * count
    if condition == "unequal-limits":
        limits[0], limits[-1] = LARGE_LIMIT_MIB, SMALL_LIMIT_MIB
    nodes = [cluster.add_node(UNTIMED | {"limits.memory": f"{limit}MiB", "loops": 2}) for limit in limits]
    addresses = [node.links for node in nodes]
    if condition == "slow-link":
        addresses = [stack.enter_context(contextlib.closing(LinkRelay(node, nodes[-1]))).address for node in nodes]
    if condition == "slow-disk":
        disk = Machine(cluster, nodes[-1])
        # Writes through io_uring bypass the preloaded library.
        nodes[-1].options["poller"] = "epoll"
    for node, address in zip(nodes, addresses, strict=True):
        node.options |= {"listeners.links": node.links, "cluster.address": address, "cluster.nodes": addresses}
        node.launch()
    for node in nodes:
        node.wait_ready()
    if condition == "slow-disk":
        disk.set(sync_milliseconds=SYNC_MILLISECONDS)
    for _ in range(SPINNERS_PER_CORE * len(os.sched_getaffinity(0)) if condition == "busy-cores" else 0):
        stack.callback(stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"])).kill)
    return limits


def back_up(cluster: harness.Cluster) -> None:
    done = cluster.nodes[1].ctl("backup", "create", cluster.directory / "backup", timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr


def catch_up(node: Node) -> None:
    node.launch()
    wait_until(node.is_listening, f"node {node.name} listens", PATIENCE_SECONDS)
    wait_until(node.is_ready, f"node {node.name} has caught up", PATIENCE_SECONDS)
    wait_until(lambda: node.metrics()["apus_snapshots_installed_total"], f"node {node.name} installs a snapshot")


def run(cluster: harness.Cluster, count: int, condition: str) -> Result:
    with contextlib.ExitStack() as stack:
        limits, nodes = start(cluster, count, condition, stack), cluster.nodes
        context = multiprocessing.get_context("fork")
        stop, results = context.Event(), context.Queue()
        other = context.Process(target=neighbour, args=(nodes[0], stop, results), daemon=True)
        other.start()
        stack.callback(other.kill)
        results.get(timeout=PATIENCE_SECONDS)
        fleet = Fleet(nodes)
        fleet.upload(nodes)
        # The last node misses more than the others keep in their logs, so it needs snapshots.
        first_peak = peak_mib(nodes[-1])
        nodes[-1].kill()
        # A range has no quorum while one of its remaining replicas is behind.
        wait_until(lambda: fleet.is_served(nodes[0]), "the other nodes serve all devices", PATIENCE_SECONDS)
        # Each node of a larger cluster logs a smaller share of the uploads.
        for _ in range(count - 1):
            fleet.upload(nodes[:-1], broadcasts=False)
        at_once(lambda: catch_up(nodes[-1]), lambda: back_up(cluster))
        rounds, broadcasts = fleet.rounds + 1, fleet.broadcasts + 1
        at_once(lambda: fleet.upload(nodes), lambda: fleet.download(nodes, rounds, broadcasts))
        stop.set()
        peaks = [peak_mib(node) for node in nodes]
        peaks[-1] = max(peaks[-1], first_peak)
        return Result(list(zip(peaks, limits, strict=True)), *results.get(timeout=PATIENCE_SECONDS))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("conditions", nargs="*", default=CONDITIONS, metavar="CONDITION", help=", ".join(CONDITIONS))
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 5])
    arguments = parser.parse_args()
    if not set(arguments.conditions) <= set(CONDITIONS):
        parser.error(f"the conditions are {', '.join(CONDITIONS)}")
    status = 0
    for count in arguments.nodes:
        for condition in arguments.conditions:
            began = time.monotonic()
            with harness.Cluster() as cluster:
                try:
                    result = run(cluster, count, condition)
                    is_good = result.load <= 1.1 and not result.errors
                    text = (f"{' '.join(f'{peak}/{limit}' for peak, limit in result.peaks)} MiB, "
                            f"quiet tenant p99 {result.p99_ms:.0f} ms {' '.join(result.errors)}")
                except (AssertionError, OSError, subprocess.TimeoutExpired):
                    is_good = False
                    text = "\n".join([traceback.format_exc(), *(node.log[-2000:] for node in cluster.nodes)])
            seconds = time.monotonic() - began
            print("ok    " if is_good else "FAILED", f"{count} nodes, {condition}, {seconds:.0f} s:", text, flush=True)
            status |= not is_good
    return status


if __name__ == "__main__":
    sys.exit(main())
