"""Prints the CPU time that a restarted node needs to take a fleet back, with generated secrets and anonymously.

    make login-cost DEVICES=15000

The two kinds alternate, and the devices stay connected. Exits with 1 if the median with secrets is more than twice the
anonymous one, either for the logins alone or together with the node's start, which loads the users.
"""

import csv
import ctypes
import resource
import socket
import statistics
import sys
import time

import harness
from mqtt_client import prefixed, varint

ROUNDS, IN_FLIGHT, RATIO_MAX = 5, 100, 2


def cpu_seconds(node: harness.Node) -> float:
    """The time of all threads, with a finer resolution than /proc has."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(node.process.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)


def connect_packet(client_id: str, *credentials: str) -> bytes:
    flags = b"\xc2" if credentials else b"\2"
    body = prefixed("MQTT") + b"\4" + flags + b"\0\0" + b"".join(map(prefixed, (client_id, *credentials)))
    return b"\x10" + varint(len(body)) + body


def measure(node: harness.Node, packets: list[bytes]) -> tuple[float, float]:
    """Starts the node and connects all devices. Returns the CPU time of the logins, and that since the start."""
    node.start()
    host, port = node.listeners["tcp"].rsplit(":", 1)
    ready = cpu_seconds(node)
    devices: list[socket.socket] = []
    for start in range(0, len(packets), IN_FLIGHT):
        source = (f"127.0.1.{1 + start // IN_FLIGHT % 250}", 0)
        for packet in packets[start:start + IN_FLIGHT]:
            devices.append(socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS, source))
            devices[-1].sendall(packet)
        for device in devices[start:]:
            assert device.recv(4) == b"\x20\2\0\0", f"a device was refused:\n{node.log[-2000:]}"
    total = cpu_seconds(node)
    node.kill()
    for device in devices:
        device.close()
    return total - ready, total


def main(count: int) -> int:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with harness.Cluster() as cluster:
        [anonymous] = cluster.start()
        anonymous.stop()
        [secured] = cluster.start(1, {"authentication.order": "store"})
        generated = secured.ctl("users", "generate", "device-", "--count", count)
        assert generated.returncode == 0, generated.stderr
        secured.stop()
        rows = list(csv.DictReader(generated.stdout.splitlines()))
        plain = [connect_packet(row["user"]) for row in rows]
        secret = [connect_packet(row["user"], row["user"], row["secret"]) for row in rows]
        rounds = [(measure(anonymous, plain), measure(secured, secret)) for _ in range(ROUNDS)]
    ratios = []
    for part, title in enumerate(("logins alone", "with the node's start")):
        print(f"{count} devices, {title}:")
        medians = []
        for kind, name in enumerate(("anonymous", "secrets")):
            costs = [one[kind][part] / count * 1e6 for one in rounds]
            medians.append(statistics.median(costs))
            print(f"  {name:9} {medians[-1]:7.1f} us of CPU per device ({min(costs):.1f} to {max(costs):.1f})")
        ratios.append(medians[1] / medians[0])
        print(f"  ratio {ratios[-1]:.2f}")
    return int(max(ratios) > RATIO_MAX)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if len(sys.argv) > 1 else 15_000))
