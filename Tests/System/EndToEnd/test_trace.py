"""Traces clients, topics and addresses on three nodes, through the API and `apus ctl trace`."""

import json
import subprocess

import harness
import mqtt_client
from test_configuration_api import mosquitto_hash

SECRET = "hunter2-password"


class TraceTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.viewer = cls.cluster.add_key("viewer", "--role", "viewer")
        cls.acme = cls.cluster.add_key("acme", "--role", "operator", "--tenant", "acme")
        users = "".join(f"{name}:{mosquitto_hash(SECRET)}\n" for name in ("ann", "acme/bob"))
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "loops": 2,
                "authentication.order": ["password"],
                "authentication.passwordFile": cls.cluster.write("passwords", users)}

    def client(self, node, name, user="ann", **options):
        return self.connect(self.nodes[node], name, user=user, password=SECRET, **options)

    def start(self, key=None, **body):
        key = key or self.cluster.key
        response = self.nodes[2].api("POST", "/traces", body, key=key)
        self.assertEqual((response.status, response.json.get("unreachableNodes")), (201, []), response)
        path = f"/traces/{response.json['id']}"
        self.addCleanup(self.node.api, "DELETE", path, key=key)
        return path

    def read(self, path, last, count=1, key=None):
        """Returns the records up to the `count`th of type `last`, read from a node that did not start the trace."""
        records = []

        def is_complete():
            records.extend(self.nodes[1].api("GET", path, key=key or self.cluster.key).json["records"])
            return [record["type"] for record in records].count(last) >= count

        harness.wait_until(is_complete, f"the trace shows {last}", 20)
        return records

    @staticmethod
    def packets(records, client=None):
        return [f"{one['direction']} {one['type']}" for one in records if client in (None, one["clientID"])]

    def test_client_is_traced_from_connect_to_close_without_secrets(self):
        path = self.start(client="pump", key=self.viewer)
        self.client(0, "bystander").ping()
        client = self.client(0, "pump", will=("gone", "private"))
        client.subscribe("a/#")
        self.client(1, "sender").publish("a/b", "private")
        client.receive()
        client.disconnect()
        records = self.read(path, "CLOSED")
        self.assertEqual(self.packets(records), [
            "in CONNECT", "out CONNACK", "in SUBSCRIBE", "out SUBACK", "out PUBLISH", "in PUBACK", "in DISCONNECT",
            "event CLOSED"])
        self.assertIn("'a/#' qos=1", records[2]["detail"])
        self.assertEqual((records[4]["topic"], records[4]["detail"]), ("a/b", "qos=1 id=1 bytes=7"))
        self.assertNotRegex(json.dumps(records), f"{SECRET}|private")

    def test_topic_is_followed_across_nodes_with_aliases_payloads_and_drops(self):
        subscriber = self.client(0, "reader", topic_alias_maximum=4)
        subscriber.subscribe("plant/#", qos=0)
        self.client(2, "small", maximum_packet_size=100).subscribe("plant/+", qos=0)
        publisher = self.client(1, "writer")
        path = self.start(topic="plant/+", payloads=True)
        publisher.publish("other", "x")
        publisher.publish("plant/1", "on", topic_alias=1)
        publisher.publish("", b"\xff" * 20_000, topic_alias=1)
        records = self.read(path, "PUBLISH", 5)
        if "event DROPPED" not in self.packets(records):
            records += self.read(path, "DROPPED")
        self.assertEqual({record["topic"] for record in records}, {"plant/1"})
        self.assertEqual(self.packets(records, "writer")[:3], ["in PUBLISH", "out PUBACK", "in PUBLISH"])
        self.assertEqual(self.packets(records, "small"), ["out PUBLISH", "event DROPPED"])
        short, long = [record for record in records if record["clientID"] == "reader"]
        self.assertEqual(short["payload"], "on")
        self.assertIn("bytes=20000", long["detail"])
        self.assertEqual(len(long["payloadBase64"]), 1368)
        self.assertEqual(len({record["node"] for record in records}), 3)

    def test_tenant_sees_only_its_own_clients_and_no_failed_login(self):
        own, everything = self.start(key=self.acme, address="127.0.0.0/8"), self.start(client="twin")
        self.assertNotEqual(self.node.login("twin", user="ann", password="wrong"), 0)
        # The records of two connections on different loops may interleave.
        refused = self.read(everything, "CLOSED")
        self.client(0, "twin").disconnect()
        self.client(0, "twin", user="acme/bob").disconnect()
        connection = ["in CONNECT", "out CONNACK", "in DISCONNECT", "event CLOSED"]
        records = self.read(own, "CLOSED", key=self.acme)
        self.assertEqual(self.packets(records), connection)
        self.assertIn("user='bob'", records[1]["detail"])
        records = refused + self.read(everything, "CLOSED")
        self.assertEqual(self.packets(records), ["in CONNECT", "out CONNACK", "event CLOSED", *connection])
        self.assertIn("wrong password", records[2]["detail"])
        self.assertEqual(self.node.api("GET", everything, key=self.acme).status, 404)

    def test_viewer_gets_no_payloads(self):
        body = {"topic": "#", "payloads": True}
        self.assertEqual(self.node.api("POST", "/traces", body, key=self.viewer).status, 403)
        self.assertEqual(self.node.api("GET", self.start(**body), key=self.viewer).status, 403)

    def test_every_packet_is_shown_once_or_counted_as_skipped(self):
        client = self.client(0, "busy")
        path = self.start(client="busy", rate=10)
        # Each SUBSCRIBE pauses the connection, so the rest of the input is passed to the worker again.
        client.socket.sendall(b"".join(b"\x82\x07\0" + bytes([n]) + b"\0\0\1a\0" for n in range(1, 51)))
        for _ in range(50):
            client.expect(mqtt_client.SUBACK)
        batch = self.node.api("GET", path).json
        self.assertEqual(len(batch["records"]) + batch["skipped"], 100)
        self.assertGreater(batch["skipped"], 0)

    def test_invalid_requests_and_too_many_traces_are_refused(self):
        for status, body in [(422, {}), (422, {"topic": "a/#/b"}), (400, {"address": "x"}), (400, {"client": ""}),
                             (400, {"client": "a", "seconds": 3601}), (400, {"client": "a", "rate": 0})]:
            self.assertEqual(self.node.api("POST", "/traces", body).status, status, body)
        paths = [self.start(client="a") for _ in range(8)]
        self.assertEqual(self.node.api("POST", "/traces", {"client": "a"}).status, 429)
        self.assertEqual([self.node.api("DELETE", paths[0]).status for _ in range(2)], [204, 404])
        self.start(client="a")

    def test_ctl_streams_escaped_records_and_ends_by_itself(self):
        client = self.client(0, "lamp")
        command = [harness.BINARY, "ctl", "trace", "--client", "lamp", "--payloads", "--duration", "3s"]
        environment = harness.ENVIRONMENT | {"APUSCTL_URL": self.nodes[2].url, "APUSCTL_API_KEY": self.cluster.key}
        with subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment) as process:
            self.addCleanup(process.kill)
            self.assertIn("Tracing", process.stderr.readline())
            client.publish("a", "\x1b[2J\n", qos=0)
            output, _ = process.communicate(timeout=harness.PATIENCE_SECONDS)
        self.assertEqual(process.returncode, 0)
        self.assertRegex(
            output, r"^\S+\.\d{3}Z node=\S+ 127.0.0.1:\d+ 'lamp' in PUBLISH 'a' qos=0 bytes=5 payload='.*'\n$")
        self.assertNotIn("\x1b", output)
