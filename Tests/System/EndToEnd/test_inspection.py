"""What the API shows of tenants, clients, rules and nodes. Clients use the first of three nodes; the last is asked."""

import collections
import itertools
import json
import re
import socket
import urllib.parse

import harness
from mqtt_client import prefixed
from test_configuration_api import mosquitto_hash


class InspectionTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.keys = {name: cls.cluster.add_key(name, "--tenant", name) for name in ("default", "refused")}
        certificate = cls.cluster.certificate()
        return {
            "admin.apiKeyFile": cls.cluster.directory / "keys", "loops": 2,
            "authentication.order": ["store", "password"], "sysTopicsInterval": "1s",
            "authentication.passwordFile": cls.cluster.write("passwords", "".join(
                f"{tenant}/ann:{mosquitto_hash('pw')}\n" for tenant in ("online", "offline", "found1", "found2"))),
            "authorisation.file": cls.cluster.write("rules", "default allow\ndeny publish locked/#\n"),
            "listeners.tls.address": "127.0.0.1:0", "listeners.tls.certificates": certificate.chain,
            "listeners.tls.keys": certificate.key, "tenants.filed.MaximumQoS": 1}

    def get(self, path, key=None, **query):
        text = urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        response = self.nodes[-1].api("GET", f"{path}?{text}", key=key or self.cluster.key)
        self.assertEqual(response.status, 200, response)
        return response.json

    def items(self, path, **query):
        page = self.get(path, **query)
        return page["items"] + (self.items(path, **query | {"cursor": page["cursor"]}) if "cursor" in page else [])

    def add_user(self, tenant):
        return self.node.api("PUT", f"/users/ann?tenant={tenant}", {"passwordHash": mosquitto_hash("pw")}).json

    def client(self, tenant, name, node=None, **options):
        return self.connect(node or self.node, name, user=f"{tenant}/ann", password="pw", **options)

    def test_every_tenant_with_a_record_or_a_client_is_listed(self):
        self.assertIn("'acem' was never created", self.add_user("acem")["warnings"][0])
        self.nodes[-1].api("POST", "/bans?tenant=acem-2", {"client": "x"})
        self.client("online", "a")
        self.client("offline", "a", clean=False).disconnect()
        listed = self.items("/tenants", limit=1)
        tenants = {one["name"]: one for one in listed}
        self.assertEqual([one["name"] for one in listed], sorted(tenants))
        for name in ("acem", "acem-2", "online", "offline"):
            self.assertEqual((tenants[name]["source"], self.get(f"/tenants/{name}")["name"]), ("implicit", name))
        self.assertEqual((tenants["online"]["connections"], tenants["acem"]["users"]), (1, 1))
        self.assertEqual((tenants["filed"]["source"], tenants["filed"]["fileSettings"]), ("file", {"MaximumQoS": 1}))
        self.assertEqual(self.node.api("GET", "/tenants/ace").status, 404)
        self.assertIn("acem", [one["tenant"] for one in self.items("/users", allTenants="true")])

    def test_every_setting_is_described_and_its_choices_are_accepted(self):
        settings = self.get("/tenant-settings")["items"]
        self.assertCountEqual(
            [(one["name"], one["default"]) for one in settings],
            self.get("/tenants/default")["effectiveSettings"].items())
        for index in range(max(len(one["choices"]) for one in settings)):
            values = {one["name"]: one["choices"][index] for one in settings
                      if index < len(one["choices"]) and one["type"] != "flag"}
            self.assertIn(self.node.api("PUT", "/tenants/choices", {"settings": values}).status, (200, 201))

    def test_client_bytes_exclude_the_links(self):
        self.client("online", "bytes")
        metrics = self.node.metrics()
        for way in ("received", "sent"):
            listeners = sum(value for name, value in metrics.items() if name.startswith(f"apus_listener_{way}_bytes"))
            self.assertEqual(metrics[f"apus_bytes_{way}_total"], listeners)
            self.assertGreater(listeners, 0)

    def test_the_will_of_a_clean_session_is_shown(self):
        self.client("online", "will", will=("gone", "w1"))
        shown = self.get("/sessions/will", tenant="online")
        self.assertEqual((shown["hasWill"], shown["will"]["topic"], shown["user"]), (True, "gone", "ann"))
        self.client("online", "will")
        self.assertFalse(self.get("/sessions/will", tenant="online")["hasWill"])

    def test_retained_messages_have_the_size_and_the_start_of_their_payload(self):
        for topic, payload in [("lamps/hall", "on"), ("lamps/long", "€" * 500)]:
            self.node.api("POST", "/publish", {"topic": topic, "payload": payload, "retain": True, "qos": 1})
        listed = self.items("/retained", filter="lamps/#", payloads="true", limit=1)
        self.assertCountEqual([(one["payloadBytes"], one["payload"], one.get("truncated")) for one in listed],
                              [(2, "on", None), (1500, "€" * 341, True)])

    def test_clients_are_found_in_all_tenants(self):
        for tenant, (index, node) in itertools.product(("found1", "found2"), enumerate(self.nodes)):
            self.client(tenant, f"pump-{index}", node, clean=index != 1)
        for limit in (1, 100):
            found = self.items("/sessions", allTenants="true", details="true", prefix="pump", limit=limit)
            self.assertEqual([one["tenant"] for one in found], ["found1"] * 3 + ["found2"] * 3)
            self.assertEqual(len({one["connection"]["peer"] + str(one["node"]) for one in found}), 6)
        self.assertEqual(len(self.items("/sessions", allTenants="true", user="found2/ann")), 3)
        self.assertEqual(len(self.items("/sessions", allTenants="true", client="pump-1")), 2)
        self.assertEqual(self.items("/sessions", allTenants="true", client="pump"), [])

    def test_refusals_reach_only_their_tenant_and_hold_no_secret(self):
        self.add_user("refused")
        token = "eyJhbGciOiJIUzI1NiJ9." + "c2VjcmV0" * 60 + ".c2ln"
        for name, user in [("typo", "refused/ann"), ("stranger", "somebody"), (token, token)]:
            self.assertEqual(self.node.login(name, user=user, password="hunter2"), 0x86)
        host, port = self.node.listeners["tls"].split(":")
        with socket.create_connection((host, port)) as plain:
            plain.sendall(b"\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00")
            harness.wait_until(lambda: "tls" in [one["listener"] for one in self.items("/refusals")])
        self.assertEqual([one["clientID"] for one in self.items("/refusals", key=self.keys["refused"])], ["typo"])
        self.assertEqual(self.items("/refusals", key=self.keys["default"]), [])
        self.assertEqual(self.get("/why", key=self.keys["default"], client="typo")["refusals"], [])
        self.assertEqual([one["user"] for one in self.items("/refusals", client="str")], ["somebody"])
        self.assertNotRegex(json.dumps(self.get("/refusals")), "hunter2|c2VjcmV0")
        self.assertEqual([self.get("/why", client="plain", address=one)["verdict"] for one in (host, "203.0.113.9")],
                         ["refused", "notConnected"])

    def test_a_later_connection_outdates_a_refusal(self):
        def verdict(node, password):
            node.login("fixed", user="found1/ann", password=password)
            return self.get("/why", client="fixed", tenant="found1")["verdict"]

        self.assertEqual(verdict(self.node, "wrong"), "refused")
        verdict(self.nodes[1], "pw")
        harness.wait_until(lambda: "was connected" in self.get("/why", client="fixed")["summary"])
        self.assertEqual(verdict(self.node, "wrong"), "refused")

    def test_a_client_that_gives_up_during_its_login_is_listed(self):
        def give_up():
            body = b"\0\4MQTT\4\xc2\0\0" + b"".join(map(prefixed, ("hasty", "slow/ann", "wrong")))
            with socket.create_connection(self.node.listeners["tcp"].split(":")) as plain:
                plain.sendall(bytes([0x10, len(body)]) + body)
            return [one["tenant"] for one in self.items("/refusals", client="hasty") if "closed" in one["reason"]]

        self.node.api("PUT", "/users/ann?tenant=slow", {"password": "pw"})
        self.assertEqual(harness.wait_until(give_up)[0], "slow")

    def test_a_denial_names_the_stored_rules(self):
        self.add_user("denied")
        self.node.api("PUT", "/rules?tenant=denied", {"text": "default deny\n"})
        self.client("denied", "a").publish("a")
        self.assertIn("the stored rules of the tenant", self.items("/drops", tenant="denied")[0]["text"])
        harness.wait_until(lambda: "the stored rules of the tenant" in self.node.log)

    def test_a_limit_of_zero_gets_a_warning(self):
        settings = {"TotalConnections": 0, "MsgPubPerSec": "unlimited", "MaximumQoS": 0}
        (warning,) = self.node.api("PATCH", "/tenants/zero", {"settings": settings}).json["warnings"]
        self.assertIn("TotalConnections=0 means unlimited", warning)

    def test_a_tenant_learns_no_details_of_a_ban_of_the_cluster(self):
        self.nodes[-1].api("POST", "/bans", {"client": "outlaw", "reason": "confidential"})
        result = self.get("/why", key=self.keys["refused"], client="outlaw")
        self.assertEqual((result["verdict"], "confidential" in json.dumps(result)), ("banned", False))

    def check(self, **body):
        response = self.node.api("POST", "/rules/check?tenant=ruled", body)
        self.assertEqual(response.status, 200, response)
        return response.json

    def test_a_draft_is_checked_and_does_not_overwrite_another_change(self):
        self.assertEqual(self.check(text="default deny\nallow pubish a\n")["error"]["line"], 2)
        self.assertFalse(self.check(text="# nothing\n")["valid"])
        self.assertEqual(self.node.api("PUT", "/rules?tenant=ruled", {"text": ""}).status, 422)
        draft = "default deny\nallow publish a/%u\nallow publish locked/#\n"
        self.node.api("PUT", "/rules?tenant=ruled", {"text": "default deny\n"})
        for topic, expected in [("a/ann", (True, False, "tenant", 2)), ("a/bob", (False, False, "tenant", None)),
                                ("locked/1", (False, False, "file", 2))]:
            checked = self.check(text=draft, **{"try": {"user": "ann", "topic": topic}})
            result = checked["trial"]["results"][1]
            self.assertEqual(tuple(map(result.get, ("allowed", "allowedNow", "set", "line"))), expected)
        condition = {"If-Match": f'"{checked["revision"]}"'}
        self.assertEqual([node.api("PUT", "/rules?tenant=ruled", {"text": draft}, headers=condition).status
                          for node in self.nodes], [200, 412, 412])
        self.assertNotIn("rules/check", self.node.log)

    def test_a_trial_predicts_what_a_client_gets(self):
        self.add_user("ruled")
        for rules in [
                {"text": "default deny\ndeny subscribe a/x\nallow subscribe a/#\nallow publish a/%c qos=1\n"},
                {"text": "default allow\ndeny publish # user=ann\ndeny subscribe a/+ client=d*\n"},
                {"text": "user ruled/ann\ntopic a/#\ntopic deny a/x\npattern read b/%c\n", "format": "mosquitto"}]:
            asked = {"user": "ruled/ann", "client": "dev", "qos": 1}
            trials = {topic: self.check(**rules, **{"try": asked | {"topic": topic}})
                      for topic in ("a/x", "a/dev", "b/dev", "a/#", "locked/a", "$app/a", "$share/g/a/dev")}
            self.node.api("PUT", "/rules?tenant=ruled", rules)
            client = self.client("ruled", "dev")
            for topic, checked in trials.items():
                for result in checked["trial"]["results"][1:]:
                    code = getattr(client, result["action"])(topic)
                    self.assertEqual(code < 128, result["allowed"], (rules, topic, result))

    def watch(self, topic, tenant):
        """Starts a watch, and returns a function that returns all its records so far."""
        body = {"topic": topic, "messages": True, "payloads": True}
        path, records = "/traces/" + self.node.api("POST", f"/traces?tenant={tenant}", body).json["id"], []
        self.addCleanup(self.node.api, "DELETE", f"{path}?tenant={tenant}")
        return lambda: records.extend(self.get(path, tenant=tenant)["records"]) or records

    def test_a_watch_shows_each_accepted_message_once(self):
        self.add_user("watched")
        self.client("watched", "reader").subscribe("busy", qos=0)
        client = self.client("watched", "writer", clean=False, will=("will", "gone"))
        read = self.watch("#", "watched")
        self.client("online", "neighbour").publish("foreign")
        client.publish("locked/a")
        client.socket.sendall(b"".join(b"\x30\x0b\x00\x04busy\x00%04d" % number for number in range(3000)))
        client.publish("quiet", "x" * 5000, qos=2, retain=True)
        self.nodes[1].api("POST", "/publish", {"topic": "api", "tenant": "watched", "qos": 1})
        client.close()
        harness.wait_until(lambda: "will" in [one["topic"] for one in read()])
        counts, last = collections.Counter(), {}
        for one in read():
            counts[one["topic"]] += one["count"]
            last[one["topic"]] = (one["payload"], one["qos"], one["retain"])
        self.assertEqual(counts, {"busy": 3000, "quiet": 1, "api": 1, "will": 1})
        self.assertEqual((last["busy"], last["quiet"]), (("2999", 0, False), ("x" * 5000, 2, True)))
        self.assertTrue(harness.wait_until(self.watch("$SYS/#", "default"))[0]["topic"].startswith("$SYS/"))

    def test_the_configuration_in_force_is_shown_without_secrets(self):
        def shown():
            (own,) = [one for one in self.items("/cluster/configuration")
                      if self.node.listeners["tcp"] in [listener["address"] for listener in one["listeners"]]]
            self.assertEqual([one["listener"] for one in own["certificates"]], ["tls"])
            return {one["name"]: one["value"] for one in own["authentication"] + own["webhooks"]}

        # No event is posted, because the tenant has no clients.
        self.node.config.write_text(f"webhooks: {{urls: ['{self.node.url}/hunter2'], tenants: [nobody]}}\n")
        self.assertEqual(self.node.api("POST", "/reload").status, 200)
        self.assertEqual(shown()["webhooks.urls"], self.node.url + "/<hidden>")
        self.node.config.write_text(f"authentication: {{banFile: '{self.cluster.write('bans', 'nonsense')}'}}\n")
        self.assertEqual(self.node.api("POST", "/reload").status, 422)
        self.assertEqual(shown()["authentication.banFile"], "")
        lines = harness.wait_until(lambda: self.items("/cluster/log", level="warning", search="reload_failed"))
        harness.wait_until(lambda: lines[0]["text"] in self.node.log)

    def test_every_prometheus_alert_is_built_in(self):
        rules = harness.ROOT / "Packaging/Monitoring/alerts.yaml"
        source = (harness.ROOT / "Sources/AdminEndpoints/Monitor/AlertRules.swift").read_text()
        missing = [name for name in re.findall(r"alert: Apus(\w+)", rules.read_text()) if f'"{name}"' not in source]
        self.assertEqual(missing, ["ScrapeFailing"])

    def test_zz_history_and_alerts_name_a_node_that_is_down(self):
        def alerts():
            return [one["name"] for one in self.items("/cluster/alerts")]

        def sample():
            publisher.publish("full")
            return [one for one in self.get("/cluster/history")["samples"]
                    if one["nodes"] == 3 and "overflow" in one["drops"]]

        self.node.api("PUT", "/tenants/full", {"settings": {"SessionInboxSize": 1}})
        self.add_user("full")
        with self.client("full", "away", clean=False) as away:
            away.subscribe("full")
        publisher = self.client("full", "publisher")
        found = harness.wait_until(sample)[0]
        self.assertFalse(found["partial"])
        self.assertTrue(found["rates"]["publishes_received_total"] and found["p99"]["puback"], found)
        self.assertNotIn(found, self.get("/cluster/history", since=found["time"])["samples"])
        self.assertEqual(self.items("/drops", key=self.keys["default"], client="away"), [])
        harness.wait_until(lambda: "ApusMessagesDropped" in alerts())
        self.assertEqual(alerts().count("ApusCertificateExpiring"), 3)
        for one in self.items("/cluster/resources"):
            self.assertTrue(one["memoryUsedBytes"] and one["diskFreeBytes"] and one["startedAt"], one)

        self.nodes[1].kill()
        harness.wait_until(lambda: "ApusNodeUnreachable" in alerts())
        for path in ("/drops", "/refusals", "/tenants", "/cluster/history", "/cluster/resources", "/cluster/log"):
            self.assertEqual(len(self.get(path)["unreachableNodes"]), 1, path)
        self.assertTrue(self.get("/cluster/history", since=found["time"] - 1)["samples"][0]["partial"])

        self.assertNotIn("ApusNodeLessProtected", alerts())
        self.nodes[1].options |= {"authentication.order": "anonymous", "authentication.passwordFile": None}
        self.nodes[1].start()
        harness.wait_until(lambda: alerts().count("ApusNodeLessProtected") == 1)
