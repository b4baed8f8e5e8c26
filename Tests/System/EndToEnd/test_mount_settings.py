"""What an operator is told about a value of `MountPoints`. test_mount_points.py has its effect on clients."""

import unittest

import harness
from harness import wait_until

MISSPELT = "guest/ listener=guest_net"
GUESTS = {"listeners.guest-net.kind": "tcp", "listeners.guest-net.address": "127.0.0.1:0"}


class FileTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def check(self, text):
        listeners = "listeners: {guest-net: {kind: tcp, address: '127.0.0.1:0'}}\n"
        return harness.apus("check", self.cluster.write("apus.yaml", listeners + text))

    def test_check_names_an_unknown_listener_and_the_known_ones(self):
        for section in ("tenantDefaults: {MountPoints: '%s'}", "tenants: {acme: {MountPoints: '%s'}}"):
            done = self.check(section % MISSPELT)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertRegex(done.stderr, "apus.yaml:2: .*'guest_net'.*its listeners are guest-net")
            self.assertNotIn("MountPoints", self.check(section % "a/ listener=guest-net,b/ listener=guest*").stderr)

    def test_an_unquoted_placeholder_is_named(self):
        done = self.check("tenantDefaults:\n  MountPoints: %u/\n")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "apus.yaml:3: .*begins with % needs quotes")

    def test_the_defaults_of_a_running_node_have_a_warning_and_an_alert(self):
        node, = self.cluster.start(1, GUESTS | {"tenantDefaults.MountPoints": MISSPELT})
        self.assertIn("'guest_net'", node.log)
        self.assertIn("MountPoints of tenantDefaults names the listener 'guest_net'",
                      node.api("GET", "/cluster/alerts").text)


class StoredSettingTests(unittest.TestCase):
    """Commands go to the store node, and only the front node has listeners for clients."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(harness.Cluster())
        cls.store, cls.front = cls.cluster.start_with_front(harness.UNTIMED | GUESTS)

    def ctl(self, *arguments):
        """Returns the warnings."""
        done = self.store.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def mount(self, tenant, value):
        return self.ctl("tenants", "set", tenant, f"MountPoints={value}")

    def alerts(self, tenant):
        items = self.store.api("GET", "/cluster/alerts").json["items"]
        return [item for item in items if item["name"] == "ApusMountedListenerUnknown" and item["tenant"] == tenant]

    def leave_sessions(self, tenant, *users, listener="tcp"):
        for user in users:
            with self.front.connect(user, user=f"{tenant}/{user}", clean=False, listener=listener) as client:
                client.subscribe(f"to/{user}")
        path = f"/sessions?tenant={tenant}&online=true"
        wait_until(lambda: not self.store.api("GET", path).json["items"], "the clients are offline")

    def test_an_unknown_listener_is_stored_with_a_warning_and_has_an_alert(self):
        self.assertRegex(self.mount("typo", MISSPELT), "'guest_net'.*its listeners are guest-net, tcp\n")
        self.assertEqual(self.store.api("GET", "/tenants/typo").json["settings"], {"MountPoints": MISSPELT})
        alert, = self.alerts("typo")
        self.assertIn("'guest_net'", alert["summary"])
        self.assertIn("guest-net, tcp", alert["action"])
        self.assertNotIn("MountPoints", self.mount("typo", "guest/ listener=guest-net"))
        self.assertEqual(self.alerts("typo"), [])

    def test_the_alert_ends_when_a_node_opens_the_listener(self):
        self.assertIn("'later'", self.mount("early", "guest/ listener=later"))
        self.assertEqual(len(self.alerts("early")), 1)
        later = {"listeners.later.kind": "tcp", "listeners.later.address": "127.0.0.1:0"}
        node = self.cluster.join(later | {"cluster.role": "front"})
        self.addCleanup(node.stop)
        wait_until(lambda: not self.alerts("early"), "the alert has ended")

    def test_every_import_warns_of_an_unknown_listener(self):
        source = self.cluster.write("tenants.yaml", f"tenants: {{moved: {{MountPoints: '{MISSPELT}'}}}}\n")
        self.assertRegex(self.ctl("tenants", "import", source), "'moved'.*'guest_net'.*guest-net")
        exported = self.store.ctl("export", "-", "--only", "tenants").stdout
        changed = self.cluster.write("export.yaml", exported.replace("guest_net", "guests"))
        for arguments in (["--dry-run"], []):
            done = self.store.ctl("import", changed, *arguments)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual((done.stdout + done.stderr).count("'guests', which the cluster does not have"), 1, done)

    def test_a_change_counts_the_sessions_that_will_move(self):
        self.leave_sessions("fleet", "old-1", "old-2", "old-3", "backend")
        self.enterContext(self.front.connect("clean", user="fleet/old-4")).publish("to/old-2", "queued")
        for _ in range(2):
            self.assertRegex(self.mount("fleet", "legacy/%u/ user=old-*"), "will move.*: 3, of which 1 with queued")
        self.assertNotIn("move", self.ctl("tenants", "set", "fleet", "TotalConnections=100"))
        self.assertNotIn("move", self.ctl("tenants", "set", "fleet", "--reset", "MountPoints"))

    def test_sessions_are_counted_beyond_the_first_page(self):
        rows = "client,user,filter,qos\n" + "".join(f"device-{number},device,a,1\n" for number in range(1_100))
        self.ctl("subscriptions", "import", "--tenant", "many", self.cluster.write("many.csv", rows))
        self.assertRegex(self.mount("many", "%c/"), "will move.*: 1100, of which 0 ")

    def test_a_sessions_prefix_shows_its_listener(self):
        self.mount("hotel", "guest/ listener=guest-net")
        wait_until(lambda: self.front.api("GET", "/tenants/hotel").status == 200, "the front node has the tenant")
        self.leave_sessions("hotel", "staff")
        self.leave_sessions("hotel", "guest-1", "guest-2", listener="guest-net")
        warnings = self.mount("hotel", "visitor/ listener=guest-net")
        self.assertRegex(warnings, "will move.*: 2, of which 0 ")
        self.assertNotIn("may move", warnings)

    def test_a_session_on_an_unknown_listener_may_move(self):
        self.leave_sessions("inn", "somebody")
        warnings = self.mount("inn", "guest/ listener=guest-net")
        self.assertRegex(warnings, "may move.*depending on their listener: 1, ")
        self.assertNotIn("will move", warnings)


if __name__ == "__main__":
    unittest.main()
