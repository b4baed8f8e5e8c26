"""Shows that the last page of a long session list costs the same as the first.

Usage: measure_paging.py [SESSIONS [NODES]]

Starts a cluster, creates SESSIONS persistent sessions (1,000,000 by default) and reads all pages. Exits with status 1
if a session is missing or repeated, or if a page at the end takes more than twice as long as the first page.
"""

import socket
import statistics
import struct
import sys
import time

import harness
from mqtt_client import prefixed

PAGE = 1000
CONNECTIONS_AT_ONCE = 200
REPEATS = 21


def connect(address, number):
    """Sends the CONNECT of a persistent MQTT 3.1.1 session. The socket closes with a reset, which frees its port."""
    host, port = address.rsplit(":", 1)
    client = socket.create_connection((host, int(port)), 60)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    body = prefixed("MQTT") + struct.pack("!BBH", 4, 0, 0) + prefixed(f"device-{number:07}")
    client.sendall(bytes([0x10, len(body)]) + body)
    return client


def create_sessions(nodes, count):
    for start in range(0, count, CONNECTIONS_AT_ONCE):
        missing = range(start, min(start + CONNECTIONS_AT_ONCE, count))
        deadline = time.monotonic() + harness.PATIENCE_SECONDS
        # A loop that lags refuses new clients for a moment.
        while missing:
            assert time.monotonic() < deadline, f"the cluster refuses the session {missing[0]}"
            clients = {number: connect(nodes[number % len(nodes)].listeners["tcp"], number) for number in missing}
            missing = [number for number, client in clients.items() if client.recv(4)[3:] != b"\0"]
            for client in clients.values():
                client.close()


def fetch(node, cursor):
    """Returns the response and the time that it took in milliseconds."""
    start = time.perf_counter()
    response = node.api("GET", f"/sessions?limit={PAGE}&cursor={cursor}")
    elapsed = (time.perf_counter() - start) * 1000
    assert response.status == 200, response
    return response, elapsed


def main(count=1_000_000, node_count=1):
    with harness.Cluster() as cluster:
        nodes = cluster.start(node_count, {"loops": 2 if node_count == 1 else 1})
        start = time.monotonic()
        create_sessions(nodes, count)
        print(f"created {count} sessions in {time.monotonic() - start:.0f} s", flush=True)
        cursor, cursors, names, total = "", [], [], 0
        while cursor is not None:
            response, elapsed = fetch(nodes[0], cursor)
            page = response.json
            cursors.append((cursor, len(page["items"])))
            names += [item["clientID"] for item in page["items"]]
            cursor, total = page.get("cursor"), total + elapsed
        print(f"read {len(names)} sessions, {len(set(names))} distinct, in {len(cursors)} pages and {total:.0f} ms")
        full = [cursor for cursor, size in cursors if size == PAGE] or [""]
        pages = {"first": full[0], "middle": full[len(full) // 2], "last full": full[-1], "last": cursors[-1][0]}
        # Alternate between the pages, so that other load on the machine affects all of them alike.
        rounds = [{name: fetch(nodes[0], cursor)[1] for name, cursor in pages.items()} for _ in range(REPEATS)]
        medians = {name: statistics.median(one[name] for one in rounds) for name in pages}
        for name, median in medians.items():
            print(f"{name + ' page:':16}{median:8.1f} ms (median of {REPEATS})")
        is_complete = len(names) == len(set(names)) == count
        return 0 if is_complete and max(medians.values()) <= 2 * medians["first"] else 1


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
