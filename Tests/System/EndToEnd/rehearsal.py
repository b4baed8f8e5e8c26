"""Runs rehearsal.yaml against three store nodes and two front nodes. `make rehearsal` calls it.

apus-perf checks the messages. This script causes the machines' faults, and checks presence, the sink, the counts of
drops, memory and disk. It runs in a network namespace of its own.
"""

import argparse
import collections
import contextlib
import csv
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import threading
import time

import certificates
import harness
from destinations import Web
from machine_faults import Machine

Size = collections.namedtuple("Size", "devices sleepers rate image step memory_mib quiet_median")
FULL = Size(20_000, 100_000, 500, "128KiB", 15, 1024, "250ms")
# It shares its machine with other tests, so it does not judge latency.
SHORT = Size(300, 1_000, 50, "128KiB", 4, 512, "1h")
# What a node may keep of the rehearsal: caches and write buffers, and the segments of its log.
MEMORY_KEPT_MIB, DISK_KEPT_MIB = 192, 256
SETTLE_SECONDS = 150
LINK_PORT = 7947
RULES = """default deny
allow publish data/%u
allow publish status/%u
allow subscribe commands/%u
allow subscribe firmware/image
allow publish,subscribe # user=fleet/service
allow subscribe $stream/history user=fleet/service
allow publish,subscribe # user=quiet/service
"""


