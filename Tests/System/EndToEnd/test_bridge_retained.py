"""Which MQTT sinks send the messages that were retained before they existed."""

import json

import harness


class BridgeRetainedTests(harness.ClusterTest):
    """Each bridge leads back to the node, into a prefix of its own."""

    def bridge(self, name, **fields):
        self.addCleanup(self.node.api, "DELETE", f"/sinks/{name}?purge=true")
        remote = {"address": self.node.listeners["tcp"], "remotePrefix": "far/"}
        return {"topics": [f"{name}/#"], "mqtt": remote} | fields

    def put(self, name, definition):
        response = self.node.api("PUT", f"/sinks/{name}", definition)
        self.assertLess(response.status, 300, response)
        return response.json["definition"].get("retained")

    def stored(self, name):
        return self.node.api("GET", f"/sinks/{name}").json["definition"].get("retained")

    def test_a_new_bridge_sends_the_retained_messages(self):
        client = self.connect(self.node)
        client.publish("plant/oven", "on", retain=True)
        client.subscribe("far/plant/#")
        self.assertIs(self.put("plant", self.bridge("plant")), True)
        self.assertEqual(client.receive()[:2], ("far/plant/oven", b"on"))

    def test_the_retained_messages_displace_no_backlog(self):
        client = self.connect(self.node)
        for number in range(100):
            client.publish(f"wide/{number}", bytes(1000), retain=True)
        limited = self.bridge("orders", queueBytes="64KiB", whenFull="dropOldest")
        self.put("orders", limited)
        self.assertLess(self.node.api("POST", "/sinks/orders/pause").status, 300)
        for number in range(10):
            self.assertEqual(client.publish("orders/new", str(number)), 0)
        self.put("orders", limited | {"topics": ["orders/#", "wide/#"]})
        client.subscribe("far/#")
        self.assertLess(self.node.api("POST", "/sinks/orders/resume").status, 300)
        payloads = []
        while len(payloads) < 10:
            message = client.receive()
            payloads += [message.payload] if message.topic == "far/orders/new" else []
        self.assertEqual(payloads, [str(number).encode() for number in range(10)])

    def test_a_replaced_bridge_keeps_its_value(self):
        for value in (False, True):
            self.assertIs(self.put("kept", self.bridge("kept", retained=value)), value)
            self.assertIs(self.put("kept", self.bridge("kept")), value)
            self.assertIs(self.put("kept", self.bridge("kept", retained=None)), value)

    def test_a_stored_definition_without_the_field_does_not_gain_it(self):
        self.assertIsNone(self.put("plain", {"topics": ["plain/#"], "republish": {"topic": "out"}}))
        self.assertIsNone(self.put("plain", self.bridge("plain")))
        shown = self.node.ctl("sinks", "show", "plain", "--json").stdout
        self.node.ctl("sinks", "import", "-", stdin=shown).check_returncode()
        self.assertIsNone(self.stored("plain"))

    def test_a_bridge_that_reads_a_stream_has_no_such_field(self):
        self.assertEqual(self.node.api("PUT", "/streams/log", {"topics": ["log/#"]}).status, 201)
        self.assertIsNone(self.put("log", self.bridge("log", **{"from": {"stream": "log"}})))

    def test_an_exported_bridge_without_the_field_keeps_its_meaning(self):
        def whole(item):
            lines = [{"kind": "start", "version": 1}, item | {"kind": "sinks"}, {"kind": "end"}]
            return "\n".join(map(json.dumps, lines))

        for name, command, text_of in [("one", ["sinks", "import"], json.dumps), ("all", ["import"], whole)]:
            text = text_of({"name": name, "definition": self.bridge(name)})
            for _ in ("created", "replaced"):
                self.node.ctl(*command, "-", stdin=text).check_returncode()
                self.assertIs(self.stored(name), False)
                self.assertIn("Nothing was changed", self.node.ctl(*command, "-", stdin=text).stdout)
                self.put(name, self.bridge(name, retained=True))
