"""The features of Docs/Build/BACKENDS.md. test_keyed_groups.py adds failures."""

import base64
import concurrent.futures
import json
import time

import harness
import pysparkplug as sparkplug
from harness import wait_until
from mock_server import MockServer
from paho_client import Paho

RULES = "default allow\ndeny subscribe kept/1 user=eve\ndeny publish,subscribe secret/#\ndeny publish $sparkplug/#\n"


class BackendTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.logins = MockServer(lambda _: (200, {"result": "allow"} | cls.login))
        cls.addClassCleanup(cls.logins.close)
        return {
            "loops": 2, "authentication.order": ["http", "anonymous"], "authentication.http.url": cls.logins.url,
            "authorisation.file": cls.cluster.write("rules", RULES), "tenantDefaults.ExtendedTopics": True,
            "tenancy.fromUsername": True, "tenants.off.ExtendedTopics": False, "tenants.named.QueuePrefix": "named",
            "tenants.stamped.StampProperties": "user,clientID,time", "tenantDefaults.ResponseInformation": "re/%u/%c",
            "tenants.small.TotalPersistentSessionSpaceBytes": "64KiB",
            "tenants.auto.AutoSubscribe": "to/%c/# qos=1,secret/all,all"}

    def setUp(self):
        BackendTests.login = {}

    def device(self, user, name="", **options):
        return self.connect(self.nodes[1], name, user=user, password="secret", **options)

    def ctl(self, *arguments):
        done = self.node.ctl(*arguments, "--json")
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def test_a_declared_group_collects_without_members_and_has_a_standby(self):
        self.ctl("groups", "set", "one", "--filter", "jobs/#", "--strategy", "single", "--keep-without-members")
        sender, first, second = (Paho(self, node) for node in self.nodes)
        sender.publish("jobs/0", "")
        first.subscribe("$share/one/jobs/#")
        self.assertEqual(first.receive().topic, "jobs/0")
        second.subscribe("$share/one/jobs/#")
        for number in range(1, 20):
            sender.publish(f"jobs/{number}", "")
            self.assertEqual(first.receive().topic, f"jobs/{number}")
        first.client.disconnect()
        sender.publish("jobs/last", "")
        wait_until(lambda: second.receive().topic == "jobs/last")
        self.assertEqual(self.node.api("PUT", "/groups/one", {"filter": "other"}).status, 422)
        second.client.disconnect()
        self.ctl("groups", "delete", "one", "--purge")
        wait_until(lambda: self.connect(self.node).publish("jobs/0") == 16, "the group has no route")

    def test_a_declared_group_keeps_its_backlog_when_its_clean_member_crashes(self):
        self.ctl("groups", "set", "crash", "--filter", "crash")
        member, sender = self.connect(self.nodes[1]), self.connect(self.node)
        self.assertEqual(member.subscribe("$share/crash/crash"), 1)
        jobs = [str(number).encode() for number in range(20)]
        self.assertEqual({sender.publish("crash", job) for job in jobs}, {0})
        member.close()
        wait_until(lambda: any(one["name"] == "$share/crash/crash" and one["onlineMembers"] == 0
                               for one in self.node.api("GET", "/groups").json["items"]), "the member is gone")
        member = Paho(self, self.nodes[2])
        member.subscribe("$share/crash/crash")
        self.assertEqual([member.receive().payload for _ in jobs], jobs)

    def test_a_declared_group_has_limits_of_age_and_size(self):
        sender = self.connect(self.node)
        self.ctl("groups", "set", "tight", "--filter", "tight", "--keep-without-members", "--queue-bytes", "4KiB")
        self.assertEqual([sender.publish("tight", "x" * 1500) for _ in range(3)], [0, 0, 0x97])
        self.ctl("groups", "set", "brief", "--filter", "brief", "--keep-without-members", "--max-age", "1s")
        self.assertEqual(sender.publish("brief"), 0)
        wait_until(lambda: self.node.api("GET", "/groups/brief/queue").json["items"] == [], "the message expires")

    def test_no_publisher_can_forge_a_stamp(self):
        reader, forged = Paho(self, self.node, user="stamped/reader"), [("apus-user", "root"), ("own", "1")]
        reader.subscribe("#")
        device = self.device("stamped/ann", "pump", clean=False, will=("will", "", {"user_properties": forged}))
        for topic, qos in (("a", 0), ("a", 0), ("a", 1), ("a", 2), ("$delayed/0/a", 1)):
            device.publish(topic, qos=qos, user_properties=forged)
        device.close()
        for _ in range(6):
            *named, (last, _) = reader.receive().properties.UserProperty
            self.assertEqual([*named, last], [("own", "1"), ("apus-user", "ann"), ("apus-client", "pump"), "apus-time"])
        self.ctl("publish", "a", "", "--tenant", "stamped", "--property", "apus-user=root")
        self.assertEqual(list(dict(reader.receive().properties.UserProperty)), ["apus-time"])

    def test_a_login_can_add_to_connack_or_redirect(self):
        connack = Paho(self, self.node, "a", "u", RequestResponseInformation=1).connack
        self.assertEqual(connack.ResponseInformation, "re/u/a")
        self.assertNotIn("response_information", self.device("u", "b").properties)
        self.assertNotIn("response_information", self.device("u", "#", request_response=1).properties)
        BackendTests.login = {"responseInformation": "own", "userProperties": {"region": "eu"}}
        connack = Paho(self, self.node, "c", "v", RequestResponseInformation=1).connack
        self.assertEqual((connack.ResponseInformation, connack.UserProperty), ("own", [("region", "eu")]))
        BackendTests.login = {"result": "redirect", "serverReference": "other:1883", "permanent": True}
        with self.node.connect(user="w", password="secret") as moved:
            self.assertEqual((moved.code, moved.properties["server_reference"]), (0x9D, "other:1883"))

    def test_a_request_returns_the_reply_of_a_device_on_another_node(self):
        device = Paho(self, self.nodes[2])
        device.subscribe("ask")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reply = pool.submit(self.ctl, "request", "ask", "ping", "--wait", "30s")
            asked = device.receive().properties
            device.publish(asked.ResponseTopic, "wrong", CorrelationData=b"other")
            device.publish(asked.ResponseTopic, "pong", CorrelationData=asked.CorrelationData)
            self.assertEqual(reply.result()["payload"], "pong")
        for body, status in (({"timeoutSeconds": 0.2}, 504), ({"timeoutSeconds": 0}, 400),
                             ({"responseTopic": "#"}, 400), ({"topic": "$delayed/1/ask"}, 400)):
            self.assertEqual(self.node.api("POST", "/request", {"topic": "ask"} | body).status, status)

    def test_a_request_refuses_an_idempotency_key(self):
        response = self.node.api("POST", "/request", {"topic": "ask"}, headers={"Idempotency-Key": "k"})
        self.assertEqual(response.status, 400)

    def test_a_member_can_leave_a_queue_whose_declaration_is_gone(self):
        self.ctl("groups", "set", "old", "--filter", "old", "--tenant", "named")
        member = self.device("named/ann")
        self.assertEqual(member.subscribe("$queue/old"), 1)
        self.ctl("groups", "delete", "old", "--tenant", "named")
        self.assertEqual(member.unsubscribe("$queue/old"), 0)

    def test_a_kept_message_waits_for_a_member_that_may_read_it(self):
        self.ctl("groups", "set", "kept", "--filter", "kept/+", "--strategy", "topic", "--keep-without-members")
        allowed, denied = self.device("ann"), self.device("eve")
        for number in (1, 2):
            allowed.publish(f"kept/{number}")
        denied.subscribe("$share/kept/kept/+")
        self.assertEqual(denied.receive().topic, "kept/2")
        allowed.subscribe("$share/kept/kept/+")
        self.assertEqual(allowed.receive().topic, "kept/1")

    def test_delayed_messages_arrive_in_order_and_not_early(self):
        reader, start = Paho(self, self.node, user="late/reader"), time.monotonic()
        reader.subscribe("a")
        reader.publish("$delayed/2/a", "0")
        device = self.device("late/ann", "pump", clean=False)
        for number in range(1, 10):
            self.assertEqual(device.publish("$delayed/2/a", str(number), 1 + number % 2, retain=True), 0)
        self.ctl("publish", "$delayed/2/a", "10", "--tenant", "late", "--idempotency-key", "k")
        messages = [reader.receive() for _ in range(11)]
        self.assertEqual([int(one.payload) for one in messages], list(range(11)))
        self.assertGreaterEqual(messages[0].timestamp, start + 2)
        device.subscribe("a")
        self.assertEqual(device.receive().payload, b"9")

    def test_delayed_messages_are_listed_cancelled_and_backed_up(self):
        self.ctl("groups", "set", "saved", "--filter", "saved", "--keep-without-members")
        device, date = self.connect(self.node), int(time.time()) + 3600
        device.publish("saved", "before")
        for number in range(40):
            # The list merges dates and delays.
            due = (3600 if number % 3 else date) + 600 * number
            self.assertEqual(device.publish(f"$delayed/{due}/t/{number % 10}", str(number)), 0)
        pages = [self.node.api("GET", "/delayed?limit=7").json]
        while cursor := pages[-1].get("cursor"):
            pages.append(self.node.api("GET", f"/delayed?limit=7&cursor={cursor}").json)
        self.assertEqual([int(item["payload"]) for page in pages for item in page["items"]], list(range(40)))
        self.ctl("delayed", "cancel", pages[0]["items"][0]["id"])
        self.assertEqual(self.ctl("delayed", "cancel", "--topic", "t/0")["cancelled"], 3)
        with harness.Cluster() as other:
            node = other.add_node({"authentication.order": "anonymous"})
            self.ctl("backup", "create", other.directory / "backup")
            self.assertEqual(harness.apus("restore", other.directory / "backup", "--data", node.data).returncode, 0)
            node.start()
            self.assertEqual(node.api("GET", "/delayed").json["total"], 36)
            with node.connect() as client:
                client.publish("saved", "after")
                client.subscribe("$share/saved/saved")
                self.assertEqual([client.receive().payload for _ in range(2)], [b"before", b"after"])
        self.assertEqual(self.ctl("delayed", "cancel", "--all")["cancelled"], 36)

    def test_a_prefix_widens_no_access_and_passes_no_quota(self):
        device = self.device("small/ann")
        for topic in ("x/a", "-1/a", "/a", "1", "1/", "99999999999999/a", "1/$SYS/a", "1/$delayed/1/a"):
            self.assertEqual(device.publish("$delayed/" + topic), 0x90, topic)
        self.assertEqual(device.publish("$delayed/1/secret/a"), 0x87)
        self.assertEqual([device.subscribe(f"${name}/secret/a") for name in ("queue", "exclusive")], [0x87] * 2)
        wait_until(lambda: device.publish("$delayed/3600/a", "x" * 10_000) == 0x97)

    def test_access_is_checked_again_when_a_message_is_due(self):
        device = self.device("revoked/ann")
        device.subscribe("#")
        self.assertEqual(device.publish("$delayed/4/door"), 0)
        self.node.api("PUT", "/rules?tenant=revoked", {"text": "default allow\ndeny publish door\n"})
        wait_until(lambda: any("no longer allowed" in node.log for node in self.nodes))
        self.assertEqual(device.pending(), [])

    def test_an_exclusive_subscription_has_one_holder(self):
        first, second = Paho(self, self.node), self.connect(self.nodes[1], "second", clean=False)
        first.publish("lock", "kept", retain=True)
        self.assertEqual([one.subscribe("$exclusive/lock") for one in (first, second, first)], [1, 0x97, 1])
        self.assertEqual(first.receive().payload, b"kept")
        first.client.disconnect()
        wait_until(lambda: second.subscribe("$exclusive/lock") == 1)
        self.assertEqual(second.receive().payload, b"kept")
        second.disconnect()
        third = self.connect(self.nodes[2], version=4)
        self.assertEqual(third.subscribe("$exclusive/lock"), 0x80)
        third.publish("lock", "waited")
        second = self.connect(self.node, "second", clean=False)
        self.assertEqual(second.receive().payload, b"waited")
        self.assertEqual((second.subscribe("$exclusive/lock"), second.unsubscribe("$exclusive/lock")), (1, 0))
        self.assertEqual(third.subscribe("$exclusive/lock"), 1)

    def test_the_queue_prefix_follows_the_settings(self):
        self.ctl("groups", "set", "q", "--filter", "work", "--tenant", "named")
        for user, text, topic in (("ann", "$queue/work", "work"), ("named/ann", "$queue/q", "work"),
                                  ("off/ann", "$queue/work", "$queue/work")):
            member = Paho(self, self.node, "member", user)
            self.assertEqual(member.subscribe(text), 1)
            member.publish(topic, user)
            self.assertEqual(member.receive().topic, topic)
        self.assertEqual(self.device("named/ann").subscribe("$queue/unknown/work"), 0x8F)
        why = self.ctl("why", "--tenant", "off", "--client", "member", "--topic", "work")
        self.assertIn("ExtendedTopics", str(why))
        wait_until(lambda: "EXTENDED_TOPICS_OFF" in self.node.log)

    def test_automatic_subscriptions_hold_before_the_first_packet(self):
        wildcard = self.device("auto/ann", "#")
        wildcard.ping()
        device = Paho(self, self.node, "pump", "auto/ann")
        device.publish("to/pump/a", "")
        self.assertEqual(device.receive().topic, "to/pump/a")
        self.ctl("publish", "secret/all", "", "--tenant", "auto")
        device.publish("to/valve/a", "open", retain=True)
        self.assertEqual(wildcard.pending(), [])
        with self.device("auto/ann", "valve", clean=False, version=4) as valve:
            self.assertEqual(valve.receive().topic, "to/valve/a")
        device.publish("to/valve/b", "")
        with self.device("auto/ann", "valve", clean=False, version=4) as valve:
            self.assertEqual((valve.receive().topic, valve.pending()), ("to/valve/b", []))

    def test_the_sparkplug_recipe_keeps_births_and_decodes_metrics(self):
        for name, target in (("births", {"topic": "$sparkplug/certificates/${topic}", "retain": True}),
                             ("decoded", {"topic": "json", "payload": "${sparkplug.values}"})):
            sink = {"topics": ["spBv1.0/+/NBIRTH/+", "spBv1.0/+/DBIRTH/+/+"], "republish": target}
            self.assertEqual(self.node.api("PUT", f"/sinks/{name}", sink).status, 201)
        values = {"INT8": -5, "INT32": -7, "INT64": -2**62, "UINT64": 2**64 - 1, "FLOAT": 21.5, "DOUBLE": -0.1,
                  "BOOLEAN": True, "STRING": 'é"', "INT16_ARRAY": [-1, 2], "STRING_ARRAY": ["a", "b"]}
        metrics = [sparkplug.Metric(1, name, sparkplug.DataType[name], value=value) for name, value in values.items()]
        host, edge = self.connect(self.nodes[1]), sparkplug.EdgeNode("plant", "edge", metrics)
        host.subscribe("json")
        edge.connect("127.0.0.1", port=int(self.node.listeners["tcp"].split(":")[1]))
        self.addCleanup(edge.disconnect)
        decoded = json.loads(host.receive().payload)
        self.assertEqual({name: decoded[name] for name in values}, values)
        host.subscribe("$sparkplug/certificates/spBv1.0/plant/NBIRTH/edge")
        birth = host.receive()
        self.assertLess(set(values), {metric.name for metric in sparkplug.NBirth.decode(birth.payload).metrics})
        self.assertEqual(host.publish(birth.topic), 0x87)
        host.publish("spBv1.0/plant/NBIRTH/broken", birth.payload[:12])
        wait_until(lambda: "not Sparkplug B" in self.node.api("GET", "/sinks/decoded/dead-letters").text)
        for at in range(len(birth.payload)):
            damaged = base64.b64encode(birth.payload[:at] + b"\xff" + birth.payload[at + 1:]).decode()
            json.loads(self.node.api("POST", "/sparkplug", {"payloadBase64": damaged}).json.get("json", "0"))


class CallbackTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        actions = MockServer(lambda request: (200, {"result": "deny" if "secret" in str(request.json) else "allow"}))
        cls.addClassCleanup(actions.close)
        return {"authorisation.http.url": actions.url, "tenantDefaults.AutoSubscribe": "secret,open",
                "tenantDefaults.ExtendedTopics": True}

    def test_the_callback_decides_about_automatic_and_delayed_topics(self):
        device = self.connect(self.node)
        self.assertEqual(device.publish("$delayed/0/secret"), 0x87)
        self.node.api("POST", "/publish", {"topic": "secret", "qos": 1})
        self.assertEqual(device.publish("$delayed/0/open"), 0)
        self.assertEqual(device.receive().topic, "open")


class AutoSubscribeQuotaTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"tenantDefaults.AutoSubscribe": "to/%c", "tenantDefaults.TotalTransientSubscriptions": 1,
                "authorisation.file": cls.cluster.write("rules", "default allow\ndeny subscribe # client=sensor\n")}

    def test_a_client_that_may_not_subscribe_needs_no_quota(self):
        self.connect(self.node, "first")
        self.assertEqual([self.node.login(name) for name in ("second", "sensor")], [0x97, 0])
