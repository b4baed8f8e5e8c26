"""Checks the accounts of memory and disk against reality: `measure_memory.py [PART...]`.

sizes      prints the charge for each kind of stored state, for the table in SCALING.md
accounts   grows each kind of state, and compares the charges with resident memory and with the directory
limits     grows each kind through a front node until it is refused, beside another tenant
queues     compares offline sessions that have 100 expiring messages with empty ones [SESSIONS=100000]
downloads  has TLS devices download their own 1 MiB at 4 KiB/s, from one node and from a front node [DEVICES=2000]
"""

import contextlib
import os
import pathlib
import re
import resource
import socket
import ssl
import sys
import time
from collections.abc import Callable, Iterator

import certificates
import harness
import measuring
import tenant_state
from mqtt_client import CONNECT, packet, prefixed
from tenant_state import BATCH, KINDS, USER, State

MIB = 1 << 20
OPTIONS = {"tenantDefaults.ExtendedTopics": True, "tenantDefaults.MaxTopicFiltersPerSub": 100}
# The allocator returns freed memory within this time.
DECAY_SECONDS = 15
# An idle node writes its changes within this time, and frees them (`IdleCheckpoints.interval`).
CHECKPOINT_SECONDS = 30
# A node that reads nothing empties the store's cache within this time (`RocksStateStore.cacheIdleSecondsMax`).
CACHE_IDLE_SECONDS = 30
# Closed connections have left the accounts within this time.
SETTLE_SECONDS = 3
CHARGED = 'apus_tenant_memory_bytes{tenant="maker"}'
Results = Iterator[tuple[bool, str]]


def peak_bytes(node: harness.Node) -> int:
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) << 10


def sample(node: harness.Node) -> list[float]:
    metrics = node.metrics()
    return [measuring.memory_bytes(node), metrics.get(CHARGED, 0),
            sum(value for name, value in metrics.items() if name.startswith("apus_memory_bytes{")),
            sum(file.stat().st_size for file in node.data.rglob("*.sst")),
            metrics.get('apus_tenant_disk_bytes{tenant="maker"}', 0)]


