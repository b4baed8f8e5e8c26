#!/usr/bin/env -S python3 -B
"""Measures with apus-perf what a message costs in a cluster of three nodes.

Durable: QoS 1 to persistent sessions on another node, with three voters and fsync; at saturation, then at half that
rate. Transient: pairs across two nodes, in turns with the same pairs on one node. The CPU time is that of all nodes.
Each figure is the median of the rounds, with the smallest and the largest.

APUS_BINARY names the broker. apus-perf must be in the same folder.
"""

import argparse
import itertools
import json
import pathlib
import signal
import statistics
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "System/EndToEnd"))
import harness  # noqa: E402

GENERATOR = pathlib.Path(harness.BINARY).with_name("apus-perf")
ONE_NODE = "-h 127.0.0.1"
TWO_NODES = "-h 127.0.0.1,127.0.0.2 --cross-nodes"
DURABLE = "--publishers 20 --subscribers 20 -q 1 -s 256 -F 50 --persistent"
TRANSIENT = {
    "QoS 0, saturated": "--publishers 1 --subscribers 1 -s 16 --lag 5000",
    "QoS 1, 1,000 in flight": "--publishers 10 --subscribers 10 -q 1 -s 64 -F 100",
    "QoS 0, 20,000 per second": "--publishers 10 --subscribers 10 -s 64 --rate 20000",
}


class Bench:
    def __init__(self, cluster, options):
        self.cluster, self.options, self.numbers = cluster, options, itertools.count()
        first, second, _ = cluster.start(3, dict(setting.split("=", 1) for setting in options.set))
        # apus-perf takes several hosts, but only one port.
        self.port = first.listeners["tcp"].rsplit(":", 1)[1]
        second.options["listeners.tcp"] = f"127.0.0.2:{self.port}"
        second.restart()

    def run(self, load, hosts):
        """Returns the `end` record of one run. Each run has its own tenant, so that it meets no earlier session."""
        number = next(self.numbers)
        records = self.cluster.directory / f"run-{number}.jsonl"
        result = subprocess.run(
            [GENERATOR, "pair", *load.split(), *hosts.split(), "-p", self.port, "-u", f"costs-{number}/load",
             "--pid", ",".join(str(node.process.pid) for node in self.cluster.nodes), "--json", records,
             "--warmup", "0.5", "--duration", str(self.options.seconds), "--quiet"],
            capture_output=True, text=True, timeout=self.options.seconds + 120)
        if result.returncode:
            sys.exit(f"FAILED: apus-perf pair {load} {hosts}\n{result.stdout}{result.stderr}")
        return json.loads(records.read_text().splitlines()[-1])

    def durable(self):
        rounds = range(self.options.rounds)
        full = [self.run(DURABLE, TWO_NODES) for _ in rounds]
        row("durable: messages per second", [run["received_per_second"] for run in full])
        row("durable: CPU microseconds per message", map(cpu_microseconds, full))
        row("durable: messages per second and core", [1e6 / cpu_microseconds(run) for run in full])
        rate = round(statistics.median(run["received_per_second"] for run in full) / 2)
        half = [self.run(f"{DURABLE} --rate {rate}", TWO_NODES) for _ in rounds]
        row(f"durable at {rate:,} per second: CPU microseconds per message", map(cpu_microseconds, half))
        for percentile in 50, 99:
            row(f"the same: p{percentile} of delivery, ms", [latency_ms(run, percentile) for run in half])

    def transient(self, name, load):
        ratios = [
            cpu_microseconds(self.run(load, TWO_NODES)) / cpu_microseconds(self.run(load, ONE_NODE))
            for _ in range(self.options.rounds)]
        row(f"transient, {name}: CPU across two nodes, relative to one node", ratios)


def cpu_microseconds(run):
    return sum(run["cpu_us_per_message"].values())


def latency_ms(run, percentile):
    return next(point["value_us"] for point in run["latency_us"]["points"] if point["percentile"] >= percentile) / 1000


def row(name, values):
    values = list(values)
    median, least, most = (
        f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
        for value in (statistics.median(values), min(values), max(values)))
    print(f"| {name} | {median} [{least} to {most}] |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="an option of the nodes")
    options = parser.parse_args()
    # SIGTERM must end the nodes too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with harness.Cluster() as cluster:
        bench = Bench(cluster, options)
        for name, load in TRANSIENT.items():
            bench.transient(name, load)
        bench.durable()


if __name__ == "__main__":
    main()
