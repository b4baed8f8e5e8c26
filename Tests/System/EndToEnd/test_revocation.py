"""The reach of a ban, the wills of clients that lose their login, and the subscriptions of resumed sessions."""

import json
import threading

import harness
from mock_server import MockServer

ALLOW, DENY, BROKEN = (200, {"result": "allow"}), (200, {"result": "deny"}), (500, b"")
NOT_AUTHORIZED, BANNED = 0x87, 0x8A


class RevocationTest(harness.ClusterTest):
    def change(self, *request):
        response = self.node.api(*request)
        self.assertLess(response.status, 300, response)

    def ctl(self, line, code=0, **options):
        done = self.node.ctl(*line.split(), **options)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def drops(self, reason):
        return sum(value for name, value in self.node.metrics().items()
                   if name.startswith("apus_messages_dropped_total") and reason in name)


class StoredUserTest(RevocationTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": "store"}

    def add_user(self, user, tenant="default", password="secret"):
        self.change("PUT", f"/users/{user}?tenant={tenant}", {"password": password})

    def device(self, user, tenant="default", **options):
        """Stores a user, and connects it with its name as the client ID."""
        self.add_user(user, tenant)
        return self.connect(self.node, user, user=f"{tenant}/{user}", password="secret", **options)


class BanScopeTests(StoredUserTest):
    def login(self, user):
        return self.node.login("second", user=user, password="secret")

    def test_a_ban_spares_the_namesake_in_another_tenant(self):
        ours, theirs = self.device("gateway"), self.device("gateway", "acme")
        said = self.ctl("bans add user gateway")
        self.assertIn("banned in tenant 'default'", said)
        self.assertIn("Disconnected: gateway.", said)
        self.assertEqual(ours.wait_closed(), NOT_AUTHORIZED)
        self.assertEqual([self.login("gateway"), self.login("acme/gateway")], [BANNED, 0])
        self.assertTrue(theirs.is_connected())
        self.assertIn("Disconnected: gateway (acme).", self.ctl("bans add user gateway --all-tenants"))
        self.assertEqual(theirs.wait_closed(), NOT_AUTHORIZED)
        self.assertIn("in tenant 'default' and in all tenants", self.ctl("bans delete user gateway"))
        self.assertEqual([self.login("gateway"), self.login("acme/gateway")], [0, 0])
        self.assertIn("no ban", self.ctl("bans delete user gateway", code=1))

    def test_a_name_that_only_other_tenants_have_needs_a_scope(self):
        self.device("meter", "north")
        self.add_user("offline", "south")
        for target, tenant in [("client meter", "north"), ("user meter", "north"), ("user offline", "south")]:
            said = self.ctl(f"bans add {target}", code=1)
            self.assertRegex(said, f"nothing is banned.*: {tenant}; give --tenant NAME or --all-tenants")
            self.ctl(f"bans delete {target}", code=1)
        self.assertIn("No such client is connected", self.ctl("bans add client meter --tenant default"))
        self.assertIn("tenant 'default'", self.ctl("bans add client unknown"))
        self.ctl("bans add client meter --tenant north --all-tenants", code=64)

    def test_a_ban_of_an_address_names_the_tenants_that_it_spares(self):
        self.device("ours", source="127.0.0.9")
        theirs = self.device("theirs", "acme", source="127.0.0.9")
        self.assertIn("spares the clients of these tenants: acme;", self.ctl("bans add address 127.0.0.9"))
        self.assertTrue(theirs.is_connected())
        self.assertNotIn("spares", self.ctl("bans add address 127.0.0.9 --tenant default"))

    def test_a_prefix_names_the_tenant_of_a_user(self):
        device = self.device("ann", "west")
        self.assertIn("banned in tenant 'west'.\nDisconnected: ann.", self.ctl("bans add user west/ann"))
        self.assertEqual(device.wait_closed(), NOT_AUTHORIZED)
        self.ctl("bans delete user west/ann")
        self.assertEqual(self.login("west/ann"), 0)

    def test_the_key_of_a_tenant_bans_in_that_tenant(self):
        self.device("valve", "other")
        created = self.node.ctl("keys", "create", "east", "--role", "operator", "--tenant", "east")
        key = {"APUSCTL_API_KEY": created.stdout.strip()}
        self.assertIn("tenant 'east'", self.ctl("bans add client valve", environment=key))
        self.assertIn("without a tenant", self.ctl("bans add client valve --all-tenants", code=1, environment=key))
        self.assertIn("tenant 'east' is deleted", self.ctl("bans delete client valve", environment=key))


class WillTests(StoredUserTest):
    def setUp(self):
        self.tenant = self._testMethodName[-30:]
        self.watcher = self.device("watcher", self.tenant)
        self.watcher.subscribe("status/#")

    def with_will(self, user, properties=None, **options):
        will = (f"status/{user}", "offline", properties or {})
        return self.device(user, self.tenant, will=will, will_qos=1, **options)

    def set_rules(self, text):
        self.change("PUT", f"/rules?tenant={self.tenant}", {"text": text})

    def ban(self, words):
        return self.ctl(f"bans add {words} --tenant {self.tenant}")

    def test_every_revocation_publishes_the_will(self):
        rules = "default deny\nallow publish status/%c\nallow subscribe status/#\n"
        self.set_rules(rules)
        denied = self.drops("noPubPermission")
        for user, revoke in [
            ("banned", lambda: self.ban("client banned")),
            ("changed", lambda: self.add_user("changed", self.tenant, "other")),
            ("deleted", lambda: self.change("DELETE", f"/users/deleted?tenant={self.tenant}")),
            ("ruled", lambda: self.set_rules(rules + "deny connect user=ruled\n")),
        ]:
            with self.subTest(user):
                device = self.with_will(user)
                revoke()
                self.assertEqual(device.wait_closed(), NOT_AUTHORIZED)
                self.assertEqual(self.watcher.receive().topic, f"status/{user}")
        self.assertEqual(self.drops("noPubPermission"), denied)

    def test_the_topic_rules_still_judge_the_will_of_a_banned_client(self):
        self.with_will("pump")
        denied = self.drops("noPubPermission")
        self.set_rules("default allow\ndeny publish status/pump\n")
        self.ban("user pump")
        harness.wait_until(lambda: self.drops("noPubPermission") == denied + 1)
        self.assertEqual(self.watcher.pending(), [])

    def test_a_ban_can_discard_present_and_delayed_wills(self):
        self.with_will("present")
        for user in "delayed", "plain":
            self.with_will(user, {"will_delay": 3000}, clean=False).close()
        suppressed = self.drops("willSuppressed")
        self.assertIn("discards wills", self.ban("user present --no-will"))
        self.ban("client delayed --no-will")
        self.ban("client plain")
        for user in "delayed", "plain":
            self.change("DELETE", f"/sessions/{user}?tenant={self.tenant}&discard=true&will=true")
        harness.wait_until(lambda: self.drops("willSuppressed") == suppressed + 2)
        self.assertEqual(self.watcher.receive().topic, "status/plain")
        self.assertEqual(self.watcher.pending(), [])
        harness.wait_until(lambda: "ban discards wills" in self.node.log)
        bans = json.loads(self.node.ctl("bans", "list", "--tenant", self.tenant, "--json").stdout)["items"]
        self.assertEqual([ban.get("noWill") for ban in bans], [True, None, True])


class ResumedSessionTests(RevocationTest):
    @classmethod
    def options(cls):
        cls.service = MockServer(lambda _: ALLOW)
        cls.addClassCleanup(cls.service.close)
        return {"authorisation.http.url": cls.service.url, "authorisation.http.cacheTime": "0s",
                "authorisation.http.timeout": "4s", "loops": 1, "limits.streamBytes": "100GiB"}

    def setUp(self):
        self.answer(lambda _: ALLOW)
        self.sensor = self.connect(self.node, "sensor")

    def answer(self, decide):
        """`decide` gets each request about a subscription."""
        self.service.requests.clear()
        self.service.respond = lambda request: decide(request.json) if request.json["action"] == "subscribe" else ALLOW

    def deny(self, *filters):
        self.answer(lambda ask: DENY if ask["topic"] in filters else ALLOW)

    def asked(self):
        return [request.json for request in self.service.requests if request.json["action"] == "subscribe"]

    def resume(self, name):
        return self.connect(self.node, name, clean=False)

    def prepare(self, name, *filters):
        client = self.resume(name)
        self.assertEqual([client.subscribe(one) for one in filters], [1] * len(filters))
        client.disconnect()

    def publish(self, *topics):
        for topic in topics:
            self.assertLess(self.sensor.publish(topic), 0x80)

    def expect(self, client, *topics):
        self.assertEqual([client.receive().topic for _ in topics], list(topics))
        self.assertEqual(client.pending(), [])

    def test_a_denied_subscription_delivers_nothing_until_it_is_allowed_again(self):
        self.prepare("ann", "alarms/#", "alarms/fire", "news")
        self.publish("alarms/queued", "alarms/fire")
        self.deny("alarms/#")
        dropped = self.drops("noSubPermission")
        ann = self.resume("ann")
        self.expect(ann, "alarms/fire")
        self.change("PUT", "/rules", {"text": "default allow\n"})
        self.publish("alarms/live", "news")
        self.expect(ann, "news")
        self.assertEqual(self.drops("noSubPermission"), dropped + 2)
        why = self.node.api("GET", "/why?client=ann&topic=alarms/live").text
        self.assertIn("denied the subscription when the session was resumed", why)
        self.assertEqual(ann.subscribe("alarms/door"), 1)
        self.publish("alarms/window", "alarms/door")
        self.expect(ann, "alarms/door")
        ann.disconnect()
        self.deny()
        ann = self.resume("ann")
        self.publish("alarms/again")
        self.expect(ann, "alarms/again")

    def test_messages_are_kept_while_the_service_fails(self):
        self.prepare("pump", "pump/#", "$share/pumps/jobs")
        self.publish("pump/queued")
        self.answer(lambda _: BROKEN)
        pump = self.resume("pump")
        self.publish("pump/live", "jobs")
        self.sensor.publish("pump/unstored", qos=0)
        harness.wait_until(lambda: len(self.asked()) > 2)
        self.assertEqual((pump.publish("elsewhere"), pump.pending()), (16, []))
        self.deny()
        topics = [pump.receive().topic for _ in range(4)]
        self.assertLess(topics.index("pump/queued"), topics.index("pump/live"))
        self.assertCountEqual(topics, ["pump/queued", "pump/live", "pump/unstored", "jobs"])

    def test_removing_a_denied_subscription_does_not_release_its_messages(self):
        for name in ("by-client", "by-operator"):
            self.deny()
            self.prepare(name, "secret/#", "mark")
            self.publish("secret/1", "secret/2", "secret/1", "mark")
            if name == "by-client":
                self.answer(lambda _: BROKEN)
                client = self.resume(name)
                # A request that is still on its way would count for the next connection.
                harness.wait_until(lambda: len(self.asked()) >= 2)
                client.unsubscribe("secret/#")
                client.disconnect()
            else:
                self.change("DELETE", f"/sessions/{name}/subscriptions?filter=secret%2F%23")
            self.answer(lambda ask: DENY if ask["topic"].startswith("secret") else ALLOW)
            self.expect(self.resume(name), "mark")
            self.assertCountEqual([ask["topic"] for ask in self.asked()], ["mark", "secret/1", "secret/2"])

    def test_messages_of_a_removed_subscription_arrive_if_their_topics_are_allowed(self):
        self.prepare("moved", "old/#")
        topics = [f"old/{number % 300}" for number in range(600)]
        self.publish(*topics)
        self.change("DELETE", "/sessions/moved/subscriptions?filter=old%2F%23")
        self.expect(self.resume("moved"), *topics)

    def test_unsubscribing_during_a_review_ends_its_wait_and_releases_nothing(self):
        self.prepare("eve", "hidden/#", "open")
        self.answer(lambda ask: BROKEN if ask["topic"] == "hidden/#" else DENY if "hidden" in ask["topic"] else ALLOW)
        eve = self.resume("eve")
        self.publish("hidden/live", "open")
        eve.unsubscribe("hidden/#")
        self.expect(eve, "open")

    def test_a_subscription_from_the_api_is_not_checked(self):
        self.prepare("valve", "own")
        self.change("POST", "/sessions/valve/subscriptions", {"filter": "given", "qos": 1})
        self.deny("own", "given")
        valve = self.resume("valve")
        self.publish("own", "given")
        self.expect(valve, "given")
        self.assertEqual([ask["topic"] for ask in self.asked()], ["own"])

    def test_a_group_passes_the_messages_of_a_denied_member_on(self):
        self.prepare("former", "$share/crew/tasks", "mark")
        self.prepare("current", "$share/crew/tasks")
        self.publish(*["tasks"] * 6)
        self.answer(lambda ask: DENY if (ask["clientID"], ask["topic"]) == ("former", "tasks") else ALLOW)
        former = self.resume("former")
        self.publish("mark")
        self.expect(former, "mark")
        self.expect(self.resume("current"), *["tasks"] * 6)
        self.assertEqual(former.pending(), [])

    def test_a_group_keeps_its_backlog_if_its_only_member_is_denied(self):
        self.prepare("only", "$share/night/shifts", "mark")
        self.publish(*["shifts"] * 6)
        self.deny("shifts")
        only = self.resume("only")
        for _ in range(2):
            self.publish("shifts", "mark")
            self.expect(only, "mark")
        self.deny()
        self.assertEqual(only.subscribe("$share/night/shifts"), 1)
        self.expect(only, *["shifts"] * 8)

    def test_a_denied_replay_keeps_its_position(self):
        self.change("PUT", "/streams/log", {"topics": ["log/#"]})
        self.prepare("reader", "$stream/log/log/#", "done")
        self.deny("$stream/log")
        reader = self.resume("reader")
        self.publish("done")
        self.expect(reader, "done")
        self.publish("log/a", "done")
        self.expect(reader, "done")
        reader.disconnect()
        self.deny()
        self.expect(self.resume("reader"), "log/a")

    def test_removing_a_denied_replay_does_not_release_its_messages(self):
        self.change("PUT", "/streams/vault", {"topics": ["vault/#"]})
        self.prepare("auditor", "end")
        auditor = self.resume("auditor")
        self.assertEqual(auditor.subscribe("$stream/vault/vault/#"), 1)
        self.publish("vault/a")
        harness.wait_until(lambda: self.node.api("GET", "/sessions/auditor/queue").json["items"], "it is queued")
        auditor.close()
        self.change("DELETE", "/sessions/auditor/subscriptions?filter=%24stream%2Fvault%2Fvault%2F%23")
        self.deny("$stream/vault")
        self.publish("end")
        self.expect(self.resume("auditor"), "end")

    def test_every_page_of_subscriptions_is_checked(self):
        filters = [f"long/{number:03}/" + "/".join(["x" * 39] * 5) for number in range(900)]
        self.prepare("many", *filters)
        self.deny(filters[-1])
        many = self.resume("many")
        self.publish(filters[-1], filters[0])
        self.assertEqual(many.receive(harness.PATIENCE_SECONDS).topic, filters[0])
        self.assertCountEqual([ask["topic"] for ask in self.asked()], filters)

    def test_many_resumed_sessions_leave_room_for_other_checks(self):
        names = [f"fleet-{number}" for number in range(70)]
        for name in names:
            self.prepare(name, "fleet")
        release = threading.Event()
        self.addCleanup(release.set)
        self.answer(lambda _: release.wait(60) and ALLOW)
        fleet = [self.resume(name) for name in names]
        self.publish("fleet")
        self.assertEqual(len({ask["clientID"] for ask in self.asked()}), 16)
        release.set()
        for device in fleet:
            self.expect(device, "fleet")
