"""Client certificates as identities on three nodes: tenants by CA, bans, expiry and bound client IDs."""

import json
import unittest

import harness
from certificates import fingerprint, issue, listener, presenting, twin
from harness import wait_until

NOT_AUTHORIZED, BANNED = 0x87, 0x8A


def digits(certificate):
    return fingerprint(certificate).split("=")[1].replace(":", "").lower()


class IdentityTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.server, cls.root = cls.cluster.certificate(), issue(cls.cluster, "root", "/CN=Root")
        cls.branch = issue(cls.cluster, "branch", "/CN=Branch", issuer=cls.root)
        cls.unmapped = issue(cls.cluster, "unmapped", "/CN=Unmapped")
        cls.below = issue(cls.cluster, "below", "/CN=Below", issuer=cls.branch)
        cls.reseller = issue(cls.cluster, "reseller", "/CN=Reseller", issuer=cls.root)
        trusted = "".join(one.chain.read_text() for one in (cls.root, cls.branch, cls.unmapped, cls.below))
        return {"authentication.order": "certificate", "tenancy.fromCertificate": "authority",
                f"tenancy.map.{digits(cls.root)}": "north", f"tenancy.map.{digits(cls.branch).upper()}": "south",
                f"tenancy.map.{digits(cls.reseller)}": "resold",
                "admin.apiKeyFile": cls.cluster.add_key() and cls.cluster.directory / "keys",
                } | listener("tls", cls.server, clientCertificate="required",
                             authorities=cls.cluster.write("trusted", trusted))

    def device(self, name, issuer, **options):
        certificate = issue(self.cluster, name, f"/O=north/CN={name}", issuer=issuer, **options)
        return certificate, {"listener": "tls", "tls": presenting(certificate, self.server)}

    def ctl(self, *arguments, **options):
        done = self.node.ctl(*arguments, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_the_nearest_mapped_authority_names_the_tenant(self):
        for issuer, tenant in [(self.root, "north"), (self.branch, "south"), (self.below, "south")]:
            with self.nodes[1].connect("placed", **self.device("placed", issuer)[1]):
                self.assertEqual(self.node.api("GET", f"/sessions/placed?tenant={tenant}").status, 200)
        self.assertEqual(self.node.login("placed", **self.device("placed", self.unmapped)[1]), NOT_AUTHORIZED)

    def with_chain(self, certificate, text):
        chain = self.cluster.write("chain.crt", text)
        return {"listener": "tls", "tls": presenting(certificate._replace(chain=chain), self.server)}

    def test_an_equivalent_signature_changes_neither_tenant_nor_ban(self):
        certificate = self.device("cp-5", self.reseller)[0]
        own, issuer = certificate.chain.read_text(), self.reseller.chain.read_text()
        options = self.with_chain(certificate, twin(own) + twin(issuer))
        device = self.connect(self.node, "cp-5", **options)
        self.assertEqual(self.node.api("GET", "/sessions/cp-5?tenant=resold").status, 200)
        self.ctl("bans", "add", "certificate", fingerprint(certificate))
        device.wait_closed()
        self.assertEqual(self.node.login("cp-5", **options), BANNED)

    def test_a_ban_reaches_the_delayed_messages_and_wills_of_a_client_that_has_left(self):
        # The devices connect to this node, and the others may learn of the setting later.
        self.nodes[1].ctl("tenants", "set", "south", "ExtendedTopics=true").check_returncode()
        door = self.connect(self.node, "door", **self.device("door", self.branch)[1])
        door.subscribe("doors/#")
        for name, flags in ("thief", ["--no-will"]), ("faulty", []), ("honest", None):
            certificate = self.device(name, self.branch)[0]
            options = self.with_chain(certificate, twin(certificate.chain.read_text()))
            will = (f"doors/{name}/will", "open", {"will_delay": 6})
            device = self.connect(self.nodes[1], name, clean=False, will=will, **options)
            self.assertEqual(device.publish(f"$delayed/6/doors/{name}/later", "open"), 0)
            device.close()
            if flags is not None:
                self.ctl("bans", "add", "certificate", fingerprint(certificate), *flags)
        self.assertEqual(sorted(door.receive(30).topic for _ in range(3)),
                         ["doors/faulty/will", "doors/honest/later", "doors/honest/will"])
        self.assertEqual(door.pending(), [])

    def test_a_ban_keeps_one_certificate_out_of_every_node(self):
        certificate, stolen = self.device("cp-1", self.root)
        thief = self.connect(self.nodes[2], "cp-1", **stolen)
        shown = self.node.api("GET", "/sessions/cp-1?tenant=north").json["connection"]["certificate"]
        self.assertEqual((shown["sha256"], shown["issuer"]), (digits(certificate), "CN=Root"))
        printed = fingerprint(certificate)
        self.ctl("bans", "add", "certificate", "--of-client", "cp-1", "--tenant", "north")
        thief.wait_closed()
        wait_until(lambda: "BANNED" in self.nodes[2].log, "the log names the ban")
        wait_until(lambda: {node.login("cp-1", **stolen) for node in self.nodes} == {BANNED})
        self.assertEqual(self.node.login("cp-1", **self.device("cp-1", self.root)[1]), 0)
        exported = self.cluster.write("export.json", self.ctl("export", "-", "--only", "bans"))
        lift = ("bans", "delete", "certificate", printed, "--tenant", "north")
        self.ctl(*lift)
        self.assertEqual(self.node.login("cp-1", **stolen), 0)
        self.ctl("import", exported)
        self.assertEqual(self.node.login("cp-1", **stolen), BANNED)
        self.ctl(*lift)

    def test_certificates_that_expire_soon_are_listed_and_counted(self):
        for name, days in [("soon", 10), ("later", 60)]:
            self.connect(self.nodes[1], name, **self.device(name, self.branch, days=days)[1])
        listed = self.ctl("clients", "list", "--tenant", "south", "--certificate-expires-within", "30d", "--json")
        self.assertEqual([item["clientID"] for item in json.loads(listed)["items"]], ["soon"])
        wait_until(lambda: self.nodes[1].metrics().get('apus_tenant_expiring_certificates{tenant="south"}') == 1)

    def test_converted_rules_bind_the_client_id_to_the_common_name(self):
        source = self.cluster.write("acl.conf", '{allow, all, all, ["cp/${cert_common_name}/#"]}.\n{deny, all}.\n')
        rules = harness.apus("migrate", "emqx", "--client-is-user", source).stdout
        self.assertLess(self.node.api("PUT", "/rules?tenant=south", {"text": rules}).status, 300)
        self.addCleanup(self.node.api, "DELETE", "/rules?tenant=south")
        options = self.device("cp-2", self.branch)[1]
        self.assertEqual(self.node.login("cp-3", **options), NOT_AUTHORIZED)
        device = self.connect(self.node, "cp-2", **options)
        self.assertEqual([device.subscribe(f"cp/{name}/#") for name in ("cp-2", "cp-3")], [1, NOT_AUTHORIZED])


if __name__ == "__main__":
    unittest.main()
