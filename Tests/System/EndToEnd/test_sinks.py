"""The queues, ownership and operation of sinks, with an HTTP server as the destination."""

import json
import signal
import tarfile
import urllib.parse

import harness
from harness import wait_until
from mock_server import MockServer
from mqtt_client import PUBACK, PUBREC, prefixed


class Destination(MockServer):
    """Answers with `status`, and with 400 for a batch that has a payload in `refused`."""

    def __init__(self, status):
        super().__init__(self.take)
        self.status, self.refused, self.messages = status, set(), []

    def take(self, request):
        status = 400 if any(one["payload"] in self.refused for one in request.json) else self.status
        if status == 200:
            self.messages += request.json
        return status and (status, {})

    def payloads(self, topic=None):
        """Those of the first copies, in order."""
        first = {one["id"]: one for one in list(self.messages)}
        return [one["payload"] for one in first.values() if topic in (None, one["topic"])]


class SinkTest(harness.ClusterTest):
    def call(self, status, method, path, body=None, node=None):
        response = (node or self.node).api(method, path, body)
        self.assertEqual(response.status, status, response)
        return response.json if response.body else None

    def put(self, name, definition):
        self.addCleanup(self.node.api, "DELETE", f"/sinks/{name}?purge=true")
        return self.call(201, "PUT", f"/sinks/{name}", definition)

    def sink(self, name, status=200, **fields):
        """Creates a sink for the topics below `name`, and returns its destination."""
        server = Destination(status)
        self.addCleanup(server.close)
        server.definition = {"topics": [f"{name}/#"], "http": {"url": server.url}} | fields
        self.put(name, server.definition)
        return server

    def wait_for(self, name, node=None, **wanted):
        def current():
            status = (node or self.node).api("GET", f"/sinks/{name}").json
            return status if wanted.items() <= status.items() else None
        return wait_until(current, f"sink {name} has {wanted}")

    def ctl(self, *arguments, **options):
        done = self.node.ctl(*arguments, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def publish(self, topic, payloads, node=None, **options):
        with (node or self.node).connect(timeout=harness.PATIENCE_SECONDS) as client:
            for payload in payloads:
                self.assertIn(client.publish(topic, payload, **options), (0, None))


def numbered(count, prefix="m"):
    return [f"{prefix}{number}" for number in range(count)]


class SingleNodeTests(SinkTest):
    @classmethod
    def options(cls):
        # None of these settings may cost a sink a message.
        return {
            "loops": 2, "tenantDefaults.SlowConsumerPolicy": "dropNewest", "tenantDefaults.SessionInboxSize": 2,
            "tenantDefaults.MaxPersistentFanoutBytes": 1, "tenantDefaults.WildcardSubscriptionEnabled": False}

    def test_every_qos_is_queued_through_an_outage_and_a_crash(self):
        server = self.sink("outage", status=503)
        with self.node.connect("device", clean=False) as client:
            for number, payload in enumerate(numbered(8)):
                client.publish(f"outage/{number % 3}", payload, qos=number % 3)
        self.assertIn("503", self.wait_for("outage", state="retrying", backlog=8)["lastError"])
        self.assertEqual(self.node.api("GET", "/why?sink=outage&topic=outage/1").json["verdict"], "queued")
        self.assertIn("No filter", self.ctl("why", "--sink", "outage", "--topic", "other"))
        gauge = 'apus_sink_backlog_messages{tenant="default",role="sink",name="outage"}'
        wait_until(lambda: self.node.metrics()[gauge] == 8)
        self.assertEqual(self.call(409, "DELETE", "/sinks/outage")["code"], "notEmpty")
        self.call(200, "POST", "/expire/sessions", {"idleSeconds": 0})
        self.node.kill()
        server.status = 200
        self.node.start()
        self.wait_for("outage", state="running", backlog=0, delivered=8)
        for qos in range(3):
            self.assertEqual(server.payloads(f"outage/{qos}"), numbered(8)[qos::3])
        self.assertEqual(server.requests[0].json[0]["id"], server.messages[0]["id"])

    def test_a_full_queue_refuses_mqtt_5_and_holds_mqtt_3(self):
        server = self.sink("full", queueBytes="1KiB")
        self.ctl("sinks", "pause", "full")
        client, large = self.connect(self.node), "x" * 600
        self.assertEqual([client.publish("full/a", large + end) for end in "12"], [0, 0x97])
        self.call(429, "POST", "/publish", {"topic": "full/a", "qos": 1, "payload": large})
        self.assertIn("is full", self.ctl("why", "--client", "any", "--topic", "full/a"))
        wait_until(lambda: "see its queueBytes" in self.node.log)
        held = {PUBACK: self.connect(self.node, "one", version=4), PUBREC: self.connect(self.node, "two", version=4)}
        for qos, old in enumerate(held.values(), 1):
            old.timeout = 0.3
            self.assertRaises(TimeoutError, old.publish, "full/a", f"{large}qos{qos}", qos)
            old.timeout = harness.PATIENCE_SECONDS
        # This tenant acknowledges it before the fan-out, so the queue must take it.
        self.assertEqual(self.connect(self.node, "kept", clean=False).publish("full/a", large + "outbox", 2), 0)
        self.wait_for("full", state="paused", backlog=4)
        self.ctl("sinks", "resume", "full")
        for kind, old in held.items():
            old.expect(kind)
        self.wait_for("full", backlog=0)
        self.assertCountEqual([one[600:] for one in server.payloads()], ["1", "qos1", "qos2", "outbox"])

    def test_drop_oldest_keeps_the_newest_and_refuses_nothing(self):
        server = self.sink("lossy", status=503, queueBytes="1KiB", whenFull="dropOldest")
        client = self.connect(self.node, "old", version=4)
        for payload in numbered(40):
            client.publish("lossy/a", payload)
        self.assertLessEqual(self.wait_for("lossy")["backlogBytes"], 1024)
        server.status = 200
        wait_until(lambda: server.payloads()[-2:] == ["m38", "m39"])

    def test_a_refused_message_becomes_a_dead_letter_and_can_be_replayed(self):
        server = self.sink("dead", partitions=2)
        server.refused = {"m3", "m17"}
        self.call(200, "POST", "/sinks/dead/pause")
        self.publish("dead/a", numbered(20))
        self.call(200, "POST", "/sinks/dead/resume")
        self.wait_for("dead", backlog=0, deadLetters=2, delivered=18)
        self.assertEqual(server.payloads(), [one for one in numbered(20) if one not in server.refused])
        letters = self.call(200, "GET", "/sinks/dead/dead-letters")["items"]
        self.assertEqual([(one["payload"], "400" in one["reason"]) for one in letters], [("m3", True), ("m17", True)])
        server.refused = {"m17"}
        self.assertIn("2", self.ctl("sinks", "dead-letters", "dead", "--replay"))
        self.wait_for("dead", backlog=0, deadLetters=1, delivered=19)
        self.assertIn("dead/a", self.ctl("sinks", "dead-letters", "dead"))
        self.ctl("sinks", "dead-letters", "dead", "--purge")
        self.ctl("sinks", "delete", "dead")

    def test_full_dead_letters_block_the_sink_until_the_message_is_skipped(self):
        server = self.sink("stuck", deadLetters={"queueBytes": "1KiB"})
        server.refused = {"x" * 2000}
        self.publish("stuck/a", ["x" * 2000, "next"])
        self.assertIn("deadLetters.queueBytes", self.wait_for("stuck", state="blocked", backlog=2)["lastError"])
        self.ctl("sinks", "skip", "stuck")
        self.wait_for("stuck", state="running", backlog=0, deadLetters=1)
        self.assertEqual(server.payloads(), ["next"])

    def test_an_update_keeps_the_backlog_and_a_new_sink_of_the_same_name_does_not(self):
        wrong, right = self.sink("moved", status=401), self.sink("other")
        self.publish("moved/a", ["before"])
        self.wait_for("moved", state="blocked")
        problem = self.call(422, "PUT", "/sinks/moved", wrong.definition | {"partitions": 2})
        self.assertIn("partitions", problem["detail"])
        self.call(200, "PUT", "/sinks/moved", right.definition | {"topics": ["moved/b"]})
        client = self.connect(self.node)
        self.assertEqual([client.publish(f"moved/{end}", "after") for end in "ab"], [16, 0])
        wait_until(lambda: right.payloads() == ["before", "after"])
        self.call(200, "POST", "/sinks/moved/pause")
        client.publish("moved/b", "purged")
        self.ctl("sinks", "delete", "moved", "--purge")
        self.assertEqual(self.call(201, "PUT", "/sinks/moved", wrong.definition)["backlog"], 0)

    def test_retained_messages_are_replayed_only_on_request(self):
        self.call(200, "POST", "/publish", {"topic": "state/a", "qos": 1, "payload": "on", "retain": True})
        plain, replaying = self.sink("state"), self.sink("replaying", topics=["state/#", "state/a"], retained=True)
        wait_until(lambda: replaying.payloads() == ["on"])
        self.publish("state/a", ["off"])
        wait_until(lambda: (plain.payloads(), replaying.payloads()) == (["off"], ["on", "off"]))

    def test_republishing_filters_reshapes_and_does_not_loop(self):
        text = "topics: [ring/a]\nwhere: payload.t > 30\nrepublish:\n  topic: ring/b\n"
        self.ctl("sinks", "import", self.cluster.write("there.yaml", text))
        self.addCleanup(self.ctl, "sinks", "delete", "there", "--purge")
        self.put("back", {"topics": ["ring/b"], "republish": {"topic": "ring/a"}})
        self.assertIn("ring/b", self.ctl("sinks", "test", "there", "--topic", "ring/a", "--payload", '{"t": 31}'))
        self.publish("ring/a", ['{"t": 20}', '{"t": 31}'])
        self.wait_for("there", backlog=0, filtered=1, delivered=1, dropped=1)
        self.put("own", {"topics": ["own/#"], "republish": {"topic": "own/${topic}"}})
        subscriber = self.connect(self.node)
        subscriber.subscribe("own/own/a")
        self.publish("own/a", ["once"])
        self.assertEqual(subscriber.receive().payload, b"once")
        self.wait_for("own", backlog=0, delivered=1, dropped=0)

    def test_the_session_api_cannot_reach_a_queue(self):
        self.sink("hidden")
        queue = "\0" + self.node.api("GET", "/why?sink=hidden&topic=hidden/a").json["clientID"]
        self.assertNotIn("$sink", self.node.api("GET", "/sessions").text)
        path = "/sessions/" + urllib.parse.quote(queue, safe="")
        self.assertIn(self.node.api("DELETE", path + "?discard=true").status, (400, 404))

    def test_a_backup_has_the_sink_and_its_backlog(self):
        server = self.sink("saved", partitions=2)
        self.call(200, "POST", "/sinks/saved/pause")
        self.publish("saved/a", numbered(3))
        self.ctl("backup", "create", self.cluster.directory / "backup")
        restored = self.cluster.add_node()
        done = harness.apus("restore", self.cluster.directory / "backup", "--data", restored.data)
        self.assertEqual(done.returncode, 0, done.stderr)
        restored.start()
        self.addCleanup(restored.kill)
        self.publish("saved/a", ["m3"], restored)
        self.call(200, "POST", "/sinks/saved/resume", node=restored)
        wait_until(lambda: server.payloads() == numbered(4))
        # Both clusters now use the same sequence numbers, but never the same IDs.
        self.call(200, "POST", "/sinks/saved/resume")
        wait_until(lambda: len(server.payloads()) == 7)


class ImportTests(SinkTest):
    def test_a_line_with_a_number_sign_is_a_comment_where_it_cannot_be_content(self):
        for lines, body in {
                '    {"a": 1,\n#    "b": 2,\n    "c": 3}': '{"a": 1,\n\n"c": 3}\n',
                '    {"a": 1,\n    # "b": 2,\n    "c": 3}': '{"a": 1,\n\n"c": 3}\n',
                '    # why\n    {"a": ${payload}}': '\n{"a": ${payload}}\n',
                "    # ${old\n    a b=${payload}": "\na b=${payload}\n",
                "    # Title\n    ${payload}": "# Title\n${payload}\n",
                "    # why\n    {}\n  syntax: text": "# why\n{}\n"}.items():
            text = f"topics: [a]\nhttp:\n  url: http://localhost/\n  format: single\n  body: |\n{lines}\n"
            done = self.node.ctl("sinks", "import", self.cluster.write("sink", text), "--dry-run", "--json")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(json.loads(done.stdout)["items"][0]["definition"]["http"]["body"], body)


class UpgradedNodeTests(SinkTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(harness.Cluster())
        with tarfile.open(harness.ROOT / "Tests/System/Compatibility/02dc78f8/single.tar.xz") as archive:
            archive.extractall(cls.cluster.directory)
        (cls.node,) = cls.cluster.start()

    def test_a_sink_takes_bursts_on_the_data_of_a_release_without_sinks(self):
        for name, fields in {"one": {}, "two": {"partitions": 2}, "small": {"queueBytes": "2KiB"}}.items():
            server, client = self.sink(name, **fields), self.connect(self.node, name, version=4)
            bodies = [prefixed(f"{name}/{number % 4}") + bytes([1, number]) + b"m%d" % number for number in range(100)]
            # The second burst finds its routes cached, and is stored in batches.
            for _ in range(2):
                client.socket.sendall(b"".join(bytes([0x32, len(body)]) + body for body in bodies))
                for _ in bodies:
                    client.expect(PUBACK)
            self.wait_for(name, backlog=0, delivered=200)
            for number in range(4):
                self.assertEqual(server.payloads(f"{name}/{number}"), numbered(100)[number::4] * 2)


class ClusterTests(SinkTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.nodes = [cls.cluster.add_node({"node.name": name}) for name in "abc"]
        for node in cls.nodes:
            node.options |= {"listeners.links": node.links, "cluster.nodes": [one.links for one in cls.nodes]}
            node.launch()
        for node in cls.nodes:
            node.wait_ready()
        cls.node = cls.nodes[0]

    def owners(self, name, node=None):
        return {one.get("owner") for one in self.wait_for(name, node)["partitions"]}

    def test_a_drained_owner_hands_over_without_duplicates(self):
        server = self.sink("drain")
        (owner,) = self.owners("drain")
        for node in self.nodes:
            self.publish("drain/a", [node.name + "x"], node)
        self.ctl("node", "drain", owner)
        self.addCleanup(self.ctl, "node", "undrain", owner)
        wait_until(lambda: self.owners("drain") - {owner, None})
        self.call(200, "POST", "/publish", {"topic": "drain/a", "qos": 1, "payload": "last"})
        self.wait_for("drain", backlog=0)
        self.assertEqual([one["payload"] for one in server.messages], ["1x", "2x", "3x", "last"])

    def test_the_backlog_survives_the_loss_of_an_owner(self):
        server = self.sink("loss", status=503, partitions=4)
        topics = [f"loss/{number}" for number in range(9)]
        for index, topic in enumerate(topics):
            self.publish(topic, numbered(5), self.nodes[index % 3])
        partitions = self.wait_for("loss", backlog=45)["partitions"]
        self.assertGreater(sum(one["backlog"] > 0 for one in partitions), 1)
        owner = max(partitions, key=lambda one: one["backlog"])["owner"]
        victim = next(node for node in self.nodes if node.options["node.name"] == owner)
        survivor = next(node for node in self.nodes if node is not victim)
        victim.stop(signal.SIGKILL)
        self.addCleanup(victim.start)
        server.status = 200
        self.wait_for("loss", survivor, state="running", backlog=0)
        for topic in topics:
            self.publish(topic, ["m5"], survivor)
        wait_until(lambda: len(server.payloads()) == 54)
        self.assertEqual([server.payloads(topic) for topic in topics], [numbered(6)] * 9)
