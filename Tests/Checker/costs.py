#!/usr/bin/env -S python3 -B
"""What a message costs in a cluster of three nodes, measured with mqload.

    costs.py [--rounds 5] [--seconds 2] [--set NAME=VALUE ...]

Durable: QoS 1 to stored sessions at another node, three voters, fsync on; as many as go, then half of that.
Transient: pairs across two nodes, alternating with the same pairs at one. CPU is that of all nodes together.
A figure is the median of the rounds, with the smallest and the largest.
"""

import argparse
import contextlib
import itertools
import json
import pathlib
import random
import statistics
import subprocess
import sys
import tempfile

from load import find_mqload
from nodes import Cluster

DURABLE = "--pubs 20 --qos 1 --payload 256 --window 50 --persistent"
TRANSIENT = {
    "QoS 0, saturated": "--pubs 1 --payload 16 --lag 5000",
    "QoS 1, 1,000 under way": "--pubs 10 --qos 1 --payload 64",
    "QoS 0, 20,000 a second": "--pubs 10 --payload 64 --rate 20k",
}


class Bench:
    def __init__(self, mqload, nodes, options):
        self.mqload, self.nodes, self.options, self.numbers = mqload, nodes, options, itertools.count()

    def run(self, load, source, sink):
        """A tenant for each run: stored sessions of the others get nothing."""
        source, sink = (self.nodes[number].ports["tcp"].rsplit(":", 1)[1] for number in (source, sink))
        return json.loads(subprocess.check_output([
            self.mqload, "throughput", "--mode", "pair", *load.split(), "--port", source, "--sub-port", sink,
            "--pid", ",".join(str(node.process.pid) for node in self.nodes), "--quiet",
            "--user", f"costs-{next(self.numbers)}/load", "--warmup", "0.5", "--duration", str(self.options.seconds)]))

    def durable(self):
        rounds = range(self.options.rounds)
        full = [self.run(DURABLE, 0, 1) for _ in rounds]
        row("durable: messages a second", [run["recv_per_s"] for run in full])
        row("durable: CPU microseconds a message", [run["cpu_us_per_msg"] for run in full])
        row("durable: messages a second and core", [1e6 / run["cpu_us_per_msg"] for run in full])
        rate = round(statistics.median(run["recv_per_s"] for run in full) / 2)
        half = [self.run(f"{DURABLE} --rate {rate}", 0, 1) for _ in rounds]
        row(f"durable at {rate:,} a second: CPU microseconds a message", [run["cpu_us_per_msg"] for run in half])
        for part in "p50", "p99":
            row(f"the same: {part} of PUBACK, ms", [run["ack_latency_us"][part] / 1000 for run in half])

    def transient(self, name, load):
        costs = [[self.run(load, 0, sink)["cpu_us_per_msg"] for sink in (1, 0)] for _ in range(self.options.rounds)]
        row(f"transient, {name}: CPU across two nodes to that at one", [across / at for across, at in costs])


def row(name, values):
    median, least, most = (
        f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
        for value in (statistics.median(values), min(values), max(values)))
    print(f"| {name} | {median} [{least} to {most}] |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="an option of the nodes")
    options = parser.parse_args()
    settings = dict(setting.split("=", 1) for setting in options.set)
    with tempfile.TemporaryDirectory(prefix="apus-costs-") as folder:
        work = pathlib.Path(folder)
        if not (mqload := find_mqload(work)):
            sys.exit("error: mqload not found; set MQLOAD to its path (see Docs/BENCHMARKING.md)")
        with contextlib.closing(Cluster(work, 3, random.Random(1), settings)) as cluster:
            bench = Bench(mqload, cluster.nodes, options)
            for name, load in TRANSIENT.items():
                bench.transient(name, load)
            bench.durable()
    return 0


if __name__ == "__main__":
    sys.exit(main())
