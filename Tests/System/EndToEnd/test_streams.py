"""Streams through MQTT, HTTP and sinks."""

import json
import subprocess
import urllib.parse

import harness
import paho.mqtt.client as paho
from destinations import Web
from harness import wait_until


def numbers(client, count):
    return [int(client.receive().payload) for _ in range(count)]


class StreamTest(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"loops": 2, "limits.streamBytes": "100GiB"}

    def define(self, name, **fields):
        response = self.node.api("PUT", f"/streams/{name}", {"topics": [f"{name}/#"]} | fields)
        self.assertIn(response.status, (200, 201), response)

    def publish(self, topic, values, **options):
        with self.node.connect(timeout=60) as client:
            for value in values:
                self.assertEqual(client.publish(topic.format(value), str(value), **options), 0)

    def replay(self, topic_filter, name="", qos=1, **options):
        client = self.connect(self.node, name, **options)
        self.assertEqual(client.subscribe(topic_filter, qos), qos)
        return client

    def get(self, path, **query):
        return self.node.api("GET", f"/streams/{path}?{urllib.parse.urlencode(query)}")


class ReplayTests(StreamTest):
    def test_every_start_continues_live(self):
        self.define("starts", key="topic[1]", partitions=4)
        self.publish("starts/7/t", range(100))
        self.publish("starts/other{}/t", range(20))
        position = self.get("starts/messages", filter="starts/7/#").json["items"][49]["position"]
        starts = {"earliest": 0, "since=1h": 0, "last=3": 97, "latest": 100, f"after={position}": 50}
        readers = [
            (self.replay(f"$replay/starts/{start}/+/starts/7/#", f"{start}{qos}{clean}", qos, clean=clean), first)
            for start, first in starts.items() for qos in (0, 1, 2) for clean in (True, False)]
        self.publish("starts/7/t", range(100, 110))
        for reader, first in readers:
            self.assertEqual(numbers(reader, 110 - first), list(range(first, 110)))
            self.assertEqual(reader.pending(), [])

    def test_the_form_of_emqx_delivers_the_original_topic(self):
        self.define("emqx", key="topic[1]")
        self.publish("emqx/7", [1], content_type="a/b", retain=True)
        client = self.connect(self.node)
        client.subscribe("$stream/emqx", user_properties=[("stream-offset", "earliest")], subscription_id=5)
        message = client.receive()
        self.assertEqual((message.topic, message.retain, message.properties["content_type"]), ("emqx/7", False, "a/b"))
        self.assertEqual(dict(message.properties["user_properties"])["key"], "7")

    def test_a_persistent_reader_keeps_its_position_until_it_unsubscribes(self):
        self.define("kept")
        self.publish("kept/a", range(5))
        name = "$replay/kept/earliest/-/#"
        with self.replay(name, "keeper", 2, clean=False) as reader:
            self.assertEqual(numbers(reader, 5), list(range(5)))
        self.publish("kept/a", [5])
        self.node.restart()
        reader = self.connect(self.node, "keeper", clean=False)
        self.assertEqual(numbers(reader, 1), [5])
        reader.subscribe(name)
        self.publish("kept/a", [6])
        self.assertEqual(numbers(reader, 1), [6])
        self.assertEqual(reader.unsubscribe(name), 0)
        reader.subscribe(name)
        self.assertEqual(numbers(reader, 7), list(range(7)))

    def test_bad_filters_are_refused(self):
        self.define("bad")
        for version, code in ((5, 0x8F), (4, 0x80)):
            client = self.connect(self.node, version=version)
            for text in ("$replay/none/earliest/+/#", "$replay/bad/soon/+/#", "$replay/bad/earliest/#", "$stream/none",
                         "$replay/bad/after=0-9/+/#", "$replay/bad/last=0/+/#", "$share/g/$replay/bad/earliest/+/#"):
                self.assertEqual(client.subscribe(text), code, text)
        client = self.connect(self.node)
        self.assertEqual([client.subscribe(f"$stream/bad/{n}") for n in range(17)], [1] * 16 + [0x97])

    def test_bad_definitions_are_refused(self):
        self.define("fixed")
        for name, body, status in (
                ("new", {}, 422), ("new", {"topics": ["a/#/b"]}, 422), ("new", {"topics": ["a"], "key": "x"}, 422),
                ("fixed", {"topics": ["a"], "partitions": 2}, 422),
                ("new", {"topics": ["a"], "partitions": 64, "keep": {"bytes": "200GiB"}}, 429)):
            self.assertEqual(self.node.api("PUT", f"/streams/{name}", body).status, status, body)

    def test_a_trimmed_position_is_a_reported_gap(self):
        self.define("small", keep={"bytes": "64KiB"})
        self.publish("small/a", ["0" * 2000] * 100)
        reader = self.replay("$replay/small/after=0-1/+/#")
        self.assertEqual(["-gap/" in reader.receive().topic for _ in range(2)], [True, False])
        for order in ("oldest", "newest"):
            self.assertTrue(self.get("small/messages", start="after=0-1", order=order).json["gap"])
            self.assertFalse(self.get("small/messages", start="after=0-90", order=order).json["gap"])
        wait_until(lambda: "STREAM_GAP" in self.node.log)

    def test_deleting_a_stream_disconnects_its_readers(self):
        self.define("gone")
        self.publish("gone/a", [1])
        readers = [self.replay("$stream/gone", f"gone{clean}", clean=clean) for clean in (True, False)]
        self.assertEqual(self.node.api("DELETE", "/streams/gone").status, 204)
        self.assertEqual([reader.wait_closed() for reader in readers], [0x83, 0x83])
        self.define("gone")
        self.assertEqual(self.get("gone/messages").json["items"], [])
        self.publish("gone/a", [1, 2])
        self.assertRegex(self.replay("$replay/gone/after=0-1-1000/+/#").receive().topic, r"/0-1-\d+-gap/")

    def test_rules_apply_to_the_stream_and_to_each_topic(self):
        self.define("rules")
        self.publish("rules/{}", range(3))
        text = "default allow\ndeny subscribe $stream/rules client=outsider\ndeny subscribe rules/1\n"
        self.assertIn(self.node.api("PUT", "/rules", {"text": text}).status, (200, 201))
        self.addCleanup(self.node.api, "DELETE", "/rules")
        self.assertEqual(self.connect(self.node, "outsider").subscribe("$replay/rules/earliest/+/rules/0"), 0x87)
        self.assertEqual(self.connect(self.node).subscribe("$replay/rules/earliest/+/rules/1"), 0x87)
        for clean in (True, False):
            self.assertEqual(numbers(self.replay("$replay/rules/earliest/+/#", "inside", clean=clean), 2), [0, 2])

    def test_many_replays_at_once_are_complete(self):
        self.define("many")
        self.publish("many/{}", range(200))
        for reader in [self.replay("$replay/many/earliest/-/#", qos=n % 2, receive_maximum=50) for n in range(300)]:
            self.assertEqual(numbers(reader, 200), list(range(200)))

    def test_http_pages_aggregates_and_purges(self):
        self.define("web", partitions=3, key="topic[1]")
        for device in "abc":
            self.publish(f"web/{device}", [json.dumps({"t": n}) for n in range(10)] + ["no JSON"])
        for order in ("oldest", "newest"):
            pages = [self.get("web/messages", order=order, limit=4).json]
            while cursor := pages[-1].get("cursor"):
                pages.append(self.get("web/messages", order=order, limit=4, cursor=cursor).json)
            items = [item for page in pages for item in page["items"]]
            times = [item["publishedAt"] for item in items]
            self.assertEqual((len(items), len({item["position"] for item in items})), (33, 33))
            self.assertEqual(times, sorted(times, reverse=order == "newest"))
        points = self.get("web/series", filter="web/b", field="payload.t").json["items"]
        self.assertEqual([sum(point[name] for point in points) for name in ("count", "sum")], [10, 45])
        for query in ({"start": "soon"}, {"filter": "#/a"}, {"cursor": "x"}, {"until": "5"}):
            self.assertIn(self.get("web/messages", **query).status, (400, 422), query)
        self.assertIn("'web'", self.node.ctl("why", "--client", "nobody", "--topic", "web/a").stdout)
        self.assertEqual(self.node.api("POST", "/streams/web/purge", {"before": "now"}).json["messages"], 0)

    def test_a_sink_starts_in_the_past_and_continues_live(self):
        self.define("past", partitions=2)
        self.publish("past/a", range(50))
        web = Web()
        web.start()
        self.addCleanup(web.stop)
        sink = {"from": {"stream": "past", "start": "last=40"}, "http": {"url": web.url}}
        self.assertEqual(self.node.api("PUT", "/sinks/late", sink).status, 201)
        self.publish("past/a", range(50, 60))
        wait_until(lambda: ("past/a", "59") in web.messages())
        self.assertEqual([int(payload) for _, payload in web.messages()], list(range(10, 60)))

    def test_a_sink_counts_the_messages_that_were_trimmed_before_it(self):
        self.define("lost")
        self.publish("lost/a", range(10))
        self.node.api("POST", "/streams/lost/purge", {"before": "now"})
        sink = {"from": {"stream": "lost", "start": "after=0-3"}, "republish": {"topic": "copy"}}
        self.assertEqual(self.node.api("PUT", "/sinks/behind", sink).status, 201)
        wait_until(lambda: self.node.api("GET", "/sinks/behind").json["dropped"] == 7)

    def test_a_backup_has_the_history(self):
        self.define("saved")
        self.publish("saved/a", range(5))
        with harness.Cluster() as other:
            node, backup = other.add_node(self.options()), other.directory / "backup"
            self.assertEqual(self.node.ctl("backup", "create", backup).returncode, 0)
            self.assertEqual(harness.apus("restore", backup, "--data", node.data).returncode, 0)
            node.start()
            with node.connect() as client:
                self.assertEqual(client.publish("saved/a", "5"), 0)
                client.subscribe("$replay/saved/earliest/+/#")
                self.assertEqual(numbers(client, 5), list(range(5)))
                self.assertIn("-gap/", client.receive().topic)


class ShareTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.own = cls.cluster.add_key("own", "--tenant", "acme")
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "limits.streamBytes": "100MiB"}

    def test_a_tenant_leaves_room_only_if_another_has_a_key(self):
        def reserve(size):
            return self.node.api("PUT", "/streams/s", {"topics": ["a"], "keep": {"bytes": size}}, key=self.own).status
        self.assertEqual(reserve("90MiB"), 201)
        self.assertEqual(self.node.api("POST", "/keys", {"name": "k", "role": "admin", "tenant": "beta"}).status, 201)
        self.assertEqual([reserve("95MiB"), reserve("90MiB")], [429, 200])


class FailureTests(StreamTest):
    node_count = 3
    FILTER = "$replay/fleet/since=1h/+/fleet/7/#"

    def start_paho(self, port, protocol):
        found, client = [], paho.Client(protocol=protocol)
        client.message_callback_add(self.FILTER, lambda _client, _data, message: found.append(int(message.payload)))
        client.connect("127.0.0.1", int(port))
        client.subscribe(self.FILTER, 1)
        client.loop_start()
        self.addCleanup(client.disconnect)
        return lambda: found

    def start_mosquitto(self, port, version):
        path = self.cluster.directory / version
        with path.open("w") as output:
            process = subprocess.Popen(
                ["mosquitto_sub", "-h", "127.0.0.1", "-p", port, "-V", version, "-q", "1", "-t", self.FILTER],
                stdout=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return lambda: [int(line) for line in path.read_text().split()]

    def test_real_clients_replay_through_a_split_and_the_loss_of_the_leader(self):
        self.define("fleet", key="topic[1]")
        self.publish("fleet/7/t", range(300))
        self.publish("fleet/x{}/t", range(100))
        port = self.node.listeners["tcp"].rpartition(":")[2]
        readers = [self.start_paho(port, protocol) for protocol in (paho.MQTTv311, paho.MQTTv5)]
        readers += [self.start_mosquitto(port, version) for version in ("311", "5")]
        self.node.ctl("balancer", "pause")
        self.assertLess(self.node.api("POST", "/cluster/presplit", {"store": "inbox", "count": 16}).status, 300)
        self.publish("fleet/7/t", range(300, 600))
        self.assertEqual(self.node.ctl("range", "presplit", "--store", "inbox", "--count", 16, "--wait").returncode, 0)
        self.nodes[2].lead_inboxes()
        self.publish("fleet/7/t", range(600, 700))
        self.nodes[2].kill()
        self.publish("fleet/7/t", range(700, 800))
        wait_until(lambda: all(799 in found() for found in readers), "all readers are live")
        for found in readers:
            self.assertEqual(found(), list(range(800)))
