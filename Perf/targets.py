#!/usr/bin/env python3
"""Measures apus against its targets (Docs/PERFORMANCE.md) and prints them as a table.

    Perf/targets.py --mqload PATH [--rounds 5] [--seconds 1] [--only REGEX]

Each row compares apus, on both pollers, with a peer: mqload's forwarder, mosquitto, or apus under
another load. They take turns, each started afresh; a figure is the median of the rounds' ratios, with
the smallest and the largest. A missed target is printed in bold. The status is 1 only if a run failed.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time

BUILD = pathlib.Path(__file__).resolve().parent.parent / ".build" / "release"
POLLERS = ["epoll", "io_uring"]
MOSQUITTO = """listener {port} 127.0.0.1
allow_anonymous true
set_tcp_nodelay true
max_inflight_messages 0
max_queued_messages 0
log_type none
"""


@dataclasses.dataclass
class Row:
    name: str
    target: float
    peer: str  # "forwarder", "mosquitto", "apus" on the same poller, or "" for a figure by itself
    load: str  # arguments of mqload, or "apus-perf ..."
    figure: str = "cpu_us_per_msg"
    peer_load: str = ""
    loops: int = 1
    is_floor: bool = False
    is_difference: bool = False  # of the two figures, not their ratio
    rounds_max: int = 100


PAIR_0 = "throughput --mode pair --payload 16 --lag 5000"
PAIRS_1 = "throughput --mode pair --pubs 10 --qos 1 --payload 64"
FAN_OUT = "throughput --mode fanout --pubs 1 --subs 100 --payload 64 --lag 200"
FAN_IN = "throughput --mode fanin --pubs 100 --subs 1 --qos 1 --window 10 --payload 64"
SHARE = "throughput --mode share --qos 1 --payload 64"
PAIRS = "throughput --mode pair --payload 64"
TOPICS = "throughput --mode fanin --pubs 1 --subs 1 --payload 64 --lag 5000 --topics"
NEW_PAIRS = "throughput --mode fanin --pubs 10 --subs 10 --qos 1 --payload 64 --topics 1m"
MILLION = "subs --n 1m"
# In front of a load: other clients hold a million filters meanwhile.
AMONG_MILLION = "among-million "

ROWS = [
    Row("pair QoS 0, 16 B", 6, "forwarder", PAIR_0),
    Row("pair QoS 0, 256 B", 6, "forwarder", PAIR_0.replace("16", "256")),
    Row("fan-out 1 to 100", 3, "forwarder", FAN_OUT),
    Row("10 pairs QoS 1", 5, "forwarder", PAIRS_1),
    Row("one message a write, 100 pairs", 1.15, "forwarder", f"{PAIRS} --pubs 100 --lag 1"),
    Row("2,500 pairs, 4 messages a second each", 1, "forwarder", f"{PAIRS} --pubs 2500 --rate 10k"),
    Row("p99 in ms above the peer's, 10 pairs QoS 1 at 1.8 million a second", 1, "forwarder",
        f"{PAIRS_1} --rate 1.8m", "p99_ms", is_difference=True),
    Row("pair QoS 0, 16 B", 0.03, "mosquitto", PAIR_0),
    Row("10 pairs QoS 1", 0.025, "mosquitto", PAIRS_1),
    Row("10 pairs QoS 2", 0.025, "mosquitto", f"{PAIRS} --pubs 10 --qos 2"),
    Row("fan-out 1 to 100", 0.04, "mosquitto", FAN_OUT),
    Row("fan-in 100 to 1, QoS 1", 0.05, "mosquitto", FAN_IN),
    Row("4 to a group of 4, QoS 1", 0.05, "mosquitto", f"{SHARE} --pubs 4 --subs 4"),
    Row("10 pairs at 10,000 a second", 0.75, "mosquitto", f"{PAIRS} --pubs 10 --rate 10k"),
    Row("a connection opened", 0.6, "mosquitto", "connect --n 9000 --hold 0", "cpu_us_per_connect"),
    Row("100,000 retained to one subscriber", 0.1, "mosquitto",
        "retain --retained 100k --subs 1 --keep", "cpu_us_per_retained_delivery"),
    Row("no match among a million subscriptions", 0.1, "mosquitto", MILLION, "cpu_us_per_miss_pub",
        rounds_max=1),
    Row("bytes a subscription, of a million", 0.2, "mosquitto", MILLION,
        "bytes_per_subscription_rss", rounds_max=1),
    # The runs of a large group take a second to grow.
    *[Row(f"rate of a group of {count:,}, to 10 pairs", 0.8, "apus",
          f"{SHARE} --pubs 10 --subs {count} --warmup 1.5", "recv_per_s", PAIRS_1, is_floor=True)
      for count in [1, 10, 100, 1000]],
    *[Row(f"rate of a group of {count} with new topics, to 10 pairs {name}", 0.8, "apus",
          f"{SHARE} --pubs 10 --subs {count} --topics 1m", "recv_per_s", pairs, is_floor=True)
      for count, name, pairs in [
          (10, "with one each", PAIRS_1), (10, "with new ones", NEW_PAIRS), (100, "with new ones", NEW_PAIRS)]],
    Row("new topics, to 256 cached ones", 1.5, "apus", f"{TOPICS} 1m", peer_load=f"{TOPICS} 256"),
    Row("the same among a million filters", 1.5, "apus", f"{AMONG_MILLION}{TOPICS} 1m",
        peer_load=f"{AMONG_MILLION}{TOPICS} 256", rounds_max=1),
    Row("two loops to one, 10 pairs QoS 1", 1.18, "apus", PAIRS_1, loops=2),
    Row("two loops to one, fan-out", 1.18, "apus", FAN_OUT, loops=2),
    Row("`apus-perf` to `mqload`, 10 pairs QoS 1", 1.1, "apus",
        "apus-perf pair -q 1 --publishers 10 --subscribers 10", peer_load=PAIRS_1),
    Row("bytes of an idle connection, of 18,000", 700, "", "connect --n 18000 --per 1 --hold 0",
        "bytes_per_conn_rss", rounds_max=3),
]


def broker_command(name, loops, load, port, work, options):
    if name == "forwarder":
        return [options.mqload, "null", "--port", str(port), "--qos", str(int("--qos 1" in load))]
    if name == "mosquitto":
        (work / "conf").write_text(MOSQUITTO.format(port=port))
        return ["/usr/sbin/mosquitto", "-c", work / "conf"]
    settings = [f"listeners.tcp=127.0.0.1:{port}", f"poller={name}", f"loops={loops}", "storage=memory"]
    return [options.build / "apus", "serve", "--data", work / "data"] + [f"--set={s}" for s in settings]


@contextlib.contextmanager
def broker(name, loops, load, work, options):
    """Port and process number of a broker that listens."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    process = subprocess.Popen(
        broker_command(name, loops, load, port, work, options),
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        for _ in range(500):
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", port)) == 0:
                    break
            time.sleep(0.01)
        yield port, process.pid
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def million_filters(port, pid, options):
    """Begins when the broker has taken them and is idle again."""
    def ticks():
        time.sleep(1)
        return sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().split()[13:15]))

    words = f"connect --n 100 --per 10k --hold 300 --prefix held --cid held --port {port} --quiet".split()
    holder = subprocess.Popen([options.mqload, *words], stdout=subprocess.DEVNULL)
    try:
        before = ticks()
        while (now := ticks()) > before + 5:
            before = now
        if holder.poll() is not None:
            raise subprocess.CalledProcessError(holder.returncode, holder.args)
        yield
    finally:
        holder.kill()
        holder.wait()


