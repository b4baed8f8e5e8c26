"""Messages between MQTT clients and the HTTP API on three nodes."""

import harness


class MessageTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    def test_a_message_reaches_a_subscriber_on_another_node_with_its_properties(self):
        subscriber = self.connect(self.nodes[0])
        self.assertEqual(subscriber.subscribe("lamps/#", qos=2), 2)
        properties = {"content_type": "text/plain", "user_properties": [("room", "hall")]}
        self.assertEqual(self.connect(self.nodes[1]).publish("lamps/hall", "x" * 300, qos=2, **properties), 0)
        self.assertEqual(subscriber.receive(), ("lamps/hall", b"x" * 300, 2, False, properties))

    def test_a_queued_message_survives_a_crash_of_all_nodes(self):
        with self.connect(self.nodes[0], "logger", clean=False, version=4) as client:
            client.subscribe("sensors/#")
        message = {"topic": "sensors/garden", "qos": 1, "payload": "14"}
        self.assertEqual(self.nodes[1].api("POST", "/publish", message).json, {"outcome": "delivered"})
        self.cluster.restart()
        client = self.connect(self.nodes[2], "logger", clean=False, version=4)
        self.assertEqual(client.receive().payload, b"14")

    def test_a_reload_changes_the_settings_of_a_connected_client(self):
        client = self.connect(self.node, user="acme/alice")
        self.node.config.write_text("tenants: {acme: {MQTT5Enabled: false}}\n")
        self.node.reload()
        self.assertEqual(client.wait_closed(), 0x98)
        self.assertNotEqual(self.node.login(user="acme/alice"), 0)
