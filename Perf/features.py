#!/usr/bin/env python3
"""Prints what the interfaces of Apus cost for each item, at a usual size and at ten times that.

Each job gets new nodes. CPU is that of the nodes and of the commands that the job runs. A cost that grows with the size
shows a job that is not linear. APUS_BINARY names the broker.
"""

import argparse
import contextlib
import json
import multiprocessing
import multiprocessing.connection
import pathlib
import re
import resource
import struct
import sys
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Tests/System/EndToEnd"))
import harness  # type: ignore[import-not-found]  # noqa: E402
import mqtt_client as mqtt  # type: ignore[import-not-found]  # noqa: E402

PAYLOAD = json.dumps({"temperature": 21.5, "note": "x" * 70})
BURST = 100
PATIENCE_SECONDS = 3_600

Work = Callable[[], object]


class Site:
    """Running nodes. Clients and commands use the first one."""

    def __init__(self, cluster: Any, node_count: int) -> None:
        self.cluster, self.nodes = cluster, cluster.start(node_count, harness.UNTIMED)
        self.node = self.nodes[0]

    def cpu_seconds(self) -> float:
        """Linux has a clock for the CPU time of each process."""
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        clocks = (~node.process.pid << 3 | 2 for node in self.nodes)
        return sum(map(time.clock_gettime, clocks)) + commands.ru_utime + commands.ru_stime

    def api(self, method: str, path: str, body: object = None) -> Any:
        response = self.node.api(method, path, body)
        assert response.status < 300, response.text
        return response.json if response.body else None

    def ctl(self, *words: object) -> None:
        done = self.node.ctl(*words, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stderr

    def file(self, records: Iterable[object]) -> pathlib.Path:
        return pathlib.Path(self.cluster.write("records", "\n".join(map(json.dumps, records))))

    def add_sessions(self, count: int) -> None:
        records = ({"client": f"device-{number}", "user": "", "filter": "all/#"} for number in range(count))
        self.ctl("subscriptions", "import", self.file(records))


def bursts(count: int) -> Iterator[range]:
    return (range(start, min(start + BURST, count)) for start in range(0, count, BURST))


def messages(site: Site, count: int, prefix: str = "", setting: str = "") -> Work:
    """To a connected persistent session."""
    if setting:
        site.ctl("tenants", "set", "default", setting)
    reader, writer = site.node.connect("reader", clean=False), site.node.connect("writer")
    reader.subscribe("site/#")

    def work() -> None:
        for burst in bursts(count):
            writer.publish_all([mqtt.Message(f"{prefix}site/{n % BURST}", PAYLOAD, 1, False, {}) for n in burst])
            for _ in burst:
                reader.receive()
    return work


def delayed_messages(site: Site, count: int) -> Work:
    return messages(site, count, "$delayed/0/", "ExtendedTopics=true")


def mounted_messages(site: Site, count: int) -> Work:
    return messages(site, count, setting="MountPoints=legacy/")


def metered_messages(site: Site, count: int) -> Work:
    return messages(site, count, setting="TopicMetrics=" + ",".join(f"m{n}=site/{n}" for n in range(100)))


def batch_publish(site: Site, count: int) -> Work:
    site.add_sessions(1)
    body = {"messages": [{"topic": f"all/{number}", "payload": PAYLOAD} for number in range(BURST)]}
    return lambda: [site.api("POST", "/publish/batch", body) for _ in bursts(count)]


def subscribes(site: Site, count: int, clean: bool = False) -> Work:
    """One filter in each packet."""
    gateway = site.node.connect("gateway", clean=clean)

    def work() -> None:
        for burst in bursts(count):
            bodies = (struct.pack("!HB", n + 1, 0) + mqtt.prefixed(f"site/+/{n}") + b"\1" for n in burst)
            gateway.socket.sendall(b"".join(mqtt.packet(mqtt.SUBSCRIBE, body, 2) for body in bodies))
            for _ in burst:
                gateway.expect(mqtt.SUBACK)
    return work


def clean_subscribes(site: Site, count: int) -> Work:
    return subscribes(site, count, clean=True)


def list_sessions(site: Site, count: int) -> Work:
    site.add_sessions(count)

    def work() -> None:
        page = site.api("GET", "/sessions?limit=1000")
        while "cursor" in page:
            page = site.api("GET", "/sessions?limit=1000&cursor=" + urllib.parse.quote(page["cursor"]))
    return work


def list_clients_command(site: Site, count: int) -> Work:
    site.add_sessions(count)
    return lambda: site.ctl("clients", "list", "--all")


def import_sessions(site: Site, count: int) -> Work:
    return lambda: site.add_sessions(count)


def import_retained(site: Site, count: int) -> Work:
    path = site.file({"topic": f"site/{n % 50}/{n}", "payload": PAYLOAD, "qos": 1} for n in range(count))
    return lambda: site.ctl("retained", "import", path)


def export_retained(site: Site, count: int) -> Work:
    import_retained(site, count)()
    return lambda: site.ctl("retained", "export")


def import_tenants(site: Site, count: int) -> Work:
    records = [{"kind": "tenants", "name": f"t{n}", "settings": {"TotalConnections": 100}} for n in range(count)]
    path = site.file([{"kind": "start", "version": 1}, *records, {"kind": "end"}])
    return lambda: site.ctl("import", path)


def queue_for_offline(site: Site, count: int) -> Work:
    site.add_sessions(count)
    writer = site.node.connect("writer", timeout=PATIENCE_SECONDS)
    return lambda: writer.publish("all/firmware", PAYLOAD)


def purge_queues(site: Site, count: int) -> Work:
    queue_for_offline(site, count)()
    return lambda: site.ctl("clients", "purge", "--filter", "all/firmware")


# Each job prepares its work for a number of items, and has a usual number.
JOBS: list[tuple[Callable[[Site, int], Work], int]] = [
    (messages, 10_000), (mounted_messages, 10_000), (metered_messages, 10_000), (delayed_messages, 3_000),
    (batch_publish, 5_000), (subscribes, 900), (clean_subscribes, 900), (list_sessions, 4_000),
    (list_clients_command, 4_000), (import_sessions, 4_000), (import_retained, 10_000), (export_retained, 10_000),
    (import_tenants, 500), (queue_for_offline, 4_000), (purge_queues, 4_000),
]


def echo(address: str, parent: multiprocessing.connection.Connection) -> None:
    """Sends the parent the p99 of a quiet tenant's round trips, in milliseconds, when it asks."""
    client = mqtt.Client(address, "echo", user="quiet/echo")
    times: list[float] = []
    client.subscribe("echo")
    parent.send(None)
    while not times or not parent.poll(0.002):
        start = time.monotonic()
        client.publish("echo")
        client.receive()
        times.append(time.monotonic() - start)
    parent.send(sorted(times)[len(times) * 99 // 100] * 1_000)


@contextlib.contextmanager
def neighbour(site: Site, cells: list[str]) -> Iterator[None]:
    own, other = multiprocessing.Pipe()
    process = multiprocessing.Process(target=echo, args=(site.node.listeners["tcp"], other), daemon=True)
    process.start()
    own.recv()
    yield
    own.send(None)
    status = pathlib.Path(f"/proc/{site.node.process.pid}/status").read_text()
    cells += [f"{own.recv():.1f}", str(int(status.split("VmHWM:")[1].split()[0]) >> 10)]


def measure(job: Callable[[Site, int], Work], count: int, options: argparse.Namespace) -> list[str]:
    with harness.Cluster() as cluster:
        site = Site(cluster, options.nodes)
        work, more = job(site, count), list[str]()
        with neighbour(site, more) if options.neighbour else contextlib.nullcontext():
            cpu, start = site.cpu_seconds(), time.monotonic()
            work()
            cpu, seconds = site.cpu_seconds() - cpu, time.monotonic() - start
    return [f"{count:,}", f"{cpu / count * 1e6:.1f}", f"{seconds:.2f}", *more]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--only", default="", help="a regular expression for the names of the jobs")
    parser.add_argument("--scales", type=int, nargs="+", default=[1, 10], help="multiples of the usual sizes")
    parser.add_argument("--neighbour", action="store_true",
                        help="also measure a quiet tenant, whose messages add to the CPU, and the first node's memory")
    options = parser.parse_args()
    headings = ["items", "CPU µs/item", "seconds"] + ["quiet p99 ms", "peak MiB"] * options.neighbour
    print(f"{'job':<22}", *(f"{heading:>12}" for heading in headings))
    for job, usual in JOBS:
        for scale in options.scales if re.search(options.only, job.__name__) else []:
            cells = measure(job, usual * scale, options)
            print(f"{job.__name__:<22}", *(f"{cell:>12}" for cell in cells), flush=True)


if __name__ == "__main__":
    main()