def status_mib(node, name):
    return int(re.search(rf"{name}:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) >> 10


def disk_mib(node):
    return int(subprocess.run(["du", "-sm", node.data], capture_output=True, text=True).stdout.split()[0])


def eventually(problem):
    """Returns what `problem` still reports after the time to settle."""
    deadline = time.monotonic() + SETTLE_SECONDS
    while (found := problem()) and time.monotonic() < deadline:
        time.sleep(2)
    return found


class Site:
    """The cluster with its users, sink, stream and group, and what is observed of them."""

    def __init__(self, cluster, size, is_compact):
        self.cluster, self.size = cluster, size
        self.stamps, self.sink_seconds = set(), 0
        self.peaks, self.drops = collections.Counter(), {}
        certificate = cluster.certificate()
        seeds = [f"127.0.0.{number}:{LINK_PORT}" for number in (1, 2, 3)]
        for number in range(1, 6):
            host = f"127.0.0.{number}"
            options = {"loops": 2, "limits.memory": f"{size.memory_mib}MiB", "listeners.links": f"{host}:{LINK_PORT}",
                       "listeners.http": f"{host}:8091", "authentication.order": "store"}
            front = certificates.listener("secure", certificate) | {
                "cluster.role": "front", "cluster.join": seeds, "listeners.secure.address": f"{host}:8883",
                **({"listeners.secure.compact": True} if is_compact else {}),
                "listeners.tcp": f"{host}:1883", "listeners.web.kind": "ws", "listeners.web.address": f"{host}:8083"}
            cluster.add_node(options | (front if number > 3 else {"cluster.role": "store", "cluster.nodes": seeds}))
        self.nodes, self.stores = cluster.nodes, cluster.nodes[:3]
        self.machines = {node: Machine(cluster, node) for node in self.nodes}
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.wait_ready()
        assert self.nodes[0].ctl("rules", "import", "-", stdin=RULES).returncode == 0
        self.sink = Web(self.receive)
        self.sink.start()
        definition = {"tenant": "fleet", "topics": ["data/#"], "http": {"url": self.sink.url, "timeout": "3s"}}
        assert self.nodes[0].api("PUT", "/sinks/archive", definition).status == 201
        stream = {"topics": ["data/#"], "partitions": 4, "keep": {"bytes": "128MiB"}}
        assert self.nodes[0].api("PUT", "/streams/history?tenant=fleet", stream).status == 201
        group = {"filter": "data/#", "strategy": "topic[1]"}
        assert self.nodes[0].api("PUT", "/groups/keyed?tenant=fleet", group).status == 201
        self.generate("device", [f"fleet/device-{number + 1}" for number in range(size.devices)])
        self.generate("casualty", [f"fleet/casualty-{number + 1}" for number in range(20)])
        self.secrets = self.generate("service", ["fleet/service", "quiet/service"])

    def generate(self, name, users):
        done = self.nodes[0].ctl("users", "generate", "--file", "-", stdin="\n".join(users))
        assert done.returncode == 0, done.stderr
        self.cluster.write(f"{name}.csv", done.stdout)
        return [row[-1] for row in csv.reader(done.stdout.splitlines()[1:])]

    def receive(self, request):
        rows = json.loads(request.body)
        self.stamps.update(row["payload"] for row in rows)
        self.sink.accepted.clear()
        time.sleep(self.sink_seconds * len(rows))
        return 200

    def observe(self, node):
        """A node's peak and counters end with its process."""
        with contextlib.suppress(OSError, TypeError):
            self.peaks[node.name] = max(self.peaks[node.name], status_mib(node, "VmHWM"))
            for name, value in node.metrics().items():
                if name.startswith("apus_messages_dropped_total"):
                    key = (node.process.pid, *re.findall(r'"(.*?)"', name))
                    self.drops[key] = max(self.drops.get(key, 0), int(value))

    def list_processes(self):
        self.cluster.write("pids", " ".join(str(node.process.pid) for node in self.nodes))

    def restart(self, node, number, pause=0):
        self.observe(node)
        node.stop(number)
        time.sleep(pause)
        node.launch()
        self.list_processes()
        harness.wait_until(node.is_ready, f"node {node.name} is ready", SETTLE_SECONDS)

    def wrong_presence(self):
        # After a rolling restart, one front node can have all devices and no file descriptor left.
        front = min(self.nodes[-2:], key=lambda node: node.metrics()["apus_connections"])
        with front.connect(user="fleet/service", password=self.secrets[0], timeout=60) as client:
            client.subscribe("status/#")
            found = {}
            with contextlib.suppress(TimeoutError):
                while len(found) < self.size.devices + 20:
                    message = client.receive(timeout=10)
                    found[message.topic] = message.payload.decode()
        counts = collections.Counter(f"{topic.partition('-')[0]} {state}" for topic, state in found.items())
        return counts != {"status/device online": self.size.devices, "status/casualty offline": 20} and dict(counts)


class Events:
    """The commands of the scenario. A request names one, and gets its response when it is over."""

    def __init__(self, site, seed):
        self.site, self.length, chance = site, 2 * site.size.step, random.Random(seed)
        self.slow, self.wrong = chance.sample(site.stores, 2)
        self.victim, self.clock_error = chance.choice(site.nodes), chance.choice([-2, 2]) * 86_400
        # One node is down at a time, because a majority must remain.
        self.restarts, self.running = threading.Lock(), set()

    def respond(self, request):
        self.running.add(request.path)
        try:
            getattr(self, request.path[1:])()
            return 200
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            print(f"FAILED {request.path[1:]}: {error!r}", flush=True)
            return 500
        finally:
            self.running.remove(request.path)

    def slow_sink(self):
        self.site.sink_seconds = 0.03
        time.sleep(self.length)
        self.site.sink_seconds = 0

    def slow_disk(self):
        self.site.machines[self.slow].set(sync_milliseconds=500)
        time.sleep(self.length)
        self.site.machines[self.slow].set()

    def clock_step(self):
        self.site.machines[self.wrong].set(clock_error_seconds=self.clock_error)
        time.sleep(self.length)
        self.site.machines[self.wrong].set()

    def short_outage(self):
        rules = f"type filter hook input priority 0; th dport {LINK_PORT} drop; th sport {LINK_PORT} drop;"
        subprocess.run(["nft", f"table inet outage {{ chain input {{ {rules} }}; }}"], check=True)
        time.sleep(5)
        subprocess.run(["nft", "delete table inet outage"], check=True)

    def killed_node(self):
        with self.restarts:
            self.site.restart(self.victim, signal.SIGKILL, pause=self.site.size.step)

    def rolling_restart(self):
        for node in self.site.nodes:
            with self.restarts:
                self.site.restart(node, signal.SIGTERM)

    def recovery(self):
        harness.wait_until(lambda: len(self.running) == 1, "the other events end", 4 * SETTLE_SECONDS)

    def check_presence(self):
        problem = eventually(self.site.wrong_presence)
        assert not problem, problem


def play(site, arguments):
    """Runs apus-perf, and returns its exit status and the counts of each group."""
    size, folder, control = site.size, site.cluster.directory, Web(Events(site, arguments.seed).respond)
    control.start()
    site.list_processes()
    variables = {name.upper(): str(value) for name, value in size._asdict().items()} | {
        "FOLDER": str(folder), "LENGTH": str(2 * size.step),
        "CAUSE": f"curl -fsS --noproxy 127.0.0.1 -d- {control.url}",
        "SERVICE_SECRET": site.secrets[0], "QUIET_SECRET": site.secrets[1]}
    command = [
        arguments.perf, "run", pathlib.Path(__file__).with_suffix(".yaml"), "--seed", str(arguments.seed),
        "-h", "127.0.0.4,127.0.0.5", "--server-name", "localhost", "--in-flight-connects", "600",
        "--json", folder / "run.json",
        "--ifaddr", ",".join(f"127.0.1.{number}" for number in range(1, 32)), "--report", folder / "report.html"]
    status = subprocess.run(command, env=os.environ | variables, timeout=1200).returncode
    groups = json.loads((folder / "run.json").read_text().splitlines()[-1])["groups"]
    return status, {group["name"]: group["counts"] for group in groups}


def judge(site, counts, before):
    """Yields whether each check has passed, and its figures."""
    owed = counts["devices"]["sent"] - counts["devices"]["unacknowledged"]
    yield not eventually(lambda: len(site.stamps) < owed), f"the sink has {len(site.stamps)} of {owed} messages"

    kept = site.nodes[0].api("GET", "/streams/history?tenant=fleet").json["messages"]
    yield kept >= owed, f"the stream has {kept} of {owed} messages"
    site.nodes[0].api("DELETE", "/streams/history?tenant=fleet")

    def queued():
        for tenant in ("fleet", "quiet"):
            site.nodes[0].ctl("clients", "expire", "--idle", "0s", "--tenant", tenant)
        return max(node.metrics()["apus_messages_stored"] for node in site.stores)

    def growth():
        return [max(measure(node) - before[node][index] for node in site.nodes)
                for index, measure in enumerate((lambda node: status_mib(node, "RssAnon"), disk_mib))]

    eventually(lambda: queued() or growth()[0] > MEMORY_KEPT_MIB or growth()[1] > DISK_KEPT_MIB)
    yield queued() == 0, f"{queued():.0f} messages are still queued"
    yield growth()[0] <= MEMORY_KEPT_MIB, f"a node keeps at most {growth()[0]} MiB more memory than at the start"
    yield growth()[1] <= DISK_KEPT_MIB, f"a node keeps at most {growth()[1]} MiB more on disk than at the start"
    drops = collections.Counter()
    for node in site.nodes:
        site.observe(node)
    for (_, tenant, reason), count in site.drops.items():
        drops[f"{tenant} {reason}"] += count
    # The sleepers' images are dropped with their sessions, which must not hide another loss.
    counted = sum(count for name, count in drops.items() if name.startswith("fleet") and "session" not in name)
    lost = sum(group["lost"] for group in counts.values())
    yield lost <= counted, f"subscribers lack {lost} messages, and the drops are {dict(+drops)}"
    yield max(site.peaks.values()) <= 1.1 * site.size.memory_mib, f"the peaks of memory are {dict(site.peaks)} MiB"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--short", action="store_true", help="a small fleet, for about two minutes")
    parser.add_argument("--compact", action="store_true", help="use compact TLS connections")
    parser.add_argument("--perf", default=harness.BINARY + "-perf", help="the load generator")
    parser.add_argument("--output", type=pathlib.Path, default=harness.ROOT / ".build-ci/rehearsal",
                        help="the folder for the report and the logs")
    arguments = parser.parse_args()
    if "REHEARSAL_NAMESPACE" not in os.environ:
        os.environ.update(REHEARSAL_NAMESPACE="1", PATH=os.environ["PATH"] + ":/usr/sbin:/sbin")
        os.execvp("unshare", ["unshare", "--net", *(["--map-root-user"] if os.getuid() else []), *sys.orig_argv])
    subprocess.run(["ip", "link", "set", "lo", "up", "mtu", "1500"], check=True)
    # The devices share the nodes' kernel. With a server's buffers, they would use up its memory for TCP.
    pathlib.Path("/proc/sys/net/ipv4/tcp_rmem").write_text("4096 16384 6291456")
    size, room = SHORT if arguments.short else FULL, resource.getrlimit(resource.RLIMIT_NOFILE)[1] - 1_000
    if size.devices > room:
        print(f"The limit of open files allows only {room} of {size.devices} devices.", flush=True)
        size = size._replace(devices=room)
    with harness.Cluster() as cluster:
        try:
            site = Site(cluster, size, arguments.compact)
            before = {node: (status_mib(node, "RssAnon"), disk_mib(node)) for node in site.nodes}
            status, counts = play(site, arguments)
            for is_good, text in judge(site, counts, before):
                print("ok    " if is_good else "FAILED", text, flush=True)
                status |= not is_good
        finally:
            arguments.output.mkdir(parents=True, exist_ok=True)
            for path in [*cluster.directory.glob("log-*"), *cluster.directory.glob("report.html")]:
                shutil.copy(path, arguments.output)
    print(f"The rehearsal with seed {arguments.seed} {'FAILED' if status else 'passed'}; see {arguments.output}.")
    return status


if __name__ == "__main__":
    sys.exit(main())
