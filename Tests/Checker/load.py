"""mqload beside the faults: pairs, stored sessions and its soak, each run after run at one node."""

import collections
import itertools
import json
import os
import re
import shutil
import subprocess
import threading
import time

from nodes import wait_until

RUN_SECONDS_MAX = 90
# Arguments, and the field of the result that counts deliveries.
KINDS = {
    "pair": ("throughput --mode pair --pubs 4 --subs 4 --qos 2 --rate 400 --warmup 0 --duration 8", "received"),
    "session": ("session --n 10 --msgs 50 --qos 2 --window 10 --recheck", "received"),
    "soak": ("soak --clients 8 --payload 200 --offline --qos0-lossy --duration 8", "deliveries"),
}
# QoS 0 may be lost with a leader, so the soak does not wait for it, and is surprised when it comes a round
# later: as such, as the clearing of a retained message, or in the place of a replay.
LATE_QOS_0 = re.compile(r"unexpected message .* qos 0 |unknown payload .* \(0 bytes\)|came with (retain|qos) 0")
Run = collections.namedtuple("Run", "kind node begin end is_fine is_held deliveries text")


def is_only_late(text):
    """Whether a soak has told all its discrepancies, and late QoS 0 explains each."""
    lines = re.findall(r"soak round .*", text)
    # What else is said of a message that came late, such as its subscription identifier, follows from that.
    late = re.findall(r"(soak round .*: message \d+ ).* came with (?:retain|qos) 0", text)
    is_explained = all(LATE_QOS_0.search(line) or line.startswith(tuple(late)) for line in lines)
    return bool(lines) and is_explained and f" {len(lines)} discrepancies" in text


def is_only_held(result):
    """Whether a pair lacks nothing that was acknowledged. mqload gives up after two silent seconds, and a node
    may hold publishes for longer while the routes get a new leader."""
    faults = "duplicates order_violations misrouted corrupt publish_errors protocol_errors connections_lost"
    return (
        result.get("cmd") == "throughput" and result["acked"] <= result["received"] < result["sent"]
        and not any(result[name] for name in faults.split()))


def find_mqload():
    """$MQLOAD, or on the PATH; else None."""
    return os.environ.get("MQLOAD") or shutil.which("mqload")


class Load:
    """mqload does not reconnect, so its node must be spared until it has moved to another."""

    def __init__(self, program, node, seed):
        self.program, self.node, self.seed = program, node, seed
        self.runs, self.running, self.lock = [], {}, threading.Lock()
        self.threads = [threading.Thread(target=self.serve, args=(kind,)) for kind in KINDS]
        for thread in self.threads:
            thread.start()

    def command(self, kind, number):
        # A tenant for each run: nobody's `#` or retained messages meet those of another.
        return (self.node.host.command if self.node.host else []) + [
            self.program, *KINDS[kind][0].split(), "--port", self.node.ports["tcp"].rsplit(":", 1)[1],
            "--user", f"{kind}-{number}/load", "--seed", str(self.seed * 10_000 + number),
            "--drain", "30", "--max-time", str(RUN_SECONDS_MAX), *["--v5"] * (number % 2)]

    def serve(self, kind):
        for number in itertools.count():
            with self.lock:
                node, begin = self.node, time.monotonic()
                if not node:
                    return
                process = subprocess.Popen(
                    self.command(kind, number), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                    text=True, errors="replace")
                self.running[kind] = process
            line, table = process.communicate()
            result = json.loads(line) if line.endswith("}\n") else {}
            is_fine = process.returncode == 0 and not result.get("connections_lost")
            self.runs.append(Run(
                kind, node, begin, time.monotonic(), is_fine, is_only_held(result), result.get(KINDS[kind][1], 0),
                f"mqload {kind} {number} at node {node.name}: status {process.returncode}\n{table}"))
            if not is_fine:
                time.sleep(1)

    def move(self, node):
        """Returns when the runs at the former node are over. None: no more begin."""
        with self.lock:
            self.node, former = node, list(self.running.values())
        wait_until(
            lambda: all(process.returncode is not None for process in former), "mqload ends",
            RUN_SECONDS_MAX + 10)

    def close(self):
        with self.lock:
            self.node = None
            for process in self.running.values():
                process.kill()
        for thread in self.threads:
            thread.join()

    def judge(self, rounds):
        """What is wrong. A run does not count if a fault was allowed to take its connections, and did."""
        problems = []
        for kind in KINDS:
            runs = [run for run in self.runs if run.kind == kind]
            excused = late = held = 0
            for run in (run for run in runs if not run.is_fine):
                during = [one for one in rounds if one.begin < run.end and run.begin < one.end]
                if any(run.node in one.excused for one in during):
                    excused += 1
                elif is_only_late(run.text):
                    late += 1
                elif run.is_held and during:
                    held += 1
                else:
                    problems.append(f"in {', '.join(one.name for one in during) or 'no round'}: {run.text}")
            deliveries = sum(run.deliveries for run in runs if run.is_fine)
            print(
                f"mqload {kind}: {sum(run.is_fine for run in runs)} of {len(runs)} runs right, with "
                f"{deliveries} deliveries; undecided: {excused} by a restart of their node, {late} by late QoS 0, "
                f"{held} by publishes that were still held")
            if not deliveries:
                problems.append(f"mqload {kind} has checked nothing")
        return problems
