"""The list of consumers, with its metrics and alerts."""

import contextlib
import json
import urllib.parse

import harness
from harness import wait_until
from mqtt_client import SUBSCRIBE, prefixed
from test_configuration_api import mosquitto_hash
from test_traffic import repeating


def crash_member(node, subscription, poison):
    """A new member loses its connection when it gets `poison`."""
    with contextlib.closing(node.connect()) as member:
        # `subscribe` would acknowledge a message that overtakes its SUBACK.
        member.send(SUBSCRIBE, b"\0\1\0" + prefixed(subscription) + b"\1", 2)
        wait_until(lambda: any(one[2] == poison for one in member.unacknowledged()), "the member has the message")


class ConsumerTest(harness.ClusterTest):
    def listed(self, node=None, key=None, **query):
        node = node or self.nodes[-1]
        response = node.api(
            "GET", "/consumers?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote), key=key or node.key)
        self.assertEqual(response.status, 200, response)
        return response.json

    def find(self, condition, **query):
        """Waits until the first consumer of a list meets the condition."""
        def attempt():
            items = self.listed(**query)["items"]
            return items and condition(items[0]) and items[0]
        return wait_until(attempt, f"the consumer {query} is as expected")

    def put(self, path, body):
        self.assertIn(self.node.api("PUT", path, body).status, (200, 201))

    def alert(self, name):
        def attempt():
            return next((one for one in self.nodes[-1].api("GET", "/cluster/alerts").json["items"]
                         if one["name"] == name), None)
        return wait_until(attempt, f"{name} is raised", 180)

    def gauge(self, name):
        return next((found[name] for found in (node.metrics() for node in self.nodes) if name in found), None)


def code(consumer):
    return consumer.get("blockedBy", {}).get("code")


class ListTests(ConsumerTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"loops": 2}

    def publish(self, topic, count, size=1):
        with self.node.connect(timeout=60) as client:
            for _ in range(count):
                self.assertEqual(client.publish(topic, bytes(size)), 0)

    def leave(self, name, topic_filter):
        client = self.connect(self.nodes[1], name, clean=False)
        self.assertEqual(client.subscribe(topic_filter), 1)
        client.disconnect()

    def test_every_kind_shows_its_backlog_and_what_blocks_it_on_every_node(self):
        self.put("/groups/all", {"filter": "all/#", "keepWithoutMembers": True})
        self.put("/sinks/all?pause=true", {"topics": ["all/#"], "republish": {"topic": "out"}})
        self.put("/streams/all", {"topics": ["all/#"], "keep": {"bytes": "10MiB"}})
        self.leave("all", "all/#")
        self.leave("all-reader", "$replay/all/earliest/+/all/#")
        self.publish("all/1", 12)
        expected = [("group", 12, "noMembers"), ("sink", 12, "paused"), ("session", 12, "offline")]
        for node in self.nodes:
            wait_until(lambda node=node: expected == [
                (one["kind"], one.get("backlog"), code(one)) for one in self.listed(node, name="all")["items"]
                if one.get("rate") == 0 and "oldestAgeSeconds" in one])
        reader = self.find(lambda one: one.get("backlog") == 12, stream="all")
        self.assertEqual((reader["name"], code(reader)), ("all-reader", "offline"))
        wait_until(lambda: self.gauge('apus_group_backlog_messages{tenant="default",name="all"}') == 12)
        wait_until(lambda: self.gauge('apus_stream_reader_backlog_messages{tenant="default",name="all"}') == 12)
        self.assertRegex(self.node.ctl("consumers").stdout, r"group +all +12 .*noMembers: No member is online\.")
        self.assertEqual(len(json.loads(self.node.ctl("consumers", "--name", "all", "--json").stdout)["items"]), 3)

    def test_the_largest_sessions_come_first_whether_clean_or_persistent(self):
        self.leave("second", "large/2")
        self.leave("third", "large/3")
        self.connect(self.nodes[1], "first", receive_maximum=1).subscribe("large/1")
        for topic, count in [("large/1", 90), ("large/2", 80), ("large/3", 70)]:
            self.publish(topic, count)
        self.find(lambda one: one["backlog"] == 90, kind="session")
        found = self.listed(kind="session", limit=2)
        self.assertEqual([(one["name"], one["backlog"]) for one in found["items"]], [("first", 90), ("second", 80)])
        self.assertTrue(found["truncated"])

    def test_a_consumer_that_works_has_a_rate(self):
        for kind, clean, topic_filter in [
                ("session", False, "rate/0"), ("session", True, "rate/1"), ("group", False, "$share/rate/rate/2")]:
            with self.subTest(kind=kind, clean=clean):
                name = topic_filter if kind == "group" else f"rate-{clean}"
                client = self.connect(self.nodes[1], name, clean=clean, receive_maximum=1, timeout=60)
                client.subscribe(topic_filter)
                topic = topic_filter[-6:]
                self.publish(topic, 20)
                sender = self.connect(self.node, timeout=60)
                with repeating(lambda c=client, s=sender, t=topic: (s.publish(t), c.receive())):
                    self.find(lambda one: one.get("rate", 0) > 0 and code(one) is None, kind=kind, name=name)

    def test_a_message_that_keeps_returning_is_named_and_raises_an_alert(self):
        self.put("/groups/stuck", {"filter": "stuck/#", "strategy": "topic[1]", "keepWithoutMembers": True})
        self.connect(self.node).publish("stuck/7", "poison")

        def is_named():
            crash_member(self.nodes[1], "$share/stuck/stuck/#", b"poison")
            group = self.listed(kind="group", name="stuck")["items"][0]
            return code(group) == "returning" and group["blockedBy"]
        blocker = wait_until(is_named, "the message is named")
        self.assertIn("stuck/7", blocker["text"])
        alert = self.alert("ApusGroupStuck")
        self.assertEqual((alert["tenant"], alert["consumer"]), ("default", {"kind": "group", "name": "stuck"}))
        self.assertEqual(self.node.api("POST", f"/groups/stuck/skip?sequence={blocker['sequence']}").status, 204)
        self.find(lambda one: (one["backlog"], one["deadLetters"], code(one)) == (0, 1, None), name="stuck")

    def test_the_alert_about_a_reader_comes_before_its_messages_are_trimmed(self):
        self.put("/streams/short", {"topics": ["short/#"], "keep": {"bytes": "1MiB"}})
        self.leave("late", "$replay/short/earliest/+/short/#")
        self.publish("short/1", 85, size=10_000)
        self.assertEqual(self.alert("ApusStreamReaderBehind")["consumer"], {"kind": "reader", "stream": "short"})
        reader = self.find(lambda one: one.get("backlog") == 85, stream="short")
        self.assertIn(reader["retentionPercent"], range(75, 100))
        self.publish("short/1", 85, size=10_000)
        self.find(lambda one: code(one) == "gap", stream="short")


class UnreadQueueTests(ConsumerTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"limits.queuedBytes": "16MiB"}

    def test_an_alert_names_an_abandoned_session_and_group_before_they_drop(self):
        for name, topic_filter in [("gone", "large"), ("member", "$share/g/large"), ("asleep", "small")]:
            client = self.connect(self.nodes[1], name, clean=False)
            self.assertEqual(client.subscribe(topic_filter), 1)
            client.disconnect()
        sender = self.connect(self.node)
        self.assertEqual({sender.publish(topic, bytes(100_000)) for topic in ["small"] + ["large"] * 20}, {0})

        def named():
            alerts = self.nodes[-1].api("GET", "/cluster/alerts").json["items"]
            return sorted(one["summary"].split("'")[1] for one in alerts if one["name"] == "ApusQueueUnread")
        wait_until(lambda: named() == ["$share/g/large", "gone"], "both queues are named", 180)
        self.assertEqual(self.listed(kind="session", name="gone")["items"][0]["backlog"], 20)
        self.assertEqual(self.node.api("DELETE", "/sessions/gone?discard=true").status, 204)
        wait_until(lambda: named() == ["$share/g/large"], "the alert about the session ends", 180)


class UnreadFleetTests(ConsumerTest):
    @classmethod
    def options(cls):
        return {"limits.queuedBytes": "32MiB"}

    def test_an_alert_names_the_largest_of_many_abandoned_sessions_early(self):
        sender = self.connect(self.node)
        for number in range(100):
            client = self.connect(self.node, f"gone-{number}", clean=False)
            self.assertEqual(client.subscribe(f"to/{number}"), 1)
            client.disconnect()
            self.assertEqual(sender.publish(f"to/{number}", bytes(50_000 + 100 * number)), 0)

        def named():
            alerts = self.node.api("GET", "/cluster/alerts").json["items"]
            return sorted(one["summary"].split("'")[1] for one in alerts if one["name"] == "ApusQueueUnread")
        wait_until(lambda: named() == [f"gone-{number}" for number in range(90, 100)], "ten are named", 180)


class AccessTests(ConsumerTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.own = cls.cluster.add_key("own", "--role", "viewer", "--tenant", "north")
        users = "".join(f"{tenant}/ann:{mosquitto_hash('pw')}\n" for tenant in ("north", "south"))
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": ["password"],
                "authentication.passwordFile": cls.cluster.write("passwords", users)}

    def test_a_tenant_sees_only_its_own_consumers(self):
        for tenant in ("north", "south"):
            self.put(f"/sinks/{tenant}?pause=true", {"tenant": tenant, "topics": ["a"], "republish": {"topic": "b"}})
            for name, clean, topic_filter in [("clean", True, "a"), ("kept", False, "a"), ("m", True, "$share/g/x")]:
                client = self.connect(self.node, name, user=f"{tenant}/ann", password="pw", clean=clean)
                client.subscribe(topic_filter)
            client.publish("a")

        def seen(**options):
            return sorted((one["tenant"], one["kind"]) for one in self.listed(**options)["items"])
        kinds = ["group", "session", "session", "sink"]
        wait_until(lambda: seen(allTenants="true") == [(name, kind) for name in ("north", "south") for kind in kinds])
        self.assertEqual(seen(key=self.own), [("north", kind) for kind in kinds])
        self.assertEqual(seen(key=self.own, name="south"), [])
        for query in ("tenant=south", "allTenants=true"):
            self.assertEqual(self.node.api("GET", f"/consumers?{query}", key=self.own).status, 403)


class OutageTests(ConsumerTest):
    node_count = 3

    def test_a_backlog_without_a_majority_is_unknown_and_not_zero(self):
        self.put("/groups/lost", {"filter": "a", "keepWithoutMembers": True})
        self.put("/sinks/lost?pause=true", {"topics": ["a"], "republish": {"topic": "b"}})
        self.connect(self.node).publish("a")
        self.find(lambda one: one.get("backlog") == 1, kind="sink")
        for node in self.nodes[:2]:
            node.kill()

        def without_backlogs():
            found = self.nodes[2].api("GET", "/consumers").json
            self.assertNotIn(0, [one.get("backlog") for one in found.get("items", [])])
            return found.get("items") and not any("backlog" in one for one in found["items"]) and found
        found = wait_until(without_backlogs, "the backlogs are unknown")
        self.assertEqual([(one["kind"], code(one)) for one in found["items"]],
                         [("group", "unavailable"), ("sink", "unavailable")])
        self.assertIn("persistent sessions may be missing", " ".join(found["warnings"]))
        wait_until(lambda: "unknown" in self.nodes[2].ctl("consumers", "--kind", "group").stdout)
        sink = self.nodes[2].api("GET", "/sinks/lost").json
        self.assertEqual([(one["state"], one["backlog"]) for one in (sink, *sink["partitions"])], [("unknown", 0)] * 2)
