"""`apus ctl` against a node with TLS and API keys."""

import json
import subprocess

import harness


class CtlTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.certificate, cls.operator = cls.cluster.certificate(), cls.cluster.certificate("operator")
        cls.cluster.tls = harness.trusting(cls.certificate)
        return {
            "admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": "store,anonymous",
            "listeners.http.certificates": cls.certificate.chain, "listeners.http.keys": cls.certificate.key,
            # The certificate does not name this address.
            "listeners.mutual.kind": "http", "listeners.mutual.address": "127.0.0.2:0",
            "listeners.mutual.certificates": cls.certificate.chain, "listeners.mutual.keys": cls.certificate.key,
            "listeners.mutual.clientCertificate": "required", "listeners.mutual.authorities": cls.operator.chain,
        }

    def attempt(self, *arguments, stdin="", key=None):
        environment = {"APUSCTL_CA_FILE": str(self.certificate.chain), "APUSCTL_API_KEY": key or self.node.key}
        return self.node.ctl(*arguments, stdin=stdin, environment=environment)

    def ctl(self, *arguments, **options):
        done = self.attempt(*arguments, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def json(self, *arguments, **options):
        return json.loads(self.ctl(*arguments, "--json", **options))

    def column(self, member, *arguments):
        return sorted(item[member] for item in self.json(*arguments)["items"])

    def fails(self, code, text, *arguments, **options):
        done = self.attempt(*arguments, **options)
        self.assertEqual((done.returncode, done.stdout), (code, ""), done.stderr)
        self.assertIn(text, done.stderr)

    def test_the_certificate_is_verified(self):
        self.fails(2, "--ca-file", "whoami", "--ca-file", self.cluster.certificate("other").chain)
        self.fails(64, "no certificate", "whoami", "--ca-file", self.cluster.write("empty", "text"))
        both = self.cluster.write("both.pem", self.operator.chain.read_text() + self.operator.key.read_text())
        mutual = ["whoami", "--url", "https://" + self.node.listeners["mutual"], "--cert-file", both]
        self.fails(2, "--server-name", *mutual)
        self.assertIn("admin", self.ctl(*mutual, "--server-name", "localhost"))

    def test_clients_are_found_inspected_and_removed(self):
        name = "pump/7 ?#%\u202e"
        client = self.connect(self.node, name, clean=False)
        self.ctl("subscriptions", "add", name, "commands/+")
        self.assertEqual(self.column("clientID", "clients", "list", "--topic", "commands/stop"), [name])
        self.assertEqual(self.column("clientID", "subscriptions", "list", "--topic", "commands/stop"), [name])
        self.assertIn("pump/7 ?#%\\u{202E}", self.ctl("subscriptions", "list", "--filter", "commands/+"))
        self.assertIn(name, self.column("clientID", "clients", "list", "--online", "--address", "127.0.0.1"))
        self.assertIn("commands/+", self.ctl("clients", "show", name))
        self.fails(64, "--all", "clients", "disconnect")
        self.fails(64, "empty", "clients", "disconnect", "--user", "")
        self.assertEqual(self.json("clients", "disconnect", name), {"count": 1})
        self.assertEqual(client.wait_closed(), 0x98)
        self.ctl("publish", "commands/stop", "now")
        self.assertEqual(self.column("payload", "clients", "queue", name), ["now"])
        self.ctl("subscriptions", "delete", name, "commands/+")
        self.assertEqual(self.json("clients", "expire", "--idle", "1h"), {"count": 0})
        self.ctl("clients", "delete", name)
        self.fails(1, "not found", "clients", "show", name)

    def test_a_shared_group_shows_its_backlog(self):
        with self.connect(self.node, "worker", clean=False) as client:
            client.subscribe("$share/workers/jobs/#")
        self.ctl("publish", "jobs/1", "a")
        self.assertEqual(self.column("queuedMessages", "subscriptions", "groups"), [1])
        self.assertIn("jobs/1", self.ctl("subscriptions", "queue", "$share/workers/jobs/#"))

    def test_lines_are_published_in_order_and_a_key_publishes_once(self):
        client = self.connect(self.node)
        client.subscribe("lines", qos=0)
        lines = [f"{number:100}" for number in range(1100)]
        self.ctl("publish", "lines", "--file", "-", "--lines", "--qos", "0", stdin="\n".join(lines))
        self.assertEqual([client.receive().payload.decode() for _ in lines], lines)
        once = ["publish", "lines", "x", "--idempotency-key", "k", "--property", "a=b=c"]
        self.assertEqual([self.json(*once)["outcome"] for _ in range(2)], ["delivered", "duplicate"])
        self.assertEqual(client.receive().properties, {"user_properties": [("a", "b=c")]})

    def test_retained_messages_are_paged_read_and_deleted(self):
        for number in range(3):
            self.ctl("publish", f"lamps/{number}", "on\n", "--retain")
        first = self.json("retained", "list", "lamps/#", "--limit", "2")
        rest = self.column("topic", "retained", "list", "lamps/#", f"--cursor={first['cursor']}")
        self.assertEqual(sorted(rest + [item["topic"] for item in first["items"]]), ["lamps/0", "lamps/1", "lamps/2"])
        self.assertEqual(self.ctl("retained", "show", "lamps/0", "--payload"), "on\n")
        self.ctl("retained", "delete", "lamps/0")
        self.assertEqual(self.json("retained", "expire", "lamps/#", "--age", "0s"), {"count": 2})

    def test_tenants_are_imported_changed_and_deleted(self):
        file = self.cluster.write("tenants.yaml", "tenants:\n  one: {MaximumQoS: 1}\n  two: {}\n")
        self.ctl("tenants", "import", file)
        self.ctl("tenants", "set", "one", "TotalConnections=5")
        self.assertEqual(set(self.json("tenants", "show", "one")["settings"]), {"MaximumQoS", "TotalConnections"})
        self.fails(1, "", "tenants", "set", "one", "MaximumQoS=0", "--if-revision", "0")
        revision = self.json("tenants", "show", "one")["revision"]
        self.ctl("tenants", "set", "one", "--reset", "MaximumQoS", "--if-revision", revision)
        self.assertRegex(self.ctl("tenants", "show", "one", "--effective"), r"MaximumQoS +2")
        self.ctl("tenants", "delete", "two")
        self.assertNotIn("two", self.column("name", "tenants", "list"))

    def test_imported_users_keep_their_passwords(self):
        file = self.cluster.directory / "passwords"
        harness.apus("passwd", file, "farm/alice", "--algorithm", "pbkdf2", stdin="secret\n")
        entry = file.read_text().split(":", 1)[1]
        file.write_text("".join(f"farm/user{number}:{entry}" for number in range(1100)))
        self.assertEqual(self.json("users", "import", file)["created"], 1100)
        self.assertEqual(self.node.login(user="farm/user1099", password="secret"), 0)
        self.assertEqual(len(self.column("name", "users", "list", "--tenant", "farm", "--all")), 1100)
        self.assertIn("--all", self.attempt("users", "list", "--tenant", "farm").stderr)
        self.ctl("users", "set", "farm/user1", stdin="changed\n")
        client = self.connect(self.node, user="farm/user1", password="changed")
        self.ctl("users", "delete", "user1", "--tenant", "farm")
        self.assertEqual(client.wait_closed(), 0x87)
        self.fails(64, "broken:1", "users", "import", self.cluster.write("broken", "alice:plain\n"))

    def test_rules_come_back_unchanged(self):
        text = "# Gerät\ndefault deny\nallow publish\tdevices/%c/#\n"
        self.ctl("rules", "import", "-", "--tenant", "ruled", stdin=text)
        self.assertEqual(self.ctl("rules", "show", "--tenant", "ruled"), text)
        self.assertEqual(self.column("tenant", "rules", "list"), ["ruled"])
        self.fails(64, "alow", "rules", "set", "-", "--tenant", "ruled", stdin="alow publish #\n")
        self.fails(1, "tenantInvalid", "rules", "set", "-", "--tenant", "", stdin=text)
        self.ctl("rules", "delete", "--tenant", "ruled")

    def test_bans_are_imported_added_and_lifted(self):
        bans = 'client "my sensor"\nclient "my sensor" until=2020-01-01\nuser old until=2020-01-01\naddress 127.0.0.9\n'
        imported = self.json("bans", "import", "-", stdin=bans)
        self.assertEqual((imported["created"], imported["skipped"]), (2, 1))
        self.assertEqual((self.node.login("my sensor"), self.node.login(source="127.0.0.9")), (0x8A, 0x8A))
        self.ctl("bans", "add", "client", "noisy", "--for", "1h", "--reason", "flooding")
        self.assertRegex(self.ctl("bans", "list"), r"client +noisy +default +\d{4}-\S+Z +flooding")
        self.ctl("bans", "delete", "client", "my sensor")
        self.assertEqual(self.node.login("my sensor"), 0)

    def test_keys_are_created_imported_and_revoked(self):
        key = self.ctl("keys", "create", "screen", "--role", "viewer").strip()
        self.assertEqual(self.json("whoami", key=key)["role"], "viewer")
        self.fails(1, "", "publish", "a", "b", key=key)
        self.ctl("keys", "delete", "screen")
        self.fails(4, "rejected", "whoami", key=key)
        file = self.cluster.directory / "old-keys"
        old = harness.apus("apikey", file, "old").stdout.strip()
        self.assertEqual([self.json("keys", "import", file)["created"] for _ in range(2)], [1, 0])
        self.assertEqual(self.json("whoami", key=old)["source"], "store")
        self.assertEqual(self.column("name", "keys", "list"), ["old"])

    def test_the_log_level_lasts_until_a_reload(self):
        self.assertEqual(self.json("node", "log-level", "debug")["level"], "debug")
        self.ctl("node", "reload")
        self.assertEqual(self.json("node", "log-level")["level"], "info")

    def test_output_that_cannot_be_written_is_an_error(self):
        command = [harness.BINARY, "ctl", "whoami", "--url", self.node.url, "--ca-file", self.certificate.chain]
        with open("/dev/full", "w") as full:
            done = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, env={"APUSCTL_API_KEY": self.node.key})
        self.assertEqual(done.returncode, 3, done.stderr)
