#!/usr/bin/env -S python3 -B
"""mqload's soak against a cluster: every connection of every client goes to a node chosen at random.

    soak.py [--nodes 3] [--seeds 3] [--seconds 15]

The soak takes the answer to a PINGREQ for proof that all before it has been delivered. MQTT promises no such
thing, and between nodes QoS 0 does come later. So each PINGREQ is held back for a moment, and in return no
QoS 0 message may be missing. It also wants order among all that a client gets, which shared groups do not
promise: a run with no other complaint is counted apart.
"""

import argparse
import collections
import contextlib
import json
import pathlib
import random
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time

from load import find_mqload
from nodes import Cluster
from wire import frames, packet

PINGREQ = 0xC0
PING_DELAY_SECONDS = 0.15
# Of its 16 clients the last four have shared subscriptions, and no others.
MEMBER_OUT_OF_ORDER = re.compile(r"^soak round \d+: client 1[2-5]: .* \(order\)$", re.MULTILINE)


class Balancer:
    """A TCP port whose connections each lead to any of the nodes."""

    def __init__(self, nodes, rng):
        self.nodes, self.rng, self.counts = nodes, rng, collections.Counter()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, node = self.listener.accept()[0], self.rng.choice(self.nodes)
            self.counts[node.name] += 1
            server = socket.create_connection(tuple(node.ports["tcp"].split(":")))
            for source, sink in (client, server), (server, client):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.carry, args=(source, sink), daemon=True).start()

    @staticmethod
    def carry(source, sink):
        rest = b""
        with contextlib.suppress(OSError):
            while received := source.recv(1 << 16):
                whole, rest = frames(rest + received)
                for first, body in whole:
                    if first == PINGREQ:
                        time.sleep(PING_DELAY_SECONDS)
                    sink.sendall(packet(first, body))
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)


def soak(mqload, port, seed, version, seconds):
    """Its figures, or None. A tenant for each run: nobody meets the retained messages of another."""
    done = subprocess.run(
        [mqload, "soak", "--port", str(port), "--seed", str(seed), "--duration", str(seconds), "--offline",
         "--share", "--user", f"soak-{seed}-{version}/load", *["--v5"] * (version == 5)],
        capture_output=True, text=True, errors="replace")
    figures = json.loads(done.stdout) if done.returncode in (0, 1) else None
    if not figures or figures["discrepancies"] != len(MEMBER_OUT_OF_ORDER.findall(done.stderr)):
        print(f"FAILED: seed {seed}, MQTT {version}\n{done.stderr[-2000:]}")
        return None
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seeds", type=int, default=3, help="each with MQTT 3.1.1 and 5")
    parser.add_argument("--seconds", type=int, default=15)
    options, rng = parser.parse_args(), random.Random(1)
    with tempfile.TemporaryDirectory(prefix="apus-soak-") as folder:
        work = pathlib.Path(folder)
        if not (mqload := find_mqload(work)):
            sys.exit("error: mqload not found; set MQLOAD to its path (see Docs/BENCHMARKING.md)")
        with contextlib.closing(Cluster(work, options.nodes, rng)) as cluster:
            balancer = Balancer(cluster.nodes, rng)
            runs = [
                soak(mqload, balancer.port, seed, version, options.seconds)
                for seed in range(1, options.seeds + 1) for version in (3, 5)]
    deliveries, reconnects, disorders = (
        sum(run[name] for run in runs if run) for name in ("deliveries", "reconnects", "discrepancies"))
    print(
        f"soak: {len(runs)} runs, {runs.count(None)} failed; {deliveries} deliveries, {disorders} of them out of "
        f"order to members of groups; {reconnects} reconnects; connections by node: "
        f"{dict(sorted(balancer.counts.items()))}")
    return 0 if all(runs) else 1


if __name__ == "__main__":
    sys.exit(main())
