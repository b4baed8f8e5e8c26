"""`apus ctl clients purge`, on three nodes and through a front node."""

import json
import unittest

import harness
from harness import wait_until


class Purges:
    """A subclass provides `nodes`. Clients and commands use the last one."""

    def offline(self, tenant, count):
        for number in range(count):
            with self.nodes[-1].connect(f"device-{number}", user=f"{tenant}/device", clean=False) as device:
                device.subscribe("all/#")
        path = f"/sessions?tenant={tenant}&online=true"
        wait_until(lambda: not self.nodes[-1].api("GET", path).json["items"], "the devices are offline")
        return self.enterContext(self.nodes[-1].connect("office", user=f"{tenant}/office"))

    def purge(self, tenant, *arguments):
        done = self.nodes[-1].ctl("clients", "purge", "--tenant", tenant, "--json", *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def queued(self, tenant, number, office):
        office.publish("all/end", "end")
        with self.nodes[-1].connect(f"device-{number}", user=f"{tenant}/device", clean=False) as device:
            return list(iter(lambda: device.receive().payload, b"end"))

    def test_only_the_selected_messages_of_the_tenant_are_withdrawn(self):
        office, neighbour = self.offline("north", 30), self.offline("south", 1)
        for topic, payload in [("all/tariff", "1"), ("all/firmware", "bad"), ("all/tariff", "2")]:
            office.publish(topic, payload, retain=payload == "bad")
        neighbour.publish("all/firmware", "kept")
        counted = self.purge("north", "--filter", "all/firmware", "--dry-run")
        self.assertEqual((counted["count"], counted["sessions"]), (30, 30))
        self.assertEqual(self.purge("north", "--filter", "#", "--before", "1h")["count"], 0)
        self.assertEqual(self.purge("north", "--filter", "+/firmware", "--client", "device-3")["count"], 1)
        purged = self.purge("north", "--filter", "all/firmware")
        self.assertEqual((purged["count"], purged["retainedTopics"]), (29, ["all/firmware"]))
        office.publish("all/firmware", "good")
        self.assertEqual(self.queued("north", 7, office), [b"1", b"2", b"good"])
        self.assertEqual(self.queued("south", 0, neighbour), [b"kept"])
        sample = 'apus_messages_dropped_total{tenant="north",reason="purged"}'
        wait_until(lambda: sum(node.metrics().get(sample, 0) for node in self.nodes) == 30, "the drops are counted")

    def test_several_retained_messages_are_named(self):
        office, topics = self.offline("models", 0), [f"firmware/model-{number}" for number in range(6)]
        for topic in topics:
            office.publish(topic, "bad", retain=True)
        self.assertCountEqual(self.purge("models", "--filter", "firmware/#")["retainedTopics"], topics)

    def test_a_message_in_flight_stays(self):
        office = self.offline("busy", 1)
        for payload in "123":
            office.publish("all/firmware", payload, qos=2)
        device = self.nodes[-1].connect("device-0", user="busy/device", clean=False, receive_maximum=1)
        self.addCleanup(device.close)
        wait_until(lambda: self.purge("busy", "--filter", "#", "--dry-run")["inFlight"])
        self.purge("busy", "--filter", "#")
        self.assertEqual(device.receive().payload, b"1")

    def test_an_unknown_client_is_an_error(self):
        self.offline("east", 1)
        self.assertEqual(self.purge("east", "--filter", "#", "--client", "device-0")["count"], 0)
        for arguments in ([], ["--dry-run"]):
            done = self.nodes[-1].ctl(
                "clients", "purge", "--tenant", "east", "--filter", "#", "--client", "device0", *arguments)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("session 'device0' of tenant 'east'", done.stderr)

    def test_bad_input_names_its_field(self):
        for field, value in [("filter", "a/#/b"), ("before", "soon"), ("cursor", "x")]:
            response = self.nodes[-1].api("POST", "/expire/queued", {"filter": "#", field: value})
            self.assertIn(response.status, (400, 422))
            self.assertIn(field, response.text)


class ThreeNodeTests(Purges, harness.ClusterTest):
    node_count = 3


class FrontNodeTests(Purges, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(harness.Cluster()).start_with_front(harness.UNTIMED)


if __name__ == "__main__":
    unittest.main()
