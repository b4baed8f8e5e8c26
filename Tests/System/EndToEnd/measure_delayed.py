"""Measures delayed messages on three nodes: measure_delayed.py [MESSAGES]. `make measure-delayed` calls it."""

import signal
import sys
import time

import harness
from measuring import memory_bytes, percentile, publish, round_trips

WAITING = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
DUE = WAITING // 10


def memory_after_restart(cluster):
    cluster.restart(signal.SIGTERM)
    # The allocator returns freed memory after some seconds.
    time.sleep(12)
    return max(map(memory_bytes, cluster.nodes))


def main():
    with harness.Cluster() as cluster:
        node = cluster.start(3, {"tenantDefaults.ExtendedTopics": True})[0]
        before = memory_after_restart(cluster)
        publish(node, "$delayed/86400/d/%rand_100000", WAITING)
        cluster.restart(signal.SIGKILL)
        each = (memory_after_restart(cluster) - before) / WAITING
        print(f"{node.api('GET', '/delayed').json['total']:,} messages survived, with {each:.0f} B of memory each.")
        with node.connect("backend", clean=False) as client:
            client.subscribe("d/#")
        date = int(time.time()) + 15
        publish(node, f"$delayed/{date}/d/%rand_100000", DUE)

        def queued():
            return node.api("GET", "/sessions/backend").json["queuedMessages"]
        harness.wait_until(queued)
        print(f"The first of {DUE:,} came {time.time() - date:.2f} s after their time.")
        with round_trips(cluster.nodes[1], user="quiet/user", clean=False) as times:
            harness.wait_until(lambda: queued() == DUE, "all have come", 300)
        print(f"The last came after {time.time() - date:.1f} s.")
        print(f"Another tenant's p99 was {percentile(times, 99):.0f} ms.")


if __name__ == "__main__":
    main()
