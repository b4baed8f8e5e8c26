"""Checks the wake-ups and system calls of one stored message against their ceilings.

One QoS 1 message at a time goes to a persistent session, and is counted over all threads of all nodes until they sleep
again. Timers, preemption and slow syncs disturb single messages, so a round's result is its lower quartile.
A row passes with its first round within the ceiling. A change that costs every message more fails all rounds.
"""

import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import harness

MESSAGES = 120
ROUNDS_MAX = 8
IO_URING_SETUP = 425
# By poller and number of nodes: wake-ups and system calls.
CEILINGS = {("io_uring", 1): (3, 6), ("io_uring", 3): (11, 26), ("epoll", 1): (5, 16)}


class Unavailable(Exception):
    """This machine does not allow a measurement."""


def thread_states(nodes: list[harness.Node]) -> list[str]:
    texts = []
    for node in nodes:
        for path in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
            with contextlib.suppress(OSError):
                texts.append((path / "status").read_text())
    # On some file systems, the kernel performs the write on a thread of its own.
    return [text for text in texts if not text.startswith("Name:\tiou-")]


def sleeps(nodes: list[harness.Node]) -> int:
    """Waits until all threads sleep, and returns how often they have gone to sleep."""
    for _ in range(100):
        states = thread_states(nodes)
        if all("State:\tS" in text for text in states):
            break
        time.sleep(0.001)
    return sum(int(text.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for text in states)


@contextlib.contextmanager
def traced(cluster: harness.Cluster) -> Iterator[Callable[[], int]]:
    """Yields a function that waits until all threads sleep, and returns the system calls so far."""
    output = cluster.write("calls", "")
    # Whether the clock needs a system call depends on the machine.
    command = ["strace", "-fqq", "-e", "raw=all", "-e", "trace=!clock_gettime", "-o", str(output)]
    command += [f"-p{node.process.pid}" for node in cluster.nodes]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as tracer:
        def calls() -> int:
            sleeps(cluster.nodes)
            return output.read_bytes().count(b" = ")

        try:
            harness.wait_until(lambda: tracer.poll() is not None or not any(
                "TracerPid:\t0" in text for text in thread_states(cluster.nodes)), "strace has attached")
            if tracer.poll() is not None:
                raise Unavailable("strace may not attach to a process")
            yield calls
        finally:
            tracer.send_signal(signal.SIGTERM)


def is_within(title: str, ceiling: int, deliver: Callable[[], None], total: Callable[[], int]) -> bool:
    results = []
    for _ in range(ROUNDS_MAX):
        counts, before = [], total()
        for _ in range(MESSAGES):
            deliver()
            counts.append(total() - before)
            before += counts[-1]
        results.append(sorted(counts)[MESSAGES // 4])
        if results[-1] <= ceiling:
            break
        time.sleep(1)
    print(f"{title}: {min(results)}, ceiling {ceiling}" + ("" if min(results) <= ceiling else "  FAILED"), flush=True)
    return min(results) <= ceiling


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
    with harness.Cluster() as cluster:
        require_features(poller, cluster)
        nodes = cluster.start(count, {"poller": poller, "cluster.ranges.inbox": 1, "cluster.balancer.enabled": False})
        # Clients on the leader's node make the path of a message the same in every run.
        node = harness.wait_until(lambda: next((one for one in nodes if leads_inbox(one)), None))
        subscriber, publisher = node.connect("backend", version=4, clean=False), node.connect("device")
        subscriber.subscribe("fleet")

        def deliver() -> None:
            assert publisher.publish("fleet", bytes(256)) == 0
            sleeps(nodes)
            subscriber.receive()

        yield is_within(f"wake-ups {title}", wake_ups_max, deliver, lambda: sleeps(nodes))
        with traced(cluster) as calls:
            yield is_within(f"system calls {title}", calls_max, deliver, calls)


def leads_inbox(node: harness.Node) -> bool:
    return any("apus_range_leader{" in key and "inbox" in key and value for key, value in node.metrics().items())


def main() -> int:
    results: list[bool] = []
    for poller, count in CEILINGS:
        try:
            results.extend(check(poller, count))
        except Unavailable as reason:
            print(f"skipped: counts with {poller} on {count} node(s), because {reason}")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
