"""Checks that no operation on a connection costs more because many other connections are idle.

For each poller, two nodes with one loop run at the same time, with 1,500 and 15,000 idle subscribers on real sockets.
They take turns at the same operations on further devices. A cost is the CPU time of the whole process, the kernel's
part included. A ratio is the median over the rounds. A shutdown is measured for each connection that it closes.
"""

import argparse
import collections
import contextlib
import ctypes
import os
import resource
import signal
import socket
import statistics
import struct
import sys
import time
from collections.abc import Iterator

import harness
from measure_wakeups import IO_URING_SETUP
from mqtt_client import prefixed, varint

SIZES = (1_500, 15_000)
RATIO_MAX = 1.5
# The devices of one round, and how many of them have a packet in flight.
DEVICES = 1_000
WINDOW = 100
ROUNDS = 7
PUBLISHES = 5
DESCRIPTORS = sum(SIZES) + 2 * DEVICES + 200
# The time in which a node finishes what follows its last response.
SETTLE_SECONDS = 0.1
# A node waits for `LoopOptions.lingerTime` until it releases the socket of a device that does not close it.
LINGER_SECONDS = 1.2
# The kernel's search for a free port gets slow if one address has many connections.
SOURCE_ADDRESSES = 200


def packet(first_byte: int, body: bytes) -> bytes:
    return bytes([first_byte]) + bytes(varint(len(body))) + body


class Device:
    """An MQTT 3.1.1 client that does not wait for responses by itself."""

    def __init__(self, port: int, kind: str, number: int, keep_alive: int) -> None:
        self.name: bytes = prefixed(f"{kind}-{number}")
        source = (f"127.0.1.{1 + number % SOURCE_ADDRESSES}", 0)
        self.socket = socket.create_connection(("127.0.0.1", port), harness.PATIENCE_SECONDS, source)
        self.socket.sendall(packet(0x10, prefixed("MQTT") + struct.pack("!BBH", 4, 2, keep_alive) + self.name))

    def expect(self, expected: bytes) -> None:
        received = b""
        while len(received) < len(expected) and (part := self.socket.recv(len(expected) - len(received))):
            received += part
        assert received == expected, f"{self.name!r} has received {received!r} instead of {expected!r}"


def windows(devices: list[Device]) -> list[list[Device]]:
    return [devices[start:start + WINDOW] for start in range(0, len(devices), WINDOW)]


def subscribe(devices: list[Device]) -> None:
    for window in windows(devices):
        for device in window:
            device.socket.sendall(packet(0x82, b"\0\1" + device.name + b"\0"))
        for device in window:
            device.expect(packet(0x90, b"\0\1\0"))


def publish(devices: list[Device]) -> None:
    for window in windows(devices):
        for device in window:
            device.socket.sendall(packet(0x30, device.name + bytes(64)))
        for device in window:
            device.expect(packet(0x30, device.name + bytes(64)))


def close(devices: list[Device]) -> None:
    for device in devices:
        device.socket.close()


