"""The log of cluster changes, node names, and the JSON format."""

import json
import signal
import socket
import unittest

import harness


def lines(node):
    """Every complete line of a JSON log. A member that appears twice is an error."""
    def unique(pairs):
        assert len(dict(pairs)) == len(pairs), pairs
        return dict(pairs)
    return [json.loads(line, object_pairs_hook=unique) for line in node.log.split("\n")[:-1]]


def events(node, event, **fields):
    return [line for line in lines(node) if line.get("event") == event and fields.items() <= line.items()]


def history(node, name):
    """The events about the node with this name, in order."""
    return [line["event"] for line in lines(node) if line.get("name") == name and "event" in line]


def wait_for(node, event, count=1, **fields):
    harness.wait_until(lambda: len(events(node, event, **fields)) >= count, f"{event} {fields} on node {node.name}")
    return events(node, event, **fields)[-1]


class ClusterLogTests(unittest.TestCase):
    def test_each_change_is_logged_once_with_name_and_address(self):
        cluster = self.enterContext(harness.Cluster())
        first, = cluster.start(1, {
            "log.format": "json", "node.name": "a", "listeners.links": f"unix:{cluster.directory}/links-1"})
        second, third = cluster.join({"node.name": "b"}), cluster.join({"node.name": "c"})
        harness.wait_until(lambda: first.api("GET", "/cluster/nodes").json["toleratedFailures"] == 1)
        self.assertEqual(wait_for(first, "NODE_JOINED", name="c")["address"], third.links)
        self.check_names(first, second)

        self.assertEqual(third.stop(), 0)
        wait_for(first, "NODE_STOPPING", name="c")
        third.start()
        third.kill()
        self.assertEqual(wait_for(first, "NODE_DOWN", name="c")["level"], "warning")
        self.assertEqual(events(first, "QUORUM_LOST"), [])

        second.kill()
        lost = wait_for(first, "QUORUM_LOST")
        self.assertCountEqual(lost["unreachable"], [f"b ({second.links})", f"c ({third.links})"])
        self.assertEqual(lost["ranges"], lost["totalRanges"])
        harness.wait_until(lambda: "Nothing was changed" in first.ctl("cluster", "recover", "--lost", "b,c").stdout)
        second.launch()
        third.launch()
        wait_for(first, "QUORUM_REGAINED")
        second.wait_ready()
        third.wait_ready()

        self.assertEqual(first.ctl("node", "leave", "c").returncode, 0)
        wait_for(first, "NODE_LEFT", name="c")
        self.assertEqual(history(first, "b"), [
            "NODE_JOINED", "NODE_DRAINED", "NODE_UNDRAINED", "NODE_DOWN", "NODE_BACK"])
        self.assertEqual(history(first, "c"), [
            "NODE_JOINED", "NODE_STOPPING", "NODE_BACK", "NODE_DOWN", "NODE_BACK", "NODE_LEAVING", "NODE_LEFT"])
        self.assertEqual([len(events(first, event)) for event in ("QUORUM_LOST", "QUORUM_REGAINED")], [1, 1])

    def check_names(self, first, second):
        ids = {node["name"]: node["id"] for node in first.api("GET", "/cluster/nodes").json["nodes"]}
        self.assertCountEqual(ids, "abc")
        with second.connect("pump") as client:
            found = first.api("GET", "/sessions?node=b").json["items"]
            self.assertEqual([(one["clientID"], one["node"]) for one in found], [("pump", ids["b"])])
            self.assertEqual(first.api("GET", "/sessions?node=c").json["items"], [])
            self.assertEqual(first.ctl("clients", "disconnect", "--node", "b").returncode, 0)
            client.wait_closed()
        moved = first.api("GET", "/cluster/ranges?store=retain").json["ranges"][0]["id"]
        harness.wait_until(lambda: first.api(
            "POST", f"/cluster/ranges/{moved}/transfer", {"node": "b"}).json.get("leader") == ids["b"])
        self.assertEqual(first.api("POST", "/cluster/nodes/d/drain").status, 404)
        self.assertEqual(first.api("POST", "/disconnect", {"node": "d"}).status, 400)
        self.assertEqual(first.api("POST", "/cluster/nodes/b/drain").status, 202)
        self.assertEqual(first.ctl("node", "undrain", "b").returncode, 0)

    def test_nodes_of_one_host_share_its_name_and_need_their_ids(self):
        cluster = self.enterContext(harness.Cluster())
        first, _ = cluster.start(2)
        def names():
            return [node["name"] for node in first.api("GET", "/cluster/nodes").json["nodes"]]
        harness.wait_until(lambda: all(names()))
        name, other = names()
        self.assertEqual(name, other)
        self.assertIn(socket.gethostname()[:50], name)
        refused = first.api("POST", f"/cluster/nodes/{name}/drain")
        self.assertEqual((refused.status, "nodeAmbiguous" in refused.text), (400, True), refused)
        self.assertIn("specify the node ID", first.ctl("node", "drain", name).stderr)


class JSONLogTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"log.format": "json", "authentication.banFile": cls.cluster.write("bans", "client filed\n")}

    def test_a_ban_names_its_own_remedy(self):
        self.assertEqual(self.node.api("POST", "/bans", {"client": 'sto"red'}).status, 201)
        for client in ("filed", 'sto"red'):
            self.assertNotEqual(self.node.login(client), 0)
        filed = wait_for(self.node, "NOT_AUTHORIZED_CLIENT", client="filed")
        self.assertEqual(filed["option"], "authentication.banFile")
        stored = wait_for(self.node, "NOT_AUTHORIZED_CLIENT", client='sto"red')
        self.assertNotIn("option", stored)
        self.assertIn("apus ctl bans list", stored["detail"])
        self.assertEqual((stored["level"], stored["listener"]), ("notice", "tcp"))
        self.assertTrue(stored["time"] and stored["message"].startswith("NOT_AUTHORIZED_CLIENT "))

    def test_a_summary_counts_its_events(self):
        self.assertEqual(self.node.api("POST", "/bans", {"client": "again"}).status, 201)
        for _ in range(8):
            self.node.login("again")
        harness.wait_until(lambda: 8 == sum(
            line.get("eventCount", 1) for line in events(self.node, "NOT_AUTHORIZED_CLIENT", client="again")))

    def test_a_reload_changes_the_level(self):
        self.node.login("quiet")
        self.node.config.write_text("log: {level: info, events: info}\n")
        self.node.process.send_signal(signal.SIGHUP)
        harness.wait_until(
            lambda: self.node.login("loud") == 0 and events(self.node, "CLIENT_CONNECTED", client="loud"))
        self.assertEqual(events(self.node, "CLIENT_CONNECTED", client="quiet"), [])
