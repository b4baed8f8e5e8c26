"""Authentication and authorisation by HTTP callbacks, against mock servers."""

import concurrent.futures
import threading
import time

import harness
from mock_server import MockServer

ALLOW, DENY = (200, {"result": "allow"}), (200, {"result": "deny", "reason": "not today"})
FAILED, BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE = 0x80, 0x86, 0x87, 0x88


class CallbackTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.logins, cls.actions = MockServer(lambda _: ALLOW), MockServer(lambda _: ALLOW)
        cls.addClassCleanup(cls.logins.close)
        cls.addClassCleanup(cls.actions.close)
        return {
            "authentication.order": ["http", "anonymous"],
            "authentication.http.url": cls.logins.url + "/login",
            "authentication.http.tokenFile": cls.cluster.write("token", "s3cret\n"),
            "authentication.http.timeout": "1s",
            "authentication.http.cacheTime": "30s",
            "tenancy.fromUsername": True,
            "authentication.banFile": cls.cluster.write("bans", ""),
            "authorisation.http.url": cls.actions.url + "/action",
            "authorisation.file": cls.cluster.write(
                "rules", "deny subscribe plant/secret\ndeny publish plant/locked\ndefault allow\n"),
        }

    def setUp(self):
        for server in (self.logins, self.actions):
            server.respond = lambda _: ALLOW
            server.requests.clear()

    def reload(self):
        def count():
            return self.node.log.count("users, rules and tenants")
        before = count()
        self.node.reload()
        harness.wait_until(lambda: count() > before)

    def test_requests_describe_the_client(self):
        client = self.connect(self.node, 'q"é', user="acme/ann", password='p"\\\n', user_properties=[("k", "v")])
        client.publish("a/b", qos=1, retain=True)
        client.subscribe("$share/group/a/+", 2)
        self.assertEqual(client.unsubscribe("$share/group/a/+"), 0)
        [login] = self.logins.requests
        who = {"clientID": 'q"é', "tenant": "acme", "user": "ann", "address": "127.0.0.1"}
        self.assertEqual(login.headers["Authorization"], "Bearer s3cret")
        self.assertEqual(login.json, who | {"username": "acme/ann", "password": 'p"\\\n', "listener": "tcp",
                                            "protocolVersion": 5, "userProperties": [["k", "v"]]})
        self.assertEqual([request.json for request in self.actions.requests], [
            who | {"action": "connect"},
            who | {"action": "publish", "topic": "a/b", "qos": 1, "retain": True},
            who | {"action": "subscribe", "topic": "a/+", "qos": 2}])
        self.node.login("binary", password=b"\xff")
        self.assertEqual(self.logins.requests[-1].json["passwordBase64"], "/w==")

    def test_only_a_clear_allow_logs_in(self):
        for name, response, code in [
            ("deny", DENY, BAD_PASSWORD),
            ("403", (403, b""), BAD_PASSWORD),
            ("500", (500, ALLOW[1]), UNAVAILABLE),
            ("204", (204, b""), UNAVAILABLE),
            ("redirect", (307, ALLOW[1], {"Location": self.logins.url + "/elsewhere"}), UNAVAILABLE),
            ("html", (200, b"<html>allow</html>"), UNAVAILABLE),
            ("no result", (200, {}), UNAVAILABLE),
            ("misspelt field", (200, {"result": "allow", "rule": []}), UNAVAILABLE),
            ("wrong type", (200, {"result": "allow", "tenant": 7}), UNAVAILABLE),
            ("huge", (200, {"result": "allow", "reason": "x" * 300000}), UNAVAILABLE),
            ("unfinished body", (200, ALLOW[1], {"Content-Length": 100}), UNAVAILABLE),
            ("bad rule", (200, {"result": "allow", "rules": ["permit all"]}), NOT_AUTHORIZED),
            ("expired", (200, {"result": "allow", "expiresAt": 1}), BAD_PASSWORD),
        ]:
            with self.subTest(name):
                self.logins.respond = lambda _, response=response: response
                self.assertEqual(self.node.login(name, user="ann", password="hunter2"), code)
        self.assertEqual({request.path for request in self.logins.requests}, {"/login"})
        self.assertNotIn("hunter2", self.node.log)

    def test_ignore_leaves_the_client_to_the_next_method(self):
        self.logins.respond = lambda _: (200, {"result": "ignore"})
        self.connect(self.node, "ignored", user="root")
        self.assertEqual(self.actions.requests[0].json["user"], "")

    def test_the_answer_gives_identity_rules_and_expiry(self):
        self.logins.respond = lambda _: (200, {
            "result": "allow", "tenant": "acme", "user": "pump", "rules": ["allow publish %t/%u"],
            "expiresAt": time.time() + 2})
        client = self.connect(self.node, "granted", user="other/root")
        self.assertEqual([client.publish("acme/pump"), client.publish("acme/valve")], [16, NOT_AUTHORIZED])
        self.assertEqual(client.wait_closed(), NOT_AUTHORIZED)

    def test_identical_requests_are_answered_from_the_cache_until_a_reload(self):
        self.logins.respond = lambda request: ALLOW if request.json["password"] == "right" else DENY
        codes = [self.node.login("cached", password=password) for password in ["right", "right", "wrong"]]
        self.assertEqual((codes, len(self.logins.requests)), ([0, 0, BAD_PASSWORD], 2))
        client = self.connect(self.node, "cached", password="right")
        client.publish("a")
        self.actions.respond = self.logins.respond = lambda _: DENY
        self.assertEqual([client.publish("a"), client.publish("b")], [16, NOT_AUTHORIZED])
        self.reload()
        self.assertEqual(client.publish("a"), NOT_AUTHORIZED)
        self.assertEqual(self.node.login("cached", password="right"), BAD_PASSWORD)

    def test_rules_and_callback_must_both_allow(self):
        answers = {"denied": DENY, "broken": (500, b"")}
        self.actions.respond = lambda request: answers.get(request.json.get("topic", request.json["clientID"]), ALLOW)
        self.assertEqual([self.node.login("denied"), self.node.login("broken")], [NOT_AUTHORIZED, UNAVAILABLE])
        client = self.connect(self.node, "both")
        self.assertEqual([client.publish("denied"), client.publish("plant/locked")], [NOT_AUTHORIZED] * 2)
        self.assertEqual([client.subscribe("denied"), client.subscribe("plant/secret")], [NOT_AUTHORIZED] * 2)
        self.assertGreaterEqual(min(client.publish("broken"), client.subscribe("broken")), FAILED)
        self.assertEqual(client.subscribe("plant/#"), 1)
        for _ in range(2):
            client.publish("plant/secret")
            client.publish("plant/open")
            self.assertEqual(client.receive().topic, "plant/open")
            self.reload()

    def test_a_will_is_authorised_at_connect(self):
        self.actions.respond = lambda request: DENY if request.json.get("topic") == "wills/closed" else ALLOW
        watcher = self.connect(self.node, "watcher")
        watcher.subscribe("wills/#")
        clients = [self.connect(self.node, topic[6:], will=(topic, "x")) for topic in ["wills/closed", "wills/open"]]
        self.actions.respond = lambda _: None
        for client in clients:
            client.close()
        self.assertEqual(watcher.receive().topic, "wills/open")
        self.assertEqual(watcher.pending(), [])

    def test_a_ban_reaches_a_client_that_waits_for_the_callback(self):
        release = threading.Event()
        self.actions.respond = lambda _: release.wait(10) and ALLOW
        with concurrent.futures.ThreadPoolExecutor() as pool:
            login = pool.submit(self.node.login, "late")
            harness.wait_until(lambda: self.actions.requests)
            self.cluster.write("bans", "client late\n")
            self.reload()
            release.set()
            self.assertEqual(login.result(), NOT_AUTHORIZED)

    def test_a_hanging_callback_opens_the_circuit_until_it_responds(self):
        established = self.connect(self.node, "established")
        self.logins.respond = lambda _: None
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            logins = [pool.submit(self.node.login, f"hang-{number}") for number in range(8)]
            harness.wait_until(lambda: len(self.logins.requests) == 9)
            self.assertEqual(established.publish("still/served"), 16)
            self.assertEqual({login.result() for login in logins}, {UNAVAILABLE})
        self.assertEqual({self.node.login(f"open-{number}") for number in range(5)}, {UNAVAILABLE})
        self.assertLessEqual(len(self.logins.requests), 10)
        self.logins.respond = lambda _: ALLOW
        harness.wait_until(lambda: self.node.login("recovered") == 0)
        harness.wait_until(lambda: "the callback responds again" in self.node.log)

    def test_an_untrusted_or_absent_server_refuses_clients(self):
        server = MockServer(lambda _: ALLOW, self.cluster.certificate())
        node = self.cluster.add_node({"authentication.order": "http", "authentication.http.url": server.url})
        node.start()
        self.assertEqual((node.login(), server.requests), (UNAVAILABLE, []))
        server.close()
        self.assertEqual(node.login(), UNAVAILABLE)

    def test_check_explains_bad_options_and_sends_nothing(self):
        url = f"authorisation.http.url={self.actions.url}"
        for options, message in [
            (["authentication.order=http"], "authentication.http.url: is required"),
            ([f"authentication.http.url={self.logins.url}"], "add 'http'"),
            (["authorisation.http.url=127.0.0.1/action"], "must be a URL"),
            ([url, f"authorisation.http.tokenFile={self.cluster.write('lines', 'a b')}"], "one line"),
            ([url, f"authorisation.http.authorities={self.cluster.write('empty', '')}"], "CA certificates"),
        ]:
            with self.subTest(message):
                done = harness.apus("check", *[word for option in options for word in ("--set", option)])
                self.assertEqual(done.returncode, 1)
                self.assertIn(message, done.stderr)
        self.assertEqual(harness.apus("check", "--set", url).returncode, 0)
        self.assertEqual(self.actions.requests, [])
