"""Mount points on three nodes. test_matrix.py crosses them with every entrance and receiver, also on a front node."""

import unittest

import harness
from harness import wait_until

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

    def test_a_persistent_session_keeps_its_prefix_until_a_clean_start(self):
        backend, device = self.clients("kept", "backend", "old-1", clean=False)
        device.subscribe("cmd")
        device.disconnect()
        self.assertEqual(self.node.ctl("tenants", "set", "kept", "MountPoints=new/%u/ user=old-*").returncode, 0)
        session = "/sessions/old-1?tenant=kept"
        self.assertEqual(self.node.api("GET", session).json["mountPoint"], "legacy/old-1/")
        for topic_filter, is_accepted in [("legacy/old-2/cmd", False), ("#", False), ("legacy/old-1/more", True)]:
            response = self.node.api("POST", "/sessions/old-1/subscriptions?tenant=kept", {"filter": topic_filter})
            self.assertEqual(response.status < 300, is_accepted, response.text)
        backend.publish("legacy/old-1/cmd", "queued")
        device = self.connect(self.nodes[2], "old-1", user="kept/old-1", clean=False)
        self.assertEqual(device.receive()[:2], ("cmd", b"queued"))

        def starts_clean():
            self.connect(self.node, "old-1", user="kept/old-1")
            return self.node.api("GET", session).json.get("mountPoint") == "new/old-1/"
        wait_until(starts_clean)

    def test_an_invalid_entry_changes_nothing(self):
        for entry in ("legacy/%u", "a/+/", "$SYS/", "a/ client=x", ",".join(["a/"] * 21)):
            done = self.node.ctl("tenants", "set", "invalid", f"MountPoints={entry}")
            self.assertNotEqual(done.returncode, 0, entry)
            self.assertIn("MountPoints", done.stderr)


if __name__ == "__main__":
    unittest.main()
