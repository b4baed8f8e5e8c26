"""Replacing the cluster key of three stores and a front node while clients publish. The stores have zones."""

import secrets
import threading

import harness
from harness import wait_until


class RotationTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.old = secrets.token_hex(32)
        cls.key_file, cls.accepted = cls.cluster.write("key", cls.old), cls.cluster.write("accepted", cls.old)
        return {"cluster.keyFile": cls.key_file, "cluster.acceptedKeyFiles": [str(cls.accepted)], "loops": 2,
                "cluster.role": "store", "cluster.zone": "east", "listeners.tcp": None}

    def reload(self, node, own, accepted):
        """The nodes share the files, but each reads them only when it is reloaded."""
        self.key_file.write_text(own)
        self.accepted.write_text(accepted)
        return node.ctl("node", "reload")

    def refused(self, node, own, accepted):
        done = self.reload(node, own, accepted)
        self.assertNotEqual(done.returncode, 0)
        return done.stdout + done.stderr

    def test_the_key_is_replaced_under_load_and_skipped_rounds_are_refused(self):
        front = self.cluster.join({"cluster.role": "front", "cluster.zone": "west", "listeners.tcp": "127.0.0.1:0"})
        nodes, old, new = self.cluster.nodes, self.old, secrets.token_hex(32)
        subscriber, publisher = self.connect(front, "backend", clean=False), self.connect(front, "device")
        subscriber.subscribe("numbers", qos=1)
        received, done = [], threading.Event()

        def exchange():
            while not done.is_set():
                publisher.publish("numbers", str(len(received)), qos=1)
                received.append(int(subscriber.receive().payload))
                done.wait(0.01)
        load = threading.Thread(target=exchange)
        load.start()
        self.addCleanup(load.join)
        self.addCleanup(done.set)

        def finish_round(own, accepted):
            for node in nodes:
                wait_until(lambda node=node: self.reload(node, own, accepted).returncode == 0)

        self.assertIn("does not accept the key", self.refused(nodes[0], new, old))
        self.assertIn("needs 32 or more", self.refused(nodes[0], old, "short"))
        finish_round(old, new)
        finish_round(new, old)
        opened = [node.metrics()["apus_links_opened_total"] for node in nodes]
        finish_round(new, new)
        for node, before in zip(nodes, opened, strict=True):
            wait_until(lambda node=node, before=before: node.metrics()["apus_links_opened_total"] > before)
        count = len(received)
        wait_until(lambda: len(received) > count + 20, "messages still arrive")
        self.assertEqual(received[:count], list(range(count)))
        self.assertEqual([node.log.count("CLUSTER_KEYS") for node in nodes], [3] * 4)

    def test_the_status_names_the_zone_that_must_not_fail(self):
        wait_until(lambda: "Zone east" in self.node.ctl("cluster", "status").stdout)
        self.assertRegex(self.node.ctl("cluster", "status").stdout, r"Zone east \(.*\) must not fail")
        listed = self.node.api("GET", "/cluster/nodes").json
        self.assertEqual((listed["zones"][0]["name"], listed["zones"][0]["mayFail"]), ("east", False))
        self.assertIn("east", [node["zone"] for node in listed["nodes"]])
        self.assertGreaterEqual(self.node.metrics()["apus_cluster_zones_needed"], 1)
