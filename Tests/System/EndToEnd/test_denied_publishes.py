"""What a denied publish costs a client, by `authorisation.deniedPublish`."""

import json

import harness

RULES = {"apus": "default deny\nallow publish,subscribe readings\n", "mosquitto": "topic readwrite readings\n"}


class DeniedPublishTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"loops": 2}

    def use(self, rule_format, **options):
        section = {"file": str(self.cluster.write("rules", RULES[rule_format])), "format": rule_format}
        self.node.config.write_text(json.dumps({"authorisation": section | options}))
        self.assertEqual(self.node.api("POST", "/reload").status, 200)

    def stays_connected(self, version, qos):
        with self.node.connect(version=version) as device:
            self.assertEqual(device.subscribe("readings"), 1)
            try:
                device.publish("debug", "boot", qos=qos)
                device.publish("readings", "20")
                return device.receive().topic == "readings"
            except ConnectionError:
                return False

    def test_the_option_decides_and_otherwise_the_format(self):
        for rule_format, options, stays in [
            ("apus", {}, False), ("apus", {"deniedPublish": "drop"}, True),
            ("mosquitto", {}, True), ("mosquitto", {"deniedPublish": "disconnect"}, False),
        ]:
            self.use(rule_format, **options)
            for version, qos in [(4, 0), (4, 1), (4, 2), (5, 0)]:
                with self.subTest(rule_format, version=version, qos=qos, **options):
                    self.assertEqual(self.stays_connected(version, qos), stays)
            self.assertTrue(self.stays_connected(5, 1))

    def test_the_log_of_a_disconnect_names_the_option(self):
        self.use("apus")
        self.assertFalse(self.stays_connected(4, 1))
        harness.wait_until(lambda: any(
            "NO_PUB_PERMISSION" in line and "authorisation.deniedPublish" in line
            for line in self.node.log.splitlines()))