def grow(state: State, step: Callable[[State], int], charged: int) -> int:
    count = 0
    while state.node.metrics().get(CHARGED, 0) < charged:
        count += sum(step(state) for _ in range(1 + count // 2_000))
    time.sleep(CHECKPOINT_SECONDS + DECAY_SECONDS)
    return count


def sizes() -> Results:
    def queue(state: State) -> int:
        state.connect([own])
        state.count -= BATCH
        return state.publish(own, 50)

    own = "fleet/%/commands"
    further = [f"fleet/%/channel/{number}/commands" for number in range(4)]
    kinds: dict[str, Callable[[State], int]] = {
        "session with one filter": lambda state: state.connect([own]),
        "session with four further filters": lambda state: state.connect([own, *further]),
        "session with one filter and a queued message": queue,
        **{name: step for name, step in KINDS.items() if "message" in name}}
    for name, step in kinds.items():
        with harness.Cluster() as cluster:
            node = cluster.start(1, OPTIONS)[0]
            with contextlib.closing(State(node)) as state:
                # The first thousand include the fixed costs of a tenant.
                counts, charges = [], []
                for _ in range(2):
                    counts.append(sum(step(state) for _ in range(5)))
                    time.sleep(SETTLE_SECONDS)
                    charges.append(node.metrics()[CHARGED])
            yield counts == [5 * BATCH] * 2, f"{name}: {(charges[1] - charges[0]) / (5 * BATCH):.0f} B"


def accounts() -> Results:
    for name, step in (KINDS | {"upload of 60 kB": lambda state: state.begin_uploads(60_000)}).items():
        with harness.Cluster() as cluster:
            node = cluster.start(1, OPTIONS)[0]
            with contextlib.closing(State(node)) as state:
                # The first use of the store and the allocator has a fixed cost of up to 30 MiB, which builds up slowly.
                grow(state, step, 60 * MIB)
                before, count = sample(node), grow(state, step, 140 * MIB)
                grown = [(new - old) / count for new, old in zip(sample(node), before, strict=True)]
            resident, charged, explained, files, stored = grown
            yield explained >= 0.85 * resident, (
                f"{name}: {resident:.0f} B resident, {explained / resident:.0%} explained, {charged:.0f} B charged; "
                f"{files:.0f} B in state files, {stored:.0f} B charged")


def limits() -> Results:
    limit = 192 * MIB
    for name, step in KINDS.items():
        with harness.Cluster() as cluster:
            nodes = cluster.start_with_front(OPTIONS | {"limits.memory": limit})
            with contextlib.closing(State(nodes[1])) as state:
                refusals = 0
                while refusals < 20 and max(map(peak_bytes, nodes)) < 2 * limit:
                    refusals += step(state) < BATCH
                served = sum(tenant_state.is_served(nodes[1], f"sensor-{number}") for number in range(10))
                peaks = [peak_bytes(node) / limit for node in nodes]
            yield max(peaks) <= 1.1 and served == 10, (
                f"{name}: refused at {state.count}; store {peaks[0]:.2f} and front {peaks[1]:.2f} of the limit; "
                f"another tenant served {served} of 10 times")


def queues() -> Results:
    def at_rest() -> int:
        node.stop()
        node.launch()
        # A start reads every message of a short queue.
        harness.wait_until(node.is_ready, "the node has loaded its queues", 1_800)
        harness.wait_until(lambda: not node.metrics()["apus_rocksdb_compactions_running"], "compactions end", 1_800)
        time.sleep(CACHE_IDLE_SECONDS + DECAY_SECONDS)
        return int(measuring.memory_bytes(node))

    with harness.Cluster() as cluster:
        node = cluster.start(1, OPTIONS)[0]
        with contextlib.closing(State(node)) as state:
            count = sum(state.connect(["news"]) for _ in range(int(os.environ.get("SESSIONS", 100_000)) // BATCH))
        empty = at_rest()
        with node.connect("sender", user=USER, timeout=600) as sender:
            refused = sum(sender.publish("news", os.urandom(50), message_expiry=86_400) != 0 for _ in range(100))
        full = at_rest()
        cached = node.metrics()['apus_memory_bytes{owner="store_cache"}']
        yield not refused and full <= 1.2 * empty, (
            f"{count} sessions: {empty / MIB:.0f} MiB when empty, "
            f"{full / empty:.2f} times that with 100 expiring messages each, "
            f"or {(full - cached) / empty:.2f} without the store's cache")


def resume_slowly(node: harness.Node, number: int, context: ssl.SSLContext) -> ssl.SSLSocket:
    host, port = node.listeners["secure"].rsplit(":", 1)
    link = socket.socket()
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16_384)
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1_400)
    link.connect((host, int(port)))
    secure = context.wrap_socket(link, server_hostname=host)
    names = prefixed(f"device-{number:09}") + prefixed(USER)
    secure.sendall(packet(CONNECT, prefixed("MQTT") + bytes([4, 128, 0, 0]) + names, 0))
    secure.setblocking(False)
    return secure


def download(links: list[ssl.SSLSocket], rate: int) -> tuple[int, int]:
    """Reads `rate` bytes from each in every second. Returns the seconds, and the number that were cut off."""
    left, seconds, closed, start = dict.fromkeys(links, MIB), 0, 0, time.monotonic()
    while left and seconds < 2 * MIB / rate:
        for link in list(left):
            room = rate
            with contextlib.suppress(ssl.SSLWantReadError):
                while room and (data := link.recv(room)):
                    room -= len(data)
                if room:
                    closed, left[link] = closed + 1, 0
            left[link] -= rate - room
            if left[link] <= 0:
                del left[link]
        seconds += 1
        time.sleep(max(start + seconds - time.monotonic(), 0))
    return seconds, closed


def downloads() -> Results:
    count, limit, rate = int(os.environ.get("DEVICES", 2_000)), 512 * MIB, 4_096
    for has_front in (False, True):
        with harness.Cluster() as cluster:
            server = cluster.certificate()
            options = certificates.listener("secure", server) | {"limits.memory": limit, "loops": 2}
            nodes = cluster.start_with_front(options) if has_front else cluster.start(1, options)
            with contextlib.closing(State(nodes[-1])) as state:
                while state.count < count:
                    state.connect(["images/%"])
                refused = sum(state.sender.publish(f"images/{number:09}", os.urandom(MIB)) != 0
                              for number in range(count))
                context = harness.trusting(server)
                links = [resume_slowly(nodes[-1], number, context) for number in range(count)]
                state.links += links
                seconds, closed = download(links, rate)
            peak, ratio = max(map(peak_bytes, nodes)) / limit, seconds * rate / MIB
            yield not refused and not closed and ratio <= 1.3 and peak <= 1.1, (
                f"{'a front node' if has_front else 'one node'}: {count} downloads took {ratio:.2f} times what a link "
                f"needs; {refused} refused, {closed} disconnected; {peak:.2f} of the limit")


def main() -> int:
    parts = {part.__name__: part for part in (sizes, accounts, limits, queues, downloads)}
    if set(sys.argv[1:]) - set(parts):
        sys.exit(__doc__)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    failures = 0
    for name in sys.argv[1:] or parts:
        for has_passed, text in parts[name]():
            print("ok    " if has_passed else "FAILED", text, flush=True)
            failures += not has_passed
    return min(failures, 1)


if __name__ == "__main__":
    sys.exit(main())
