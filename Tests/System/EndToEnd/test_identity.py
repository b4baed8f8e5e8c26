"""What a listener, a queue and a delayed message know about a client."""

import json

import harness
from harness import wait_until
from mock_server import MockServer

RULES = """default allow
allow publish,subscribe  #            listener=local
deny  publish,subscribe  inside/#
allow subscribe          to/%c
deny  subscribe          to/other
allow subscribe          $share/in/#  user=backend
deny  subscribe          $share/in/#
"""


class IdentityTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        options = {"loops": 2, "authentication.order": ["store"], "tenantDefaults.ExtendedTopics": True,
                   "tenantDefaults.SessionInboxSize": 10, "tenants.auto.AutoSubscribe": "own qos=0,added qos=1"}
        for name in ("local", "guest"):
            options |= {f"listeners.{name}.kind": "tcp", f"listeners.{name}.address": "127.0.0.1:0",
                        f"listeners.{name}.authentication": ["anonymous"]}
        return options

    def setUp(self):
        self.ctl("rules", "import", self.cluster.write("rules", RULES))
        self.local = self.connect(self.node, listener="local")

    def ctl(self, *arguments, stdin=""):
        done = self.node.ctl(*arguments, "--json", stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout or "{}")

    def device(self, user, name="", **options):
        self.ctl("users", "set", user, stdin="secret\n")
        return self.connect(self.node, name, user=user, password="secret", **options)

    def test_each_listener_has_its_own_logins_and_rights(self):
        self.assertIn(self.node.login(), (0x86, 0x87))
        self.assertEqual(self.local.subscribe("inside/a"), 1)
        self.assertEqual(self.device("ann").publish("inside/a"), 0x87)

    def test_an_open_listener_gives_out_no_name_and_no_session(self):
        backend = self.device("backend", "ingest", clean=False)
        self.assertEqual(backend.subscribe("$share/in/a"), 1)
        self.assertNotEqual(self.node.login("ingest", listener="guest", user="backend", clean=False), 0)
        self.assertEqual(self.connect(self.node, listener="guest", user="nobody").subscribe("$share/in/a"), 0x87)
        self.assertTrue(backend.is_connected())

    def test_a_member_gets_no_qos_0_once_its_group_is_reserved(self):
        member = self.connect(self.node, listener="guest")
        self.assertEqual(member.subscribe("$share/late/jobs"), 1)
        # The member is ready once it has taken a message from the group's queue.
        self.connect(self.node, "foreman", listener="local", clean=False).publish("jobs", "first", qos=2)
        self.assertEqual(member.receive().payload, b"first")
        self.ctl("rules", "import", self.cluster.write("rules", RULES + "deny subscribe $share/late/#\n"))

        def denied():
            return self.node.metrics().get('apus_messages_dropped_total{tenant="default",reason="noSubPermission"}', 0)
        before = denied()
        for _ in range(4):
            self.local.publish("jobs", qos=0)
        wait_until(lambda: denied() >= before + 4, "each message is counted as denied")
        self.assertEqual(member.pending(), [])

    def test_a_takeover_from_another_listener_gains_nothing(self):
        with self.connect(self.node, "taken", listener="local", clean=False) as first:
            self.assertEqual([first.subscribe("inside/b"), first.subscribe("outside")], [1, 1])
        self.local.publish("inside/b", "queued")
        second = self.connect(self.node, "taken", listener="guest", clean=False)
        self.local.publish("inside/b", "live")
        self.local.publish("outside")
        self.assertEqual(second.receive().topic, "outside")

    def test_a_will_and_a_delayed_message_keep_their_listener(self):
        self.local.subscribe("inside/later/+")
        sender = self.connect(
            self.nodes[1], "later", listener="local", clean=False, will=("inside/later/will", "", {"will_delay": 1}))
        sender.publish("$delayed/1/inside/later/delayed")
        sender.close()
        self.assertEqual({self.local.receive().topic for _ in range(2)}, {"inside/later/will", "inside/later/delayed"})

    def test_denied_messages_take_no_room_also_after_a_restart(self):
        with self.connect(self.node, "pump", listener="guest", clean=False) as pump:
            self.assertEqual(pump.subscribe("to/+"), 1)
        self.cluster.restart()
        sender = self.connect(self.nodes[1], listener="local")
        for topic in ["to/other"] * 30 + ["to/pump"]:
            self.assertLess(sender.publish(topic), 0x80)
        self.assertEqual(self.connect(self.nodes[2], "pump", listener="guest", clean=False).receive().topic, "to/pump")

    def test_a_delayed_message_outlasts_the_password_but_not_the_user(self):
        self.local.subscribe("due")
        devices = {user: self.device(user) for user in ("deleted", "stolen", "rotated")}
        for user, device in devices.items():
            self.assertEqual(device.publish("$delayed/6/due", user), 0)
        self.ctl("users", "delete", "deleted")
        self.assertEqual(self.ctl("delayed", "cancel", "--user", "stolen")["cancelled"], 1)
        self.ctl("users", "set", "rotated", stdin="another\n")
        self.assertEqual(self.local.receive(30).payload, b"rotated")

    def test_automatic_subscriptions_exist_at_connack_and_weaken_none(self):
        def publish(topic):
            self.nodes[2].api("POST", "/publish", {"tenant": "auto", "topic": topic, "qos": 1})

        with self.device("auto/ann", "valve", clean=False) as valve:
            publish("added")
            self.assertEqual((valve.receive().topic, valve.subscribe("own")), ("added", 1))
        valve = self.device("auto/ann", "valve", clean=False)
        publish("own")
        self.assertEqual(valve.receive().qos, 1)

    def test_the_first_packet_after_a_takeover_is_read_despite_automatic_subscriptions(self):
        self.device("auto/ann", "again")
        for node in self.nodes * 3:
            self.assertEqual(self.connect(node, "again", user="auto/ann", password="secret").publish("added"), 0)


class DueCallbackTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.statuses = {}
        cls.callback = MockServer(
            lambda request: (cls.statuses.get(request.json["clientID"], 200), {"result": "allow"}))
        cls.addClassCleanup(cls.callback.close)
        return {"authorisation.http.url": cls.callback.url, "authorisation.http.cacheTime": "0s",
                "tenantDefaults.ExtendedTopics": True}

    def test_a_due_message_obeys_the_callback_and_waits_alone_while_it_fails(self):
        reader = self.connect(self.node)
        reader.subscribe("due")
        for name, status in (("revoked", 403), ("failing", 404), ("trusted", 200)):
            sender = self.connect(self.node, name)
            self.assertEqual([sender.publish("$delayed/3/due", f"{name} {number}") for number in (1, 2)], [0, 0])
            self.statuses[name] = status
        self.assertEqual([reader.receive(30).payload for _ in range(2)], [b"trusted 1", b"trusted 2"])
        wait_until(lambda: len(self.node.api("GET", "/delayed").json["items"]) == 2, "the others are listed")
        self.statuses.clear()
        self.assertEqual([reader.receive(40).payload for _ in range(2)], [b"failing 1", b"failing 2"])
