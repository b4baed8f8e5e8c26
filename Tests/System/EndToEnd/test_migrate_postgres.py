"""Converts the PostgreSQL logins of EMQX and mosquitto-go-auth, and logs in with the result."""

import contextlib
import unittest

import destinations
import harness
from login_database import QUERY, RULES_QUERY, LoginDatabase, digest, go_auth_hash
from migration import MigrationTest
from service_test import BAD_PASSWORD, NOT_AUTHORIZED


@unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
class PostgresMigrationTests(MigrationTest):
    @classmethod
    def setUpClass(cls):
        cls.database = database = cls.enterClassContext(contextlib.closing(LoginDatabase()))
        database.start()
        database.reset()
        users = enumerate(["o'ann", "root", "+"])
        database.insert("test_user", *((number, name, go_auth_hash(), name == "root") for number, name in users))
        rights = {"up/%u/%c": [2], "both/+": [1, 4], "read": [1], "subscribe": [4], "wide/#": [4], "wide/a": [1],
                  "wider": [1], "jobs/#": [1], "$share/crew/jobs/a": [4], "${clientid}": [2], "eq x": [2]}
        database.insert("test_acl", (2, "x", 2), *((0, topic, rw) for topic, all_rw in rights.items() for rw in all_rw))

    def go_auth(self, *lines):
        password = self.database.password.replace("\\", "\\\\").replace("'", "\\'")
        options = [
            "backends files, postgres", "pg_host 127.0.0.1", f"pg_port {self.database.port}", "pg_dbname postgres",
            "pg_user apus", f"pg_password '{password}'", "pg_sslmode disable",
            "pg_userquery SELECT password_hash AS \"$1\" FROM test_user WHERE username = $1 LIMIT 1; -- one's hash",
            "pg_superquery SELECT count(*) FROM test_user WHERE username = $1 AND is_admin",
            "pg_aclquery SELECT topic FROM test_acl JOIN test_user ON id = test_user_id WHERE username=$1 AND rw=$2"]
        self.configure("auth_plugin /mosquitto/go-auth.so", *("auth_opt_" + option for option in options), *lines)

    def test_the_users_of_go_auth_keep_their_rights_and_gain_none(self):
        self.go_auth("allow_anonymous true")
        report = self.migrate("--no-database")
        self.assertRegex(report, "backend .files. are not carried over")
        self.assertNotIn("\\secret", report + self.node.config.read_text())
        self.assertEqual((self.output / "postgres.password").stat().st_mode & 0o077, 0)
        for login in ({}, {"user": "eve"}, {"user": "root", "password": "wrong"}):
            self.assertNotEqual(self.connect(**login).code, 0, login)
        ann = self.connect("pump", "o'ann")
        topics = ["up/o'ann/pump", "up/root/pump", "both/a", "read", "subscribe", "wide/a", "wide/b", "wider", "pump",
                  "x", "jobs/a", "jobs/b"]
        self.assertEqual([topic for topic in topics if ann.publish(topic) < 0x80], ["up/o'ann/pump"])
        self.assertEqual([topic for topic in topics if ann.subscribe(topic) < 0x80], ["both/a", "wide/a", "jobs/a"])
        self.assertEqual(self.connect("root", "root").subscribe("#"), 1)
        self.assertEqual(self.connect("wildcard", "+").publish("x"), NOT_AUTHORIZED)

    def test_a_user_of_go_auth_keeps_thousands_of_rights(self):
        self.database.insert("test_user", (3, "backend", go_auth_hash(), False))
        self.database.run("INSERT INTO test_acl SELECT 3, 'site/' || n || '/#', rw "
                          "FROM generate_series(1, 5000) n, unnest(ARRAY[1, 2, 4]) rw")
        self.go_auth()
        self.migrate("--no-database")
        client = self.connect("backend", "backend")
        for action in client.publish, client.subscribe:
            self.assertEqual([action(f"site/{n}/a") < 0x80 for n in (1, 5000, 5001)], [True, True, False])

    def test_a_name_as_client_id_is_converted(self):
        self.go_auth("use_username_as_clientid true")
        self.migrate("--no-database")
        self.assertEqual(self.connect("fixed", "root").code, 0)
        self.assertEqual([item["clientID"] for item in self.node.api("GET", "/sessions").json["items"]], ["root"])

    def test_disabled_superusers_stay_disabled(self):
        self.go_auth("auth_opt_disable_superuser true")
        self.migrate("--no-database")
        self.assertEqual(self.connect("root", "root").subscribe("#"), NOT_AUTHORIZED)

    def test_what_would_widen_the_access_of_go_auth_is_refused(self):
        self.write("acl", "topic read a\n")
        cases = {"auth_opt_check_prefix true": "check_prefix", "auth_opt_pg_register user": "pg_register",
                 "auth_opt_use_clientid_as_username true": "use_clientid", "auth_opt_backends mysql": "may restrict",
                 "acl_file acl": "beside go-auth",
                 "auth_plugin /other/go-auth.so": "may restrict", "auth_opt_pg_userquery SELECT $3": "the query"}
        for line, text in cases.items():
            with self.subTest(line):
                self.go_auth(line)
                self.assert_refused(text, "--no-database")

    def test_no_error_about_a_file_of_emqx_quotes_a_password(self):
        login = f'authentication {{backend = postgresql, database = d, username = u, query = "{QUERY}", '
        for text in ('password = "hunter2"', '{"password": "hunter2"}', 'a {password = hunter2}',
                     'auth.mysql.password = hunter2', login + 'server = "postgres://u:hunter2@localhost"}',
                     login + 'server = "localhost password=hunter2"}', login + 'password = "hunter2}',
                     login + 'password = a hunter2}', login + 'password = ${hunter2}}'):
            done = harness.apus("migrate", "emqx", self.cluster.write("emqx.conf", text))
            self.assertEqual(done.returncode, 1, text)
            self.assertNotIn("hunter2", done.stdout + done.stderr)

    def convert_emqx(self, *lines, sources=""):
        server = 'server = "localhost", database = postgres, username = apus'
        return harness.apus("migrate", "emqx", self.cluster.write("emqx.conf", "\n".join([
            f'authentication = [{{backend = postgresql, {server}, query = "{QUERY}"}}, {{backend = http}}]',
            f'authorization.sources = [{sources}{{type = postgresql, {server}, query = "{RULES_QUERY}"}}]', *lines])))

    def test_a_denied_publish_costs_what_it_did_in_emqx(self):
        done = self.convert_emqx()
        self.assertIn("deniedPublish: drop", done.stdout)
        self.assertIn("restrict only the method postgres", done.stderr)
        self.assertIn("deniedPublish: disconnect", self.convert_emqx("authorization.deny_action = disconnect").stdout)

    def test_a_file_of_emqx_that_would_overrule_all_rows_is_named(self):
        source = '{type = file, path = "/opt/emqx/etc/first.conf"}, '
        self.assertIn("unless this file ends by allowing everything", self.convert_emqx(sources=source).stderr)
        for last, warns in [("", True), ("{deny, all}.", True), ("{allow, all}.", False)]:
            self.cluster.write("first.conf", '{deny, all, subscribe, ["secret"]}.\n' + last)
            done = self.convert_emqx(sources=source)
            self.assertEqual((done.returncode, "does not end by allowing" in done.stderr), (0, warns), last)

    def test_the_users_of_emqx_keep_their_rights_and_gain_none(self):
        self.database.add_user("site/ann", digest("saltsecret"))
        self.database.add_rule("site/ann", "allow", "subscribe", "down/${clientid}")
        server = (f'server = "{self.database.address}", database = postgres, username = apus\n'
                  f'password = "file://{self.cluster.write("password", self.database.password)}"')
        done = harness.apus("migrate", "emqx", self.cluster.write("emqx.conf", f"""
            authentication = [{{mechanism = password_based, backend = postgresql, {server}, query = "{QUERY}"}}]
            authorization.sources = [{{type = postgresql, {server}, query = "{RULES_QUERY}"}}]
            """))
        self.assertEqual(done.returncode, 0, done.stderr)
        node = self.cluster.add_node()
        node.config.write_text(done.stdout)
        node.start()
        self.assertEqual(node.login(user="site/ann", password="wrong"), BAD_PASSWORD)
        with node.connect("pump", user="site/ann", password="secret") as ann:
            self.assertEqual([ann.subscribe("down/pump"), ann.subscribe("down/#")], [1, NOT_AUTHORIZED])
