"""Checks the wake-ups and system calls of one stored message against their ceilings.

One QoS 1 message at a time goes to a persistent session, and is counted on all nodes until their threads sleep
again. Timers, preemption and slow syncs disturb single messages, so a result is a lower quartile.

A row passes with its first round within the ceiling. Slow messages rightly cost more: they meet timers, and a leader
sends them to all followers. Run it on an idle machine: a row that has measured too few quick messages fails.

The last rows count what `gatherEvents` saves and costs: syncs per command and per message of a fleet, turns
per ping, and intervals per commit.
"""

import contextlib
import ctypes
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator

import harness
import system_calls
from mqtt_client import PINGREQ, PINGRESP, PUBACK, PUBLISH, Client, prefixed
from system_calls import Unavailable

MESSAGES = 100
# A row above its ceiling is judged when it has this many quick messages, or this many messages of any speed.
# These are counts and not a time, so that a stall of the machine does not use up the measurement.
QUICK_MESSAGES_MAX = 2000
MESSAGES_MAX = 4000
# A message is quick if it ends a series of QUICK_SERIES, each acknowledged and counted within these times.
QUICK_SERIES = 20
ACKNOWLEDGE_SECONDS_MAX = 0.004
COUNT_SECONDS_MAX = 0.015
IO_URING_SETUP = 425
# By poller and number of nodes: wake-ups and system calls. The usual results are (3, 9), (9, 22) and (3, 12).
CEILINGS = {("io_uring", 1): (4, 11), ("io_uring", 3): (12, 28), ("epoll", 1): (4, 15)}
# Enough clients to make a crowd on one loop.
CROWD = 64
ROUNDS_MAX = 20
COMMANDS_PER_SECOND = 2700
# An interval of 2 ms gives 0.19.
SYNCS_PER_COMMAND_MAX = 0.3
FLEET_PER_SECOND = 3000
# By nodes, loops, and whether a clean session subscribes too. Without an interval, each node syncs about 0.7 times for
# a message.
FLEET_SYNCS_MAX = {(1, 4, False): 0.45, (3, 1, False): 0.45, (1, 2, True): 0.3}
# Without an interval, each ping takes a turn.
TURNS_PER_PING_MAX = 0.4
# Long enough for a commit to fit. One that waits for the next interval takes 2.
INTERVAL_MILLISECONDS = 10
INTERVALS_PER_COMMIT_MAX = 1.5


class Threads:
    """The threads of idle nodes. Their files stay open, because a slow count makes messages meet timers."""

    def __init__(self, pids: list[int], stack: contextlib.ExitStack) -> None:
        self.all: list[int] = []
        self.loops: list[int] = []
        for path in system_calls.threads(pids):
            with contextlib.suppress(OSError):
                name = (path / "comm").read_text()
                descriptor = stack.enter_context(open(path / "status", "rb")).fileno()
                self.all.append(descriptor)
                # How often a thread that writes the log sleeps depends on the file system and the disk.
                if name.startswith(("loop-", "cluster", "carrier")):
                    self.loops.append(descriptor)

    @staticmethod
    def status(descriptor: int) -> bytes:
        try:
            return os.pread(descriptor, 4096, 0)
        except ProcessLookupError:
            return b"State:\tS"

    def sleeps(self) -> int:
        """Waits until all threads sleep, and returns how often the loops have gone to sleep."""
        for _ in range(100):
            states = {descriptor: self.status(descriptor) for descriptor in self.all}
            if all(b"State:\tS" in text for text in states.values()):
                break
            time.sleep(0.001)
        return sum(int(states[one].split(b"\nvoluntary_ctxt_switches:")[1].split()[0]) for one in self.loops)


