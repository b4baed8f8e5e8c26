"""Calls every endpoint of BifroMQ 2.0 and 4.0, and expects the status codes, headers and words of those releases.

Where Apus differs on purpose, the test expects what Docs/Reference/BIFROMQ-API.md says.
"""

import base64
import json
import re
import time
import unittest

import harness

TENANT_ENDPOINTS = {
    ("POST", "/pub"): "operator", ("POST", "/retain"): "operator", ("DELETE", "/retain"): "operator",
    ("GET", "/session"): "viewer", ("DELETE", "/session"): "operator", ("GET", "/session/inbox"): "viewer",
    ("DELETE", "/kill"): "operator", ("PUT", "/sub"): "operator", ("DELETE", "/unsub"): "operator",
    ("DELETE", "/expireinbox"): "operator",
}
CLUSTER_ENDPOINTS = {
    ("GET", "/cluster"): "viewer", ("GET", "/services"): "viewer", ("GET", "/service/landscape"): "viewer",
    ("GET", "/service/traffic"): "viewer", ("PUT", "/service/traffic"): "admin",
    ("DELETE", "/service/traffic"): "admin", ("PUT", "/service/group"): "admin", ("GET", "/stores"): "viewer",
    ("GET", "/store/landscape"): "viewer", ("GET", "/store/ranges"): "viewer", ("GET", "/store/balancer"): "viewer",
    ("PUT", "/store/balancer/enable"): "operator", ("PUT", "/store/balancer/disable"): "operator",
    ("GET", "/store/balancer/rules"): "viewer", ("PUT", "/store/balancer/rules"): "admin",
}
ROLES = ["viewer", "operator", "admin"]
LEADERS = "org.apache.bifromq.inbox.store.balance.RangeLeaderBalancerFactory"
VOTERS = "org.apache.bifromq.inbox.store.balance.ReplicaCntBalancerFactory"
ADMINISTRATIVE_ACTION, USE_ANOTHER_SERVER, SERVER_MOVED = 0x98, 0x9C, 0x9D


