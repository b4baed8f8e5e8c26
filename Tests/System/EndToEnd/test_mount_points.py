"""Mount points on three nodes. test_matrix.py crosses them with every entrance and receiver, also on a front node."""

import unittest

import harness
from harness import wait_until
from mqtt_client import Message

NOT_AUTHORIZED = 0x87
MOUNTS = "legacy/%u/ user=old-*,by-id/%c/ user=named"


class MountPointTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"tenantDefaults.ExtendedTopics": True, "tenantDefaults.MountPoints": MOUNTS,
                "tenants.auto.AutoSubscribe": "config qos=1", "cluster.balancer.enabled": False}

    def clients(self, tenant, *users, **options):
        return [self.connect(self.nodes[number], user, user=f"{tenant}/{user}", **options)
                for number, user in enumerate(users)]

    def test_devices_with_the_same_topics_are_kept_apart(self):
        backend, one, two = self.clients("apart", "backend", "old-1", "old-2")
        for client in (backend, one, two):
            client.subscribe("#")
        backend.publish("outside", "secret")
        backend.publish("legacy/old-1", "the parent level")
        two.publish("$SYS/status", "up")
        backend.publish("legacy/old-1/cmd", "start")
        self.assertEqual(one.receive()[:2], ("cmd", b"start"))
        self.assertEqual(two.receive()[:2], ("$SYS/status", b"up"))
        self.assertCountEqual([backend.receive().topic for _ in range(4)],
                              ["outside", "legacy/old-1", "legacy/old-2/$SYS/status", "legacy/old-1/cmd"])
        self.assertEqual(one.unsubscribe("#"), 0)
        self.assertEqual((one.pending(), two.pending()), ([], []))

    def test_a_response_topic_is_translated_or_left_out(self):
        backend, device = self.clients("replies", "backend", "old-1")
        backend.subscribe("legacy/+/ask")
        device.subscribe("cmd")
        device.publish("ask", response_topic="answer")
        self.assertEqual(backend.receive().properties["response_topic"], "legacy/old-1/answer")
        for sent, seen in [("legacy/old-1/done", "done"), ("legacy/old-2/done", None)]:
            backend.publish("legacy/old-1/cmd", response_topic=sent)
            self.assertEqual(device.receive().properties.get("response_topic"), seen)

    def test_an_alias_and_an_automatic_subscription_stay_inside(self):
        backend, device = self.clients("auto", "backend", "old-1")
        backend.subscribe("legacy/+/status")
        device.publish("status", "first", topic_alias=1)
        device.publish("", "second", topic_alias=1)
        self.assertEqual([backend.receive().topic for _ in range(2)], ["legacy/old-1/status"] * 2)
        backend.publish("legacy/old-1/config", "own")
        self.assertEqual(device.receive()[:2], ("config", b"own"))

    def test_a_group_gives_a_message_outside_one_members_prefix_to_another(self):
        for clean in (True, False):
            sender, device, backend = self.clients(f"group-{clean}", "sender", "old-1", "backend", clean=clean)
            device.subscribe("$share/g/#")
            backend.subscribe("$share/g/legacy/old-1/#")
            for number in range(20):
                sender.publish("legacy/old-1", str(number))
            self.assertCountEqual([int(backend.receive().payload) for _ in range(20)], range(20))

    def test_a_name_that_would_change_the_prefix_is_refused(self):
        for client_id in ("a/b", "+", "a#"):
            self.assertEqual(self.node.login(client_id, user="named"), NOT_AUTHORIZED, client_id)

    def resume(self, tenant, prefix):
        """Resumes the session of old-1 once `prefix` is its mount point. An empty one stands for none."""
        setting = f"{prefix} user=old-*" if prefix else "unused/ user=nobody"
        self.assertEqual(self.node.ctl("tenants", "set", tenant, f"MountPoints={setting}").returncode, 0)

        def has_setting():
            with self.nodes[2].connect("probe", user=f"{tenant}/old-probe"):
                session = self.node.api("GET", f"/sessions/probe?tenant={tenant}")
                return session.status == 200 and (session.json.get("mountPoint") or "") == prefix
        wait_until(has_setting)
        return self.connect(self.nodes[2], "old-1", user=f"{tenant}/old-1", clean=False)

    def test_a_session_that_is_older_than_its_mount_point_is_confined(self):
        backend, = self.clients("older", "backend")
        with self.resume("older", "") as device:
            device.subscribe("#")
        device = self.resume("older", "new/")
        self.assertTrue(device.session_present)
        backend.publish("neighbour/cmd", "secret")
        backend.publish("new/cmd", "own")
        self.assertEqual(device.receive()[:2], ("cmd", b"own"))
        backend.subscribe("+/status")
        device.publish("status", "up")
        self.assertEqual(backend.receive().topic, "new/status")

    def test_queued_messages_wait_until_their_prefix_returns_or_they_are_purged(self):
        backend, = self.clients("waiting", "backend")
        with self.resume("waiting", "one/") as device:
            device.subscribe("#")
        for topic in ("one/firmware", "one/cmd"):
            backend.publish(topic, "queued")
        with self.resume("waiting", "two/") as device:
            backend.publish("two/cmd", "newer")
            self.assertEqual(device.receive()[:2], ("cmd", b"newer"))

        def why():
            return self.node.api("GET", "/why?client=old-1&topic=two/cmd&tenant=waiting&qos=1").text
        wait_until(lambda: "Its queue holds 0 messages" in why() or "Its queue holds 1 messages" in why())
        self.assertIn("are set aside: 2", why())
        session = "/sessions/old-1?tenant=waiting"
        wait_until(lambda: not self.node.api("GET", session).json["online"])
        purge = self.node.api("POST", "/expire/queued", {"tenant": "waiting", "filter": "one/firmware"})
        self.assertEqual(purge.json["count"], 1, purge.text)
        device = self.resume("waiting", "one/")
        self.assertEqual(device.receive()[:2], ("cmd", b"queued"))
        self.assertEqual(device.pending(), [])

    def test_a_subscription_of_the_api_stays_inside_and_moves(self):
        backend, = self.clients("api", "backend")
        self.resume("api", "one/").disconnect()
        for topic_filter, is_accepted in [("two/cmd", False), ("#", False), ("one/cmd", True)]:
            response = self.node.api("POST", "/sessions/old-1/subscriptions?tenant=api", {"filter": topic_filter})
            self.assertEqual(response.status < 300, is_accepted, response.text)
        device = self.resume("api", "two/")
        self.assertEqual(self.node.api("GET", "/sessions/old-1?tenant=api").json["mountPoint"], "two/")
        backend.publish("two/cmd", "moved")
        self.assertEqual(device.receive()[:2], ("cmd", b"moved"))

    def test_a_replay_moves_and_is_not_held_up_by_messages_of_the_old_prefix(self):
        stream = "/streams/history?tenant=replay"
        self.node.api("PUT", stream, {"topics": ["one/#", "two/#"], "keep": {"bytes": "4MiB"}})
        wait_until(lambda: self.node.api("GET", stream).json.get("state") == "ready")
        backend, = self.clients("replay", "backend")
        device = self.resume("replay", "one/")
        self.assertEqual(device.subscribe("$stream/history/cmd"), 1)
        backend.publish_all([Message("one/cmd", "old", 1, False, {})] * 900)
        wait_until(lambda: next(device.unacknowledged(), None))
        device.close()
        device = self.resume("replay", "two/")
        backend.publish("two/cmd", "new")
        self.assertEqual(device.receive()[:2], ("cmd", b"new"))

    def test_an_invalid_entry_changes_nothing(self):
        for entry in ("legacy/%u", "a/+/", "$SYS/", "a/ client=x", ",".join(["a/"] * 21)):
            done = self.node.ctl("tenants", "set", "invalid", f"MountPoints={entry}")
            self.assertNotEqual(done.returncode, 0, entry)
            self.assertIn("MountPoints", done.stderr)


if __name__ == "__main__":
    unittest.main()
