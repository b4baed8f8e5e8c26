"""Small runs of `make rollout`, and the limits that many tenants meet."""

import unittest

import harness
import rollout
from harness import UNTIMED, wait_until


class RolloutTests(unittest.TestCase):
    def test_slow_devices_share_one_copy_over_tls(self):
        for mode in ["queued", "retained-persistent"]:
            with self.subTest(mode):
                result = rollout.run(mode, 400, 384, has_tls=True, options=UNTIMED)
                self.assertEqual((result.received, result.errors), (400, []))
                self.assertLess(result.peak_mib, 384)

    def test_a_burst_for_viewers_that_do_not_read_stays_within_the_memory_limit(self):
        node = self.enterContext(harness.Cluster()).start(1, UNTIMED | {"limits.memory": "256MiB", "loops": 2})[0]
        for number in range(400):
            viewer = rollout.Device(node.listeners["tcp"], number, True, None)
            self.addCleanup(viewer.socket.close)
            viewer.expect(b"\x20\x02\0\0")
            viewer.send(0x82, b"\0\1\0\1v\0")
            viewer.expect(b"\x90\x03\0\1\0")
        with node.connect(user="fleet/camera", timeout=harness.PATIENCE_SECONDS) as camera:
            for _ in range(2000):
                camera.publish("v", bytes(2000), qos=0)
            self.assertEqual(camera.publish("v", "last"), 0)
        self.assertLess(rollout.peak_mib(node), 256)


class ManyTenantsTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return UNTIMED | {"sinks.countMax": 2, "tenantDefaults.TotalPersistentSessionSpaceBytes": "2MiB"}

    def put_sink(self, name):
        self.addCleanup(self.node.api, "DELETE", f"/sinks/{name}?purge=true")
        return self.node.api("PUT", f"/sinks/{name}", {"topics": [name], "republish": {"topic": f"copy/{name}"}})

    def test_a_connected_tenant_takes_the_label_of_a_departed_one(self):
        for number in range(1050):
            self.assertEqual(self.node.login(user=f"trial-{number}/user"), 0)
        self.node.metrics()
        self.connect(self.node, user="zebra/user")
        self.assertEqual(self.node.metrics()['apus_tenant_connections{tenant="zebra"}'], 1)

    def test_the_settings_of_each_tenant_follow_its_own_changes(self):
        names = [f"firm-{number * 7 % 300}" for number in range(300)]
        body = {"settings": {"MQTT5Enabled": False}}
        for name in names:
            self.assertEqual(self.node.api("PUT", f"/tenants/{name}", body).status, 201)
        self.assertNotEqual(self.node.login(user=f"{names[0]}/user"), 0)
        for name in names[::2]:
            self.assertEqual(self.node.api("PUT", f"/tenants/{name}", {}).status, 200)
        self.assertEqual([name for name in names if self.node.login(user=f"{name}/user") == 0], names[::2])

    def test_the_number_of_sinks_is_an_option(self):
        responses = [self.put_sink(name) for name in "abc"]
        self.assertEqual([response.status for response in responses], [201, 201, 429])
        self.assertIn("sinks.countMax", responses[2].text)

    def test_a_sink_warns_before_it_holds_publishers(self):
        self.assertEqual(self.put_sink("held").status, 201)
        self.assertEqual(self.node.api("POST", "/sinks/held/pause").status, 200)
        client = self.connect(self.node, "device", version=4)
        client.timeout = 3
        with self.assertRaises(TimeoutError):
            for _ in range(100):
                client.publish("held", bytes(50_000))
        wait_until(lambda: "SINK_HOLDS_PUBLISHERS" in self.node.log, "the sink warns")
        self.assertIn("QUEUE_NEARLY_FULL", self.node.log.partition("SINK_HOLDS_PUBLISHERS")[0])
