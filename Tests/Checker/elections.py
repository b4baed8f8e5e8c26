#!/usr/bin/env -S python3 -B
"""Counts elections and restarts in a cluster of three nodes that has no faults: all of them are false.

    elections.py [--seconds 3600] [--cpu 80]

Each node publishes to a stored session at the next, 20 messages a second. With `--cpu` busy processes fill
the machine up to so many per cent; they rest while it is busier than that anyway.
"""

import argparse
import contextlib
import multiprocessing
import os
import pathlib
import random
import sys
import tempfile
import time

from nodes import Cluster, wait_until
from wire import Pair

EVERY_SECONDS = 0.05
BUSY_PERIOD_SECONDS = 0.1
# A new cluster spreads its leaders on purpose: counting begins when none has moved for so long.
SETTLED_SECONDS = 15


class Processors:
    def __init__(self):
        self.idle = self.total = 0
        self.use()

    def use(self):
        """Per cent of the whole machine since the last call."""
        ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
        idle, total = self.idle, self.total
        self.idle, self.total = ticks[3] + ticks[4], sum(ticks)
        return 100 - 100 * (self.idle - idle) / max(1, self.total - total)


def keep_busy(share, parent):
    while os.getppid() == parent:
        end = time.monotonic() + BUSY_PERIOD_SECONDS * share.value
        while time.monotonic() < end:
            pass
        time.sleep(BUSY_PERIOD_SECONDS * (1 - share.value))


class Elections:
    """Counted by the terms of ranges, at the node that knows most."""

    def __init__(self, nodes):
        self.nodes, self.count, self.changed_at = nodes, 0, time.monotonic()
        self.known = wait_until(self.read, "metrics")

    def read(self):
        return int(max(node.metrics().get("apus_range_terms", 0) for node in self.nodes))

    def look(self):
        new = max(0, self.read() - self.known)
        self.known += new
        if new:
            self.count, self.changed_at = self.count + new, time.monotonic()
        return new

    def is_settled(self):
        return not self.look() and time.monotonic() > self.changed_at + SETTLED_SECONDS


class Traffic:
    def __init__(self, nodes):
        self.nodes, self.pairs, self.messages, self.breaks = nodes, {}, 0, 0

    def step(self):
        for number, node in enumerate(self.nodes):
            try:
                if number not in self.pairs:
                    self.pairs[number] = Pair(f"light-{number}", self.nodes[number - 1], node)
                self.pairs[number].exchange()
                self.messages += 1
            except OSError:
                self.breaks += self.pairs.pop(number, None) is not None
                for one in self.nodes:
                    one.wait_ready()

    def run(self, seconds):
        end = time.monotonic() + seconds
        while (now := time.monotonic()) < end:
            self.step()
            time.sleep(max(0, now + EVERY_SECONDS - time.monotonic()))


def watch(nodes, options, share):
    elections, traffic = Elections(nodes), Traffic(nodes)
    wait_until(elections.is_settled, "leaders stay where they are", 180)
    elections.count, before = 0, sum(node.restarts for node in nodes)
    whole, lately, begin = Processors(), Processors(), time.monotonic()
    while time.monotonic() < begin + options.seconds:
        traffic.run(1)
        use = lately.use()
        share.value = min(1, max(0, share.value + (options.cpu - use) / 150))
        if new := elections.look():
            print(f"after {time.monotonic() - begin:.0f} s: {new} elections, CPU {use:.0f} %", flush=True)
    restarts = sum(node.restarts for node in nodes) - before
    print(
        f"{options.seconds} s at {whole.use():.0f} % CPU on average: {elections.count} elections, "
        f"{restarts} restarts, {traffic.messages} messages, {traffic.breaks} times interrupted")
    return 1 if elections.count or restarts or traffic.breaks or not traffic.messages else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=int, default=3600)
    parser.add_argument("--cpu", type=int, default=0, metavar="PERCENT", help="add busy load up to this")
    options = parser.parse_args()
    share = multiprocessing.RawValue("d", 0)
    for _ in range(os.cpu_count() if options.cpu else 0):
        multiprocessing.get_context("fork").Process(target=keep_busy, args=(share, os.getpid()), daemon=True).start()
    with tempfile.TemporaryDirectory(prefix="apus-elections-") as work:
        with contextlib.closing(Cluster(pathlib.Path(work), 3, random.Random(1))) as cluster:
            return watch(cluster.nodes, options, share)


if __name__ == "__main__":
    sys.exit(main())
