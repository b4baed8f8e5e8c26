"""Events on MQTT topics and to webhooks (Docs/Build/EVENTS.md)."""

import base64
import hmac
import http.server
import json
import threading
import time
import unittest

import harness
from mock_server import MockServer

SECRET = b"0123456789abcdef0123456789abcdef"
RULES = """default allow
allow subscribe $SYS/events/# user=platform
deny subscribe $SYS/#
deny publish forbidden/#
"""


def next_event(client):
    return json.loads(client.receive().payload)


class TopicTests(harness.ClusterTest):
    """Each test has a tenant of its own."""

    node_count = 3

    @classmethod
    def options(cls):
        return {
            "authorisation.file": cls.cluster.write("rules", RULES), "tenantDefaults.EventTopicsEnabled": True,
            "tenants.off.EventTopicsEnabled": False, "tenants.full.SessionInboxSize": 2,
            "tenants.oldest.SessionInboxSize": 2, "tenants.oldest.SlowConsumerPolicy": "dropOldest"}

    def watch(self, tenant, topic_filter, name="watcher", **options):
        client = self.connect(self.nodes[0], name, user=f"{tenant}/platform", **options)
        self.assertEqual(client.subscribe(topic_filter), 1)
        return client

    def test_life_of_a_client_arrives_in_order_at_another_node(self):
        watcher = self.watch("life", "$SYS/events/+/a%2Fb")
        client = self.connect(self.nodes[1], "a/b", user="life/ann", keep_alive=30, clean=False, session_expiry=1)
        client.subscribe("x/#", qos=2)
        self.assertEqual(client.subscribe("$SYS/#"), 0x87)
        client.unsubscribe("never")
        client.unsubscribe("x/#")
        client.disconnect()
        events = [next_event(watcher) for _ in range(5)]
        self.assertEqual(
            [event["type"] for event in events],
            ["connected", "subscribed", "unsubscribed", "disconnected", "sessionExpired"])
        self.assertEqual({(e["tenant"], e["clientID"], e["user"]) for e in events}, {("life", "a/b", "ann")})
        self.assertEqual(len({event["id"] for event in events}), 5)
        self.assertEqual((events[0]["protocolVersion"], events[0]["keepAlive"]), (5, 30))
        self.assertEqual(events[1]["filters"], [{"filter": "x/#", "qos": 2}])
        self.assertEqual(events[2]["filters"], [{"filter": "x/#"}])
        self.assertEqual(events[3]["reason"], "BY_CLIENT")

    def test_connection_number_orders_a_takeover_between_nodes(self):
        watcher = self.watch("takeover", "$share/platform/$SYS/events/+/pump")
        self.connect(self.nodes[1], "pump", user="takeover/ann")
        self.connect(self.nodes[2], "pump", user="takeover/ann", version=4).close()
        events = sorted((next_event(watcher) for _ in range(4)), key=lambda e: (e["connection"], e["type"]))
        self.assertEqual([event.get("reason") for event in events], [None, "KICKED", None, "CONNECTION_LOST"])

    def test_events_stay_in_their_tenant_and_are_off_where_disabled(self):
        watchers = {tenant: self.watch(tenant, "$SYS/events/connected/+") for tenant in ("one", "two", "off")}
        for tenant in ("off", "one", "two"):
            self.connect(self.nodes[1], f"of-{tenant}", user=f"{tenant}/ann")
        for tenant in ("one", "two"):
            while (event := next_event(watchers[tenant]))["clientID"] == "watcher":
                pass
            self.assertEqual(event["clientID"], f"of-{tenant}")
        self.assertEqual([watcher.pending() for watcher in watchers.values()], [[], [], []])

    def test_nobody_can_publish_an_event(self):
        watcher = self.watch("forge", "$SYS/events/connected/victim")
        self.assertEqual(watcher.publish("$SYS/events/connected/victim", b"{}"), 0x90)
        body = {"tenant": "forge", "topic": "$SYS/events/connected/victim"}
        self.assertEqual(self.node.api("POST", "/publish", body).status, 422)
        self.assertEqual(watcher.pending(), [])

    def test_drops_are_summed_by_client_and_reason(self):
        self.connect(self.nodes[1], "away", user="full/ann", clean=False).subscribe("jobs")
        self.assertEqual(self.node.api("DELETE", "/sessions/away?tenant=full").status, 204)
        watcher = self.watch("full", "$SYS/events/messageDropped/#")
        publisher = self.connect(self.nodes[2], "source", user="full/bob")
        for _ in range(12):
            publisher.publish("jobs", b"x")
        publisher.publish("forbidden/a", b"x")
        totals = {}
        while sum(totals.values()) < 11:
            event = next_event(watcher)
            key = (event["clientID"], event["role"], event["reason"], event.get("topic"))
            totals[key] = totals.get(key, 0) + event["count"]
        self.assertEqual(totals, {
            ("away", "subscriber", "overflow", None): 10, ("source", "publisher", "noPubPermission", "forbidden/a"): 1})

    def test_full_queue_of_an_event_subscriber_does_not_cause_events_forever(self):
        self.watch("oldest", "$SYS/events/#", name="away", clean=False).disconnect()
        watcher = self.watch("oldest", "$SYS/events/messageDropped/#")
        self.node.login("pump", user="oldest/ann")
        self.assertEqual(next_event(watcher)["clientID"], "away")
        with self.assertRaises(TimeoutError):
            for _ in range(8):
                watcher.receive(timeout=2.5)

    def test_stopping_node_publishes_its_disconnections(self):
        watcher = self.watch("stop", "$SYS/events/disconnected/+")
        for number in range(20):
            self.connect(self.nodes[2], f"c{number}", user="stop/ann")
        self.nodes[2].restart()
        events = [next_event(watcher) for _ in range(20)]
        self.assertEqual({e["clientID"]: e["reason"] for e in events}, {f"c{n}": "BY_SERVER" for n in range(20)})


