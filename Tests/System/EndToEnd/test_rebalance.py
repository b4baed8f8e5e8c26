"""Rebalancing, redirects at CONNECT, and bans for flapping. `make rebalance-test` raises REBALANCE_CLIENTS."""

import concurrent.futures
import contextlib
import json
import os
import resource
import selectors
import shutil
import socket
import subprocess
import unittest

import harness
from harness import wait_until
from mqtt_client import DISCONNECT, Client, Closed

HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
CLIENTS = int(os.environ.get("REBALANCE_CLIENTS", "96"))
PATH = "/cluster/rebalance"
BANNED, USE_ANOTHER_SERVER = 0x8A, 0x9C


def count(node):
    return int(node.metrics()["apus_sessions_connected"])


class Fleet:
    """Devices that subscribe, have wills and reconnect. Even ones are persistent; every third uses MQTT 3.1.1."""

    def __init__(self, address, size):
        self.address, self.selector = address, selectors.DefaultSelector()
        self.received, self.moved = set(), []
        for number in range(size):
            self.connect(number)

    def connect(self, number):
        def attempt():
            with contextlib.suppress(Closed):
                client = Client(self.address, f"device-{number}", version=5 if number % 3 else 4,
                                clean=number % 2 == 1, will=("wills", str(number)), timeout=60)
                return client if client.code == 0 else client.close()

        client = wait_until(attempt, f"device {number} connects")
        if not client.session_present:
            client.subscribe(f"devices/{number}")
        self.selector.register(client.socket, selectors.EVENT_READ, (number, client))
        return client

    def read(self, client):
        """Empties the client's buffer, which the selector cannot see. Returns whether it is still connected."""
        try:
            while True:
                self.received.add(client.receive(0.001).payload)
        except (TimeoutError, Closed) as error:
            return isinstance(error, TimeoutError)

    def serve(self, while_away):
        for key, _ in self.selector.select(0.05):
            number, client = key.data
            while not self.read(client):
                self.selector.unregister(client.socket)
                client.close()
                self.moved.append(number)
                while_away(number)
                client = self.connect(number)

    def close(self):
        for key in self.selector.get_map().values():
            key.fileobj.close()
        self.selector.close()


