"""Runs rehearsal.yaml against three store nodes and two front nodes. `make rehearsal` calls it.

apus-perf checks the messages. This script causes the machines' faults, and checks presence, the sink, the books,
latency, memory and disk. It runs in a network namespace of its own.
"""

import argparse
import collections
import contextlib
import csv
import json
import math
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
from collections.abc import Callable, Iterator

import certificates
import harness
import rehearsal_books
from destinations import Web
from machine_faults import Machine
from rehearsal_load import LoadProbe
from rehearsal_poison import PoisonedGroup
from rehearsal_sabotage import IMPLIED_FAILURES, Sabotage

# Whether a check has passed, or None if it was skipped; and its figures.
Verdict = tuple[bool | None, str]
Size = collections.namedtuple("Size", "devices sleepers rate image step memory_mib settle_seconds")
FULL = Size(20_000, 100_000, 500, "128KiB", 15, 1024, 150)
SHORT = Size(300, 1_000, 50, "128KiB", 4, 512, 150)
CASUALTIES = 20
# The nodes and the generator share the cores. A storm of more TLS handshakes would measure the kernel's scheduler.
CARRIED_DEVICES_PER_CORE = 150
# Each of them publishes this often, which is at least once while a member of the keyed group stalls.
NOISE_PERIOD_SECONDS = 6
QUIET_P99_SECONDS = 0.25
# A message can wait for the outage of 5 s, an election, and two attempts to reconnect of up to 12 s each.
SURVIVORS_P99_SECONDS = 30
# After a rolling restart, one front node can have all clients. It also reserves 1,024 descriptors for itself.
SPARE_DESCRIPTORS = 2_000
# What a node may keep of the rehearsal: caches and write buffers, and the segments of its log.
MEMORY_KEPT_MIB, DISK_KEPT_MIB = 192, 256
START_SECONDS = 150
# The events may cause these drops, in numbers that no client can know. They hide no loss, as apus-perf allows none.
# - storeError: a publish has timed out without an acknowledgement, and its client has sent it again.
# - sessionClosed: a dashboard's clean session has ended. A node that is killed counts nothing.
UNPREDICTABLE_DROPS = {"fleet": ["storeError", "sessionClosed"], "quiet": ["storeError"]}
LINK_PORT = 7947
RULES = """default deny
allow publish data/%u
allow publish status/%u
allow subscribe commands/%u
allow subscribe firmware/image
allow publish,subscribe # user=fleet/service
allow subscribe $stream/history user=fleet/service
allow publish,subscribe # user=quiet/service
allow publish,subscribe # user=books/service
allow publish,subscribe # user=jobs/service
"""


