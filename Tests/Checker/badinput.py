#!/usr/bin/env -S python3 -B
"""Bad input for a cluster of real processes: memory stays bounded, a log says what is wrong, the others serve on.

    badinput.py [--seed 1] [CASE ...]

Each case has a new cluster of three nodes in network namespaces, which needs root. Clients at the two
bystanders keep their connections and get their messages throughout; in the end all three nodes serve.
"""

import argparse
import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

from network import Network, Unavailable, run
from nodes import Cluster, wait_until
from wire import Pair, packet, text

GOSSIP_PORT = 7946
MEBIBYTE = 1 << 20
# Of a node's peak memory: for what it refuses, and where messages pass that it has to keep for a peer.
GROWTH_MAX = 48 * MEBIBYTE
GROWTH_WITH_TRAFFIC_MAX = 320 * MEBIBYTE
LOG_LINES_MAX = 200
LOG_SECONDS = 20
NEVER_READS = """
import socket, sys
server, held = socket.create_server((sys.argv[1], int(sys.argv[2]))), []
while True:
    held.append(server.accept())
"""


def peak_memory(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024


def link_port(node):
    return node.host.peer_address, int(node.links.split(":")[1])


def gossip_port(node):
    return node.host.peer_address, GOSSIP_PORT


class Scene:
    """A cluster, the node that a case is about, and what must hold for the others."""

    def __init__(self, cluster):
        self.cluster, self.rng, self.problems = cluster, cluster.rng, []
        self.victim = max(cluster.nodes, key=lambda node: node.itself()["rangesLed"])
        self.others = cluster.besides(self.victim)
        self.pairs = [Pair(f"bystander-{number}", *self.others[:: (-1) ** number]) for number in range(6)]
        self.memory = {node: peak_memory(node) for node in cluster.nodes}
        self.growth_max = GROWTH_MAX
        self.logged = {node: len(node.log) for node in cluster.nodes}

    def log(self, node):
        return node.log[self.logged.get(node, 0) :]

    def expect(self, is_so, problem):
        if not is_so:
            self.problems.append(problem)

    def serve(self, seconds=0, size=0):
        end = time.monotonic() + seconds
        while True:
            for pair in self.pairs:
                pair.exchange(os.urandom(size))
            if time.monotonic() >= end:
                return
            time.sleep(0.1)

    def expect_line(self, nodes, pattern):
        def find():
            self.serve()
            return re.search(f".*({pattern}).*", "".join(map(self.log, nodes)))
        try:
            print("  " + wait_until(find, f"a log says '{pattern}'", LOG_SECONDS)[0])
        except (AssertionError, RuntimeError) as error:
            self.problems.append(str(error))

    def judge(self):
        self.cluster.await_whole()
        self.serve()
        Pair("afterwards", self.others[0], self.victim).exchange()
        growth = max(peak_memory(node) - before for node, before in self.memory.items())
        lines = max(self.log(node).count("\n") for node in self.cluster.made)
        print(f"  at most {growth // MEBIBYTE} MiB more memory, and {lines} lines in a log")
        self.expect(growth <= self.growth_max, f"memory grew by more than {self.growth_max // MEBIBYTE} MiB")
        self.expect(lines <= LOG_LINES_MAX, "a log is flooded")


def random_bytes(scene):
    """Datagrams and streams, some with a beginning that promises much, and connections that say nothing."""
    rng, ports = scene.rng, [link_port(scene.victim), gossip_port(scene.victim)]
    scene.pairs.append(Pair("attacked", scene.victim, scene.others[0]))
    silent = [socket.create_connection(port, 10) for port in ports * 300]
    beginnings = [b"", b"\xff\xff\xff\xff", b"\0\1\0\0", b"\1\1\1", b"APUSLINK\0\2\0\2", b"\x16\3\1\x3f\xff"]
    with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        for _ in range(100):
            for _ in range(100):
                datagrams.sendto(rng.choice(beginnings) + rng.randbytes(rng.randrange(2000)), ports[1])
            scene.serve()
    for connection in silent:
        with connection, contextlib.suppress(ConnectionError):
            connection.settimeout(30)
            while connection.recv(4096):
                pass
    for _ in range(40):
        for port in ports * 10:
            with contextlib.suppress(ConnectionError), socket.create_connection(port, 10) as stream:
                stream.sendall(rng.choice(beginnings) + rng.randbytes(rng.choice([10, 1000, MEBIBYTE])))
        scene.serve()
    scene.expect_line([scene.victim], "gossip: ")


def random_bytes_without_key(scene):
    """No seal stands before the decoders."""
    random_bytes(scene)
    scene.expect_line([scene.victim], "link from .* refused")


def old_version_without_key(scene):
    body = bytes([1] * 16) + struct.pack(">QQHQ", 1, 1, 0, scene.victim.itself()["id"]) + text(b"10.78.0.1:7947")
    with socket.create_connection(link_port(scene.victim), 10) as stream:
        stream.sendall(b"APUSLINK" + struct.pack(">HHH", 1, 1, len(body)) + body)
        scene.expect(stream.makefile("rb").read()[48:49] == b"\1", "the verdict is not 'version'")
    scene.expect_line([scene.victim], "link from .* refused.*version")


def replayed_packets(scene):
    """Gossip of a node, with its farewell, comes again in its next life."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as tap:
        tap.bind((scene.victim.host.device, 0x0800))
        tap.settimeout(0.1)
        taped, limit = [], time.monotonic() + 60
        while scene.victim.process.poll() is None and time.monotonic() < limit:
            with contextlib.suppress(socket.timeout):
                if (one := tap.recv(2048))[9] == socket.IPPROTO_UDP:
                    # Without the checksum, which veth leaves unfinished.
                    taped.append(one[:26] + b"\0\0" + one[28:])
                    if len(taped) == 6:
                        scene.victim.process.terminate()
    scene.victim.process.wait(1)
    scene.victim.launch()
    scene.cluster.await_whole()
    scene.pairs.append(Pair("replayed", scene.victim, scene.others[0]))
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw:
        for _ in range(30):
            for one in taped * 10:
                raw.sendto(one, (socket.inet_ntoa(one[16:20]), 0))
            scene.serve(0.1)
    scene.expect(not any("gossip: " in scene.log(node) for node in scene.others), "old gossip was believed")


def wrong_key(scene):
    """At a node that wants to join, and at a member."""
    wrong, stranger = scene.cluster.work / "wrong-key", scene.cluster.node()
    wrong.write_bytes(scene.rng.randbytes(32))
    stranger.options.update({"cluster.keyFile": wrong, "cluster.join": scene.others[0].links})
    stranger.launch()
    scene.expect_line([stranger], "waiting for a node.*(key|TLS)")
    scene.victim.stop(signal.SIGKILL)
    scene.victim.options["cluster.keyFile"] = wrong
    scene.victim.launch()
    scene.expect_line([scene.victim], "another cluster key")
    scene.expect(not stranger.is_ready() and not scene.victim.is_ready(), "ready with a wrong key")
    scene.victim.stop(signal.SIGKILL)
    scene.victim.options.update(scene.cluster.options)
    scene.victim.launch()


def duplicate_id(scene, starts=1):
    """A copy of a running node's data directory starts on another machine."""
    copy = scene.cluster.node()
    scene.victim.stop(signal.SIGTERM)
    shutil.copytree(scene.victim.data, copy.data)
    scene.victim.launch()
    scene.cluster.await_whole()
    witness = scene.victim.connect("witness")
    scene.serve(1)
    copy.launch()
    for _ in range(starts - 1):
        scene.serve(3)
        copy.stop(signal.SIGKILL)
        copy.launch()
    scene.expect_line(scene.cluster.made, f"was copied|link from {copy.links} refused")
    scene.serve(15)
    # Two processes that acknowledge entries under one id make a false majority.
    if copy.process.poll() is None and copy.is_ready() or not scene.victim.is_ready() or not witness.is_alive():
        raise RuntimeError("the copy has displaced the original")
    copy.stop(signal.SIGKILL)


def newer_duplicate_id(scene):
    """The copy has been started more often than the original, so it passes for a later life."""
    duplicate_id(scene, starts=2)


def own_seed(scene):
    """By its address, and by a name."""
    plain, named = scene.cluster.node(), scene.cluster.node()
    plain.options["cluster.join"] = plain.links
    named.options.update({"listeners.links": "127.0.0.1:7947", "cluster.join": "localhost:7947"})
    plain.launch()
    named.launch()
    for node in (plain, named):
        scene.expect_line([node], "names this node alone")
        scene.expect(node.process.wait(LOG_SECONDS) > 0, "the status does not tell the refusal")


def full_disk(scene):
    """Somebody else takes the last byte at the node that leads most ranges, and gives it back later."""
    scene.growth_max = GROWTH_WITH_TRAFFIC_MAX
    filler = scene.victim.data / "filler"
    with open(filler, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(MEBIBYTE))
    scene.expect_line([scene.victim], "OVERLOAD.*disk")
    # More than the log has set aside.
    for _ in range(120):
        scene.serve(size=128 * 1024 if scene.victim.process.poll() is None else 0)
    filler.unlink()
    # The node survives unless it had to write a checkpoint or a new segment.
    if scene.victim.process.poll() is not None:
        scene.expect_line([scene.victim], "No space left")
        print(f"  the node has ended with status {scene.victim.process.returncode}, and is started again")
        scene.expect(scene.victim.process.returncode > 0, "it has crashed")
        scene.victim.launch()


def never_reads(scene):
    """A member stops reading its open links while 512 MiB are published for its client; then something
    that only accepts takes its address."""
    scene.growth_max = GROWTH_WITH_TRAFFIC_MAX
    subscriber, publisher = scene.victim.connect("flooded"), scene.others[0].connect("flooding")
    subscriber.send(packet(0x82, b"\0\1" + text(b"flood") + b"\0"))
    subscriber.expect(0x90)
    scene.victim.process.send_signal(signal.SIGSTOP)
    message = packet(0x30, text(b"flood") + bytes(MEBIBYTE // 8))
    for _ in range(512 * 8):
        publisher.send(message)
    scene.expect_line(scene.others, "no link to node")
    scene.victim.stop(signal.SIGKILL)
    time.sleep(1)
    command = [sys.executable, "-c", NEVER_READS, *map(str, link_port(scene.victim))]
    with subprocess.Popen(scene.victim.host.command + command) as peer:
        try:
            scene.serve(12, size=16 * 1024)
            scene.expect(peer.poll() is None, "nothing has listened in the node's place")
        finally:
            peer.kill()
    scene.victim.launch()


CASES = {case.__name__: case for case in (
    random_bytes, random_bytes_without_key, old_version_without_key, replayed_packets, wrong_key, duplicate_id,
    newer_duplicate_id, own_seed, full_disk, never_reads)}


def play(name, work, network, seed):
    """What is wrong."""
    def prepare(node):
        node.options["listeners.gossip"] = "%s:%d" % gossip_port(node)
        if name.endswith("without_key"):
            del node.options["cluster.keyFile"]
            node.options["cluster.insecure"] = "true"
        if name == "full_disk":
            node.data.mkdir()
            run(f"mount -t tmpfs -o size=768m,mode=700 data {node.data}")
            stack.callback(run, f"umount --lazy {node.data}")

    problems = []
    with contextlib.ExitStack() as stack:
        try:
            cluster = Cluster(work, 3, random.Random(seed), network=network, prepare=prepare)
            stack.callback(cluster.close)
            scene = Scene(cluster)
            problems = scene.problems
            CASES[name](scene)
            scene.judge()
        except (AssertionError, RuntimeError, OSError, subprocess.SubprocessError) as error:
            problems.append(f"{type(error).__name__}: {error}")
    return problems


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(CASES))
    options = parser.parse_args()
    if not set(options.cases) <= set(CASES):
        parser.error(f"the cases are {', '.join(CASES)}")
    sys.stdout.reconfigure(line_buffering=True)
    try:
        network = Network()
    except Unavailable as reason:
        return f"FAILED: {reason}"
    failed = []
    for name in options.cases or CASES:
        print(name)
        work = pathlib.Path(tempfile.mkdtemp(prefix=f"apus-{name}-"))
        if problems := play(name, work, network, options.seed):
            failed.append(name)
            print("".join(f"  FAILED: {problem}\n" for problem in problems) + f"  logs are kept in {work}")
        else:
            shutil.rmtree(work)
    print(f"seed {options.seed}: {len(options.cases or CASES)} cases, failed: {', '.join(failed) or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
