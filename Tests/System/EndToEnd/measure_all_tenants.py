#!/usr/bin/env python3
"""Compares a PostgreSQL sink for all tenants with that of one tenant: measure_all_tenants.py [TENANTS [SECONDS]].

Three nodes have TENANTS tenants, and each has used the sink once. A tenth as many devices then send one message a
second each: first in a tenant of their own, and then all in one tenant. The cost is the CPU time of all nodes
beyond their idle use. Run it on an idle machine. The exit code is 1 if a target is missed.
"""

import concurrent.futures
import contextlib
import resource
import sys
import time
from collections.abc import Callable

import destinations
import harness
from measuring import cpu_seconds
from mqtt_client import PUBACK, PUBLISH, Client, prefixed

PARTITIONS = 2
COST_RATIO_MAX = 1.5
IDLE_PERCENT_MAX = 1.0
PAYLOAD = b"x" * 100
QOS_1 = 2


class Platform:
    def __init__(self, cluster: harness.Cluster, database: destinations.Postgres) -> None:
        cluster.write("postgres.secret", database.password)
        self.nodes = cluster.start(3, {"sinks.secretsDirectory": cluster.directory, "limits.loopLag": "1m"})
        self.database = database
        self.sent = 0
        database.run("CREATE TABLE m (id text PRIMARY KEY, tenant text, topic text, time timestamptz, payload text)")

    def connect(self, number: int, tenant: str) -> Client:
        client: Client = self.nodes[number % 3].connect(f"d{number}", user=f"{tenant}/device", timeout=60)
        assert client.code == 0, f"the node refused a device with code {client.code}"
        return client

    def change(self, method: str, path: str, body: object = None) -> None:
        response = self.nodes[0].api(method, path, body)
        assert response.status < 300, response.text

    def put_sink(self, tenant: str) -> None:
        destination = self.database.login() | {"table": "m"}
        self.change("PUT", "/sinks/readings",
                    {"tenant": tenant, "topics": ["t/#"], "partitions": PARTITIONS, "postgres": destination})

    def count(self, rows: str) -> int:
        return int(self.database.run(f"SELECT count(*) FROM {rows}"))

    def wait_for_rows(self) -> None:
        harness.wait_until(lambda: self.count("m") == self.sent, "the table has every message", seconds=120)

    def sign_up(self, tenants: int) -> None:
        def one(number: int) -> None:
            self.change("PUT", f"/tenants/c{number}", {})
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(one, range(tenants)))

    def publish_once(self, tenants: int) -> None:
        def one(number: int) -> None:
            with self.connect(number, f"c{number}") as client:
                assert client.publish(f"t/{number}", PAYLOAD) == 0
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(one, range(tenants)))
        self.sent += tenants
        self.wait_for_rows()

    def percentages(self, work: Callable[[], None]) -> list[float]:
        """Each node's share of a core during `work`."""
        start, before = time.monotonic(), [cpu_seconds(node) for node in self.nodes]
        work()
        seconds = time.monotonic() - start
        return [100 * (cpu_seconds(node) - used) / seconds for node, used in zip(self.nodes, before, strict=True)]

    def idle(self, seconds: int) -> list[float]:
        time.sleep(10)
        return self.percentages(lambda: time.sleep(seconds))

    def load(self, tenants: list[str], seconds: int) -> tuple[float, int]:
        """The nodes' percentage of a core, and the connections to the database."""
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(self.connect(*pair)) for pair in enumerate(tenants)]
            self.publish_evenly(clients, 3)
            percent = sum(self.percentages(lambda: self.publish_evenly(clients, seconds)))
            connections = self.count("pg_stat_activity WHERE client_addr IS NOT NULL")
            for client in clients:
                for _ in range(3 + seconds):
                    client.expect(PUBACK)
        self.wait_for_rows()
        return percent, connections

    def publish_evenly(self, clients: list[Client], seconds: int) -> None:
        start = time.monotonic()
        for turn in range(seconds * len(clients)):
            time.sleep(max(start + turn / len(clients) - time.monotonic(), 0))
            number = turn % len(clients)
            packet_id = (turn // len(clients) + 1).to_bytes(2, "big")
            clients[number].send(PUBLISH, prefixed(f"t/{number}") + packet_id + b"\0" + PAYLOAD, QOS_1)
        self.sent += seconds * len(clients)


def main(tenants: int = 10_000, seconds: int = 20) -> bool:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    devices = tenants // 10
    with contextlib.closing(destinations.Postgres()) as database, harness.Cluster() as cluster:
        database.start()
        platform = Platform(cluster, database)
        platform.sign_up(tenants)
        platform.put_sink("*")
        platform.publish_once(tenants)
        shared, connections = platform.load([f"c{number}" for number in range(devices)], seconds)
        with_sink = platform.idle(seconds)
        platform.change("DELETE", "/sinks/readings")
        without = platform.idle(seconds)
        platform.put_sink("c0")
        single, _ = platform.load(["c0"] * devices, seconds)
    costs = [(percent - sum(without)) / 100 / devices * 1e6 for percent in (shared, single)]
    idle = [one - other for one, other in zip(with_sink, without, strict=True)]
    print(f"{tenants} tenants, {devices} messages a second, {connections} connections for {PARTITIONS} partitions")
    print(f"a message costs {costs[0]:.0f} us, and {costs[1]:.0f} us with one tenant: {costs[0] / costs[1]:.2f} times")
    for one, base in zip(idle, without, strict=True):
        print(f"the idle sink adds {one:.2f} % of a core to a node's {base:.2f} %")
    return connections <= PARTITIONS and costs[0] <= COST_RATIO_MAX * costs[1] and max(idle) < IDLE_PERCENT_MAX


if __name__ == "__main__":
    sys.exit(0 if main(*map(int, sys.argv[1:])) else 1)
