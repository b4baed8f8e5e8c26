"""Measures a stream with 100,000 keys on one loop: measure_streams.py [MESSAGES]. `make measure-streams` calls it."""

import contextlib
import subprocess
import sys
import time

import harness
from measuring import memory_bytes, milliseconds, percentile, perf, publish, round_trips

MESSAGES = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000_000
TOPIC, QUIET = "d/%rand_100000", {"user": "quiet/user", "clean": False}


def start(cluster, size=None):
    [node] = cluster.start(1, {"limits.streamBytes": "8GiB"})
    if size:
        assert node.api("PUT", "/streams/s", {"topics": ["d/#"], "keep": {"bytes": size}}).status == 201
    return node


@contextlib.contextmanager
def replays(node, words):
    with subprocess.Popen(perf(node, f"sub -t $replay/s/earliest/+/# --duration 1m {words}")) as process:
        harness.wait_until(lambda: node.metrics()["apus_stream_readers"])
        yield
        process.kill()
    harness.wait_until(lambda: not node.metrics()["apus_stream_readers"])


def replay_rate(node):
    before = node.metrics()["apus_stream_replayed_messages_total"]
    time.sleep(4)
    return (node.metrics()["apus_stream_replayed_messages_total"] - before) / 4


def latency(node, percent, *topics, **options):
    with round_trips(node, *topics, **options) as times:
        time.sleep(4)
    return f"{percentile(times, percent):.1f} ms"


def measure_reading(node):
    for name, words in (("clean", "-c 1 -q 1"), ("persistent", "-c 1 -q 1 --persistent")):
        with replays(node, words):
            print(f"Replay, {name}: {replay_rate(node):,.0f}/s")
    times = [milliseconds(lambda n=n: node.api("GET", f"/streams/s/messages?filter=d/{n}&limit=500")) for n in range(9)]
    print(f"All messages of one key: {times[0]:.0f} ms at first, median {percentile(times, 50):.0f} ms")
    print(f"Live p50: {latency(node, 50, '$stream/s/d/x', 'd/x')}; plain: {latency(node, 50, 'd/x', 'd/x')}")
    print(f"Another tenant's p99: {latency(node, 99, **QUIET)}")
    with replays(node, "-c 100 -q 1"):
        print(f"During 100 replays: {latency(node, 99, **QUIET)}, at {replay_rate(node):,.0f}/s")


def measure_idle_readers(node):
    clients = [node.connect() for _ in range(900)]
    before = memory_bytes(node)
    for number in range(16 * len(clients)):
        clients[number // 16].subscribe(f"$stream/s/d/{number}")
    print(f"Memory of an idle replay: {(memory_bytes(node) - before) // (16 * len(clients))} B")


def restart(node):
    node.stop()
    return f"{milliseconds(node.start):.0f} ms, and then {memory_bytes(node) / 2**20:.1f} MiB of memory"


def main():
    sample = min(MESSAGES, 900_000)
    with harness.Cluster() as cluster:
        node = start(cluster)
        print(f"Restart without a stream: {restart(node)}")
        with node.connect("offline", clean=False) as client:
            client.subscribe("d/#")
        print(f"Append to an offline queue: {publish(node, TOPIC, sample):.1f} µs")
    with harness.Cluster() as cluster:
        node = start(cluster, "4GiB")
        print(f"Append to the stream: {publish(node, TOPIC, sample):.1f} µs")
        print(f"Up to {MESSAGES:,} messages: {publish(node, TOPIC, max(MESSAGES - sample, 10)):.1f} µs")
        print(f"Restart: {restart(node)}")
        measure_idle_readers(node)
        measure_reading(node)
    with harness.Cluster() as cluster:
        size = MESSAGES * 350 // 6
        node = start(cluster, size)
        for turnovers in range(6):
            publish(node, TOPIC, MESSAGES // 6)
            used = int(subprocess.run(["du", "-sk", node.data], capture_output=True).stdout.split()[0]) << 10
            print(f"Disk after {turnovers} turnovers: {used / size:.2f} times {size >> 20} MiB")


if __name__ == "__main__":
    main()