class Fleet:
    """A node with its idle devices. `costs` has the microseconds of each operation, by round."""

    def __init__(self, node: harness.Node, size: int) -> None:
        self.process = node.process
        self.port = int(node.listeners["tcp"].rpartition(":")[2])
        self.costs: dict[str, list[float]] = collections.defaultdict(list)
        self.clock = ctypes.c_int()
        assert ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(self.clock)) == 0
        self.idle = self.connect("idle", size, keep_alive=3_600)
        subscribe(self.idle)

    def connect(self, kind: str, count: int, keep_alive: int) -> list[Device]:
        devices: list[Device] = []
        for start in range(0, count, WINDOW):
            devices += [Device(self.port, kind, number, keep_alive) for number in range(start, start + WINDOW)]
            for device in devices[start:]:
                device.expect(packet(0x20, b"\0\0"))
        return devices

    @contextlib.contextmanager
    def measuring(self, operation: str, count: int = DEVICES) -> Iterator[None]:
        before = time.clock_gettime(self.clock.value)
        yield
        time.sleep(SETTLE_SECONDS)
        self.costs[operation].append((time.clock_gettime(self.clock.value) - before) / count * 1e6)

    def wait_until_closed(self, devices: list[Device]) -> None:
        """Waits until the node has released these sockets, without help from the devices."""
        for device in devices:
            with contextlib.suppress(ConnectionError):
                assert device.socket.recv(1) == b""
        time.sleep(LINGER_SECONDS)

    def run_round(self) -> None:
        with self.measuring("connect"):
            devices = self.connect("device", DEVICES, keep_alive=3_600)
        with self.measuring("subscribe"):
            subscribe(devices)
        with self.measuring("publish", DEVICES * PUBLISHES):
            for _ in range(PUBLISHES):
                publish(devices)
        with self.measuring("takeover"):
            successors = self.connect("device", DEVICES, keep_alive=3_600)
            self.wait_until_closed(devices)
        close(devices)
        with self.measuring("close"):
            for device in successors:
                device.socket.sendall(packet(0xE0, b""))
            for device in successors:
                assert device.socket.recv(1) == b""
            close(successors)
        silent = self.connect("silent", DEVICES, keep_alive=1)
        with self.measuring("keep-alive timeout"):
            self.wait_until_closed(silent)
        close(silent)

    def shut_down(self) -> None:
        with self.measuring("shutdown", len(self.idle)):
            self.process.send_signal(signal.SIGTERM)
            # The clock of a process can be read until it is reaped.
            flags = os.WEXITED | os.WNOWAIT | os.WNOHANG
            harness.wait_until(lambda: os.waitid(os.P_PID, self.process.pid, flags), "the node exits")
        assert self.process.wait() == 0
        close(self.idle)


def check(poller: str, rounds: int) -> bool:
    with harness.Cluster() as cluster:
        small, large = (Fleet(cluster.start(1, {"poller": poller})[0], size) for size in SIZES)
        for _ in range(rounds):
            small.run_round()
            large.run_round()
        small.shut_down()
        large.shut_down()
    print(f"{poller + ', µs of CPU beside':<28}{SIZES[0]:>8,}{SIZES[1]:>8,}   ratio")
    ratios = []
    for operation, few in small.costs.items():
        many = large.costs[operation]
        ratios.append(statistics.median(after / before for before, after in zip(few, many, strict=True)))
        verdict = f"  FAILED: more than {RATIO_MAX}" if ratios[-1] > RATIO_MAX else ""
        print(f"{operation:<28}{statistics.median(few):8.1f}{statistics.median(many):8.1f}{ratios[-1]:8.2f}{verdict}",
              flush=True)
    return max(ratios) <= RATIO_MAX


def has_io_uring() -> bool:
    ring: int = ctypes.CDLL(None).syscall(IO_URING_SETUP, 1, ctypes.create_string_buffer(120))
    if ring >= 0:
        os.close(ring)
    return ring >= 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--poller", choices=["io_uring", "epoll"], help="by default, both")
    parser.add_argument("--rounds", type=int, choices=range(1, 100), default=ROUNDS, metavar="N")
    arguments = parser.parse_args()
    allowed = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if allowed < DESCRIPTORS:
        print(f"FAILED: the benchmark needs {DESCRIPTORS} open files, but may have {allowed}; raise `ulimit -Hn`")
        return 1
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, allowed))
    # On one core and without preemption at a wake-up, a node gets each window at once. Otherwise the scheduler
    # decides how many wake-ups a window costs, and that varies more than the limit allows. The nodes inherit both.
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    results = []
    for poller in [arguments.poller] if arguments.poller else ["io_uring", "epoll"]:
        if poller == "io_uring" and not has_io_uring():
            print("skipped: growth with io_uring, because io_uring is not available")
        else:
            results.append(check(poller, arguments.rounds))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
