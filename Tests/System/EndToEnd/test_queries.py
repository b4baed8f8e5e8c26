"""Searches, queues, shared groups, bulk changes and idempotency keys on three nodes. Each test has its own tenant."""

import time
import urllib.parse

import harness


def quoted(text):
    return urllib.parse.quote(text, safe="")


class QueryTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"loops": 2, "tenancy.fromUsername": True}

    def setUp(self):
        self.tenant = self.id().rsplit(".", 1)[1][:60]

    def client(self, node, client_id, user="anna", **options):
        return self.connect(self.nodes[node], client_id, user=f"{self.tenant}/{user}", **options)

    def offline(self, client_id, *filters, **options):
        with self.client(0, client_id, clean=False, **options) as client:
            for topic_filter in filters:
                self.assertEqual(client.subscribe(topic_filter), 1)
        harness.wait_until(lambda: client_id in self.names("/sessions", online="false"))

    def get(self, path, **query):
        text = urllib.parse.urlencode({"tenant": self.tenant} | query, quote_via=urllib.parse.quote)
        return self.nodes[2].api("GET", f"{path}?{text}")

    def items(self, path, **query):
        found = []
        while True:
            response = self.get(path, **query)
            self.assertEqual(response.status, 200, response)
            self.assertLessEqual(len(response.json["items"]), query.get("limit", 100))
            found += response.json["items"]
            if "cursor" not in response.json:
                return found
            query["cursor"] = response.json["cursor"]

    def names(self, path, **query):
        return sorted(item["clientID"] for item in self.items(path, limit=2, **query))

    def change(self, path, **body):
        response = self.nodes[1].api("POST", path, {"tenant": self.tenant} | body)
        self.assertEqual((response.status, response.json.get("isComplete")), (200, True), response)
        return response.json["count"]

    def message(self, topic, payload="x", **fields):
        return {"tenant": self.tenant, "topic": topic, "payload": payload, "qos": 1} | fields

    def batch(self, messages, node=1, **fields):
        response = self.nodes[node].api("POST", "/publish/batch", {"messages": messages} | fields)
        self.assertEqual(response.status, 200, response)
        return [result.get("outcome") or result["error"]["code"] for result in response.json["results"]]

    def test_sessions_are_found_by_user_address_node_and_subscription(self):
        self.client(0, "clean-a", source="127.0.0.2").subscribe("plant/+/heat")
        self.client(1, "clean-b", user="bob").subscribe("$share/g/plant/#")
        self.client(1, "stored-a", clean=False, source="127.0.0.3").subscribe("plant/1/heat")
        self.client(2, "idle", user="bob")
        self.offline("stored-b", "plant/#", "other", user="bob")
        node = self.get("/sessions/clean-b").json["node"]
        for query, expected in [
            ({}, ["clean-a", "clean-b", "idle", "stored-a", "stored-b"]),
            ({"tenant": "nobody"}, []),
            ({"user": "bob"}, ["clean-b", "idle", "stored-b"]),
            ({"user": "bob", "online": "true", "prefix": "c"}, ["clean-b"]),
            ({"node": node}, ["clean-b", "stored-a"]),
            ({"address": "127.0.0.2/31"}, ["clean-a", "stored-a"]),
            ({"address": "127.0.0.3", "topic": "plant/1/heat"}, ["stored-a"]),
            ({"address": "127.0.0.3", "topic": "plant/2/heat"}, []),
            ({"topic": "plant/2/heat"}, ["clean-a", "clean-b", "stored-b"]),
            ({"filter": "plant/#"}, ["stored-b"]),
        ]:
            self.assertEqual(self.names("/sessions", **query), expected, query)

        def filters(**query):
            items = self.items("/subscribers", **query)
            return {item["clientID"]: [one["filter"] for one in item["subscriptions"]] for item in items}

        self.assertEqual(filters(topic="plant/x"), {"clean-b": ["$share/g/plant/#"], "stored-b": ["plant/#"]})
        self.assertEqual(filters(user="bob"), {"clean-b": ["$share/g/plant/#"], "stored-b": ["other", "plant/#"]})

    def test_invalid_searches_are_refused(self):
        for query, status in [
            ({"address": "10.0.0.1/8"}, 400), ({"node": "one"}, 400), ({"topic": "a", "filter": "a"}, 400),
            ({"topic": "a/#"}, 422), ({"filter": "a/#/b"}, 422), ({"cursor": "AAEC"}, 400),
        ]:
            self.assertEqual(self.get("/sessions", **query).status, status, query)

    def test_a_long_queue_is_shown_in_order_and_stays_unchanged(self):
        self.offline("one", "jobs")
        self.offline("two", "jobs")
        payloads = [str(number) for number in range(300)] + ["y" * 100_000]
        self.assertEqual(set(self.batch([self.message("jobs", payload) for payload in payloads])), {"delivered"})
        queue = self.items("/sessions/one/queue", limit=70)
        self.assertEqual([item["payload"] for item in queue], payloads[:-1] + ["y" * 4096])
        self.assertEqual((queue[-1]["payloadBytes"], queue[-1]["payloadTruncated"]), (100_000, True))
        self.assertEqual((queue[0]["topic"], queue[0]["qos"], queue[0]["publisher"]), ("jobs", 1, "$api"))
        client = self.client(1, "one", clean=False)
        self.assertEqual([client.receive().payload.decode() for _ in payloads], payloads)
        self.assertEqual(self.get("/sessions/three/queue").status, 404)

    def test_the_queue_of_a_clean_session_is_shown(self):
        self.client(0, "slow", receive_maximum=1).subscribe("jobs")
        self.batch([self.message("jobs", str(number)) for number in range(4)])
        self.assertEqual([item["payload"] for item in self.items("/sessions/slow/queue", limit=2)], ["1", "2", "3"])

    def test_groups_are_listed_with_their_backlog(self):
        self.offline("worker", "$share/crew/jobs/#")
        self.client(1, "live").subscribe("$oshare/crew/logs")
        self.batch([self.message("jobs/a", "first"), self.message("jobs/a", "second")])

        def groups():
            fields = ["group", "filter", "ordered", "members", "onlineMembers", "queuedMessages"]
            return {item["name"]: [item[field] for field in fields] for item in self.items("/groups", limit=1)}

        expected = {
            "$share/crew/jobs/#": ["crew", "jobs/#", False, 1, 0, 2],
            "$oshare/crew/logs": ["crew", "logs", True, 1, 1, 0],
        }
        harness.wait_until(lambda: groups() == expected, f"the groups are {expected}", 10)
        queue = self.items(f"/groups/{quoted('$share/crew/jobs/#')}/queue")
        self.assertEqual([item["payload"] for item in queue], ["first", "second"])
        for name in ["$share/other/jobs/#", "worker"]:
            self.assertEqual(self.get(f"/groups/{quoted(name)}/queue").status, 404)

    def test_a_batch_reports_each_message_and_a_malformed_one_publishes_nothing(self):
        client = self.client(0, "reader")
        client.subscribe("a")
        response = self.node.api("POST", "/publish/batch", {"messages": [self.message("a"), self.message("a", qos=3)]})
        self.assertEqual(response.status, 400)
        self.assertIn("messages[1]", response.json["detail"])
        results = self.batch([self.message("a", "1"), self.message("a/#"), self.message("b"), self.message("a", "2")])
        self.assertEqual(results, ["delivered", "topicInvalid", "noMatchingSubscribers", "delivered"])
        self.assertEqual([client.receive().payload for _ in range(2)], [b"1", b"2"])

    def test_a_key_publishes_once_at_any_node_and_after_a_restart(self):
        self.offline("reader", "orders")

        def put(node, payload="once", **fields):
            response = self.nodes[node].api("PUT", "/messages/order-1", self.message("orders", payload, **fields))
            return response.status, response.json.get("outcome") or response.json["code"]

        self.assertEqual([put(0), put(1)], [(200, "delivered"), (200, "duplicate")])
        self.assertEqual(put(2, "other"), (422, "idempotencyKeyReused"))
        self.assertEqual(put(2, tenant="another"), (200, "noMatchingSubscribers"))
        messages = [self.message("orders", str(number)) for number in range(5)]
        self.assertEqual(self.batch(messages[:3], 0, idempotencyKey="b"), ["delivered"] * 3)
        self.cluster.restart()
        self.assertEqual(put(2), (200, "duplicate"))
        self.assertEqual(self.batch(messages, 2, idempotencyKey="b"), ["duplicate"] * 3 + ["delivered"] * 2)
        self.assertEqual([item["payload"] for item in self.items("/sessions/reader/queue")], ["once", *"01234"])

    def test_a_repeated_key_reports_the_full_queue_again(self):
        self.node.api("PUT", f"/tenants/{self.tenant}", {"settings": {"SessionInboxSize": 1}})
        self.offline("reader", "orders")
        statuses = [self.node.api("PUT", f"/messages/{key}", self.message("orders")).status for key in "abb"]
        self.assertEqual(statuses, [200, 429, 429])

    def test_an_abandoned_session_fails_a_publish_only_until_it_is_isolated(self):
        self.node.api("PUT", f"/tenants/{self.tenant}", {"settings": {"SessionInboxSize": 1}})
        self.offline("abandoned", "orders")

        def publish():
            return self.node.api("POST", "/publish", self.message("orders")).status

        self.assertEqual([publish(), publish()], [200, 429])
        backend = self.client(0, "backend")
        backend.subscribe("orders", 1)
        self.assertEqual(publish(), 200)
        backend.unsubscribe("orders")
        harness.wait_until(lambda: publish() == 200)

    def test_only_the_selected_clients_are_disconnected(self):
        bobs = [self.client(node, f"bob-{node}", user="bob", clean=node != 1) for node in range(3)]
        named, last = self.client(0, "named"), self.client(2, "last")
        foreign = self.connect(self.node, "bob-0", user="elsewhere/bob")
        for body in [{}, {"prefix": ""}, {"all": False}, {"all": True, "user": "bob"}, {"address": "nowhere"}]:
            self.assertEqual(self.node.api("POST", "/disconnect", {"tenant": self.tenant} | body).status, 400, body)
        self.assertEqual(self.change("/disconnect", user="bob"), 3)
        self.assertEqual([client.wait_closed() for client in bobs], [0x98] * 3)
        self.assertEqual(self.change("/disconnect", clientIDs=["named", "absent"], serverReference="other:1883"), 1)
        self.assertEqual(named.wait_closed(), 0x9C)
        self.assertTrue(last.is_connected())
        self.assertEqual(self.change("/disconnect", all=True), 1)
        self.assertTrue(foreign.is_connected())
        self.assertEqual(self.names("/sessions"), ["bob-1"])

    def test_only_idle_sessions_and_old_retained_messages_expire(self):
        self.offline("old", "a")
        self.offline("forever", session_expiry=0xFFFFFFFF)
        online = self.client(1, "online", clean=False)
        self.connect(self.node, "old", user="spared/anna", clean=False).disconnect()
        topics = [f"old/{number}" for number in range(40)] + ["kept/old"]
        self.batch([self.message(topic, retain=True) for topic in topics])
        self.batch([self.message("old/1", retain=True, tenant="spared")])
        self.assertEqual(self.change("/expire/sessions", idleSeconds=3600), 0)
        self.assertEqual(self.change("/expire/retained", ageSeconds=3600), 0)
        self.assertNotIn("expiresAt", self.get("/sessions/forever").json)
        self.assertAlmostEqual(self.get("/sessions/forever").json["disconnectedAt"] / 1000, time.time(), delta=600)
        expired = []
        harness.wait_until(lambda: expired.append(self.change("/expire/sessions", idleSeconds=1)) or sum(expired) == 2)
        self.assertEqual(self.names("/sessions"), ["online"])
        self.assertTrue(online.is_connected())
        self.assertEqual(self.change("/expire/retained", ageSeconds=0, filter="old/#"), 40)
        harness.wait_until(lambda: self.change("/expire/retained", ageSeconds=1) == 1)
        self.assertEqual(self.items("/retained"), [])
        self.assertEqual(self.names("/sessions", tenant="spared"), ["old"])
        self.assertEqual(len(self.items("/retained", tenant="spared")), 1)
        self.assertEqual(self.node.api("POST", "/expire/sessions", {"tenant": self.tenant}).status, 400)
