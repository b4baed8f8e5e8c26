#!/usr/bin/env python3
"""Compares an HTTP sink with a persistent subscriber on one node: measure_sinks.py [BACKLOG [LIVE]].

Each gets LIVE messages while it keeps up. Then it gets a BACKLOG, the node restarts, and the backlog drains. All
packets have the same size, so the clients handle them by slicing and take little of the processor.
"""

import http.server
import pathlib
import re
import struct
import sys
import threading
import time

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
            socket.sendall(reply)
            self.count += count
            if not (more := socket.recv(1 << 20)):
                return
            data = data[count * PACKET_BYTES:] + more

    def pause(self):
        self.client.socket.sendall(b"\xe0\0")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server.count += self.rfile.read(int(self.headers["Content-Length"])).count(b"{")
        self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")


class Sink(http.server.ThreadingHTTPServer):
    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Handler)
        self.node, self.count = node, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()
        node.api("PUT", "/sinks/s", {"topics": ["data/#"], "http": {"url": f"http://127.0.0.1:{self.server_port}"}})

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
    print(kind.__name__)
    with harness.Cluster() as cluster:
        (node,) = cluster.start(1, {"tenantDefaults.SessionInboxSize": 2 * backlog})
        receiver = kind(node)
        receiver.resume()
        measure("live", node, live, lambda: publish(node, live), lambda: receiver.count >= live)
        receiver.pause()
        measure("queue", node, backlog, lambda: publish(node, backlog), lambda: True)
        node.stop()
        start = time.monotonic()
        node.start()
        print(f"  start: {time.monotonic() - start:.1f} s")
        measure("drain", node, backlog, receiver.resume, lambda: receiver.count >= live + backlog)
        receiver.pause()


if __name__ == "__main__":
    for receiver_kind in (Sink, Subscriber):
        run(receiver_kind, *map(int, sys.argv[1:]))
