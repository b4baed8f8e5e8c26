"""Messages that the rules deny to an offline session."""

import harness
from mqtt_client import Message


class DeniedMessageTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        return {"loops": 2, "tenants.spare.SessionInboxSize": 100, "tenants.essential.SessionInboxSize": 100,
                "tenants.essential.EssentialSubscribers": "client:device-0",
                "tenants.broad.SessionInboxSize": 100, "tenants.broad.EssentialSubscribers": "client:device-0",
                "tenants.fleet.TotalPersistentSessionSpaceBytes": 1 << 20}

    def sleep_and_deny(self, tenant, count=1):
        """Returns a publisher. The devices are offline, and may not read `t/other`."""
        self.user = f"{tenant}/ann"
        for number in range(count):
            with self.node.connect(f"device-{number}", user=self.user, clean=False) as device:
                self.assertEqual(device.subscribe("t/#"), 1)
        self.set_rules(tenant, "deny subscribe t/other\n", 0x87)
        return self.connect(self.node, user=self.user)

    def set_rules(self, tenant, text, code):
        self.assertLess(self.node.api("PUT", f"/rules?tenant={tenant}", {"text": text + "default allow\n"}).status, 300)
        for node in self.nodes:
            with node.connect(user=self.user) as probe:
                harness.wait_until(lambda probe=probe: probe.subscribe("t/other") == code)

    def burst(self, publisher, topic, count):
        publisher.publish_all([Message(topic, str(number), 1, False, {}) for number in range(count)])

    def expect(self, topic, count):
        device = self.connect(self.node, "device-0", user=self.user, clean=False)
        messages = [device.receive() for _ in range(count)]
        self.assertEqual([(one.topic, int(one.payload)) for one in messages], [(topic, n) for n in range(count)])

    def test_messages_arrive_after_a_wrong_rule_is_undone(self):
        self.burst(self.sleep_and_deny("undone"), "t/other", 20)
        self.set_rules("undone", "", 1)
        self.expect("t/other", 20)

    def use_acl(self, tenant, text):
        """Returns a publisher. The device is offline, and has subscribed to `t/#`."""
        self.user = f"{tenant}/ann"
        with self.node.connect("device-0", user=self.user, clean=False) as device:
            self.assertEqual(device.subscribe("t/#"), 1)
        body = {"text": f"user {tenant}/backend\ntopic write #\nuser {self.user}\n{text}", "format": "mosquitto"}
        self.assertLess(self.node.api("PUT", f"/rules?tenant={tenant}", body).status, 300)
        for node in self.nodes:
            with node.connect(user=f"{tenant}/stranger") as probe:
                harness.wait_until(lambda probe=probe: probe.publish("x") == 0x87)
        return self.connect(self.node, user=f"{tenant}/backend")

    def test_what_an_acl_file_routinely_filters_takes_no_room(self):
        publisher = self.use_acl("routine", "topic read t/own\n")
        self.burst(publisher, "t/other", 50)
        self.burst(publisher, "t/own", 5)
        self.assertEqual(self.node.api("GET", "/sessions/device-0?tenant=routine").json["queuedMessages"], 5)
        self.expect("t/own", 5)

    def test_messages_arrive_after_a_wrong_denial_in_an_acl_file_is_undone(self):
        self.burst(self.use_acl("mistake", "topic read t/#\ntopic deny t/other\n"), "t/other", 20)
        self.set_rules("mistake", "", 1)
        self.expect("t/other", 20)

    def test_messages_arrive_after_a_user_has_returned_to_a_large_acl_file(self):
        patterns = "".join(f"pattern write up/{number}/%c\n" for number in range(300))
        self.burst(self.use_acl("large", patterns), "t/other", 20)
        self.set_rules("large", "", 1)
        self.expect("t/other", 20)

    def test_messages_behind_the_backlog_of_a_silent_device_arrive_after_a_wrong_rule_is_undone(self):
        self.user = "silent/ann"
        device = self.connect(self.node, "device-0", user=self.user, clean=False, receive_maximum=1)
        self.assertEqual(device.subscribe("t/#"), 1)
        publisher = self.connect(self.node, user=self.user)
        self.burst(publisher, "t/own", 30)
        self.set_rules("silent", "deny subscribe t/other\n", 0x87)
        self.burst(publisher, "t/other", 20)
        self.set_rules("silent", "", 1)
        self.assertEqual([device.receive().topic for _ in range(50)], ["t/own"] * 30 + ["t/other"] * 20)

    def test_denied_messages_leave_the_whole_queue_to_the_others(self):
        publisher = self.sleep_and_deny("spare")
        self.burst(publisher, "t/other", 150)
        self.assertEqual(self.node.api("GET", "/sessions/device-0?tenant=spare").json["queuedMessages"], 100)
        self.burst(publisher, "t/own", 100)
        self.expect("t/own", 100)

    def test_denied_messages_of_an_essential_subscriber_stop_no_publisher(self):
        publisher = self.sleep_and_deny("broad")
        self.burst(publisher, "t/other", 150)
        self.burst(publisher, "t/own", 100)
        self.expect("t/own", 100)

    def test_an_essential_subscriber_keeps_all(self):
        self.burst(self.sleep_and_deny("essential"), "t/other", 90)
        self.set_rules("essential", "", 1)
        self.expect("t/other", 90)

    def test_the_denied_messages_of_a_fleet_leave_room_for_its_tenant(self):
        publisher = self.sleep_and_deny("fleet", 100)
        for _ in range(400):
            publisher.publish("t/other", "stop")
        self.burst(publisher, "t/own", 5)
        self.expect("t/own", 5)
