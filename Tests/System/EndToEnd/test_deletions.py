"""A deleted tenant or user leaves nothing to the next one of its name."""

import concurrent.futures
import json
import signal
import unittest

import harness

NOT_AUTHORIZED = 0x87
BANNED = 0x8A
# So many that their removal takes many commands, and waits for their routes.
MANY_SESSIONS = 2_500


class DeletionTest(harness.ClusterTest):
    """Each test has tenants of its own. Every user has the password `secret`."""

    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": ["store"],
                "tenantDefaults.ExtendedTopics": True}

    def call(self, status, method, path, body=None, **options):
        response = self.node.api(method, path, body, **options)
        self.assertEqual(response.status, status, response)
        return response.json if response.body else None

    def ctl(self, *arguments):
        done = self.node.ctl(*arguments, timeout=600)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def put_user(self, tenant, user):
        return self.node.api("PUT", f"/users/{user}?tenant={tenant}", {"password": "secret", "algorithm": "pbkdf2"})

    def add_user(self, tenant, user="ann"):
        self.assertEqual(self.put_user(tenant, user).status, 201)

    def client(self, tenant, client_id="", user="ann", node=0, **options):
        """Waits until the node knows the user."""
        login = {"user": f"{tenant}/{user}", "password": "secret"}
        harness.wait_until(lambda: self.nodes[node].login(**login) == 0, "the user may log in")
        return self.connect(self.nodes[node], client_id, **login, **options)

    def publish(self, tenant, topic, **fields):
        self.call(200, "POST", "/publish", {"tenant": tenant, "topic": topic, "payload": "old", "qos": 1} | fields)

    def add_sessions(self, tenant, user, count):
        """Creates offline sessions that subscribe to `all`."""
        for first in range(0, count, 25):
            items = [{"clientID": f"{user}-{number}", "user": user, "subscription": {"filter": "all", "qos": 1}}
                     for number in range(first, min(first + 25, count))]
            body = self.call(200, "POST", f"/import/subscriptions?tenant={tenant}", {"subscriptions": items})
            self.assertNotIn('"error"', json.dumps(body))

    def sessions(self, tenant):
        found, cursor = [], ""
        while cursor is not None:
            page = self.call(200, "GET", f"/sessions?tenant={tenant}&limit=1000&cursor={cursor}")
            found, cursor = found + [item["clientID"] for item in page["items"]], page.get("cursor")
        return sorted(found)

    def crash_during(self, path, has_begun):
        """Kills every node as soon as the deletion is stored, and starts them again."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(self.nodes[-1].api, "DELETE", path)
            harness.wait_until(has_begun, "the deletion is stored")
            self.cluster.restart(signal.SIGKILL)


class TenantDeletionTests(DeletionTest):
    def test_a_purge_removes_every_kind_of_data_and_spares_other_tenants(self):
        for tenant in "left", "quiet":
            self.call(201, "PUT", f"/tenants/{tenant}", {})
            self.add_user(tenant)
            with self.client(tenant, "backend", clean=False) as backend:
                for topic_filter in "orders/#", "$share/team/jobs", "$oshare/line/steps":
                    backend.subscribe(topic_filter)
            for topic in "orders/1", "jobs", "steps", "$delayed/3600/later":
                self.publish(tenant, topic)
            for topic in "door/code", "$private/code":
                self.publish(tenant, topic, retain=True)
        wills = [
            self.client("left", "clean", node=1, will=("status/clean", "gone"), will_retain=True),
            self.client("left", "kept", node=2, clean=False, will=("status/kept", "gone"), will_retain=True)]
        self.client("left", "away", clean=False, will=("status/away", "gone", {"will_delay": 3000})).close()
        neighbour = self.client("quiet", "watcher", node=1)

        self.assertIn("Removed sessions: 3.", self.ctl("tenants", "delete", "left", "--purge"))
        self.assertEqual([client.wait_closed() for client in wills], [NOT_AUTHORIZED] * 2)
        # This finds neither a record nor any data.
        self.call(404, "DELETE", "/tenants/left")

        self.ctl("tenants", "set", "left")
        self.add_user("left")
        successor = self.client("left", "backend", node=2, clean=False)
        self.assertFalse(successor.session_present)
        for topic_filter in "#", "$private/#", "$share/team/jobs", "$oshare/line/steps":
            successor.subscribe(topic_filter)
        self.publish("left", "new")
        self.assertEqual([successor.receive().topic, successor.pending()], ["new", []])
        self.assertEqual(self.call(200, "GET", "/delayed?tenant=left")["total"], 0)

        self.assertTrue(neighbour.is_connected())
        backend = self.client("quiet", "backend", clean=False)
        self.assertEqual(sorted(backend.receive().topic for _ in range(3)), ["jobs", "orders/1", "steps"])
        neighbour.subscribe("$private/#")
        self.assertEqual(neighbour.receive().topic, "$private/code")
        self.assertEqual(self.call(200, "GET", "/delayed?tenant=quiet")["total"], 1)

    def test_a_tenant_with_data_is_deleted_only_with_purge(self):
        fillers = {
            "persistent sessions": lambda tenant: self.add_sessions(tenant, "ann", 1),
            "retained messages": lambda tenant: self.publish(tenant, "$private/code", retain=True),
            "delayed messages": lambda tenant: self.publish(tenant, "$delayed/3600/later"),
        }
        for kind, fill in fillers.items():
            with self.subTest(kind):
                tenant = kind.split()[0]
                self.call(201, "PUT", f"/tenants/{tenant}", {})
                fill(tenant)
                problem = self.call(409, "DELETE", f"/tenants/{tenant}")
                self.assertEqual(problem["code"], "tenantNotEmpty")
                self.assertRegex(problem["detail"], f"{kind}: 1.*--purge")
                self.assertEqual(self.call(200, "GET", f"/tenants/{tenant}")["source"], "store")
                self.ctl("tenants", "delete", tenant, "--purge")
                self.call(404, "DELETE", f"/tenants/{tenant}")

    def test_one_refusal_names_every_definition_in_the_way(self):
        self.call(201, "PUT", "/tenants/defined", {})
        self.call(201, "PUT", "/sinks/copy", {"tenant": "defined", "topics": ["in"], "republish": {"topic": "out"}})
        self.call(201, "PUT", "/groups/team?tenant=defined", {"filter": "in"})
        self.call(201, "PUT", "/streams/log?tenant=defined", {"topics": ["in"], "keep": {"bytes": "1MiB"}})
        detail = self.call(409, "DELETE", "/tenants/defined?purge=true")["detail"]
        for subject in "sink 'copy'", "group 'team'", "stream 'log'":
            self.assertIn(subject, detail)

    def test_the_data_of_a_tenant_without_a_record_can_be_purged(self):
        self.publish("implicit", "door/code", retain=True)
        self.call(412, "DELETE", "/tenants/implicit?purge=true", headers={"If-Match": '"1"'})
        self.ctl("tenants", "delete", "implicit", "--purge")
        self.call(404, "DELETE", "/tenants/implicit?purge=true")

    def test_a_successor_sees_no_drops_or_refusals_of_the_purged_tenant(self):
        def histories(tenant):
            return [len(self.call(200, "GET", f"/{kind}?tenant={tenant}")["items"]) for kind in ("drops", "refusals")]
        for tenant in "former", "other":
            self.call(201, "PUT", f"/tenants/{tenant}", {})
            self.add_user(tenant)
            self.add_sessions(tenant, "ann", 1)
            self.publish(tenant, "all", qos=0)
            self.assertNotEqual(self.node.login(user=f"{tenant}/ann", password="wrong"), 0)
            harness.wait_until(lambda tenant=tenant: all(histories(tenant)), "both histories have an entry")
        self.ctl("tenants", "delete", "former", "--purge")
        self.call(201, "PUT", "/tenants/former", {})
        harness.wait_until(lambda: histories("former") == [0, 0], "the histories are empty")
        self.assertTrue(all(histories("other")))

    def test_a_successor_can_use_the_idempotency_keys_again(self):
        for payload in "old", "new":
            self.call(201, "PUT", "/tenants/keyed", {})
            message = {"tenant": "keyed", "topic": "a", "payload": payload, "qos": 1, "retain": True}
            self.call(200, "POST", "/publish", message, headers={"Idempotency-Key": "first"})
            self.assertIn(payload, self.ctl("retained", "show", "a", "--tenant", "keyed"))
            self.ctl("tenants", "delete", "keyed", "--purge")

    def test_a_purge_finishes_after_a_crash_and_the_name_is_refused_until_then(self):
        self.call(201, "PUT", "/tenants/large", {})
        self.add_user("large")
        self.add_sessions("large", "ann", MANY_SESSIONS)
        self.publish("large", "all", retain=True)
        self.crash_during("/tenants/large?purge=true", lambda: "revision" not in self.node.api(
            "GET", "/tenants/large").json)

        def is_accepted():
            response = self.node.api("PUT", "/tenants/large", {})
            if response.status != 201:
                self.assertEqual(response.json["code"], "tenantBeingPurged")
            return response.status == 201
        harness.wait_until(is_accepted, "the purge has finished", seconds=300)
        self.assertEqual(self.sessions("large"), [])
        self.add_user("large")
        successor = self.client("large", "ann-0", clean=False)
        successor.subscribe("#")
        self.publish("large", "new")
        self.assertEqual([successor.session_present, successor.receive().topic], [False, "new"])


class DeletedTenantTests(harness.ClusterTest):
    """Nothing verifies the logins here, so they outlast their tenant, as tokens and certificates do."""

    def ctl(self, *arguments, code=0, **options):
        done = self.node.ctl(*arguments, **options)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def test_a_deleted_tenant_stays_deleted_until_it_is_created(self):
        for tenant, flags in ("purged", ["--purge"]), ("plain", []):
            with self.subTest(tenant):
                remedy = f"apus ctl tenants set {tenant}"
                self.ctl("tenants", "set", tenant, "TotalConnections=2")
                device = self.connect(self.node, "pump", user=f"{tenant}/pump")
                self.ctl("tenants", "delete", tenant, *flags)
                self.assertEqual(device.wait_closed(), NOT_AUTHORIZED)
                self.assertEqual(self.node.login("pump", user=f"{tenant}/pump"), NOT_AUTHORIZED)
                self.assertIn(remedy, self.node.api("GET", f"/why?client=pump&tenant={tenant}").body.decode())
                self.assertIn(remedy, self.ctl("tenants", "show", tenant, code=1))
                self.assertIn(remedy, self.ctl("bans", "add", "user", "x", "--tenant", tenant, code=1))
                self.assertEqual(self.node.api("POST", "/publish", {"tenant": tenant, "topic": "a"}).status, 404)
                self.assertEqual(self.node.api("PUT", f"/groups/g?tenant={tenant}", {"filter": "a"}).status, 409)
                self.assertNotIn(tenant, self.ctl("tenants", "list"))
                self.assertIn(remedy, self.ctl("tenants", "set", tenant, "--reset", "TotalConnections", code=1))
                self.assertIn("had been deleted", self.ctl("tenants", "set", tenant))
                self.assertEqual(self.node.login("pump", user=f"{tenant}/pump"), 0)

    def test_an_import_admits_the_clients_of_a_deleted_tenant_only_after_its_bans(self):
        self.ctl("tenants", "set", "undone", "TotalConnections=9")
        self.ctl("bans", "add", "user", "stolen", "--tenant", "undone")
        exported = self.node.ctl("export", "-", "--only", "tenants", "--only", "bans").stdout
        self.ctl("tenants", "delete", "undone", "--purge")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            importing = pool.submit(self.ctl, "import", "-", stdin=exported)
            while not importing.done():
                self.assertNotEqual(self.node.login(user="undone/stolen"), 0)
            self.assertIn("creates it again", importing.result())
        self.assertEqual([self.node.login(user=f"undone/{user}") for user in ("stolen", "pump")], [BANNED, 0])
        self.assertEqual(self.node.api("GET", "/tenants/undone").json["settings"], {"TotalConnections": 9})

    def test_an_import_names_the_line_that_creates_a_tenant_which_had_no_record(self):
        self.ctl("bans", "add", "user", "stolen", "--tenant", "implied")
        start, *rest = self.node.ctl("export", "-", "--only", "bans").stdout.splitlines()
        self.ctl("tenants", "delete", "implied", "--purge")
        line = '{"kind":"tenants","name":"implied","settings":{}}'
        refusal = self.ctl("import", "-", stdin="\n".join([start, *rest]), code=1)
        self.assertIn(f"add the line {line}", refusal)
        self.assertNotIn("tenants set", refusal)
        self.assertIn("creates it again", self.ctl("import", "-", stdin="\n".join([start, line, *rest])))
        self.assertEqual([self.node.login(user=f"implied/{user}") for user in ("stolen", "pump")], [BANNED, 0])

    def test_an_import_repeats_a_deletion_only_for_a_tenant_that_does_not_exist(self):
        self.ctl("tenants", "set", "stored")
        self.connect(self.node, user="connected/pump")
        names = ["absent", "stored", "connected"]
        records = [{"kind": "tenants", "name": name, "deleted": True} for name in names]
        text = "\n".join(map(json.dumps, [{"kind": "start", "version": 1}, *records, {"kind": "end"}]))
        self.assertEqual(self.ctl("import", "-", stdin=text).count("it exists in this cluster"), 2)
        self.assertEqual([self.node.login(user=f"{name}/pump") for name in names], [NOT_AUTHORIZED, 0, 0])
        exported = map(json.loads, self.node.ctl("export", "-", "--only", "tenants").stdout.splitlines())
        self.assertEqual([record for record in exported if "deleted" in record], records[:1])


class UserDeletionTests(DeletionTest):
    def test_the_sessions_go_with_their_user(self):
        for tenant, user in ("firm", "ann"), ("firm", "bob"), ("other", "ann"):
            self.add_user(tenant, user)
            self.add_sessions(tenant, user, 2)
        online = self.client("firm", "online", node=1, clean=False)
        self.publish("firm", "all")
        self.assertEqual(self.ctl("users", "delete", "firm/ann"), "User firm/ann is deleted. Removed sessions: 3.\n")
        self.assertEqual(online.wait_closed(), NOT_AUTHORIZED)
        self.assertEqual([self.sessions("firm"), self.sessions("other")], [["bob-0", "bob-1"], ["ann-0", "ann-1"]])
        self.add_user("firm")
        self.assertFalse(self.client("firm", "ann-0", node=2, clean=False).session_present)
        self.assertEqual(self.client("firm", "bob-0", "bob", clean=False).receive().topic, "all")

    def test_the_sessions_stay_on_request_and_with_a_new_password(self):
        self.add_user("moving")
        self.add_sessions("moving", "ann", 1)
        self.publish("moving", "all")
        self.assertEqual(self.put_user("moving", "ann").status, 200)
        self.assertEqual(self.ctl("users", "delete", "moving/ann", "--keep-sessions"), "User moving/ann is deleted.\n")
        self.add_user("moving")
        self.assertEqual(self.client("moving", "ann-0", clean=False).receive().topic, "all")

    def test_the_delayed_messages_go_with_their_user_unless_the_sessions_stay(self):
        for user in "ann", "bob", "eve":
            self.add_user("timers", user)
            self.assertEqual(self.client("timers", user=user).publish("$delayed/3600/door", user), 0)
        self.ctl("users", "delete", "timers/ann")
        self.ctl("users", "delete", "timers/bob", "--keep-sessions")
        waiting = self.call(200, "GET", "/delayed?tenant=timers")["items"]
        self.assertEqual(sorted(item["user"] for item in waiting), ["bob", "eve"])

    def test_the_api_reports_the_sessions_only_if_asked(self):
        for headers, status, body in ({}, 204, None), (
                {"Prefer": "return=representation"}, 200, {"complete": True, "sessions": 1}):
            self.add_user("api")
            self.add_sessions("api", "ann", 1)
            self.assertEqual(self.call(status, "DELETE", "/users/ann?tenant=api", headers=headers), body)
        self.call(404, "DELETE", "/users/ann?tenant=api")

    def test_a_successor_resumes_no_session_after_a_crash(self):
        self.add_user("fleet")
        self.add_sessions("fleet", "ann", MANY_SESSIONS)
        self.crash_during("/users/ann?tenant=fleet", lambda: self.node.api(
            "GET", "/users/ann?tenant=fleet").status == 404)
        self.add_user("fleet")

        def is_accepted():
            with self.node.connect("ann-0", user="fleet/ann", password="secret", clean=False) as successor:
                self.assertIn(successor.code, [0, NOT_AUTHORIZED])
                self.assertFalse(successor.session_present)
                return successor.code == 0
        harness.wait_until(is_accepted, "the sessions are removed", seconds=300)
        self.assertEqual(self.sessions("fleet"), ["ann-0"])


if __name__ == "__main__":
    unittest.main()