def status_mib(node, name):
    return int(re.search(rf"{name}:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) >> 10


def disk_mib(node):
    return int(subprocess.run(["du", "-sm", node.data], capture_output=True, text=True).stdout.split()[0])


def carried_percent(size: Size) -> float:
    return min(100, 100 * CARRIED_DEVICES_PER_CORE * len(os.sched_getaffinity(0)) / size.devices)


class Site:
    """The cluster with its users, sink, stream and group, and what is observed of them."""

    def __init__(self, cluster, size):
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
                "listeners.tcp": f"{host}:1883", "listeners.web.kind": "ws", "listeners.web.address": f"{host}:8083"}
            cluster.add_node(options | (front if number > 3 else {"cluster.role": "store", "cluster.nodes": seeds}))
        self.nodes, self.stores = cluster.nodes, cluster.nodes[:3]
        self.fronts = cluster.nodes[3:]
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
        self.generate("casualty", [f"fleet/casualty-{number + 1}" for number in range(CASUALTIES)])
        self.secrets = self.generate("service", ["fleet/service", "quiet/service", "books/service", "jobs/service"])
        settings = ["ExtendedTopics=true", f"SessionInboxSize={rehearsal_books.QUEUE_SIZE}"]
        assert self.nodes[0].ctl("tenants", "set", "books", *settings).returncode == 0
        self.books = rehearsal_books.Books(self.fronts[1], self.secrets[2])
        self.poisoned = PoisonedGroup(self.fronts, self.secrets[3])

    def eventually(self, problem: Callable[[], object]) -> object:
        """Returns what `problem` still reports after the time to settle."""
        deadline = time.monotonic() + self.size.settle_seconds
        while (found := problem()) and time.monotonic() < deadline:
            time.sleep(2)
        return found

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

    def dropped(self, tenant: str) -> dict[str, int]:
        """The tenant's drops so far, by reason."""
        for node in self.nodes:
            self.observe(node)
        counts: collections.Counter[str] = collections.Counter()
        for (_, owner, reason), count in self.drops.items():
            if owner == tenant:
                counts[reason] += count
        return dict(+counts)

    def list_processes(self):
        self.cluster.write("pids", " ".join(str(node.process.pid) for node in self.nodes))

    def restart(self, node, number, pause=0):
        self.observe(node)
        node.stop(number)
        time.sleep(pause)
        node.launch()
        self.list_processes()
        harness.wait_until(node.is_ready, f"node {node.name} is ready", START_SECONDS)

    def wrong_presence(self, front):
        with front.connect(user="fleet/service", password=self.secrets[0], timeout=60) as client:
            client.subscribe("status/#")
            found = {}
            with contextlib.suppress(TimeoutError):
                while len(found) < self.size.devices + CASUALTIES:
                    message = client.receive(timeout=10)
                    found[message.topic] = message.payload.decode()
        counts = collections.Counter(f"{topic.partition('-')[0]} {state}" for topic, state in found.items())
        expected = {"status/device online": self.size.devices, "status/casualty offline": CASUALTIES}
        return counts != expected and dict(counts)

    def judge_presence(self, front: harness.Node) -> Verdict:
        problem = self.eventually(lambda: self.wrong_presence(front))
        return not problem, f"presence on node {front.name} is {problem or 'right'}"


class Events:
    """The commands of the scenario. A request names one, and gets its response when it is over."""

    def __init__(self, site, seed, sabotage):
        self.site, self.length, chance = site, 2 * site.size.step, random.Random(seed)
        self.slow, self.wrong = chance.sample(site.stores, 2)
        self.victim, self.clock_error = chance.choice(site.nodes), chance.choice([-2, 2]) * 86_400
        # One node is down at a time, because a majority must remain.
        self.restarts, self.running = threading.Lock(), set()
        self.sabotage = sabotage
        # By the group whose latency they accompany.
        self.probes: dict[str, LoadProbe] = {}
        self.presence: list[Verdict] = []

    def respond(self, request):
        self.running.add(request.path)
        try:
            getattr(self, request.path[1:])()
            getattr(self.sabotage, request.path[1:], lambda: None)()
            return 200
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            print(f"FAILED {request.path[1:]}: {error!r}", flush=True)
            return 500
        finally:
            self.running.remove(request.path)

    def begin_noise(self) -> None:
        self.probes["quiet"] = LoadProbe(self.site.cluster.directory)

    def end_noise(self) -> None:
        self.probes["quiet"].stop()

    def begin_faults(self) -> None:
        self.site.books.open()
        self.site.poisoned.open()
        self.probes["survivors"] = LoadProbe(self.site.cluster.directory)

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
        harness.wait_until(lambda: len(self.running) == 1, "the other events end", 4 * START_SECONDS)

    def check_presence(self):
        self.presence = [self.site.judge_presence(front) for front in self.site.fronts]
        self.probes["survivors"].stop()


def play(site, events, arguments):
    """Runs apus-perf, and returns its exit status and its results."""
    size, folder, control = site.size, site.cluster.directory, Web(events.respond)
    percent = carried_percent(size)
    carried = math.ceil(size.devices * percent / 100)
    print(f"The quiet tenant is judged beside {carried} of {size.devices} devices.", flush=True)
    control.start()
    site.list_processes()
    variables = {name.upper(): str(value) for name, value in size._asdict().items()} | {
        "FOLDER": str(folder), "LENGTH": str(2 * size.step),
        "CARRIED_PERCENT": str(percent), "IMAGES": str(carried + size.devices),
        "NOISE_RATE": str(size.devices // NOISE_PERIOD_SECONDS),
        "CAUSE": f"curl -fsS --noproxy 127.0.0.1 -d- {control.url}",
        "SERVICE_SECRET": site.secrets[0], "QUIET_SECRET": site.secrets[1]}
    command = [
        arguments.perf, "run", pathlib.Path(__file__).with_suffix(".yaml"), "--seed", str(arguments.seed),
        "-h", "127.0.0.4,127.0.0.5", "--server-name", "localhost", "--in-flight-connects", "600",
        "--json", folder / "run.json",
        "--ifaddr", ",".join(f"127.0.1.{number}" for number in range(1, 32)), "--report", folder / "report.html"]
    status = subprocess.run(command, env=os.environ | variables, timeout=1200).returncode
    return status, json.loads((folder / "run.json").read_text().splitlines()[-1])


def judge_latency(group: dict, limit_seconds: float, load: str, is_busy: bool) -> Verdict:
    """A limit that holds on a busy machine has passed. One that is missed there says nothing about the broker."""
    if "latency_us" not in group:
        return False, f"the group '{group['name']}' received nothing"
    seconds = group["latency_us"]["p99"] / 1e6
    text = f"the p99 of '{group['name']}' is {seconds:.3f} s, and its limit {limit_seconds} s; {load}"
    if seconds >= limit_seconds and is_busy:
        return None, f"the machine is too busy for a time limit: {text}"
    return seconds < limit_seconds, text


def judge_destinations(site: Site, counts: dict[str, dict[str, int]]) -> Iterator[Verdict]:
    owed = counts["devices"]["sent"]
    site.eventually(lambda: len(site.stamps) < owed)
    yield len(site.stamps) == owed, f"the sink has {len(site.stamps)} of {owed} messages"
    # A publish that was sent again can be stored twice. The historians have checked each message.
    kept = site.nodes[0].api("GET", "/streams/history?tenant=fleet").json["messages"]
    yield kept >= owed, f"the stream has {kept} of {owed} messages"


def judge_drops(site: Site, tenant: str, expected: dict[str, int]) -> Verdict:
    site.eventually(lambda: site.dropped(tenant) != expected)
    found = site.dropped(tenant)
    return found == expected, f"the drops of '{tenant}' are {found}" + f", not {expected}" * (found != expected)


def judge_books(site: Site, counts: dict[str, dict[str, int]]) -> Iterator[Verdict]:
    yield from site.books.close()
    yield judge_drops(site, "books", rehearsal_books.DROPS)
    expected = {tenant: {reason: count for reason, count in site.dropped(tenant).items() if reason in reasons}
                for tenant, reasons in UNPREDICTABLE_DROPS.items()}
    closed = expected["fleet"].get("sessionClosed", 0)
    # A casualty can fail between receiving its image and acknowledging it, so only the broker knows its queue.
    for number in range(CASUALTIES):
        closed += len(site.nodes[0].api("GET", f"/sessions/casualty-{number + 1}/queue?tenant=fleet").json["items"])
    closed += site.size.sleepers - counts["sleepers"]["received"]
    for tenant in ("fleet", "quiet"):
        site.nodes[0].ctl("clients", "expire", "--idle", "0s", "--tenant", tenant)
    yield judge_drops(site, "fleet", expected["fleet"] | {"sessionClosed": closed})
    yield judge_drops(site, "quiet", expected["quiet"])


def judge_resources(site: Site, before: dict[harness.Node, tuple[int, int]]) -> Iterator[Verdict]:
    site.nodes[0].api("DELETE", "/streams/history?tenant=fleet")

    def queued():
        return max(node.metrics()["apus_messages_stored"] for node in site.stores)

    def growth():
        return [max(measure(node) - before[node][index] for node in site.nodes)
                for index, measure in enumerate((lambda node: status_mib(node, "RssAnon"), disk_mib))]

    site.eventually(lambda: queued() or growth()[0] > MEMORY_KEPT_MIB or growth()[1] > DISK_KEPT_MIB)
    yield queued() == 0, f"{queued():.0f} messages are still queued"
    yield growth()[0] <= MEMORY_KEPT_MIB, f"a node keeps at most {growth()[0]} MiB more memory than at the start"
    yield growth()[1] <= DISK_KEPT_MIB, f"a node keeps at most {growth()[1]} MiB more on disk than at the start"
    for node in site.nodes:
        site.observe(node)
    yield max(site.peaks.values()) <= 1.1 * site.size.memory_mib, f"the peaks of memory are {dict(site.peaks)} MiB"


def rehearse(site: Site, arguments: argparse.Namespace) -> Iterator[Verdict]:
    before = {node: (status_mib(node, "RssAnon"), disk_mib(node)) for node in site.nodes}
    sabotage = Sabotage(site, outage_seconds=SURVIVORS_P99_SECONDS + 3) if arguments.sabotage else None
    events = Events(site, arguments.seed, sabotage)
    status, results = play(site, events, arguments)
    yield status == 0, f"apus-perf has exited with status {status}"
    if sabotage:
        checks = dict.fromkeys(IMPLIED_FAILURES, True) | {one["condition"]: one["passed"] for one in results["checks"]}
        del checks["casualties.received >= 0"]
        yield from ((has_passed, condition) for condition, has_passed in checks.items())
    groups = {group["name"]: group for group in results["groups"]}
    counts = {name: group["counts"] for name, group in groups.items()}
    probe = events.probes["quiet"]
    yield judge_latency(groups["quiet"], QUIET_P99_SECONDS, str(probe), probe.is_busy and not sabotage)
    probe = events.probes["survivors"]
    percent = carried_percent(site.size)
    load = f"{probe}; the cores carry {percent:.0f}% of the fleet"
    is_busy = probe.is_busy or percent < 100
    yield judge_latency(groups["survivors"], SURVIVORS_P99_SECONDS, load, is_busy and not sabotage)
    yield from events.presence
    yield from judge_destinations(site, counts)
    yield site.poisoned.close()
    if sabotage:
        sabotage.before_books()
    yield from judge_books(site, counts)
    if sabotage:
        sabotage.before_resources()
    yield from judge_resources(site, before)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--short", action="store_true", help="a small fleet, for about two minutes")
    parser.add_argument("--compact", action="store_true", help="has no effect: compact TLS is the default")
    parser.add_argument("--sabotage", action="store_true", help="break the cluster, and pass only if every check fails")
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
    size, room = SHORT if arguments.short else FULL, resource.getrlimit(resource.RLIMIT_NOFILE)[1] - SPARE_DESCRIPTORS
    if size.devices > room:
        print(f"The limit of open files allows only {room} of {size.devices} devices.", flush=True)
        size = size._replace(devices=room)
    if arguments.sabotage:
        size = size._replace(settle_seconds=4)
    status = 0
    with harness.Cluster() as cluster:
        try:
            for has_passed, text in rehearse(Site(cluster, size), arguments):
                labels = {True: "MISSED", False: "caught"} if arguments.sabotage else {True: "ok    ", False: "FAILED"}
                print(labels.get(has_passed, "skipped:"), text, flush=True)
                status |= has_passed == arguments.sabotage
        finally:
            arguments.output.mkdir(parents=True, exist_ok=True)
            for path in [*cluster.directory.glob("log-*"), *cluster.directory.glob("report.html")]:
                shutil.copy(path, arguments.output)
    print(f"The rehearsal with seed {arguments.seed} {'FAILED' if status else 'passed'}; see {arguments.output}.")
    return status


if __name__ == "__main__":
    sys.exit(main())