def run(name, loops, load, options):
    """The figures of one load on a fresh broker."""
    with contextlib.ExitStack() as stack:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        port, pid = stack.enter_context(broker(name, loops, load, work, options))
        if load.startswith(AMONG_MILLION):
            stack.enter_context(million_filters(port, pid, options))
        words = load.removeprefix(AMONG_MILLION).split()
        words += f"--port {port} --pid {pid} --duration {options.seconds} --quiet".split()
        words += [] if "--warmup" in words else ["--warmup", "0.3"]
        if words[0] != "apus-perf":
            figures = json.loads(subprocess.check_output([options.mqload, *words], timeout=300))
            return {**figures, "p99_ms": figures.get("latency_us", {}).get("p99", 0) / 1000}
        subprocess.check_output([options.build / words[0], *words[1:], "--json", work / "run"], timeout=300)
        end = json.loads((work / "run").read_text().splitlines()[-1])
        return {"cpu_us_per_msg": sum(end["cpu_us_per_message"].values())}


def measure(row, poller, results, options):
    """Own figure and the peer's. Rows of one round share the `results` of equal runs."""
    def figure(*key):
        if key not in results:
            results[key] = run(*key, options)
        return results[key][row.figure]

    peer = poller if row.peer == "apus" else row.peer
    return figure(poller, row.loops, row.load), figure(peer, 1, row.peer_load or row.load) if peer else 1


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}" if value >= 1 else f"{value:.2g}"


def cell(row, pairs):
    if not pairs:
        return "failed"
    ratios = [own - peer if row.is_difference else own / peer for own, peer in pairs]
    median = statistics.median(ratios)
    mark = "**" if (median < row.target if row.is_floor else median > row.target) else ""
    spread = f" [{number(min(ratios))} to {number(max(ratios))}]" if len(ratios) > 1 else ""
    own, peer = (number(statistics.median(side)) for side in zip(*pairs))
    return f"{mark}{number(median)}{mark}{spread}" + (f" ({own} / {peer})" if row.peer else "")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mqload", required=True, type=os.path.abspath, help="the load generator")
    parser.add_argument("--build", type=pathlib.Path, default=BUILD, help="folder of apus and apus-perf")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--only", default="", metavar="REGEX", help="of the rows' names")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    rows = [(row, {poller: [] for poller in POLLERS}) for row in ROWS if re.search(options.only, row.name)]
    status = 0
    for turn in range(options.rounds):
        results = {}
        # Runs that are compared stay close in time.
        for row, found in sorted(rows, key=lambda one: one[0].peer_load or one[0].load):
            for poller in POLLERS if turn < row.rounds_max else []:
                try:
                    found[poller].append(measure(row, poller, results, options))
                except subprocess.SubprocessError as error:
                    print(f"{row.name}, {poller}: {error}", file=sys.stderr)
                    status = 1
    print(f"| workload | against | target | {' | '.join(POLLERS)} |\n|---|---|---|---|---|")
    for row, found in rows:
        cells = " | ".join(cell(row, found[poller]) for poller in POLLERS)
        print(f"| {row.name} | {row.peer} | {'≥' if row.is_floor else '≤'} {row.target} | {cells} |")
    return status


if __name__ == "__main__":
    sys.exit(main())