class BifroMQTests(harness.ClusterTest):
    """Requests go to the first node, and clients connect to the others. Each test has its own tenant."""

    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.keys = {role: cls.cluster.add_key(role, "--role", role) for role in ROLES}
        cls.tenant_key = cls.cluster.add_key("own", "--role", "admin", "--tenant", "own")
        return {
            "admin.bifromqAPI": True, "admin.apiKeyFile": cls.cluster.directory / "keys", "loops": 2,
            "tenants.strict.MaxUserPayloadBytes": 1024, "tenants.strict.RetainEnabled": False,
            "tenants.strict.MaxTopicFiltersPerInbox": 1, "tenants.strict.SessionInboxSize": 1,
            "tenants.full.TotalRetainMessageSpaceBytes": 10,
        }

    def setUp(self):
        self.tenant = self.id().rsplit(".test_", 1)[1][:60]

    def call(self, method, path, body=b"", key=None, **headers):
        """A header whose value is None is not sent."""
        fields = {"tenant_id": self.tenant, "client_type": "script", "req_id": -42} | headers
        fields = {name: str(value).encode() for name, value in fields.items() if value is not None}
        response = self.node.request(method, path, body, headers=fields, key=key or self.node.key)
        if key is None and "req_id" not in headers:
            self.assertEqual(response.headers.get("req_id"), "-42", response)
        return response

    def expect(self, status, text, *arguments, **headers):
        """A text of None is not compared."""
        response = self.call(*arguments, **headers)
        self.assertEqual((response.status, None if text is None else response.text), (status, text), response)
        return response

    def get(self, path, **headers):
        response = self.expect(200, None, "GET", path, **headers)
        self.assertEqual(response.headers["content-type"], "application/json")
        return response.json

    def client(self, client_id, user="alice", node=1, tenant=None, **options):
        return self.connect(self.nodes[node], client_id, user=f"{tenant or self.tenant}/{user}", **options)

    def leave(self, client_id, topic_filter="queue/#", tenant=None):
        """Creates a persistent session of alice, and waits until it is offline."""
        with self.client(client_id, clean=False, tenant=tenant) as client:
            client.subscribe(topic_filter)
        path = f"/sessions/{client_id.replace('/', '%2F')}?tenant={tenant or self.tenant}"
        harness.wait_until(lambda: not self.node.api("GET", path).json["online"], "the session is offline")

    def retained(self, tenant=None):
        page = self.node.api("GET", f"/retained?tenant={tenant or self.tenant}").json
        return [item["topic"] for item in page["items"]]

    # Messages

    def test_publish(self):
        self.expect(200, "NO_MATCH", "POST", "/pub", topic="a/b", qos=1)
        client = self.client("reader")
        client.subscribe("größe/#", 2)
        for qos in range(3):
            self.expect(200, "OK", "POST", "/pub", b"\xff\0", topic="größe/1", qos=qos, expiry_seconds=60,
                        client_meta_origin="test")
            message = client.receive()
            self.assertEqual(message[:4], ("größe/1", b"\xff\0", qos, False))
            self.assertIn(message.properties["message_expiry"], range(1, 61))
        self.expect(200, "NO_MATCH", "POST", "/pub", topic="größe/1", qos=1, tenant_id="other")

    def test_publish_refusals(self):
        self.expect(400, "Invalid QoS", "POST", "/pub", topic="a", qos=3)
        self.expect(400, None, "POST", "/pub", topic="a", qos="one")
        self.expect(400, "Invalid expiry seconds", "POST", "/pub", topic="a", qos=0, expiry_seconds=0)
        for topic in ["", "a/#/b", "a/+", "$SYS/broker"]:
            self.expect(403, "Unaccepted Topic", "POST", "/pub", topic=topic, qos=0)
        for name in ["topic", "qos", "client_type"]:
            self.expect(400, f"header not found: {name}", "POST", "/pub", **{"topic": "a", "qos": 0, name: None})
        self.expect(400, None, "POST", "/pub", topic="a", Topic="b", qos=0)
        self.expect(413, "", "POST", "/pub", b"x" * 1025, topic="a", qos=0, tenant_id="strict")

    def test_full_queue_is_back_pressure(self):
        self.leave("slow", tenant="strict")
        self.expect(200, "OK", "POST", "/pub", topic="queue/1", qos=1, tenant_id="strict")
        response = self.expect(400, "BACK_PRESSURE_REJECTED", "POST", "/pub", topic="queue/1", qos=1,
                               tenant_id="strict")
        self.assertIn("SessionInboxSize", response.headers["apus-detail"])

    def test_publish_of_version_2(self):
        client = self.client("reader")
        client.subscribe("a")
        self.expect(200, "", "POST", "/pub", b"once", topic="a", pub_qos=1)
        self.assertEqual((client.receive().payload, self.retained()), (b"once", []))
        self.expect(200, "", "POST", "/pub", b"kept", topic="a", pub_qos=1, retain="true")
        self.assertEqual(client.receive().payload, b"kept")
        harness.wait_until(lambda: self.retained() == ["a"])
        self.expect(400, "", "POST", "/pub", topic="a", pub_qos=3)
        self.expect(403, "", "POST", "/pub", topic="a/#/b", pub_qos=0)

    def test_retain_stores_without_publishing(self):
        early = self.client("early")
        early.subscribe("#")
        self.expect(200, "RETAINED", "POST", "/retain", b"on", topic="lamp", qos=1)
        late = self.client("late", node=2)
        late.subscribe("lamp")
        self.assertEqual(late.receive()[:4], ("lamp", b"on", 1, True))
        self.expect(200, "CLEARED", "POST", "/retain", topic="lamp", qos=1)
        harness.wait_until(lambda: self.retained() == [])
        self.expect(200, "OK", "POST", "/pub", b"live", topic="lamp", qos=1)
        # The search for retained messages continues after SUBACK, and may find the first message.
        while (message := early.receive()).retain:
            pass
        self.assertEqual(message.payload, b"live")

    def test_client_with_the_id_of_the_retain_publisher_is_delivered(self):
        reader = self.client("reader")
        reader.subscribe("a")
        self.client("$api/retain").publish("a", "x", retain=True)
        self.assertEqual(reader.receive().payload, b"x")

    def test_retain_refusals(self):
        self.expect(400, "", "POST", "/retain", b"x", topic="a/#/b", qos=0)
        self.expect(400, "", "POST", "/retain", b"x", topic="a", qos=3)
        self.expect(401, "", "POST", "/retain", b"x", topic="a", qos=0, tenant_id="strict")
        self.expect(400, "EXCEED_LIMIT", "POST", "/retain", b"x" * 500, topic="a", qos=0, tenant_id="full")

    def test_expire_retained(self):
        for tenant, topic in [(self.tenant, "a"), (self.tenant, "b/c"), (self.tenant, "/z"), ("bystander", "a")]:
            self.expect(200, "RETAINED", "POST", "/retain", b"x", topic=topic, qos=0, tenant_id=tenant)
        self.expect(400, None, "DELETE", "/retain", expiry_seconds=-1)
        self.expect(400, "header not found: expiry_seconds", "DELETE", "/retain")
        self.expect(200, "", "DELETE", "/retain", expiry_seconds=3600)
        self.assertEqual(len(self.retained()), 3)
        self.expect(200, "", "DELETE", "/retain", expiry_seconds=0)
        harness.wait_until(lambda: self.retained() == [])
        self.assertEqual(self.retained("bystander"), ["a"])

    # Sessions

    def test_session(self):
        client = self.client("pump", version=4)
        info = self.get("/session", user_id="alice", client_id="pump")
        broker = info["metadata"].pop("broker")
        self.assertEqual(info, {"tenantId": self.tenant, "type": "MQTT", "metadata": {
            "ver": "4", "userId": "alice", "clientId": "pump", "channelId": "alice/pump", "sessionType": "t",
            "address": "/{}:{}".format(*client.socket.getsockname())}})
        self.assertIn(broker, [server["id"] for server in self.get("/service/landscape", service_name="BrokerService")])
        self.expect(404, "", "GET", "/session", user_id="bob", client_id="pump")
        self.expect(404, "", "GET", "/session", user_id="alice", client_id="pump", tenant_id="other")
        self.expect(400, "header not found: user_id", "GET", "/session", client_id="pump")
        self.leave("away")
        self.expect(404, "", "GET", "/session", user_id="alice", client_id="away")

    def test_inbox(self):
        self.leave("away")
        self.expect(200, "OK", "POST", "/pub", topic="queue/1", qos=1)
        state = self.get("/session/inbox", user_id="alice", client_id="away")
        self.assertEqual(state.pop("lastActiveAt"), state["detachedAt"])
        self.assertAlmostEqual(int(state.pop("detachedAt")) / 1000, time.time(), delta=600)
        self.assertEqual(state, {
            "expirySeconds": 3600, "undeliveredMsgCount": "1", "topicFilters": {"queue/#": {"qos": "AT_LEAST_ONCE"}}})
        self.client("clean").subscribe("a", 0, subscription_id=7)
        state = self.get("/session/inbox", user_id="alice", client_id="clean")
        self.assertEqual(state.pop("topicFilters"), {"a": {"subId": 7}})
        self.assertEqual(sorted(state), ["createdAt", "lastActiveAt"])
        self.expect(404, "NO_INBOX", "GET", "/session/inbox", user_id="bob", client_id="away")

    def test_expire_sessions(self):
        online = self.client("online", clean=False)
        self.leave("away", tenant="bystander")
        for path in ["/session", "/expireinbox"]:
            self.leave("away")
            self.expect(400, None, "DELETE", path, expiry_seconds=-1)
            self.expect(200, "", "DELETE", path, expiry_seconds=3000)
            self.get("/session/inbox", user_id="alice", client_id="away")
            self.expect(200, "", "DELETE", path, expiry_seconds=0)
            harness.wait_until(
                lambda: self.call("GET", "/session/inbox", user_id="alice", client_id="away").status == 404)
        self.assertTrue(online.is_connected())
        self.get("/session/inbox", user_id="alice", client_id="away", tenant_id="bystander")

    def test_kill_one_client(self):
        first, second, third = self.client("1", clean=False), self.client("2"), self.client("3")
        self.expect(200, "", "DELETE", "/kill", user_id="bob", client_id="1")
        self.expect(200, "", "DELETE", "/kill", user_id="alice", client_id="absent")
        self.assertTrue(first.is_connected())
        self.expect(200, "", "DELETE", "/kill", user_id="alice", client_id="1")
        self.assertEqual(first.wait_closed(), ADMINISTRATIVE_ACTION)
        self.assertTrue(self.client("1", clean=False).session_present)
        self.expect(200, "", "DELETE", "/kill", client_id="2")
        self.assertEqual(second.wait_closed(), ADMINISTRATIVE_ACTION)
        self.assertTrue(third.is_connected(), "a missing user_id must not disconnect the tenant")

    def test_kill_refusals_disconnect_nobody(self):
        client = self.client("1")
        for headers in [{"user_id": ""}, {"client_id": ""}, {"user_id": "alice", "client_id": ""}]:
            self.expect(400, None, "DELETE", "/kill", **headers)
        self.expect(400, "header not found: client_type", "DELETE", "/kill", client_type=None)
        self.expect(400, "Invalid server redirect value", "DELETE", "/kill", server_redirect="away")
        self.expect(200, "", "DELETE", "/kill", user_id="", client_id="absent")
        self.assertTrue(client.is_connected())

    def test_kill_user_and_tenant(self):
        alices = [self.client(f"a{index}", node=index % 3, clean=index % 2 == 0) for index in range(12)]
        bob, foreign = self.client("b", user="bob"), self.client("a0", tenant="bystander")
        self.expect(200, "", "DELETE", "/kill", user_id="alice")
        self.assertEqual({client.wait_closed() for client in alices}, {ADMINISTRATIVE_ACTION})
        self.assertTrue(bob.is_connected())
        self.expect(200, "", "DELETE", "/kill", server_redirect="temp_use")
        self.assertEqual(bob.wait_closed(), USE_ANOTHER_SERVER)
        self.assertTrue(foreign.is_connected())

    def test_kill_with_server_reference(self):
        client = self.client("1")
        self.expect(200, "", "DELETE", "/kill", user_id="alice", client_id="1", server_redirect="move",
                    server_reference="new.example:1883")
        packet = client.expect(14)
        self.assertEqual(packet.read("B"), SERVER_MOVED)
        self.assertEqual(packet.properties()["server_reference"], "new.example:1883")

    # Subscriptions

    def test_subscribe_and_unsubscribe(self):
        for name, is_clean in [("clean", True), ("kept", False)]:
            client = self.client(name, clean=is_clean)
            session = {"user_id": "alice", "client_id": name}
            self.expect(200, "OK", "PUT", "/sub", topic_filter="a/#", sub_qos=1, **session)
            self.expect(200, "EXISTS", "PUT", "/sub", topic_filter="a/#", sub_qoS=1, **session)
            self.expect(200, "OK", "POST", "/pub", b"x", topic="a/b", qos=1)
            self.assertEqual(client.receive()[:3], ("a/b", b"x", 1))
            self.expect(200, "OK", "DELETE", "/unsub", topic_filter="a/#", **session)
            self.expect(200, "NO_SUB", "DELETE", "/unsub", topic_filter="a/#", **session)
            # The route is removed after the subscription.
            harness.wait_until(lambda: self.expect(200, None, "POST", "/pub", topic="a/b", qos=1).text == "NO_MATCH")
            self.expect(400, "Invalid sub qos: 3", "PUT", "/sub", topic_filter="a", sub_qos=3, **session)
            self.expect(400, "TOPIC_FILTER_INVALID", "PUT", "/sub", topic_filter="#/a", sub_qos=0, **session)
            self.expect(400, "TOPIC_FILTER_INVALID", "DELETE", "/unsub", topic_filter="#/a", **session)
        self.expect(501, None, "PUT", "/sub", topic_filter="$share/g/a", sub_qos=1, user_id="alice", client_id="kept")

    def test_subscribe_sends_retained_messages_also_when_it_is_repeated(self):
        self.expect(200, "RETAINED", "POST", "/retain", b"kept", topic="r/1", qos=1)
        for name, options in [("c5", {}), ("p5", {"clean": False}), ("c4", {"version": 4})]:
            client = self.client(name, **options)
            for word in ("OK", "EXISTS"):
                self.expect(200, word, "PUT", "/sub", topic_filter="r/#", sub_qos=2, user_id="alice", client_id=name)
                self.assertEqual(client.receive()[:4], ("r/1", b"kept", 1, True))
        self.expect(200, "OK", "PUT", "/sub", topic_filter="$share/g/r/#", sub_qos=1, user_id="alice", client_id="c4")
        self.assertEqual(client.pending(), [])

    def test_subscribe_refusals(self):
        self.leave("away")
        self.client("here")
        for session in [{"user_id": "alice", "client_id": "away"}, {"user_id": "bob", "client_id": "here"}]:
            self.expect(404, "", "PUT", "/sub", topic_filter="a", sub_qos=0, **session)
            self.expect(404, "", "DELETE", "/unsub", topic_filter="a", **session)
        self.client("one", tenant="strict").subscribe("first")
        self.expect(400, "EXCEED_LIMIT", "PUT", "/sub", topic_filter="second", sub_qos=0, user_id="alice",
                    client_id="one", tenant_id="strict")

    def test_subscriptions_of_version_2(self):
        def subscribe(status, **headers):
            return self.expect(status, "", "PUT", "/sub", **({"topic_filter": "a", "sub_qos": 2} | headers))

        self.leave("site/away")
        clean = self.client("clean", user="team/bob")
        inboxes = [
            {"inbox_id": "alice/site/away", "subbroker_id": 1}, {"inbox_id": "team/bob/clean", "subbroker_id": 0}]
        for inbox in inboxes:
            self.assertEqual(subscribe(200, **inbox).headers["sub_qos"], "2")
            self.assertEqual(subscribe(403, topic_filter="#/a", **inbox).headers["sub_qos"], "128")
        self.expect(200, "", "POST", "/pub", b"x", topic="a", pub_qos=1)
        self.assertEqual(clean.receive().payload, b"x")
        self.assertEqual(self.client("site/away", clean=False).receive().payload, b"x")
        for inbox in inboxes:
            self.expect(403, "", "DELETE", "/unsub", topic_filter="#/a", **inbox)
            self.expect(200, "", "DELETE", "/unsub", topic_filter="a", **inbox)
            self.expect(404, "", "DELETE", "/unsub", topic_filter="a", **inbox)
        self.assertEqual(subscribe(200, inbox_id="bob/site/away", subbroker_id=1).headers["sub_qos"], "128")
        self.expect(400, "header not found: topic_filter", "PUT", "/sub", sub_qos=0, **inboxes[0])
        self.expect(501, None, "PUT", "/sub", topic_filter="a", sub_qos=0, inbox_id="x", subbroker_id=2)

    # The cluster

    def test_cluster_and_services(self):
        cluster = self.get("/cluster")
        hosts = {node["id"] for node in cluster["nodes"]}
        self.assertEqual((sorted(cluster), len(hosts)), (["env", "local", "nodes"], 3))
        self.assertEqual(sorted(cluster["nodes"][0]), ["address", "id", "port"])
        self.assertIn(cluster["local"], hosts)
        services = self.get("/services")
        self.assertLessEqual({"DistService", "InboxService", "RetainService", "SessionDictService"}, set(services))
        for service in services:
            servers = self.get("/service/landscape", service_name=service)
            self.assertEqual({server["hostId"] for server in servers}, hosts)
            self.assertEqual(sorted(servers[0]), ["address", "attributes", "groups", "hostId", "id", "port"])
            self.assertEqual(base64.b64decode(servers[0]["hostId"]).decode(), servers[0]["id"])
        self.expect(404, "Service not found: None", "GET", "/service/landscape", service_name="None")

    def test_traffic_rules_are_not_implemented(self):
        for method, path in CLUSTER_ENDPOINTS:
            if path in ("/service/traffic", "/service/group"):
                response = self.expect(501, None, method, path, service_name="DistService", server_id="1")
                self.assertIn("every node serves every tenant", response.text)

    def test_stores_and_ranges(self):
        self.assertEqual(self.get("/stores"), ["dist.worker", "inbox.store", "retain.store"])
        for name in self.get("/stores"):
            stores = self.get("/store/landscape", store_name=name)
            self.assertEqual(sorted(stores[0]), ["address", "attributes", "hostId", "id", "port"])
            ranges = self.get("/store/ranges", store_name=name, store_id=stores[0]["id"])
            self.assertEqual((ranges[0]["boundary"]["startKey"], ranges[-1]["boundary"]["endKey"]), (None, None))
            for one, following in zip(ranges, ranges[1:], strict=False):
                self.assertEqual(one["boundary"]["endKey"], following["boundary"]["startKey"])
                self.assertEqual(sorted(one), ["boundary", "clusterConfig", "id", "role", "state", "ver"])
                self.assertRegex(one["id"], r"^0_\d+$")
                self.assertIn(one["role"], ["Leader", "Follower"])
                self.assertEqual(sorted(one["clusterConfig"]), ["learners", "nextLearners", "nextVoters", "voters"])
                self.assertCountEqual(one["clusterConfig"]["voters"], [store["id"] for store in stores])
        self.expect(404, "Service not found: x", "GET", "/store/landscape", store_name="x")
        self.expect(404, "Store not found: x", "GET", "/store/ranges", store_name="x", store_id="1")
        self.expect(404, "Store server not found: x", "GET", "/store/ranges", store_name="dist.worker", store_id="x")

    def test_balancer_switch(self):
        balancer = {"store_name": "inbox.store", "balancer_factory_class": LEADERS}

        def switches():
            return [state["disable"] for state in self.get("/store/balancer", **balancer)[LEADERS].values()]

        self.expect(200, "", "PUT", "/store/balancer/disable", **balancer)
        harness.wait_until(lambda: switches() == [True] * 3)
        self.assertTrue(self.node.api("GET", "/cluster/balancer").json["isPaused"])
        self.expect(200, "", "PUT", "/store/balancer/enable", **balancer)
        harness.wait_until(lambda: switches() == [False] * 3)
        self.expect(501, None, "PUT", "/store/balancer/disable", **balancer | {"balancer_factory_class": VOTERS})
        for method, path in CLUSTER_ENDPOINTS:
            if path.startswith("/store/balancer"):
                self.expect(404, "Store not found: x", method, path, **balancer | {"store_name": "x"})
                self.expect(404, "", method, path, **balancer | {"balancer_factory_class": "x"})

    def test_balancer_rules(self):
        balancer = {"store_name": "inbox.store", "balancer_factory_class": VOTERS}
        for status, rules in [
            (200, {"votersPerRange": 3}), (400, {"votersPerRange": 2}), (400, {"votersPerRange": 1e30}), (400, [1]),
            (409, {"votersPerRange": 5}), (501, {"votersPerRange": 1, "learnersPerRange": 1}),
        ]:
            self.expect(status, None, "PUT", "/store/balancer/rules", json.dumps(rules), **balancer)
        self.expect(400, None, "PUT", "/store/balancer/rules", "{", **balancer)
        self.assertEqual(self.get("/store/balancer/rules", **balancer), {"votersPerRange": 3})

    # All endpoints

    def test_request_id_is_replaced_if_missing_or_invalid(self):
        for value in [None, "abc"]:
            self.assertRegex(self.call("GET", "/stores", req_id=value).headers["req_id"], r"^\d+$")

    def test_tenant_has_no_default(self):
        for method, path in TENANT_ENDPOINTS:
            self.expect(400, "", method, path, tenant_id=None)
            self.expect(400, None, method, path, tenant_id="a/b")

    def test_keys_roles_and_tenants(self):
        # Without its other headers, a request that the key allows changes nothing.
        def status(method, path, key, tenant="own"):
            return self.call(method, path, key=key, tenant_id=tenant, client_type=None).status

        for (method, path), needed in (TENANT_ENDPOINTS | CLUSTER_ENDPOINTS).items():
            with self.subTest(method=method, path=path):
                self.assertEqual(status(method, path, "wrong"), 401)
                for role, key in self.keys.items():
                    is_allowed = ROLES.index(role) >= ROLES.index(needed)
                    self.assertIn(status(method, path, key), [200, 400, 501] if is_allowed else [403])
                self.assertEqual(status(method, path, self.tenant_key, "foreign"), 403)
                is_of_tenant = (method, path) in TENANT_ENDPOINTS
                self.assertEqual(status(method, path, self.tenant_key), 400 if is_of_tenant else 403)

    def test_foreign_tenant_is_refused_in_version_2(self):
        self.leave("away")
        inbox = {"inbox_id": "alice/away", "subbroker_id": 1, "topic_filter": "queue/#", "sub_qos": 1}
        for method, path in [("PUT", "/sub"), ("DELETE", "/unsub"), ("POST", "/pub")]:
            response = self.call(method, path, key=self.tenant_key, topic="queue/1", pub_qos=1, **inbox)
            self.assertEqual((response.status, response.json["code"]), (403, "tenantForbidden"))

    def test_change_is_audited(self):
        self.call("DELETE", "/kill", key=self.keys["operator"], user_id="mallory", client_id="audited-7")
        line = harness.wait_until(lambda: re.search(".*audited-7.*", self.node.log))[0]
        for part in ["/kill", "operator", self.tenant, "mallory"]:
            self.assertIn(part, line)

    def test_manual_lists_every_endpoint_with_its_role(self):
        rows = (harness.ROOT / "Docs/Reference/BIFROMQ-API.md").read_text().splitlines()
        for (method, path), role in (TENANT_ENDPOINTS | CLUSTER_ENDPOINTS).items():
            self.assertTrue(any(f"`{method} {path}`" in row and f"| {role} |" in row for row in rows), (method, path))


class DefaultTests(harness.ClusterTest):
    def test_api_is_off_and_names_its_option(self):
        response = self.node.request("POST", "/pub", b"x", headers={"tenant_id": "default", "topic": "a", "qos": "0"})
        self.assertEqual((response.status, response.json["code"]), (404, "pathUnknown"))
        self.assertIn("admin.bifromqAPI", response.json["detail"])


if __name__ == "__main__":
    unittest.main()
