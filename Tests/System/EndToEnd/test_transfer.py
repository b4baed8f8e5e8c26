"""Exports that are imported into another cluster, and sessions that are prepared before their clients arrive."""

import csv
import json
import os

import harness

# At full size, which the nightly run uses, two payloads grow to 40 MB when they are escaped. At a tenth of that, each
# still exceeds the 1 MiB of an export's page and of an import's batch.
LARGE_BYTES = 4_000_000 if os.environ.get("TRANSFER_FULL_SIZE") else 400_000


class TransferTests(harness.ClusterTest):
    """`old` is a single node, and `node` belongs to the cluster that imports."""

    node_count = 3

    @classmethod
    def options(cls):
        return {"authentication.order": "store,anonymous", "tenants.stamped.StampProperties": "user,clientID,time"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.old = cls.enterClassContext(harness.Cluster()).start(1, cls.options())[0]

    def ctl(self, node, *arguments, code=0, stdin=""):
        # At full size, the import of the escaped payloads takes much CPU.
        done = node.ctl(*arguments, stdin=stdin, timeout=4 * harness.PATIENCE_SECONDS)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def login(self, user):
        return {"user": user, "password": self.ctl(self.node, "users", "generate", user).stdout.strip()}

    def round_trip(self, kind, *arguments):
        """Imports the export twice, and returns it."""
        exported = self.ctl(self.old, kind, "export", *arguments).stdout
        for _ in range(2):
            self.ctl(self.node, kind, "import", "-", *arguments, stdin=exported)
        self.assertCountEqual(self.ctl(self.node, kind, "export", *arguments).stdout.split("\n"), exported.split("\n"))
        return exported

    def test_only_the_cluster_administrator_imports_the_stamps_of_retained_messages(self):
        secret = self.ctl(self.old, "users", "generate", "stamped/ann").stdout.strip()
        self.addCleanup(self.ctl, self.old, "users", "delete", "stamped/ann")
        self.connect(self.old, "pump", user="stamped/ann", password=secret).publish("a", "1", retain=True)
        exported = self.round_trip("retained", "--tenant", "stamped")
        stamps = json.loads(exported)["userProperties"]
        self.assertEqual([stamp["value"] for stamp in stamps[:2]], ["ann", "pump"])
        for key in ({"name": "one", "role": "admin", "tenant": "stamped"}, {"name": "all", "role": "operator"}):
            item = {"topic": "a", "payload": key["name"], "userProperties": stamps}
            response = self.node.api("POST", "/import/retained?tenant=stamped", {"retained": [item]},
                                     key=self.node.api("POST", "/keys", key).json["key"])
            self.assertEqual(response.status, 200, response)
            stored, = self.node.api("GET", "/export/retained?tenant=stamped").json["items"]
            self.assertEqual([stamp["name"] for stamp in stored["userProperties"]], ["apus-time"])
            self.node.api("DELETE", "/keys/" + key["name"])

    def test_users_keep_their_passwords_and_are_no_formulas(self):
        names = ["=1+1", "+49170", "@a,=b", '="x"', "a;=b", "site/dev", "jos\u00e9"]
        generated = self.ctl(self.old, "users", "generate", "--file", "-", "--tenant", "people",
                             stdin=json.dumps([{"user": name} for name in names])).stdout
        rows = list(csv.DictReader(generated.splitlines()))
        self.assertEqual([row["user"] for row in rows[:3]], ['="=1+1"', '="+49170"', '="@a,=b"'])
        self.ctl(self.old, "users", "set", "people/ann", stdin="horse\n")
        self.round_trip("users", "--tenant", "people")
        for name, secret in [*zip(names, (row["secret"] for row in rows), strict=True), ("ann", "horse")]:
            self.assertEqual(self.node.login(user="people/" + name, password=secret), 0, name)
            self.assertEqual(self.node.login(user="people/" + name, password="wrong"), 0x86, name)
        for text in (generated, self.ctl(self.old, "users", "export", "--json").stdout):
            done = self.ctl(self.node, "users", "import", "-", "--random-secrets", stdin=text)
            self.assertIn("0 created", done.stdout)

    def test_plain_csv_has_the_names_as_they_are(self):
        names = ["+49171", "=a", "b,c", 'd"e']
        generated = self.ctl(self.node, "users", "generate", "--file", "-", "--tenant", "plain", "--plain-csv",
                             stdin=json.dumps([{"user": name} for name in names])).stdout
        self.assertEqual([row["user"] for row in csv.DictReader(generated.splitlines())], names)

    def test_rules_keep_their_tenants_formats_and_locks(self):
        self.ctl(self.old, "rules", "import", "-", stdin="default allow\n")
        self.ctl(self.old, "rules", "import", "-", "--tenant", "a", "--format", "mosquitto", stdin="topic read a/#\n")
        self.ctl(self.old, "rules", "import", "-", "--tenant", "b", "--unlocked", stdin="default deny\n")
        exported = self.round_trip("rules")
        self.assertEqual([one["locked"] for one in json.loads(exported)], [False, True, False])
        self.ctl(self.node, "rules", "import", "-", "--tenant", "c", stdin=exported, code=64)
        key = self.node.api("POST", "/keys", {"name": "own", "role": "admin", "tenant": "b"}).json["key"]
        self.ctl(self.node, "rules", "import", "-", "--key-file", self.cluster.write("b", key), stdin=exported, code=64)
        self.assertEqual(self.node.api("GET", "/rules?tenant=b").json["text"], "default deny\n")
        self.ctl(self.node, "rules", "import", "-", stdin=exported.replace('"tenant"', '"Tenant"'), code=64)

    def test_definitions_of_streams_groups_sinks_and_sources(self):
        self.ctl(self.old, "streams", "set", "history", "--topic", "h/#", "--bytes", "1MiB", "--tenant", "d")
        self.ctl(self.old, "groups", "set", "idle", "--filter", "i/#")
        self.ctl(self.old, "groups", "set", "jobs", "--filter", "j/#", "--strategy", "topic", "--keep-without-members")
        for name in ("one", "two"):
            self.ctl(self.old, "sinks", "import", "-", stdin=f"name: {name}\ntopics: [in]\nrepublish: {{topic: out}}")
        self.ctl(self.old, "sinks", "pause", "two")
        source = {"name": "far", "tenant": "d", "topics": ["far"], "mqtt": {"address": self.old.listeners["tcp"]}}
        self.ctl(self.old, "sources", "import", "-", stdin=json.dumps(source))
        for kind, count in {"streams": 1, "groups": 2, "sinks": 2, "sources": 1}.items():
            self.assertEqual(len(json.loads(self.round_trip(kind))), count, kind)
        for kind, name in {"sinks": "one", "groups": "jobs"}.items():
            shown = self.ctl(self.old, kind, "show", name, "--json").stdout
            self.assertIn("Nothing was changed", self.ctl(self.node, kind, "import", "-", stdin=shown).stdout)

    def test_a_paused_sink_is_stored_as_paused_in_one_step(self):
        body = {"topics": ["held"], "republish": {"topic": "out"}}
        self.addCleanup(self.node.api, "DELETE", "/sinks/held")
        self.assertTrue(self.node.api("PUT", "/sinks/held?pause=true", body).json["paused"])

    def test_retained_messages_keep_payloads_and_properties_and_are_not_delivered(self):
        publisher, watcher = self.connect(self.old), self.connect(self.nodes[1])
        watcher.subscribe("r/#")
        for number in range(1100):
            publisher.publish(f"r/{number}", str(number), qos=number % 3, retain=True)
        publisher.publish("r/a b\u00e9", bytes(range(256)) * 5000, retain=True, content_type="x", response_topic="y",
                          correlation_data=b"\xff", user_properties=[("k", "1"), ("k", "2")])
        publisher.publish("r/text", '\ufeff}"\\\n\0\u2028', retain=True, payload_format=1)
        publisher.publish("r/controls", b"\1" * LARGE_BYTES, retain=True)
        publisher.publish("r/quotes", b'"' * 2 * LARGE_BYTES, retain=True)
        self.assertEqual(self.round_trip("retained").count("\n"), 1104)
        self.assertEqual(watcher.pending(), [])

    def test_retained_import_reports_what_it_leaves_out(self):
        rows = [{"topic": "old", "expiresAt": 1}, {"topic": "x" * 2000}, {"topic": "new", "expiresAt": 4 * 10**12}]
        text = json.dumps([row | {"payload": "1"} for row in rows])
        command = ["retained", "import", "-", "--tenant", "e"]
        for damaged in (text[:-1], text[:-9], text.replace("old", "new"), text.replace("expiresAt", "expires")):
            self.ctl(self.node, *command, stdin=damaged, code=64)
        done = self.ctl(self.node, *command, stdin=text, code=1)
        self.assertIn("1 created", done.stdout)
        self.assertRegex(done.stderr, "(?s)expired.*topic 'xxx.*1 of the retained messages failed")
        self.ctl(self.node, *command, "--keep-existing", stdin='{"topic": "new", "payload": "2"}')
        stored = self.node.api("GET", "/retained/new?tenant=e").json
        self.assertEqual((stored["payload"], round(stored["expiresAt"], -8)), ("1", 4 * 10**12))

    def test_retained_import_counts_only_what_is_stored(self):
        for qos in (0, 1):
            self.ctl(self.node, "tenants", "set", f"few{qos}", "TotalRetainTopics=3", "ExtendedTopics=true")
            topics = ["$delayed/60/late", *"abcdefgh"]
            rows = [{"topic": topic, "payload": "1", "qos": qos} for topic in topics]
            outcome = self.node.api("POST", f"/import/retained?tenant=few{qos}", {"retained": rows}).json
            stored = self.node.api("GET", f"/retained?tenant=few{qos}").json["items"]
            self.assertEqual(outcome["created"], len(stored))
            self.assertEqual(len(outcome["failures"]), len(rows) - len(stored))
            self.assertLess(len(stored), 8)

    def test_subscriptions_of_persistent_sessions_keep_their_options(self):
        self.connect(self.old, "clean").subscribe("s")
        with self.connect(self.old, "many", clean=False) as client:
            for number in range(1010):
                client.subscribe(f"s/{number}")
        self.connect(self.old, "online", clean=False).subscribe("s/#", 2 | 4 | 8, subscription_id=7)
        filters = [json.loads(line)["filter"] for line in self.round_trip("subscriptions").splitlines()]
        # The sources of another test subscribe to `far`.
        self.assertEqual(sum(one != "far" for one in filters), 1011)

    def test_a_prepared_session_survives_a_restart_and_queues_what_its_user_may_read(self):
        ann, bob = self.login("p/ann"), self.login("p/bob")
        self.ctl(self.node, "rules", "import", "-", "--tenant", "p", stdin="default allow\ndeny subscribe secret\n")
        self.addCleanup(lambda: self.ctl(self.node, "rules", "delete", "--tenant", "p"))
        text = "\ufeffClient ID;User;Topic\r\npump;ann;c/#\r\npump;ann;secret\r\nw;ann;a\r\nw;ann;$share/g/a\r\n"
        done = self.ctl(self.node, "subscriptions", "import", "-", "--tenant", "p", stdin=text)
        self.assertIn("2 created, 0 replaced, 2 skipped", done.stdout)
        self.assertIn("expiresAt", self.node.api("GET", "/sessions/pump?tenant=p").json)
        for topic in ("c/1", "secret", "c/2"):
            self.ctl(self.nodes[1], "publish", topic, "x", "--tenant", "p")
        self.cluster.restart()
        self.assertEqual(self.node.login("pump", clean=False, **bob), 0x85)
        client = self.connect(self.nodes[2], "pump", clean=False, version=4, **ann)
        self.assertTrue(client.session_present)
        self.assertEqual([client.receive().topic for _ in range(2)], ["c/1", "c/2"])
        self.assertFalse(self.connect(self.node, "w", clean=False, **ann).session_present)

    def test_preparing_disturbs_no_client(self):
        ann = self.login("q/ann")
        clean, kept = self.connect(self.node, "clean", **ann), self.connect(self.node, "kept", clean=False, **ann)
        add = [self.node, "subscriptions", "add", "--tenant", "q"]
        self.assertIn("--create-for", self.ctl(*add, "absent", "a", code=1).stderr)
        self.assertIn("clean session", self.ctl(*add, "clean", "a", "--create-for", "ann", code=1).stderr)
        self.assertIn("user 'ann'", self.ctl(*add, "kept", "a", "--create-for", "bob", code=1).stderr)
        self.assertIn("taken literally", self.ctl(*add, "other", "b", "--create-for", "q/ann").stderr)
        self.ctl(*add, "kept", "a", "--create-for", "ann")
        clean.publish("a", "1")
        self.assertEqual(kept.receive().payload, b"1")

    def test_preparing_obeys_the_quota(self):
        self.ctl(self.node, "tenants", "set", "small", "TotalPersistentSessions=5")
        text = json.dumps({"data": [{"clientid": f"c{n}", "topic": "a", "qos": 1, "nl": 0} for n in range(100)]})
        command = [self.node, "subscriptions", "import", "-", "--tenant", "small"]
        self.assertIn("--user", self.ctl(*command, stdin=text, code=64).stderr)
        done = self.ctl(*command, "--user", "%c", "--json", stdin=text, code=1)
        self.assertIn("TotalPersistentSessions", done.stderr)
        self.assertLessEqual(json.loads(done.stdout)["created"], 5 + 12)
