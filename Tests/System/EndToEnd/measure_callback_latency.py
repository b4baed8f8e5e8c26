"""Prints the round-trip time of an established client while the callbacks hang, against its quiet value.

    make callback-latency

Quiet and hanging periods alternate. While the callbacks hang, another process opens 200 connections a second. Exits
with 1 if the p99 of the hanging periods is more than twice that of the quiet ones.
"""

import collections
import multiprocessing
import socket
import statistics
import sys
import time
from multiprocessing.connection import Connection

import harness
from mock_server import MockServer
from mqtt_client import prefixed, varint

ROUNDS, SECONDS, LOGINS_PER_SECOND = 3, 5, 200


def disturb(pipe: Connection) -> None:
    """Serves both callbacks, which hang for new clients, and connects such clients for a period when asked to."""
    def respond(request):
        hangs = request.json["clientID"].startswith(request.path[1:])
        return None if hangs else (200, {"result": "allow"})

    server = MockServer(respond)
    pipe.send(server.url)
    number = 0
    while address := pipe.recv():
        host, port = address.rsplit(":", 1)
        waiting: collections.deque[socket.socket] = collections.deque()
        for _ in range(SECONDS * LOGINS_PER_SECOND):
            number += 1
            body = prefixed("MQTT") + b"\4\2\0\0" + prefixed(f"{'login' if number % 2 else 'action'}-{number}")
            waiting.append(socket.create_connection((host, int(port))))
            waiting[-1].sendall(b"\x10" + varint(len(body)) + body)
            if len(waiting) > 3 * LOGINS_PER_SECOND:
                waiting.popleft().close()
            time.sleep(1 / LOGINS_PER_SECOND)
        pipe.send(len(server.requests))


def measure(client: harness.Client) -> list[float]:
    """Returns the times from a publish to its delivery, in microseconds."""
    times, end = [], time.monotonic() + SECONDS
    while time.monotonic() < end:
        start = time.perf_counter()
        client.publish("probe", qos=0)
        client.receive()
        times.append((time.perf_counter() - start) * 1e6)
        time.sleep(0.001)
    return times


def main() -> int:
    pipe, other = multiprocessing.Pipe()
    multiprocessing.Process(target=disturb, args=(other,), daemon=True).start()
    url = pipe.recv()
    times: dict[str, list[float]] = {"quiet": [], "hanging": []}
    with harness.Cluster() as cluster:
        [node] = cluster.start(1, {
            "authentication.order": "http", "authentication.http.url": url + "/login",
            "authorisation.http.url": url + "/action", "authorisation.http.cacheTime": "1h"})
        client = node.connect("established")
        client.subscribe("probe", 0)
        for _ in range(ROUNDS):
            times["quiet"] += measure(client)
            pipe.send(node.listeners["tcp"])
            times["hanging"] += measure(client)
            requests = pipe.recv()
            time.sleep(3)  # Until the last requests have timed out.
    p99 = {name: statistics.quantiles(values, n=100)[98] for name, values in times.items()}
    for name, values in times.items():
        print(f"{name:8} median {statistics.median(values):6.0f} us, p99 {p99[name]:6.0f} us, {len(values)} messages")
    print(f"p99 ratio {p99['hanging'] / p99['quiet']:.2f}; the callbacks received {requests} requests")
    return int(p99["hanging"] > 2 * p99["quiet"])


if __name__ == "__main__":
    sys.exit(main())
