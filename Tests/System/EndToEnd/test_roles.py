"""Front and store nodes: joining, forgetting, changes of role, and clusters that cannot work."""

import shutil
import signal
import unittest

import harness
from harness import wait_until

FRONT, STORE = {"cluster.role": "front"}, {"cluster.role": "store"}
PATIENT = {"timeout": harness.PATIENCE_SECONDS}


def members(node):
    return node.api("GET", "/cluster/nodes").json["nodes"]


def wait_listed(nodes):
    """Waits until the first node lists exactly these nodes, in their roles."""
    wanted = sorted((node.links, node.options["cluster.role"], "up") for node in nodes)
    wait_until(lambda: sorted((one["address"], one["role"], one["state"]) for one in members(nodes[0])) == wanted,
               f"the members are {wanted}")


def placement(node):
    return {one["id"]: (one["voters"], one["learners"]) for one in node.api("GET", "/cluster/ranges").json["ranges"]
            if not one["id"].startswith("system")}


class RoleTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def ctl(self, node, *arguments):
        done = node.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def store_message(self, node, text):
        with node.connect("meter", clean=False, **PATIENT) as client:
            client.subscribe("meter")
        with node.connect(**PATIENT) as client:
            self.assertEqual(client.publish("meter", text, qos=2), 0)

    def expect_message(self, node, text):
        with node.connect("meter", clean=False, **PATIENT) as client:
            # A message that was received just before a crash may come again.
            wait_until(lambda: client.receive().payload == text.encode(), f"'{text}' arrives")

    def refusal(self, node):
        node.launch()
        self.assertNotEqual(node.process.wait(harness.PATIENCE_SECONDS), 0)
        return node.log.splitlines()[-1]

    def test_front_nodes_come_and_go_without_an_operator(self):
        stores = self.cluster.start(3, STORE)
        wait_listed(stores)
        self.assertNotIn("tcp", stores[0].listeners)
        self.assertIn("No node accepts clients", self.ctl(stores[0], "cluster", "status"))
        placed = placement(stores[0])
        # The reserve would make any other node refuse stored messages.
        first, second = [self.cluster.join(FRONT | {"limits.diskReserve": "1000GiB"}) for _ in range(2)]
        self.assertEqual(second.metrics()["apus_cluster_front_nodes"], 2)
        self.ctl(first, "cluster", "verify")
        self.ctl(first, "backup", "create", self.cluster.directory / "backup")
        sink = {"topics": ["in"], "republish": {"topic": "meter"}}
        self.assertEqual(first.api("PUT", "/sinks/copy", sink).status, 201)

        self.store_message(first, "before")
        self.expect_message(second, "before")
        self.assertEqual(first.api("POST", "/publish", {"topic": "in", "payload": "copied", "qos": 1}).status, 200)
        for node in (first, second):
            node.kill()
        wait_listed(stores)
        shutil.rmtree(first.data)
        first.start()
        self.expect_message(first, "copied")

        self.ctl(first, "cluster", "finalize")
        second.start()
        second.process.send_signal(signal.SIGSTOP)
        wait_listed([*stores, first])
        second.process.send_signal(signal.SIGCONT)
        for _ in range(2):
            first.restart(signal.SIGKILL)
        wait_listed(self.cluster.nodes)
        self.assertEqual(placement(stores[0]), placed)

        for node in stores[1:]:
            node.kill()
        wait_until(lambda: self.ctl(stores[0], "cluster", "status").count("unreachable") >= 2, "they are missed")
        rows = [line.split() for line in self.ctl(stores[0], "cluster", "status").splitlines()]
        lost = [row for row in rows if stores[1].links in row or stores[2].links in row]
        self.assertEqual([row[3] for row in lost], ["-", "-"])
        recover = ["cluster", "recover", "--lost", ",".join(row[0] for row in lost), "--accept-data-loss"]
        self.assertIn("a front node cannot recover", first.ctl(*recover).stderr)
        wait_until(lambda: stores[0].ctl(*recover).returncode == 0, "the recovery starts")
        wait_until(lambda: "recovery has finished" in stores[0].log, "the recovery ends")
        for node in (stores[0], first, second):
            node.wait_ready()
        self.store_message(first, "recovered")
        self.expect_message(second, "recovered")

    def test_role_changes_in_every_direction_by_a_restart(self):
        nodes = self.cluster.start(3, {"cluster.role": "full"})
        for role in ["front", "store", "front", "full", "store", "full"]:
            self.store_message(nodes[0], role)
            nodes[2].options["cluster.role"] = role
            nodes[2].restart()
            wait_listed(nodes)
            tolerated = int(role != "front")
            wait_until(lambda count=tolerated: nodes[0].request("GET", "/readyz").json["toleratedFailures"] == count)
            self.expect_message(nodes[1 if role == "store" else 2], role)

    def test_last_store_node_stays_and_a_drain_outlasts_a_restart(self):
        store = self.cluster.add_node({"cluster.role": "full"})
        store.options["listeners.links"] = store.links
        store.start()
        front = self.cluster.join(FRONT)
        self.store_message(front, "kept")
        self.assertIn("last live node that stores data", front.ctl("node", "leave", store.links).stderr)
        self.ctl(front, "node", "drain", "self", "--wait")
        self.assertEqual(front.stop(), 0)
        wait_listed([store])
        self.assertNotIn("NODE_DOWN", store.log)
        front.launch()
        wait_listed([store, front])
        self.assertEqual([one["role"] for one in members(store) if one["isDrained"]], ["front"])
        self.ctl(store, "node", "leave", front.links, "--wait")
        self.assertEqual(front.process.wait(harness.PATIENCE_SECONDS), 0)
        store.stop()
        store.options |= FRONT
        self.assertIn("the last node that stores data", self.refusal(store))
        store.options["cluster.role"] = "full"
        store.start()
        self.expect_message(store, "kept")

    def test_front_nodes_cannot_form_a_cluster(self):
        node, other = self.cluster.add_node(FRONT), self.cluster.add_node()
        self.assertIn("needs a cluster", harness.apus("check", "--set", "cluster.role=front").stderr)
        node.options["listeners.links"] = node.links
        self.assertIn("cannot bootstrap", self.refusal(node))
        node.options["cluster.nodes"] = [node.links, other.links]
        self.assertIn("cluster.join instead of cluster.nodes", self.refusal(node))
        node.options |= {"cluster.nodes": None, "cluster.join": other.links}
        node.launch()
        wait_until(lambda: "full or store to admit this front node" in node.log, "the node says what it waits for")

    def test_single_node_with_data_is_told_how_to_grow(self):
        (node,) = self.cluster.start()
        node.stop()
        node.options |= {"listeners.links": node.links, "cluster.nodes": [node.links, self.cluster.add_node().links]}
        self.assertIn("remove cluster.nodes, and let empty nodes join this one with cluster.join", self.refusal(node))