def quartile(counts: list[int]) -> int:
    return sorted(counts)[len(counts) // 4]


def is_within(title: str, ceiling: int, deliver: Callable[[], float], total: Callable[[], int]) -> bool:
    """`deliver` sends one message and returns the seconds until its PUBACK."""
    counts: list[int] = []
    quick: list[int] = []
    series, before, start = 0, total(), time.monotonic()
    while len(quick) < QUICK_MESSAGES_MAX and len(counts) < MESSAGES_MAX:
        is_prompt = deliver() < ACKNOWLEDGE_SECONDS_MAX
        after, now = total(), time.monotonic()
        series = series + 1 if is_prompt and now - start < COUNT_SECONDS_MAX else 0
        counts.append(after - before)
        if series >= QUICK_SERIES:
            quick.append(after - before)
        before, start = after, now
        if len(counts) % MESSAGES == 0 and (result := quartile(counts[-MESSAGES:])) <= ceiling:
            break
    else:
        if len(quick) < MESSAGES:
            print(f"FAILED: {title}: not within {ceiling}, and messages are slow; is the machine idle?", flush=True)
            return False
        result = quartile(quick)
    print(f"{title}: {result}, ceiling {ceiling}" + ("" if result <= ceiling else "  FAILED"), flush=True)
    return result <= ceiling


def require_features(poller: str, cluster: harness.Cluster) -> None:
    try:
        os.close(os.open(cluster.write("probe", ""), os.O_WRONLY | os.O_DIRECT))
    except OSError as error:
        raise Unavailable("the temporary directory does not support direct writes") from error
    if poller == "io_uring":
        if (ring := ctypes.CDLL(None).syscall(IO_URING_SETUP, 1, ctypes.create_string_buffer(120))) < 0:
            raise Unavailable("io_uring is not available")
        os.close(ring)


def check(poller: str, count: int) -> Iterator[bool]:
    wake_ups_max, calls_max = CEILINGS[poller, count]
    title = f"per stored message ({poller}, {count} node{'s' * (count > 1)})"
    with harness.Cluster() as cluster, contextlib.ExitStack() as stack:
        require_features(poller, cluster)
        nodes = cluster.start(count, {"poller": poller, "directDelivery": False, "cluster.ranges.inbox": 1,
                                      "cluster.balancer.enabled": False})
        # Clients on the leader's node make the path of a message the same in every run.
        node = harness.wait_until(lambda: next((one for one in nodes if leads_inbox(one)), None))
        subscriber, publisher = node.connect("backend", version=4, clean=False), node.connect("device")
        subscriber.subscribe("fleet")
        pids = [one.process.pid for one in nodes]
        threads = Threads(pids, stack)

        def deliver() -> float:
            start = time.monotonic()
            assert publisher.publish("fleet", bytes(256)) == 0
            seconds = time.monotonic() - start
            threads.sleeps()
            subscriber.receive()
            return seconds

        yield is_within(f"wake-ups {title}", wake_ups_max, deliver, threads.sleeps)
        with system_calls.counted(pids) as calls_so_far:
            def calls() -> int:
                threads.sleeps()
                return calls_so_far()

            yield is_within(f"system calls {title}", calls_max, deliver, calls)


def has_round_within(title: str, ceiling: float, measure: Callable[[], float]) -> bool:
    for _ in range(ROUNDS_MAX):
        if (result := measure()) <= ceiling:
            break
    print(f"{title}: {result:.2f}, ceiling {ceiling}" + ("" if result <= ceiling else "  FAILED"), flush=True)
    return result <= ceiling


def connect_crowd(node: harness.Node, loops: int = 1) -> list[Client]:
    """Also leaves an offline session that stores the topic `fleet`."""
    with node.connect("store", version=4, clean=False) as subscriber:
        subscriber.subscribe("fleet")
    return [node.connect(f"device-{number}") for number in range(CROWD * loops)]


def check_commands(poller: str) -> bool:
    """A backend publishes evenly, and awaits no PUBACK."""
    with harness.Cluster() as cluster:
        require_features(poller, cluster)
        node, = cluster.start(1, {"poller": poller})
        crowd, backend = connect_crowd(node), node.connect("backend", version=4)

        def syncs() -> float:
            return node.metrics()["apus_fsync_duration_seconds_count"]

        def measure() -> float:
            before, start = syncs(), time.monotonic()
            for number in range(COMMANDS_PER_SECOND):
                time.sleep(max(0, start + number / COMMANDS_PER_SECOND - time.monotonic()))
                backend.send(PUBLISH, prefixed("fleet") + (number + 1).to_bytes(2, "big"), 2)
                crowd[number % CROWD].send(PINGREQ)
            for _ in range(COMMANDS_PER_SECOND):
                backend.expect(PUBACK)
            return (syncs() - before) / COMMANDS_PER_SECOND

        return has_round_within(f"syncs per command ({poller})", SYNCS_PER_COMMAND_MAX, measure)


def check_pings() -> bool:
    with harness.Cluster() as cluster:
        node, = cluster.start(1, {"loops": 1})
        crowd = connect_crowd(node)

        def measure() -> float:
            before, start = node.metrics()["apus_loop_turns_total"], time.monotonic()
            for number in range(FLEET_PER_SECOND):
                time.sleep(max(0, start + number / FLEET_PER_SECOND - time.monotonic()))
                crowd[number % CROWD].send(PINGREQ)
            for number in range(FLEET_PER_SECOND):
                crowd[number % CROWD].expect(PINGRESP)
            return (node.metrics()["apus_loop_turns_total"] - before) / FLEET_PER_SECOND

        return has_round_within("turns per ping", TURNS_PER_PING_MAX, measure)


def check_fleet(count: int, loops: int, has_clean_session: bool) -> bool:
    """Many devices publish in turn, with the default `gatherEvents`. A clean session leaves only the writes paced."""
    with harness.Cluster() as cluster:
        nodes = cluster.start(count, {"loops": loops, "cluster.ranges.inbox": 1, "cluster.balancer.enabled": False})
        connect_crowd(nodes[0], loops=0)
        devices = [nodes[number % count].connect(f"device-{number}", version=4) for number in range(300)]
        dashboard = nodes[0].connect("dashboard", version=4)
        if has_clean_session:
            dashboard.subscribe("fleet", qos=0)

        def syncs() -> float:
            return sum(node.metrics()["apus_fsync_duration_seconds_count"] for node in nodes) / count

        def measure() -> float:
            before, start = syncs(), time.monotonic()
            for number in range(FLEET_PER_SECOND):
                time.sleep(max(0, start + number / FLEET_PER_SECOND - time.monotonic()))
                devices[number % len(devices)].send(PUBLISH, prefixed("fleet") + (number + 1).to_bytes(2, "big"), 2)
            for number in range(FLEET_PER_SECOND):
                devices[number % len(devices)].expect(PUBACK)
            return (syncs() - before) / FLEET_PER_SECOND

        # The counters are refreshed once a second, so the first round would miss some syncs.
        measure()
        title = f"syncs per message of a fleet ({count} node(s), {loops} loop(s))"
        title += " beside a clean session" * has_clean_session
        return has_round_within(title, FLEET_SYNCS_MAX[count, loops, has_clean_session], measure)


def check_commits(poller: str, count: int, loops: int) -> bool:
    """A client awaits each PUBACK on the leader's node, whose loops have a fixed interval."""
    with harness.Cluster() as cluster:
        require_features(poller, cluster)
        nodes = cluster.start(count, {"poller": poller, "loops": loops, "gatherEvents": f"{INTERVAL_MILLISECONDS}ms",
                                      "cluster.ranges.inbox": 1, "cluster.balancer.enabled": False})
        node = harness.wait_until(lambda: next((one for one in nodes if leads_inbox(one)), None))
        crowd = connect_crowd(node, loops)
        publishers = iter([node.connect(f"publisher-{number}") for number in range(ROUNDS_MAX)])

        def measure() -> float:
            publisher, times = next(publishers), []
            # The interval starts within two reviews, which take half a second.
            warm = time.monotonic() + 0.5
            while len(times) < 20:
                start = time.monotonic()
                for device in crowd[:CROWD // 4 * loops]:
                    device.send(PINGREQ)
                    crowd.append(crowd.pop(0))
                assert publisher.publish("fleet") == 0
                if start > warm:
                    times.append(time.monotonic() - start)
            return statistics.median(times) * 1000 / INTERVAL_MILLISECONDS

        title = f"intervals per commit ({poller}, {count} node(s), {loops} loop(s))"
        return has_round_within(title, INTERVALS_PER_COMMIT_MAX, measure)


def leads_inbox(node: harness.Node) -> bool:
    return any("apus_range_leader{" in key and "inbox" in key and value for key, value in node.metrics().items())


def main() -> int:
    results: list[bool] = []
    for poller, count in CEILINGS:
        try:
            results.extend(check(poller, count))
        except Unavailable as reason:
            print(f"skipped: counts with {poller} on {count} node(s), because {reason}")
    for poller in ("io_uring", "epoll"):
        try:
            results.append(check_commands(poller))
            results.extend(check_commits(poller, count, loops) for count, loops in ((1, 1), (1, 2), (3, 1)))
        except Unavailable as reason:
            print(f"skipped: gatherEvents with {poller}, because {reason}")
    results.extend(check_fleet(*row) for row in FLEET_SYNCS_MAX)
    results.append(check_pings())
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
