"""Once one node has logins, every node of its cluster requires them."""

import contextlib
import json
import unittest

import harness
from destinations import Port
from harness import wait_until

NOT_AUTHORIZED = 0x87
LOGINS = {"authentication": {"order": ["store"]}}


class LoginRequirementTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def configure(self, node, sections):
        node.config.write_text(json.dumps(sections))
        self.assertEqual(node.api("POST", "/reload").status, 200)

    def status(self, node, path="/api/v1/whoami", **options):
        """The status of a request without a key, or None if the node does not listen yet."""
        with contextlib.suppress(ConnectionError):
            return node.request("GET", path, **{"key": None} | options).status
        return None

    def launch_on_known_port(self, node):
        """Starts a node that cannot become ready, and waits for its HTTP listener."""
        address = self.enterContext(contextlib.closing(Port())).address
        node.options["listeners.http"] = node.listeners["http"] = address
        node.launch()
        wait_until(lambda: self.status(node, "/healthz") == 200)

    def test_logins_on_one_node_close_the_others_until_the_command_clears_them(self):
        first, second, third = self.cluster.start(3, harness.UNTIMED)
        guest = self.enterContext(second.connect("guest"))
        self.configure(third, {"authentication": {"order": ["anonymous"]}})
        self.configure(first, LOGINS)
        self.assertEqual(guest.wait_closed(), NOT_AUTHORIZED)
        for node in (second, third):
            wait_until(lambda node=node: (node.data / "logins").exists())
            self.assertEqual([self.status(node), self.status(node, key=node.generated_key)], [401, 200])
        self.assertEqual([second.login(), third.login()], [NOT_AUTHORIZED, 0])
        alerts = [one for one in first.api("GET", "/cluster/alerts").json["items"] if "LessProtected" in one["name"]]
        self.assertEqual(len(alerts), 1, alerts)

        self.assertIn("these nodes have logins", second.ctl("cluster", "login-requirement", "--clear").stderr)
        self.configure(first, {})
        self.assertEqual([self.status(first), first.login()], [401, NOT_AUTHORIZED])
        self.assertIn("requires logins", second.ctl("cluster", "login-requirement").stdout)
        done = second.ctl("cluster", "login-requirement", "--clear")
        self.assertIn("is an administrator", done.stderr)
        for node in (first, second):
            wait_until(lambda node=node: not (node.data / "logins").exists())
            self.assertEqual([self.status(node), node.login()], [200, 0])

    def test_a_node_without_a_quorum_uses_what_it_has_saved(self):
        first, second, third = self.cluster.start(3, harness.UNTIMED)
        third.stop()
        self.configure(first, LOGINS)
        wait_until((second.data / "logins").exists)
        first.kill()
        second.kill()
        self.launch_on_known_port(third)
        wait_until(lambda: self.status(third, "/api/v1/cluster/nodes") == 200)
        refused = third.api("GET", "/retained/door")
        self.assertEqual(refused.status, 503)
        self.assertIn("whether this request needs an API key", refused.text)
        third.kill()
        self.launch_on_known_port(second)
        self.assertEqual([self.status(second), self.status(second, key=second.generated_key)], [401, 200])

    def test_a_node_that_joins_serves_nothing_before_it_knows(self):
        first, store = self.cluster.add_node({"authentication.order": "store"}), self.cluster.add_node()
        first.options["listeners.links"] = first.links
        store.options |= {"listeners.links": store.links, "cluster.join": first.links, "cluster.role": "store"}
        self.launch_on_known_port(store)
        self.assertEqual([self.status(store), self.status(store, "/metrics")], [503, 503])
        first.start()
        store.wait_ready()
        self.assertEqual([self.status(store), self.status(store, key=store.generated_key)], [401, 200])
