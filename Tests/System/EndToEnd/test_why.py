"""Provokes drops and reads their explanation from `why`: on a single node, and from another node of three."""

import urllib.parse

import harness
import mqtt_client
from test_configuration_api import mosquitto_hash

RULES = "default allow\ndeny subscribe secret/#\ndeny publish locked/#\n"


class WhyCases:
    """Each test has a tenant of its own. Clients use the first node, and the last node is asked."""

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "loops": 2,
                "authentication.order": ["password"], "authentication.passwordFile": cls.passwords(),
                "authorisation.file": cls.cluster.write("rules", RULES)}

    @classmethod
    def passwords(cls):
        names = [name[5:] for name in dir(cls) if name.startswith("test_")]
        return cls.cluster.write("passwords", "".join(f"{name}/u:{mosquitto_hash('pw')}\n" for name in names))

    def setUp(self):
        self.tenant = self._testMethodName[5:]

    def configure(self, **settings):
        response = self.node.api("PUT", f"/tenants/{self.tenant}", {"settings": settings})
        self.assertIn(response.status, (200, 201), response)
        for node in self.nodes:
            harness.wait_until(lambda node=node: node.api("GET", f"/tenants/{self.tenant}").status == 200)

    def limit(self, node, text):
        """Sets node limits until the end of the test."""
        self.addCleanup(node.reload)
        self.addCleanup(node.config.write_text, "{}\n")
        node.config.write_text(f"limits: {{{text}}}\n")
        node.reload()

    def client(self, name, *filters, **options):
        client = self.connect(self.node, name, user=f"{self.tenant}/u", password="pw", **options)
        for topic_filter in filters:
            self.assertLess(client.subscribe(topic_filter), 128)
        return client

    def offline(self, name, *filters):
        self.client(name, *filters, clean=False).disconnect()
        harness.wait_until(lambda: "offline" in self.findings(client=name))

    def why(self, key=None, **query):
        query = {"client": "sub", "topic": "a/b", "tenant": self.tenant} | query
        path = "/why?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        response = self.nodes[-1].api("GET", path, key=key or self.cluster.key)
        self.assertEqual(response.status, 200, response)
        return response.json

    def findings(self, **query):
        return {finding["code"]: finding["text"] for finding in self.why(**query)["findings"]}

    def expect(self, verdict, code, words="", **query):
        result = self.why(**query)
        texts = [finding["text"] for finding in result["findings"] if finding["code"] == code]
        self.assertEqual((result["verdict"], len(texts)), (verdict, 1), result)
        self.assertIn(words, texts[0])
        return result

    def expect_drop(self, reason, words, provoke=lambda: None, **query):
        def find():
            provoke()
            return [drop for drop in self.why(**query)["drops"] if drop["reason"] == reason]

        drop = harness.wait_until(find, f"why shows {reason}", 20)[0]
        self.assertIn(words, drop["text"])
        return drop

    def test_delivered(self):
        self.client("sub", "x", "$share/g/a/#", "a/+")
        result = self.expect("delivered", "subscribed", "QoS 1", qos=2)
        self.assertEqual((result["subscription"]["filter"], result["drops"]), ("a/+", []))
        done = self.nodes[-1].ctl("why", "--client", "sub", "--topic", "a/b", "--tenant", self.tenant)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"(?s)^Yes: .*'a/\+' matches.*No recent drops")

    def test_other_tenant(self):
        self.expect("notDelivered", "noSession", client="nobody")
        self.client("lost", "a/b")
        self.expect("notDelivered", "otherTenant", "'other_tenant'", client="lost", tenant="default")
        key = self.nodes[-1].api("POST", "/keys", {"name": "own", "role": "viewer", "tenant": "default"}).json["key"]
        self.assertEqual(list(self.findings(key=key, client="lost", tenant="default")), ["noSession"])

    def test_namesake(self):
        self.client("sub", "a/b")
        self.offline("twin")
        self.connect(self.node, "twin", user="other_tenant/u", password="pw")
        self.expect("delivered", "publisherNotConnected", publisher="twin")

    def test_nearest_filter(self):
        self.client("sub", "alarms/#", "plant/+/temperature", "plant/1/pressure", "+/x")
        for topic, words in [
                ("plant/7/Temperature", "'plant/+/temperature': level 3 is 'temperature' in the filter"),
                ("plant/1/pressure/max", "'plant/1/pressure': the topic has more levels"),
                ("/alarms/fire", "'alarms/#': only the topic begins with a slash"),
                ("$app/x", "does not match topics that begin with $")]:
            self.expect("notDelivered", "noMatchingFilter", words, topic=topic)

    def test_invalid_queries(self):
        for status, query in [(400, "topic=a"), (400, "client=&topic=a"), (422, "client=a&topic=a/%23"),
                              (400, "client=a&topic=a&qos=3"), (400, "client=%00a&topic=a")]:
            self.assertEqual(self.nodes[-1].api("GET", f"/why?{query}").status, status, query)

    def test_no_local(self):
        self.client("sub").subscribe("a/b", qos=1 | 4)
        self.expect("notDelivered", "noLocal", publisher="sub")

    def test_shared_group(self):
        self.client("sub", "$share/g/a/+")
        self.client("second", "$share/g/a/+")
        self.expect("possible", "sharedGroup", "2 members")

    def test_read_denied(self):
        self.client("sub", "#")
        self.client("other", "a")
        self.expect("notDelivered", "receiveDenied", "line 2", topic="secret/a")
        self.expect("notDelivered", "subscribeDenied", "line 2", topic="secret/a", client="other")
        self.client("pub").publish("secret/a")
        self.expect_drop("noSubPermission", "1 message on 'secret/a' for 'sub'", topic="secret/a")
        self.assertEqual(self.why(client="other", topic="secret/a")["drops"], [])

    def test_publish_denied(self):
        self.client("sub", "locked/#")
        self.client("pub").publish("locked/a")
        self.expect("notDelivered", "publishDenied", topic="locked/a", publisher="pub")
        self.expect_drop("noPubPermission", "from 'pub'", topic="locked/a")
        self.assertEqual(self.why(topic="locked/b")["drops"], [])

    def test_reserved_topic(self):
        self.client("pub").publish("$SYS/a")
        self.expect_drop("invalidTopic", "reserved", topic="$SYS/a")

    def test_too_large(self):
        self.client("sub", "a/b", maximum_packet_size=100)
        self.expect("delivered", "packetSizeLimit", size=90)
        self.expect("notDelivered", "tooLarge", "has 101", size=91)
        publisher = self.client("pub")
        publisher.publish("a/b", bytes(90))
        publisher.publish("a/b", bytes(91))
        self.assertEqual(self.expect_drop("oversize", "Maximum Packet Size is 100")["count"], 1)
        result = self.expect("possible", "recentDrops", "Maximum Packet Size is 100")
        self.assertEqual((result["size"], result["assumption"]), (0, "Assumed: QoS 1 and an empty payload."))
        listed = self.nodes[-1].api("GET", f"/drops?tenant={self.tenant}").json["items"]
        self.assertEqual([(one["clientID"], one["reason"]) for one in listed], [("sub", "oversize")])

    def test_too_large_for_the_memory(self):
        self.configure(MaxUserPayloadBytes=256 << 20)
        self.offline("sub", "a/b")
        for node in self.nodes:
            self.limit(node, "memory: 1GiB")
        harness.wait_until(lambda: "tooLarge" in self.findings(size=129 << 20))
        self.expect("notDelivered", "tooLarge", "limits.memory", size=129 << 20)
        self.assertNotIn("tooLarge", self.findings(size=127 << 20))

    def test_wrong_password(self):
        self.assertEqual(self.node.login("typo", user=f"{self.tenant}/u", password="hunter2"), 0x86)
        self.expect("notDelivered", "connectRefused", "wrong password", client="typo")
        done = self.nodes[-1].ctl("why", "--client", "typo")
        self.assertRegex(done.stdout, r"(?s)A CONNECT was refused.*tenant 'wrong_password': wrong password")
        self.assertNotIn("hunter2", done.stdout)
        self.client("typo", "a/b")
        self.assertNotIn("connectRefused", self.findings(client="typo"))
        self.assertIn("in another tenant", self.nodes[-1].api("GET", "/why?client=typo").json["summary"])

    def test_banned(self):
        for ban in [{"client": "pump-7", "reason": "stolen"}, {"user": "u"}, {"network": "203.0.113.0/24"}]:
            self.nodes[-1].api("POST", f"/bans?tenant={self.tenant}", ban)
        self.expect("notDelivered", "banned", "'pump-7' is banned in tenant 'banned' (stolen)", client="pump-7")
        self.expect("notDelivered", "banned", "203.0.113.0/24", address="203.0.113.9")
        self.assertEqual(self.nodes[-1].login("pump-8", user="banned/u", password="pw"), 0x8A)
        self.expect("notDelivered", "banned", "The user 'u'", client="pump-8")
        self.assertEqual(self.nodes[-1].api("GET", "/why?client=pump-8").json["verdict"], "banned")

    def test_full_queue(self):
        self.configure(SessionInboxSize=2)
        self.offline("sub", "a/b")
        self.expect("queued", "queued")
        publisher = self.client("pub")
        self.assertEqual([publisher.publish("a/b") for _ in range(3)], [0, 0, 0x97])
        self.expect("notDelivered", "queueFull", "SessionInboxSize=2")
        self.expect_drop("overflow", "queue is full")

    def test_offline_qos0(self):
        self.offline("sub", "a/b")
        self.expect("notDelivered", "offlineQoS0", qos=0)
        self.client("pub").publish("a/b", qos=0)
        self.expect_drop("offlineQoS0", "QueueQoS0Offline=false")

    def test_session_ended(self):
        self.offline("sub", "a/b")
        self.client("pub").publish("a/b")
        self.client("sub")
        self.expect_drop("sessionClosed", "clean start")

    def test_expired(self):
        self.offline("sub", "a/b")
        self.client("pub").publish("a/b", message_expiry=0)
        self.client("sub", clean=False)
        self.expect_drop("expired", "expiry interval")

    def test_refused_by_receiver(self):
        subscriber = self.client("sub", "a/b")
        self.client("pub").publish("a/b")
        subscriber.socket.settimeout(10)
        subscriber.send(mqtt_client.PUBACK, subscriber.socket.recv(100)[7:9] + b"\x80")
        self.expect_drop("receiverRefused", "rejected the message")

    def test_slow_consumer(self):
        self.client("sub", "a/b")
        publisher = self.client("pub")
        self.expect_drop(
            "slowConsumer", "too slowly", lambda: [publisher.publish("a/b", bytes(200_000), qos=0) for _ in range(10)])
        self.assertIn("slowConsumer", self.findings(qos=0))

    def test_publish_rate(self):
        self.configure(MsgPubPerSec=1)
        publisher = self.client("pub")
        self.expect_drop("publishRate", "MsgPubPerSec=1", lambda: publisher.publish("a/b", qos=0))

    def test_fan_out_rate(self):
        self.configure(TotalTransientFanOutBytesPerSeconds=10)
        self.client("sub", "a/b")
        publisher = self.client("pub")
        self.expect_drop("resourceExhausted", "FanOutBytesPerSeconds=10", lambda: publisher.publish("a/b", bytes(99)))

    def test_fan_out_limit(self):
        self.configure(MaxPersistentFanout=1)
        self.offline("sub", "a/b")
        self.offline("second", "a/b")
        self.client("pub").publish("a/b")
        self.expect_drop("fanoutLimit", "MaxPersistentFanout=1")

    def test_full_group(self):
        self.configure(SessionInboxSize=1)
        self.offline("sub", "$share/g/a/+")
        publisher = self.client("pub")
        self.expect_drop("groupUnavailable", "for '$share/g/a/+'", lambda: publisher.publish("a/b"))

    def test_retain_quota(self):
        self.configure(TotalRetainTopics=1)
        publisher = self.client("pub")
        publisher.publish("first", "x", retain=True)

        def is_refused():
            # The quota is enforced once the first topic has been counted. Until then, clear the second one again.
            code = publisher.publish("a/b", "x", retain=True)
            publisher.publish("a/b", retain=True)
            return code == 0x97

        harness.wait_until(is_refused)
        self.expect_drop("retainRefused", "TotalRetainTopics=1")

    def test_queue_budget(self):
        self.offline("sub", "a/b")
        for node in self.nodes:
            self.limit(node, "queuedBytes: 1")
        publisher = self.client("pub")
        self.expect_drop("queueBudget", "limits.queuedBytes", lambda: publisher.publish("a/b", bytes(30_000)))

    def test_zy_full_disk(self):
        self.configure(QueueQoS0Offline=True)
        self.offline("sub", "a/b")
        publisher = self.client("pub")
        for node in self.nodes:
            self.limit(node, "diskReserve: 1000000GiB")
        self.expect_drop("diskFull", "limits.diskReserve", lambda: publisher.publish("a/b", qos=0))
        harness.wait_until(lambda: "diskFull" in self.findings())

    def test_zz_low_memory(self):
        """Runs last, because the node refuses clients for a while afterwards."""
        publisher = self.client("pub")
        self.limit(self.node, "memory: 1MiB")
        self.expect_drop("memoryPressure", "limits.memory", lambda: publisher.publish("a/b", qos=0))


class OneNodeTests(WhyCases, harness.ClusterTest):
    pass


class ThreeNodeTests(WhyCases, harness.ClusterTest):
    node_count = 3

    def test_will_at_drain(self):
        self.configure(NoLWTWhenServerShuttingDown=True)
        client = self.connect(self.nodes[1], "pub", user=f"{self.tenant}/u", password="pw", will=("a/b", "gone"))
        node = self.nodes[1].api("GET", f"/sessions/pub?tenant={self.tenant}").json["node"]
        self.assertLess(self.node.api("POST", f"/cluster/nodes/{node}/drain").status, 300)
        self.addCleanup(self.node.api, "DELETE", f"/cluster/nodes/{node}/drain")
        client.wait_closed(harness.PATIENCE_SECONDS)
        self.expect_drop("willSuppressed", "wills are discarded")
