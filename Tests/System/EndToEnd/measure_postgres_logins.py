"""Prints the rate at which a fleet logs in from PostgreSQL, against that of stored users with the same SHA-256 hashes.

    make postgres-logins DEVICES=10000

Each round restarts the node, so no login is cached. Exits with 1 if the median rate is less than half that of stored
users, if a round opens more than eight connections, or if a hanging database delays messages or stored users.
"""

import collections
import contextlib
import resource
import socket
import statistics
import sys
import time

import harness
from login_database import LoginDatabase
from measure_logins import IN_FLIGHT, ROUNDS, connect_packet

RATIO_MIN, CONNECTIONS_MAX, PROBES = 0.5, 8, 300
# A p99 counts as delayed above twice its quiet value and this margin for the scheduler.
MARGIN_SECONDS = 0.001


def begin_login(node: harness.Node, number: int, packet: bytes) -> socket.socket:
    host, port = node.listeners["tcp"].rsplit(":", 1)
    device = socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS, (f"127.0.1.{1 + number % 250}", 0))
    device.sendall(packet)
    return device


def rate(node: harness.Node, packets: list[bytes]) -> float:
    """Logins per second. The devices stay connected."""
    node.start()
    devices: list[socket.socket] = []
    start = time.perf_counter()
    for number in range(len(packets) + IN_FLIGHT):
        if number >= IN_FLIGHT:
            assert devices[number - IN_FLIGHT].recv(4) == b"\x20\2\0\0", f"a device was refused:\n{node.log[-2000:]}"
        if number < len(packets):
            devices.append(begin_login(node, number, packets[number]))
    seconds = time.perf_counter() - start
    node.kill()
    for device in devices:
        device.close()
    return len(packets) / seconds


def compare_rates(stored: harness.Node, asking: harness.Node, database: LoginDatabase, count: int) -> bool:
    packets = [connect_packet(f"device-{n}", f"device-{n}", f"secret-{n}") for n in range(1, count + 1)]
    rates, connections = collections.defaultdict(list), []
    for _ in range(ROUNDS):
        before = len(database.log)
        rates["stored"].append(rate(stored, packets))
        rates["postgres"].append(rate(asking, packets))
        connections.append(database.log[before:].count("connection authorized"))
    for name, own in rates.items():
        print(f"{name:8} {statistics.median(own):6.0f} logins/s ({min(own):.0f} to {max(own):.0f})")
    ratio = statistics.median(rates["postgres"]) / statistics.median(rates["stored"])
    print(f"ratio {ratio:.2f}; {count} devices over at most {max(connections)} database connections")
    return ratio >= RATIO_MIN and 0 < max(connections) <= CONNECTIONS_MAX


def probe(node: harness.Node, times: dict[str, list[float]]) -> None:
    """Adds the seconds of messages and of logins by a stored user."""
    with node.connect("connected", user="device-1", password="secret-1") as client:
        client.subscribe("probe", 0)
        for _ in range(PROBES):
            start = time.perf_counter()
            client.publish("probe", qos=0)
            client.receive()
            middle = time.perf_counter()
            assert node.login(user="device-1", password="secret-1") == 0
            times["stored login"].append(time.perf_counter() - middle)
            times["message"].append(middle - start)


def compare_delays(node: harness.Node, database: LoginDatabase) -> bool:
    quiet: dict[str, list[float]] = collections.defaultdict(list)
    hanging: dict[str, list[float]] = collections.defaultdict(list)
    for _ in range(ROUNDS):
        node.start()
        probe(node, quiet)
        with database.hanging(), contextlib.ExitStack() as waiting:
            for n in range(IN_FLIGHT):
                waiting.enter_context(begin_login(node, n, connect_packet(f"new-{n}", f"new-{n}", "secret")))
            harness.wait_until(lambda: node.metrics()["apus_postgres_login_queries_running"], "the queries hang")
            probe(node, hanging)
            node.kill()
    results = []
    for name in quiet:
        before, during = (statistics.quantiles(times[name], n=100)[98] for times in (quiet, hanging))
        print(f"{name:12} p99 {before * 1e6:6.0f} us, and {during * 1e6:6.0f} us while the database hangs")
        results.append(during <= 2 * before + MARGIN_SECONDS)
    return all(results)


def main(count: int) -> int:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with contextlib.closing(LoginDatabase()) as database, harness.Cluster() as cluster:
        database.options.append("--log_connections=on")
        database.start()
        database.reset()
        database.add_fleet(count)
        users = database.run("COPY (SELECT username user_id, password_hash, salt FROM mqtt_user) TO STDOUT CSV HEADER")
        [stored] = cluster.start(1, {"authentication.order": "store"})
        done = stored.ctl(
            "users", "import", cluster.write("users.csv", users), "--digest", "sha256", "--salt-position", "suffix")
        assert done.returncode == 0, done.stderr
        stored.stop()
        options = database.node_options(cluster)
        is_fast = compare_rates(stored, cluster.add_node(options), database, count)
        stored.options = options | {"authentication.order": "store,postgres"}
        return int(not (compare_delays(stored, database) and is_fast))


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if len(sys.argv) > 1 else 10_000))
