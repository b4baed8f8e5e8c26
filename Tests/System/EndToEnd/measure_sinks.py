#!/usr/bin/env python3
"""Compares sinks with a persistent subscriber on one node: measure_sinks.py [BACKLOG [LIVE [RECEIVER...]]].

Each gets LIVE messages while it keeps up. Then it gets a BACKLOG, the node restarts, and the backlog drains. All
packets have the same size, so the clients handle them by slicing and take little of the processor.
"""

import contextlib
import http.server
import pathlib
import re
import struct
import sys
import threading
import time

import destinations
import harness
from mqtt_client import prefixed

WINDOW = 1000
HEAD = b"\x32\x4f" + prefixed("data/000000")
PACKET_BYTES = len(HEAD) + 2 + 64
PACKETS = b"".join(
    HEAD[:-6] + b"%06d" % (number // 100) + struct.pack("!H", number + 1) + b"x" * 64 for number in range(2 * WINDOW))


def publish(node, count):
    """Sends QoS 1 to 20 topics, with up to two windows in flight."""
    with node.connect("publisher", version=4, timeout=60) as client, client.socket.makefile("rb") as acknowledgements:
        for turn in range(count // WINDOW + 1):
            if turn < count // WINDOW:
                client.socket.sendall(PACKETS[turn % 2 * WINDOW * PACKET_BYTES:][:WINDOW * PACKET_BYTES])
            if turn > 0:
                assert len(acknowledgements.read(4 * WINDOW)) == 4 * WINDOW


class Subscriber:
    def __init__(self, node):
        self.node, self.count = node, 0
        with node.connect("subscriber", version=4, clean=False) as client:
            client.subscribe("data/#")

    def resume(self):
        self.client = self.node.connect("subscriber", version=4, clean=False, timeout=60)
        threading.Thread(target=self.read, args=(self.client.socket, bytes(self.client._input)), daemon=True).start()

    def read(self, socket, data):
        while True:
            count = len(data) // PACKET_BYTES
            reply = bytearray(b"\x40\x02\0\0" * count)
            for byte in range(2):
                reply[2 + byte::4] = data[len(HEAD) + byte:count * PACKET_BYTES:PACKET_BYTES]
            try:
                socket.sendall(reply)
                self.count += count
                if not (more := socket.recv(1 << 20)):
                    return
            except ConnectionError:
                return
            data = data[count * PACKET_BYTES:] + more

    def has(self, count):
        return self.count >= count

    def pause(self):
        self.client.socket.sendall(b"\xe0\0")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")


def start_destination(kind, cluster, stack):
    """Returns the destination's part of a definition."""
    if kind == "http":
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return {"url": f"http://127.0.0.1:{server.server_port}"}
    if kind == "mqtt":
        return {"address": cluster.start()[0].listeners["tcp"]}
    if kind == "republish":
        return {"topic": "copy/${topic}"}
    server = {"kafka": destinations.Kafka, "postgres": destinations.Postgres}[kind]()
    stack.enter_context(contextlib.closing(server)).start()
    if kind == "kafka":
        return {"servers": [server.address], "topic": "data"}
    cluster.write("postgres.secret", server.password)
    server.run("CREATE TABLE data (id text, topic text, time timestamptz, payload text)")
    return server.login() | {"table": "data"}


class Sink:
    def __init__(self, node, destination):
        self.node = node
        assert node.api("PUT", "/sinks/s", {"topics": ["data/#"]} | destination).status == 201

    def has(self, _):
        time.sleep(0.05)
        status = self.node.api("GET", "/sinks/s").json
        assert status["deadLetters"] == status["dropped"] == 0, status
        return status["state"] == "running" and status["backlog"] == 0

    def resume(self):
        assert self.node.api("POST", "/sinks/s/resume").status == 200

    def pause(self):
        assert self.node.api("POST", "/sinks/s/pause").status == 200


def measure(name, node, count, action, is_done):
    """Prints the rate, the node's processor time, and its anonymous memory at five points in time."""
    process, memory = pathlib.Path(f"/proc/{node.process.pid}"), []

    def ticks():
        return sum(map(int, (process / "stat").read_text().split()[13:15]))

    def sample():
        memory.append(int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1]) >> 10)
        return not thread.is_alive() and is_done()

    start, before, thread = time.monotonic(), ticks(), threading.Thread(target=action)
    thread.start()
    harness.wait_until(sample, name, seconds=600)
    points = [memory[(len(memory) - 1) * quarter // 4] for quarter in range(5)]
    print(f"  {name}: {count / (time.monotonic() - start):,.0f}/s, {(ticks() - before) * 1e4 / count:.1f} µs each, "
          f"MiB {points}, at most {max(memory)}", flush=True)


def run(kind, backlog=5_000_000, live=1_000_000):
    print(kind)
    with harness.Cluster() as cluster, contextlib.ExitStack() as stack:
        options = {"tenantDefaults.SessionInboxSize": 2 * backlog, "sinks.secretsDirectory": cluster.directory}
        (node,) = cluster.start(1, options)
        if kind == "subscriber":
            receiver = Subscriber(node)
        else:
            receiver = Sink(node, {kind: start_destination(kind, cluster, stack)})
        receiver.resume()
        measure("live", node, live, lambda: publish(node, live), lambda: receiver.has(live))
        receiver.pause()
        measure("queue", node, backlog, lambda: publish(node, backlog), lambda: True)
        assert node.stop() == 0, node.log
        start = time.monotonic()
        node.start()
        print(f"  start: {time.monotonic() - start:.1f} s")
        measure("drain", node, backlog, receiver.resume, lambda: receiver.has(live + backlog))
        receiver.pause()


if __name__ == "__main__":
    for receiver_kind in sys.argv[3:] or ("subscriber", "http", "mqtt", "kafka", "postgres", "republish"):
        run(receiver_kind, *map(int, sys.argv[1:3]))
