"""Prints a quiet tenant's latency while a node with a connected fleet loads a new list of 100,000 revoked certificates.

    make revocation-latency DEVICES=10000

Each device has its own certificate from an issuing CA below a root, and the new list names every hundredth. The quiet
client receives its own QoS 1 messages, and each time counts from when the message was due. The period ends when the
last revoked device is closed. Exits with 1 if its p99 is 50 ms or more, or if another device was closed.
"""

import concurrent.futures
import resource
import select
import ssl
import statistics
import sys
import time
from collections.abc import Callable

import harness
import pki
from certificates import listener
from cryptography import x509
from pki import Authority, pem

ENTRIES, REVOKED_EVERY, MESSAGES_PER_SECOND, QUIET_SECONDS, SECONDS_MAX, P99_MAX_MS = 100_000, 100, 200, 5, 300, 50


def connect(cluster: harness.Cluster, node: harness.Node, name: str, chain: list[x509.Certificate]) -> harness.Client:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(cluster.write("device.pem", pem(chain) + pki.DEVICE_KEY_PEM))
    client = node.connect(name, listener="tls", tls=context)
    assert client.code == 0, f"{name} was refused:\n{node.log[-2000:]}"
    return client


def measure(client: harness.Client, is_over: Callable[[float], bool]) -> list[float]:
    """Returns the times until delivery in milliseconds. `is_over` gets the seconds since the start."""
    times: list[float] = []
    start = time.monotonic()
    while not is_over(time.monotonic() - start):
        assert time.monotonic() - start < SECONDS_MAX, "a revoked device is still connected"
        due = start + len(times) / MESSAGES_PER_SECOND
        time.sleep(max(0, due - time.monotonic()))
        client.publish("probe")
        client.receive()
        times.append((time.monotonic() - due) * 1e3)
    return times


def closed_count(clients: list[harness.Client]) -> int:
    sockets = select.poll()
    for client in clients:
        sockets.register(client.socket, select.POLLRDHUP)
    return len(sockets.poll(0))


def report(name: str, times: list[float]) -> float:
    p99 = statistics.quantiles(times, n=100, method="inclusive")[98]
    print(f"{name:6} {len(times) / MESSAGES_PER_SECOND:5.1f} s: median {statistics.median(times):.1f} ms, "
          f"p99 {p99:.1f} ms, maximum {max(times):.1f} ms")
    return p99


def main(count: int) -> int:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    root, issuing = Authority("Root"), Authority("Issuing")
    authorities = [root.certify(root), root.certify(issuing)]
    issued = [issuing.issue(f"device-{number}") for number in range(count)]
    # The node checks its connections in their order, so the last device marks the end.
    chosen = slice(None, None, -REVOKED_EVERY)
    with harness.Cluster() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        lists = cluster.write("lists.pem", pem([issuing.revoke(padding=ENTRIES)]))
        plain = {"authentication": "anonymous", "tenant": "quiet"}
        [node] = cluster.start(1, {f"listeners.tcp.{name}": value for name, value in plain.items()} | listener(
            "tls", cluster.certificate(), authentication="certificate", clientCertificate="required",
            authorities=cluster.write("authorities.pem", pem(authorities)), revocationLists=lists,
            watchCertificates=False))
        devices = [connect(cluster, node, f"device-{one.serial_number}", [one, authorities[1]]) for one in issued]
        lists.write_bytes(pem([issuing.revoke([(one, None) for one in issued[chosen]], number=2, padding=ENTRIES)]))
        quiet, revoked = node.connect("quiet", timeout=SECONDS_MAX), devices[chosen]
        quiet.subscribe("probe")
        before = measure(quiet, lambda seconds: seconds >= QUIET_SECONDS)
        reload = pool.submit(node.api, "POST", "/reload")
        during = measure(quiet, lambda _: reload.done() and closed_count(revoked) == len(revoked))
        assert reload.result().status == 200, reload.result()
        closed = closed_count(devices)
    report("before", before)
    p99 = report("reload", during)
    print(f"{count} devices, {len(revoked)} revoked, {closed} closed")
    return int(p99 >= P99_MAX_MS or closed != len(revoked))


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if len(sys.argv) > 1 else 10_000))