class Receiver(http.server.ThreadingHTTPServer):
    """A webhook that responds with `status`, or hangs until `release` is set."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status, self.requests, self.release = 200, [], threading.Event()
        self.release.set()
        self.url = f"http://127.0.0.1:{self.server_port}/hook?token=hidden"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self.release.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """The node closes connections that have timed out."""

    def accepted(self):
        bodies = [json.loads(body) for status, _, body in self.requests if status == 200]
        return [(event["type"], event["clientID"]) for body in bodies for event in body["events"]]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.release.wait(harness.PATIENCE_SECONDS)
        status = self.server.status
        self.server.requests.append((status, self.headers, body))
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class WebhookTests(harness.ClusterTest):
    def receiver(self):
        receiver = Receiver()
        self.addCleanup(receiver.close)
        return receiver

    def configure(self, *receivers, **options):
        secret = self.cluster.write("secret", b"whsec_" + base64.b64encode(SECRET))
        options = {"urls": [receiver.url for receiver in receivers], "secretFile": str(secret)} | options
        self.node.config.write_text(json.dumps({"webhooks": options}))
        before = len(self.node.log)
        self.node.reload()
        harness.wait_until(lambda: "subject='webhooks'" in self.node.log[before:], "the webhooks are reloaded")
        self.before = self.node.metrics()

    def count(self, name):
        name = f"apus_webhook_{name}_total"
        return self.node.metrics()[name] - self.before[name]

    def visit(self, *names):
        for name in names:
            self.node.login(name)
        return [(kind, name) for name in names for kind in ("connected", "disconnected")]

    def test_events_are_batched_signed_and_counted(self):
        receiver = self.receiver()
        self.configure(receiver, batchSize=8, batchDelay="60s")
        expected = self.visit(*"abcdefgh")
        harness.wait_until(lambda: self.count("events_delivered") == 16)
        self.assertEqual((receiver.accepted(), len(receiver.requests)), (expected, 2))
        for _, headers, body in receiver.requests:
            signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
            digest = base64.b64encode(hmac.digest(SECRET, signed, "sha256")).decode()
            self.assertEqual(headers["webhook-signature"], f"v1,{digest}")
            self.assertAlmostEqual(int(headers["webhook-timestamp"]), time.time(), delta=300)

    def test_failed_batch_is_retried_with_the_same_id_and_survives_a_reload(self):
        receiver = self.receiver()
        receiver.status = 307
        self.configure(receiver)
        expected = self.visit("a")
        harness.wait_until(lambda: receiver.requests)
        receiver.status = 503
        expected += self.visit("b")
        self.configure(receiver, timeout="5s")
        receiver.status = 200
        harness.wait_until(lambda: receiver.accepted() == expected)
        self.assertEqual(receiver.requests[0][1]["webhook-id"], receiver.requests[1][1]["webhook-id"])
        self.assertIn("status 307; retrying", self.node.log)
        self.assertNotIn("hidden", self.node.log)

    def test_hanging_webhook_has_a_bounded_queue_and_delays_no_other(self):
        hanging, healthy = self.receiver(), self.receiver()
        hanging.release.clear()
        self.configure(hanging, healthy, queueBytes=8192, batchSize=2, timeout="200ms")
        for number in range(30):
            expected = self.visit(f"c{number}")
            harness.wait_until(lambda last=expected: healthy.accepted()[-2:] == last)
        harness.wait_until(lambda: self.count("requests_failed") > 0)
        self.assertGreater(self.count("events_discarded"), 0)
        hanging.release.set()
        harness.wait_until(lambda: self.count("events_delivered") + self.count("events_discarded") == 120)
        self.assertEqual(hanging.accepted()[-2:], expected)
        self.assertEqual(self.node.metrics()["apus_webhook_events_queued"], 0)

    def test_rejected_or_expired_batch_is_discarded(self):
        for status, options in ((400, {}), (500, {"retryTime": "0s"})):
            receiver = self.receiver()
            receiver.status = status
            self.configure(receiver, **options)
            self.visit("a")
            harness.wait_until(lambda: self.count("events_discarded") == 2)
            harness.wait_until(lambda text=f"status {status}; discarded": text in self.node.log)

    def test_batch_that_is_too_large_is_halved(self):
        def respond(request):
            events = request.json["events"]
            if len(events) > 2 or any(event["clientID"] == "c" for event in events):
                return 413, b""
            accepted.extend((event["type"], event["clientID"]) for event in events)
            return 200, b""
        accepted, receiver = [], MockServer(respond)
        self.addCleanup(receiver.close)
        self.configure(receiver, batchSize=8, batchDelay="60s")
        expected = [event for event in self.visit(*"abcd") if event[1] != "c"]
        harness.wait_until(lambda: self.count("events_delivered") == 6)
        self.assertCountEqual(accepted, expected)
        harness.wait_until(lambda: self.count("events_discarded") == 2)

    def test_types_and_tenants_are_filtered(self):
        receiver = self.receiver()
        self.configure(receiver, events=["disconnected"], tenants=["acme"])
        self.visit("a")
        self.node.login("b", user="acme/ann")
        self.assertEqual(harness.wait_until(receiver.accepted), [("disconnected", "b")])

    def test_stopping_node_posts_the_remaining_events(self):
        receiver = self.receiver()
        self.configure(receiver, batchDelay="60s")
        self.connect(self.node, "a")
        self.node.restart()
        self.assertEqual(receiver.accepted(), [("connected", "a"), ("disconnected", "a")])

    def test_waiting_events_survive_orderly_restarts_in_order(self):
        receiver = self.receiver()
        receiver.status = 503
        self.configure(receiver, batchSize=3)
        expected = []
        for names in ("abc", "de"):
            expected += self.visit(*names)
            self.node.restart()
        expected += self.visit("f")
        receiver.status = 200
        harness.wait_until(lambda: len(receiver.accepted()) >= len(expected), "the saved events arrive")
        self.assertCountEqual(receiver.accepted(), expected)
        self.assertEqual([name for kind, name in receiver.accepted() if kind == "connected"], list("abcdef"))
        self.assertEqual(list((self.node.data / "webhooks").iterdir()), [])

    def test_check_reports_bad_options(self):
        short = self.cluster.write("short", "letmein\n")
        for option, text in (
                ("urls=ftp://127.0.0.1/", "http://"), ("urls=http://ann:pw@127.0.0.1/", "user name"),
                ("events=conected", "sessionExpired"), (f"secretFile={short}", "shorter than 16")):
            done = harness.apus("check", "--set", f"webhooks.{option}")
            self.assertEqual(done.returncode, 1)
            self.assertIn(text, done.stderr)
            self.assertNotIn("letmein", done.stderr)


if __name__ == "__main__":
    unittest.main()