@unittest.skipUnless(HAPROXY, "HAProxy is missing; run Packaging/install-deps.sh --haproxy")
class HAProxyTests(harness.ClusterTest):
    node_count = 3

    def start_haproxy(self):
        """Round robin knows nothing about the nodes' clients, so only readiness can steer them."""
        servers = "".join(
            f"server n{node.name} {node.listeners['tcp']} check port {node.listeners['http'].split(':')[1]}\n"
            for node in self.nodes)
        with socket.create_server(("127.0.0.1", 0)) as port:
            configuration = self.cluster.write("haproxy.cfg", f"""
                global
                    maxconn {CLIENTS + 100}
                    nbthread 1
                    stats socket {self.cluster.directory}/proxy level admin
                listen mqtt
                    bind fd@{port.fileno()}
                    balance roundrobin
                    timeout connect 60s
                    timeout check 60s
                    timeout client 1h
                    timeout server 1h
                    option httpchk GET /readyz
                    default-server inter 300ms fall 2 rise 1
                    server new {self.node.listeners['tcp']} check disabled
                    {servers}""")
            proxy = subprocess.Popen([HAPROXY, "-q", "-db", "-f", configuration], pass_fds=[port.fileno()])
            self.addCleanup(proxy.wait)
            self.addCleanup(proxy.kill)
            return f"127.0.0.1:{port.getsockname()[1]}"

    def add_server(self, node):
        tcp, http = (node.listeners[name].split(":")[1] for name in ("tcp", "http"))
        for change in (f"addr 127.0.0.1 port {tcp}", f"check-port {http}", "state ready"):
            with socket.socket(socket.AF_UNIX) as control:
                control.settimeout(60)
                control.connect(f"{self.cluster.directory}/proxy")
                control.sendall(f"set server mqtt/new {change}\n".encode())
                control.recv(4096)

    def test_a_fourth_node_gets_its_share_without_a_lost_message_or_a_will(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
        fleet = Fleet(self.start_haproxy(), CLIENTS)
        self.addCleanup(fleet.close)
        with self.node.connect("watcher", clean=False) as watcher:
            watcher.subscribe("wills")
        new = self.cluster.join()
        self.add_server(new)
        before, sent = list(map(count, self.cluster.nodes)), set()

        def publish(number):
            if number % 2 == 0:
                message = {"topic": f"devices/{number}", "qos": 1, "payload": str(len(sent))}
                wait_until(lambda: new.api("POST", "/publish", message).status == 200)
                sent.add(message["payload"].encode())

        def rebalance():
            for options in [("--delay", "2s")] + [("--status",)] * 9:
                done = new.ctl("cluster", "rebalance", "--wait", "--wait-timeout", "30s", "--json", *options)
                if "not complete after" not in done.stderr:
                    break
            return done

        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(rebalance)
            while not command.done():
                fleet.serve(publish)
                publish(2 * len(sent) % CLIENTS)
                concurrent.futures.wait([command], 0.02)
        self.assertEqual(command.result().returncode, 0, command.result().stderr)
        wait_until(lambda: fleet.serve(publish) or sent <= fleet.received, "every message has arrived")
        after = list(map(count, self.cluster.nodes))
        print(f"clients {before} -> {after}, {len(fleet.moved)} moved, {len(sent)} messages")
        for clients in after:
            self.assertAlmostEqual(clients, CLIENTS / 4, delta=0.15 * CLIENTS / 4)
        run = json.loads(command.result().stdout)
        self.assertEqual(run["state"], "completed")
        for node in self.cluster.nodes:
            self.assertEqual(node.api("GET", PATH).json, run)
            node.wait_ready()
        watcher = self.connect(new, "watcher", clean=False)
        watcher.publish("wills", "none before this")
        self.assertEqual(watcher.receive().payload, b"none before this")


class DirectTests(harness.ClusterTest):
    """Two nodes for clients, which advertise names that nobody resolves, and a store node."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.nodes = [cls.cluster.add_node({"cluster.role": role}) for role in ("full", "full", "store")]
        for node in cls.nodes:
            node.options |= {"listeners.links": node.links, "cluster.nodes": [one.links for one in cls.nodes],
                             "authentication.order": "store,anonymous"}
            if node is not cls.nodes[2]:
                node.options["cluster.clientAddress"] = f"node{node.name}.invalid"
            node.launch()
        for node in cls.nodes:
            node.wait_ready()
        cls.node = cls.nodes[0]
        wait_until(lambda: all('"store"' in node.api("GET", "/cluster/nodes").text for node in cls.nodes))

    def setUp(self):
        wait_until(lambda: not any(map(count, self.nodes[:2])))

    def test_a_client_is_told_where_to_go_and_any_node_stops_the_rebalance(self):
        moved = self.connect(self.node, "new", timeout=60)
        stays = self.connect(self.node, "old", version=4)
        self.assertEqual(self.nodes[2].api("POST", PATH, {"delaySeconds": 0}).status, 202)
        self.assertEqual(self.node.api("POST", PATH).status, 409)
        packet = moved.expect(DISCONNECT)
        self.assertEqual(packet.read("B"), USE_ANOTHER_SERVER)
        self.assertEqual(packet.properties()["server_reference"], "node2.invalid")
        self.assertIn("rebalancing", self.node.request("GET", "/readyz").text)
        self.assertEqual([node["target"] for node in self.nodes[1].api("GET", PATH).json["nodes"]], [1, 1])
        self.assertIn("Disconnected: 1 of 1", self.nodes[1].ctl("cluster", "rebalance", "--stop").stdout)
        self.node.wait_ready()
        self.assertIn("is stopped", self.node.ctl("cluster", "rebalance", "--status").stdout)
        self.assertIn("Nothing was changed", self.node.ctl("cluster", "rebalance", "--stop").stdout)
        self.assertEqual(self.node.ctl("cluster", "rebalance", "--rate", "0").returncode, 64)
        self.assertTrue(stays.is_connected())

    def test_clean_subscribers_move_only_on_request(self):
        clients = [self.connect(self.node, f"dashboard-{number}") for number in range(2)]
        for client in clients:
            client.subscribe("readings")
        self.assertTrue(self.node.api("POST", PATH).json["lossless"])
        wait_until(lambda: self.node.api("GET", PATH).json["state"] == "incomplete")
        done = self.node.ctl("cluster", "rebalance", "--delay", "0s", "--wait")
        self.assertEqual(done.returncode, 1)
        self.assertIn("add --no-lossless", done.stderr)
        self.assertTrue(all(client.is_connected() for client in clients))
        self.addCleanup(self.node.wait_ready)
        self.addCleanup(self.node.api, "DELETE", PATH)
        self.node.ctl("cluster", "rebalance", "--delay", "0s", "--no-lossless").check_returncode()
        wait_until(lambda: self.node.api("GET", PATH).json["atRisk"] == 1)

    def test_a_full_node_redirects_each_mqtt_5_client_once(self):
        for number in range(30):
            self.connect(self.node, f"early-{number}")
        self.addCleanup(self.node.reload)
        self.addCleanup(self.node.config.write_text, "{}\n")
        self.node.config.write_text("cluster: {redirectAbovePercent: 20}\n")
        self.node.reload()

        def refusal():
            with self.node.connect("late") as client:
                return client.code and (client.code, client.properties.get("server_reference"))

        self.assertEqual(wait_until(refusal), (USE_ANOTHER_SERVER, "node2.invalid"))
        self.assertEqual(self.node.login("late"), 0)
        self.assertEqual(self.node.login("old", version=4), 0)

    def flap_until_banned(self, tenant, client_id, **login):
        self.node.ctl("tenants", "set", tenant, "FlappingDisconnects=4").check_returncode()
        self.addCleanup(self.node.ctl, "tenants", "set", tenant, "FlappingDisconnects=unlimited")
        wait_until(lambda: [node.login(client_id, **login) for node in self.nodes[:2]] == [BANNED] * 2)
        ban, = self.node.api("GET", f"/bans?tenant={tenant}").json["items"]
        self.assertEqual(ban["client"], client_id)
        return ban

    def test_a_flapping_user_is_banned_alone_until_the_ban_is_lifted(self):
        for user in ("ann", "eve"):
            self.assertEqual(self.node.api("PUT", f"/users/{user}?tenant=acme", {"password": "pw"}).status, 201)
        eve = {"user": "acme/eve", "password": "pw"}
        self.assertEqual(self.flap_until_banned("acme", "pump", **eve)["flapping"], {"user": "eve"})
        self.assertEqual(self.node.login("pump", source="127.0.0.2", **eve), BANNED)
        self.assertEqual(self.node.login("valve", **eve), 0)
        self.assertEqual(self.node.api("POST", "/export/records?except=users").text.count('"pump"'), 0)
        self.assertIn("flapping: 4 disconnects", self.node.ctl("why", "--client", "pump", "--tenant", "acme").stdout)
        self.assertEqual(self.node.login("pump", user="acme/ann", password="pw"), 0)
        self.node.ctl("bans", "delete", "client", "pump", "--tenant", "acme").check_returncode()
        self.assertEqual(self.node.login("pump", **eve), 0)

    def test_an_anonymous_client_is_banned_only_from_its_address(self):
        ban = self.flap_until_banned("default", "meter", source="127.0.0.2")
        self.assertEqual(ban["flapping"], {"user": "", "address": "127.0.0.2"})
        self.assertEqual(self.node.login("meter"), 0)
