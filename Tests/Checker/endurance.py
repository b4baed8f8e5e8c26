#!/usr/bin/env -S python3 -B
"""Runs three nodes under mixed load, faults and splits, and watches their memory and descriptors.

The load is QoS 1 and QoS 2 to persistent sessions, retained messages, and clients that come and go. Nodes 2 and 3 are
killed, restarted and frozen. Node 1 keeps running, so that a leak accumulates there. Ranges are split, replicas are
verified and backups are taken in between.

The run fails if an acknowledged message is lost or reordered, if replicas differ, or if node 1 needs more memory or
descriptors in the last third of the run than in the middle third. The first third is left for caches to fill.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import threading
import time

import nodes
from elastic import SUBACK, SUBSCRIBE, Failure, Pair, Traffic, ctl, list_ranges
from nodes import Cluster
from wire import Connection, packet, text

# Unsaved changes grow between checkpoints, so peaks are compared, with some room.
MEMORY_GROWTH_MAX = 1.2
DESCRIPTOR_GROWTH_MAX = 16
SPLITS_MAX = 24
PAUSE_SECONDS = 15


def churn(cluster, is_over):
    """Connects a client with a new id and a new subscription ten times a second, and drops it."""
    number = 0
    while not is_over.wait(0.1):
        number += 1
        name = f"visitor-{number}"
        with contextlib.suppress(OSError):
            visitor = Connection(cluster.nodes[number % 3].ports["tcp"], name, is_clean=True)
            with visitor.socket:
                visitor.expect(0x20, seconds=5)
                visitor.send(packet(SUBSCRIBE, b"\0\1" + text(f"visitors/{name}/#".encode()) + b"\1"))
                visitor.expect(SUBACK, seconds=5)


class Disturber:
    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.counts = cluster, rng, collections.Counter()
        self.steady = cluster.nodes[0]

    def step(self):
        actions = [self.kill, self.restart, self.freeze, self.split, self.verify, self.back_up]
        action = actions[self.counts.total() % len(actions)]
        action(self.rng.choice(self.cluster.nodes[1:]))
        self.counts[action.__name__] += 1
        self.cluster.await_whole()

    def kill(self, node):
        node.stop(signal.SIGKILL)
        time.sleep(self.rng.uniform(0, 4))
        node.launch()

    def restart(self, node):
        node.stop(signal.SIGTERM)
        node.launch()

    def freeze(self, node):
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(self.rng.uniform(0.2, 4))
        node.process.send_signal(signal.SIGCONT)

    def split(self, node):
        if self.counts["split"] < SPLITS_MAX:
            store = ("inbox", "retain", "inbox")[self.counts["split"] % 3]
            count = len(list_ranges(node, store)) + 1
            ctl(node, f"range presplit --store {store} --count {count} --wait --wait-timeout 60")

    def verify(self, node):
        ctl(node, "cluster verify")

    def back_up(self, node):
        folder = self.cluster.work / "backup"
        ctl(node, f"backup create {folder}")
        shutil.rmtree(folder)


def sample(node):
    """The resident memory in MiB, and the number of open descriptors."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    pages = int((process / "statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") >> 20, len(os.listdir(process / "fd"))


def check_growth(samples):
    third = len(samples) // 3
    parts = samples[:third], samples[third : 2 * third], samples[2 * third :]
    memory, descriptors = ([max(one[column] for one in part) for part in parts] for column in (0, 1))
    print(f"peaks of node 1 in each third: {memory} MiB, {descriptors} descriptors")
    if memory[2] > memory[1] * MEMORY_GROWTH_MAX or descriptors[2] > descriptors[1] + DESCRIPTOR_GROWTH_MAX:
        raise Failure("the memory or the descriptors of node 1 keep growing")


def run(cluster, options):
    disturber, samples, is_over = Disturber(cluster, random.Random(options.seed)), [], threading.Event()
    with contextlib.ExitStack() as load:
        # A thread waits while it reconnects, so each source has its own.
        for number, source in enumerate(cluster.nodes):
            pairs = [
                Pair(f"pair-{number}-{one}", source, cluster.nodes[one % 3], qos=1 + one % 2, window=5)
                for one in range(6)]
            pairs.append(Pair(f"retained-{number}", source, source, qos=1, window=5, is_retained=True))
            load.enter_context(Traffic(pairs, options.interval))
        threading.Thread(target=churn, args=(cluster, is_over), daemon=True).start()
        load.callback(is_over.set)
        end = time.monotonic() + 60 * options.minutes
        while time.monotonic() < end or len(samples) < 3:
            disturber.step()
            time.sleep(PAUSE_SECONDS)
            samples.append(sample(disturber.steady))
            print(f"step {len(samples)}: node 1 has {samples[-1][0]} MiB and {samples[-1][1]} descriptors", flush=True)
    disturber.verify(disturber.steady)
    print(f"steps: {dict(disturber.counts)}; ranges: {len(list_ranges(disturber.steady))}")
    if disturber.steady.restarts:
        print(f"node 1 was declared dead {disturber.steady.restarts} times, which hides a leak")
    check_growth(samples)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--apus", type=pathlib.Path, default=nodes.BUILD / "apus", help="the binary to test")
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--interval", type=float, default=0.1, help="seconds between rounds of 105 messages")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if not os.access(options.apus, os.X_OK):
        parser.error(f"{options.apus} is not an executable; build it, or name another with --apus")
    with tempfile.TemporaryDirectory(prefix="apus-endurance-") as folder:
        # `Node` runs the file named apus in `nodes.BUILD`.
        nodes.BUILD = pathlib.Path(folder)
        (nodes.BUILD / "apus").symlink_to(options.apus.resolve())
        with contextlib.closing(Cluster(nodes.BUILD, 3, random.Random(options.seed))) as cluster:
            try:
                run(cluster, options)
            except (Failure, AssertionError, RuntimeError, OSError) as error:
                for node in cluster.made:
                    print(f"--- the log of node {node.name} ends with:", *node.log.splitlines()[-15:], sep="\n")
                print(f"endurance: FAILED: {error}")
                return 1
    print("endurance: passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
