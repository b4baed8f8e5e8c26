"""`apus ctl export` and `apus ctl import`: all stored configuration in one file."""

import json
import re

import harness

OPTIONS = {"authentication.order": "store,anonymous"}
LATER = 4 * 10**12


def text_of(*records):
    return "".join(json.dumps(one) + "\n" for one in [{"kind": "start", "version": 1}, *records, {"kind": "end"}])


class ExportTests(harness.ClusterTest):
    """`node` has records of every kind, and `exported` is its export. Each test imports into a node of its own."""

    @classmethod
    def options(cls):
        return OPTIONS

    @classmethod
    def store(cls, method, path, body=None, **options):
        response = cls.node.api(method, path, body, **options)
        assert response.status < 300, response
        return response.json if response.body else None

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        store = cls.store
        store("PUT", "/tenants/acme", {"settings": {
            "TotalConnections": 7, "TotalStreamBytes": "64MiB", "RetainEnabled": False, "StampProperties": "user"}})
        store("PUT", "/tenants/bare", {})
        # More than a page, and two names that differ only in their Unicode normalization.
        names = [f"pump-{number}" for number in range(1100)] + ["jos\u00e9", "jose\u0301"]
        for part in (names[:1000], names[1000:]):
            users = [{"name": name, "generate": True} for name in part]
            created = store("POST", "/import/users?tenant=acme", {"users": users})
        cls.secrets = {one["name"]: one["secret"] for one in created["secrets"]}
        store("PUT", "/users/ann?tenant=implicit", {"password": "correct horse"})
        store("PUT", "/rules", {"text": "default allow\n"})
        store("PUT", "/rules?tenant=acme", {"text": "pattern read a/#\r\n", "format": "mosquitto"})
        store("PUT", "/rules?tenant=bare", {"text": "default deny\n", "locked": False})
        cls.key = store("POST", "/keys", {"name": "own", "role": "admin", "tenant": "acme", "expiresAt": LATER})["key"]
        store("POST", "/keys", {"name": "own", "role": "metrics"})
        store("POST", "/bans", {"network": "203.0.113.0/24", "reason": "scans", "expiresAt": LATER})
        store("POST", "/bans", {"client": "thief", "tenant": "acme", "noWill": True})
        store("POST", "/bans", {"user": "left"}, key=cls.key)
        for name in ("history", "gone"):
            store("PUT", f"/streams/{name}?tenant=acme", {"topics": [name + "/#"], "keep": {"bytes": "8MiB"}})
        store("DELETE", "/streams/gone?tenant=acme")
        store("PUT", "/groups/jobs?tenant=bare", {"filter": "j/#", "strategy": "topic", "maxDeliveries": 3})
        store("PUT", "/sinks/copy", {"tenant": "acme", "topics": ["in"], "republish": {"topic": "out"}})
        source = {"tenant": "bare", "topics": ["far"], "mqtt": {"address": cls.node.listeners["tcp"]}}
        store("PUT", "/sources/far?pause=true", source)
        store("POST", "/cluster/balancer/pause")
        done = cls.node.ctl("export", "-")
        done.check_returncode()
        cls.exported = done.stdout

    def empty_node(self):
        return self.enterContext(harness.Cluster()).start(1, OPTIONS)[0]

    def ctl(self, node, *arguments, code=0, stdin=""):
        done = node.ctl(*arguments, stdin=stdin)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def imported(self, node, text, *arguments, code=0):
        """The actions of an import, as {kind: {action: count}}, without zeros."""
        report = json.loads(self.ctl(node, "import", "-", "--json", *arguments, stdin=text, code=code).stdout)
        return {row.pop("kind"): {action: count for action, count in row.items() if count} for row in report["items"]}

    def test_a_round_trip_into_an_empty_node_keeps_every_kind(self):
        new = self.empty_node()
        before = self.ctl(new, "export", "-").stdout
        planned = self.imported(new, self.exported, "--dry-run")
        self.assertEqual(self.ctl(new, "export", "-").stdout, before)
        self.assertEqual(self.imported(new, self.exported), planned)
        created = {"tenants": 2, "bans": 3, "rules": 3, "streams": 1, "groups": 1, "sinks": 1, "sources": 1,
                   "users": 1103, "keys": 2}
        self.assertEqual({kind: one["created"] for kind, one in planned.items() if "created" in one}, created)
        # The node lists its kinds in this error, so a new kind needs a record in this test.
        listed = re.search("some of (.*)", new.api("POST", "/export/records?except=x").json["detail"])
        self.assertCountEqual(listed[1].split(", "), created)
        self.assertEqual(self.ctl(new, "export", "-").stdout, self.exported)
        self.assertIn("Nothing was changed", self.ctl(new, "import", "-", stdin=self.exported).stdout)

        # The other routes agree too, so the export has dropped no field.
        def shown(node, path):
            items = (response := node.api("GET", path).json).get("items", [response])
            own = ("revision", "createdAt", "lastUsedAt")
            return [{name: value for name, value in item.items() if name not in own} for item in items]

        for path in ("/tenants/acme", "/bans", "/keys", "/rules", "/rules?tenant=acme", "/rules?tenant=bare"):
            self.assertEqual(shown(new, path), shown(self.node, path), path)
        for path in ("/streams/history?tenant=acme", "/groups/jobs?tenant=bare", "/sinks/copy", "/sources/far"):
            self.assertEqual(*(node.api("GET", path).json["definition"] for node in (new, self.node)), path)
        self.assertTrue(new.api("GET", "/sources/far").json["paused"])
        self.assertTrue(new.api("GET", "/cluster/balancer").json["isPaused"])
        self.assertEqual(new.api("GET", "/whoami", key=self.key).json["tenant"], "acme")
        self.assertEqual(new.login(user="implicit/ann", password="correct horse"), 0)
        for name in ("jos\u00e9", "jose\u0301"):
            self.assertEqual(new.login(user="acme/" + name, password=self.secrets[name]), 0)

    def test_an_import_that_is_refused_changes_nothing_and_a_partial_one_is_continued(self):
        new = self.empty_node()
        records = [json.loads(line) for line in self.exported.splitlines()[1:-1]]
        records[0]["settings"]["TotalStreamBytes"] = "1MiB"
        done = self.ctl(new, "import", "-", stdin=text_of(*records), code=1)
        self.assertRegex(done.stderr, r"input:\d+: streams 'history' of tenant 'acme'.*nothing was changed")
        self.assertEqual(new.api("GET", "/tenants/acme").status, 404)
        self.assertEqual(new.api("GET", "/users?allTenants=true").json["items"], [])
        self.imported(new, text_of(*records), "--only", "tenants", "--only", "rules")
        actions = self.imported(new, self.exported)
        self.assertEqual((actions["tenants"], actions["rules"]), ({"replaced": 1, "unchanged": 1}, {"unchanged": 3}))
        self.assertEqual(self.ctl(new, "export", "-").stdout, self.exported)

    def test_an_import_replaces_no_key_resumes_no_sink_and_changes_voters_only_on_request(self):
        new = self.empty_node()
        key = new.api("POST", "/keys", {"name": "own", "role": "admin"}).json["key"]
        actions = self.imported(new, self.exported, "--only", "keys", "--only", "sinks", "--paused")
        self.assertEqual(actions, {"sinks": {"created": 1}, "keys": {"created": 1, "skipped": 1}})
        self.assertEqual(new.api("GET", "/whoami", key=key).json["role"], "admin")
        self.assertIn("stays paused", self.ctl(new, "import", "-", "--only", "sinks", stdin=self.exported).stderr)
        self.assertTrue(new.api("GET", "/sinks/copy").json["paused"])
        text = text_of({"kind": "voters", "store": "inbox", "voters": 5},
                       {"kind": "keys", "name": "old", "role": "admin", "sha256": "0" * 64, "expiresAt": 10**12})
        self.assertEqual(self.imported(new, text), {"keys": {"skipped": 1}, "voters": {"skipped": 1}})
        self.assertIn("tooFewNodes", self.ctl(new, "import", "-", "--only", "voters", stdin=text, code=1).stderr)

    def test_a_faulty_file_changes_nothing_and_no_error_has_a_hash(self):
        tenant = {"kind": "tenants", "name": "first", "settings": {}}
        user = {"kind": "users", "tenant": "acme", "name": "ann", "passwordHash": "hunter2"}
        key = {"kind": "keys", "name": "k", "role": "admin", "sha256": "0" * 64}
        faults = {
            "is incomplete": text_of(tenant).rsplit("{", 1)[0],
            "does not begin": json.dumps(tenant),
            "version 1": text_of(tenant).replace('"version": 1', '"version": 2'),
            ":3: would replace what line 2": text_of(tenant, tenant),
            ":3: 'kind' is none of": text_of(tenant, {"kind": "schemas"}),
            ":3: 'passwordHash'": text_of(tenant, user),
            ":3: 'Tenant' is not a member": text_of(tenant, key | {"Tenant": "acme"}),
            ":3: 'tenant' is not": text_of(tenant, key | {"tenant": ""}),
            ":3: 'expiresAt' must be in milliseconds": text_of(tenant, key | {"expiresAt": LATER // 1000}),
            ":3: text:1": text_of(tenant, {"kind": "rules", "format": "apus", "text": "nonsense"})}
        for expected, text in faults.items():
            stderr = self.ctl(self.node, "import", "-", stdin=text, code=64).stderr
            self.assertIn(expected, stderr)
            self.assertNotIn("hunter2", stderr)
        self.assertEqual(self.node.api("GET", "/tenants/first").status, 404)

    def test_the_file_is_private_and_is_not_overwritten_by_mistake(self):
        file = self.cluster.directory / "apus.jsonl"
        self.ctl(self.node, "export", file, "--key-file", self.cluster.write("own", self.key), code=1)
        self.assertFalse(file.exists())
        self.ctl(self.node, "export", file, "--except", "users", "--except", "sources")
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        kept = [line for line in self.exported.splitlines() if json.loads(line)["kind"] not in ("users", "sources")]
        self.assertEqual(file.read_text().splitlines(), kept)
        self.assertIn("--replace", self.ctl(self.node, "export", file, code=64).stderr)
        self.ctl(self.node, "export", self.cluster.directory, "--replace", code=64)
        self.ctl(self.node, "export", file, "--replace")
        self.assertEqual(file.read_text(), self.exported)

    def test_only_the_cluster_administrator_locks_a_ban(self):
        ban = {"client": "x", "locked": True}
        self.assertEqual(self.node.api("POST", "/bans", ban, key=self.key).status, 403)
        self.assertEqual(self.node.api("POST", "/import/bans", {"bans": [ban]}, key=self.key).status, 403)
