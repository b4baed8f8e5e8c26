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

    def test_a_publish_without_qos_is_queued_for_an_offline_session(self):
        with self.connect(self.node, "pump", clean=False) as client:
            client.subscribe("commands/#")
        harness.wait_until(lambda: not self.node.api("GET", "/sessions/pump").json["online"])
        message = {"topic": "commands/pump", "payload": "stop"}
        for method, path, body in [("POST", "/publish", message | {"payload": "dropped", "qos": 0}),
                                   ("POST", "/publish", message), ("PUT", "/messages/stop", message),
                                   ("POST", "/publish/batch", {"messages": [message]})]:
            self.assertEqual(self.node.api(method, path, body).status, 200)
        client = self.connect(self.node, "pump", clean=False)
        self.assertEqual([client.receive()[1:3] for _ in range(3)], [(b"stop", 1)] * 3)

    def test_a_publish_without_qos_obeys_the_maximum_of_its_tenant(self):
        self.node.ctl("tenants", "set", "lossy", "MaximumQoS=0").check_returncode()
        message = {"tenant": "lossy", "topic": "a"}
        harness.wait_until(lambda: self.node.api("POST", "/publish", message | {"qos": 1}).status == 422)
        self.assertEqual(self.node.api("POST", "/publish", message).status, 200)
        retained = {"retained": [{"topic": "a", "payload": "b"}]}
        self.assertEqual(self.node.api("POST", "/import/retained?tenant=lossy", retained).status, 200)
        self.assertEqual(self.node.api("GET", "/retained/a?tenant=lossy").json["qos"], 0)

    def test_a_reload_changes_the_settings_of_a_connected_client(self):
        client = self.connect(self.node, user="acme/alice")
        self.node.config.write_text("tenants: {acme: {MQTT5Enabled: false}}\n")
        self.node.reload()
        self.assertEqual(client.wait_closed(), 0x98)
        self.assertNotEqual(self.node.login(user="acme/alice"), 0)
