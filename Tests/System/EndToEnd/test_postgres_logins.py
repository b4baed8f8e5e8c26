"""The login method `postgres`, against PostgreSQL and PgBouncer."""

import concurrent.futures
import contextlib
import hashlib
import json
import unittest

import destinations
import harness
from harness import wait_until
from login_database import QUERY, RULES_QUERY, SECRET_HASH, LoginDatabase, digest, go_auth_hash
from service_test import BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, ServiceTest

NO_SUBSCRIBERS = 16
# Hashes of "secret" by libxcrypt and libargon2.
BCRYPT = "$2a$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a"
ARGON2 = "$argon2id$v=19$m=4096,t=3,p=2$c2l4dGVlbiBieXRlcy4uLg$/eJxEX5ROJ7GNFhCPqnwXGVzOcBHEe6X4W8Nx7hzvow"


@unittest.skipUnless(destinations.INITDB and destinations.PGBOUNCER, destinations.REMEDY)
class PostgresLoginTests(ServiceTest):
    @classmethod
    def options(cls):
        cls.certificate = cls.cluster.certificate()
        cls.database = cls.enterClassContext(contextlib.closing(LoginDatabase(cls.certificate)))
        cls.database.start()
        return {"loops": 2}

    def setUp(self):
        self.database.reset()
        self.database.add_user("ann")

    def use(self, order=("postgres",), **changes):
        method = self.database.method(self.cluster, **changes)
        self.configure(authentication={"order": order, "postgres": method})

    def code(self, user="ann", password="secret"):
        return self.login(user=user, password=password, timeout=harness.PATIENCE_SECONDS)

    def client(self, client_id, user="ann"):
        return self.connect(self.node, client_id, user=user, password="secret")

    def store(self, user, password):
        response = self.node.api("PUT", f"/users/{user}", {"password": password})
        self.assertLess(response.status, 300, response.text)
        self.addCleanup(self.node.api, "DELETE", f"/users/{user}")

    def assert_verifies(self, password_hash, **options):
        with self.subTest(password_hash, **options):
            user = f"user-{next(self.numbers)}"
            self.database.add_user(user, password_hash)
            self.use(**options)
            codes = [self.code(user, password) for password in ("secret", "secreT", "")]
            self.assertEqual(codes, [0, BAD_PASSWORD, BAD_PASSWORD])

    def test_the_hashes_of_emqx_are_verified(self):
        for name in ("md5", "sha1", "sha256", "sha512"):
            self.assert_verifies(digest("secretsalt", name), hash=name)
        self.assert_verifies(digest("saltsecret").upper(), saltPosition="prefix")
        self.assert_verifies(digest("secret"), saltPosition="none")
        self.assert_verifies("secret", hash="plain", saltPosition="none")
        self.assert_verifies(BCRYPT, hash="auto")
        for name, length in {"md5": 16, "sha1": 32, "sha224": 28, "sha256": 32, "sha384": 48, "sha512": 20}.items():
            key = hashlib.pbkdf2_hmac(name, b"secret", b"salt", 1000, length)
            self.assert_verifies(key.hex(), hash="pbkdf2-" + name, iterations=1000)

    def test_the_hashes_of_go_auth_are_verified(self):
        options = {"hash": "auto", "query": "SELECT password_hash AS pass FROM mqtt_user WHERE username = ${username}"}
        other_form = go_auth_hash().replace("=", "").replace("PBKDF2$sha512$1000", "$pbkdf2-sha512$i=1000,l=64")
        for text in (go_auth_hash(), go_auth_hash(length=32), go_auth_hash("sha256"), other_form, BCRYPT, ARGON2):
            self.assert_verifies(text, **options)
        self.assert_verifies(go_auth_hash(salt_text="sixteen bytes..."), saltEncoding="plain", **options)

    def test_an_empty_password_opens_no_account(self):
        slow = hashlib.pbkdf2_hmac("sha256", b"", b"salt", 1000).hex()
        for name, stored in {"sha256": digest("salt"), "plain": "salt", "pbkdf2-sha256": slow}.items():
            self.database.add_user(name, stored)
            self.use(("postgres", "anonymous"), hash=name, **({"iterations": 1000} if stored == slow else {}))
            self.assertEqual([self.code(name, ""), self.code(name, None)], [BAD_PASSWORD] * 2, name)
        self.assertEqual(self.code("rowless", None), 0)

    def test_quotes_in_a_user_name_are_only_text(self):
        self.use()
        for name in ("o'brien", 'say "hi"', "back\\slash", "$1", "${clientid}", "zoë"):
            self.database.add_user(name)
            self.assertEqual(self.code(name), 0, name)
        for name in ("ann' --", "' OR username = 'ann", "an%", "ann "):
            self.assertEqual(self.code(name), BAD_PASSWORD, name)

    def test_the_rows_of_emqx_decide_what_a_client_may_do(self):
        self.database.add_user("root", is_superuser=True)
        self.database.add_user("ruleless")
        self.database.add_rule("ann", "deny", "publish", "up/#", retain=1)
        self.database.add_rule("ann", "allow", "publish", "up/${username}/${clientid}", qos=1)
        self.database.add_rule("ann", "deny", "subscribe", "down/secret")
        self.database.add_rule("ann", "allow", "all", "down/#")
        self.use(rulesQuery=RULES_QUERY)
        ann, root = self.client("a"), self.client("r", "root")
        self.assertEqual([ann.publish("up/ann/a"), ann.subscribe("down/#")], [NO_SUBSCRIBERS, 1])
        denied = [ann.publish("up/ann/b"), ann.publish("up/ann/a", qos=2), ann.publish("up/ann/a", retain=True),
                  ann.subscribe("up/ann/a"), self.client("n", "ruleless").publish("down/open")]
        self.assertEqual(denied, [NOT_AUTHORIZED] * 5)
        self.assert_logged("see any rules from the login")
        self.assertNotRegex(self.node.log, "access rules deny.*authorisation.file")
        root.publish("down/secret")
        root.publish("down/open")
        self.assertEqual(ann.receive().topic, "down/open")

    def test_many_rows_keep_their_order_and_conditions_and_follow_a_change(self):
        self.database.add_rule("ann", "allow", "all", "a/open")
        self.database.add_rule("ann", "deny", "all", "a/#")
        self.database.add_rule("ann", "allow", "publish", "b", qos=2)
        self.database.insert("mqtt_acl (username, permission, action, topic)",
                             *(("ann", "allow", "all", f"{root}/{n}") for root in "ac" for n in range(600)))
        self.use(rulesQuery=RULES_QUERY)
        def allowed(client):
            return [topic for topic in ("a/open", "a/1", "b", "c/599", "c/600") if client.publish(topic) < 0x80]
        self.assertEqual([allowed(self.client(name)) for name in "xy"], [["a/open", "c/599"]] * 2)
        self.database.run("UPDATE mqtt_acl SET topic = 'c/600' WHERE topic = 'c/599'")
        self.assertEqual(allowed(self.client("z")), ["a/open", "c/600"])

    def test_denials_mean_what_they_do_in_emqx_if_the_default_allows(self):
        self.database.add_user("bob")
        self.database.add_rule("ann", "deny", "all", "#")
        self.database.add_rule("bob", "deny", "subscribe", "eq #")
        self.use(rulesQuery=RULES_QUERY, aclDefault="allow")
        self.assertEqual(self.client("a").subscribe("$SYS/#"), NOT_AUTHORIZED)
        bob = self.client("b", "bob")
        self.assertEqual([bob.subscribe("#"), bob.subscribe("c/#")], [NOT_AUTHORIZED, 1])

    def test_a_client_id_cannot_put_a_wildcard_into_a_rule(self):
        self.use(rulesQuery="SELECT 'allow subscribe down/' || ${clientid} AS rule")
        self.assertEqual(self.client("a").subscribe("down/a"), 1)
        for client_id in ("+", "#", "a down/b"):
            self.assertEqual(self.node.login(client_id, user="ann", password="secret"), BAD_PASSWORD)

    def test_a_query_without_the_tenant_admits_only_to_the_configured_one(self):
        self.database.add_user("other/bob")
        self.use(tenant="fleet")
        self.assertEqual(self.code("other/ann"), BAD_PASSWORD)
        for client_id, user in {"plain": "ann", "slash": "other/bob"}.items():
            self.client(client_id, user)
            self.assertEqual(self.node.api("GET", f"/sessions/{client_id}?tenant=fleet").status, 200)

    def test_a_query_with_the_tenant_keeps_tenants_apart(self):
        self.database.run("ALTER TABLE mqtt_user ADD tenant text DEFAULT 'acme'")
        self.use(query=QUERY.replace("WHERE", "WHERE tenant = ${tenant} AND"), cacheTime="30s")
        self.client("pump", "acme/ann")
        self.assertEqual(self.node.api("GET", "/sessions/pump?tenant=acme").status, 200)
        for user in ("ann", "other/ann"):
            self.assertEqual(self.node.login("pump", user=user, password="secret"), BAD_PASSWORD)

    def test_only_a_user_without_a_row_passes_on_to_the_next_method(self):
        self.use(["postgres", "store"])
        for user in ("ann", "bob"):
            self.store(user, "stored")
        self.assertEqual([self.code(user, "stored") for user in ("bob", "ann", "eve")], [0, BAD_PASSWORD, BAD_PASSWORD])

    def test_an_unusable_result_refuses_the_login_and_harms_no_other_user(self):
        self.database.run("ALTER TABLE mqtt_user DROP CONSTRAINT mqtt_user_username_key")
        hashes = {"twice": SECRET_HASH, "short": SECRET_HASH[:32], "empty": "", "null": None, "rule": SECRET_HASH}
        for user, text in [*hashes.items(), ("twice", SECRET_HASH)]:
            self.database.add_user(user, text)
        self.database.add_rule("rule", "dney", "all", "#")
        self.use(["postgres", "anonymous"], query=QUERY.removesuffix(" LIMIT 1"), rulesQuery=RULES_QUERY)
        reasons = {"twice": "several rows", "short": "an unreadable hash", "rule": "an unreadable rule"}
        for user, text in reasons.items():
            # The log folds similar lines.
            self.node.restart()
            self.assertEqual(self.code(user), UNAVAILABLE, user)
            self.assert_logged("returned " + text)
        self.assertEqual({self.code(user) for user in list(hashes) * 5}, {UNAVAILABLE})
        self.assertEqual(self.code(), 0)
        self.assertNotIn(SECRET_HASH[:32], self.node.log)

    def test_an_allow_row_with_an_invalid_filter_is_ignored_and_a_deny_row_refuses_the_login(self):
        self.database.add_user("bob")
        for topic in ("$share/ingest/devices/#", "", "a/#/b", "devices/#"):
            self.database.add_rule("ann", "allow", "subscribe", topic)
        self.database.add_rule("bob", "deny", "subscribe", "$share/ingest/#")
        self.use(rulesQuery=RULES_QUERY)
        backend = self.client("backend")
        self.assertEqual([backend.subscribe("$share/ingest/devices/#"), backend.subscribe("a")], [1, NOT_AUTHORIZED])
        self.assert_logged("a row that allows '$share/ingest/devices/#' is ignored")
        self.assertEqual(self.code("bob"), UNAVAILABLE)

    def test_a_reconnect_gets_the_current_rows(self):
        self.database.add_rule("ann", "allow", "all", "old")
        self.use(rulesQuery=RULES_QUERY)
        self.assertEqual(self.client("pump").subscribe("old"), 1)
        self.database.run("UPDATE mqtt_acl SET topic = 'new'")
        pump = self.client("pump")
        self.assertEqual([pump.subscribe("new"), pump.subscribe("old")], [1, NOT_AUTHORIZED])

    def test_all_idle_connections_but_one_leave_the_pool(self):
        self.use(query=f"SELECT found.* FROM ({QUERY}) AS found, pg_sleep(1)")
        users = [f"pump-{number}" for number in range(4)]
        for user in users:
            self.database.add_user(user)
        for _ in range(2):
            with concurrent.futures.ThreadPoolExecutor(len(users)) as threads:
                codes = threads.map(self.code, users)
                wait_until(lambda: self.database.login_connections() > 1, "several connections are open")
                self.assertEqual(list(codes), [0] * len(users))
            wait_until(lambda: self.database.login_connections() == 1, "one connection is left")

    def test_logins_return_from_a_standby_to_the_primary(self):
        standby = self.enterContext(contextlib.closing(LoginDatabase()))
        standby.start()
        standby.reset()
        standby.add_user("deleted")
        standby.stop()
        (standby.directory / "data/standby.signal").touch()
        standby.start()
        self.use(address=[self.database.address, standby.address])
        self.database.stop()
        try:
            self.assertEqual(self.code("deleted"), 0)
        finally:
            self.database.start()
        wait_until(lambda: self.code("deleted") == BAD_PASSWORD, "the primary is asked")

    def test_an_alert_says_that_every_login_fails(self):
        self.use(query=QUERY.replace("mqtt_user", "missing"))
        self.node.restart()
        self.assertEqual(self.code(), UNAVAILABLE)
        wait_until(lambda: "ApusDatabaseLoginsFailing" in self.node.api("GET", "/cluster/alerts").text)

    def test_check_and_the_log_name_the_methods_that_the_rows_do_not_restrict(self):
        self.use(["store", "postgres"], rulesQuery=RULES_QUERY)
        self.node.restart()
        self.assert_logged("clients of store may use every topic")
        self.assertIn("clients of store may use every topic", harness.apus("check", self.node.config).stderr)
        self.assertNotIn("may use every topic", self.check(rulesQuery=RULES_QUERY).stderr)

    def test_the_cache_admits_only_the_same_password(self):
        def code(password):
            return self.node.login("cached", user="ann", password=password)
        self.use(cacheTime="10m")
        self.assertEqual([code("secret"), code("wrong")], [0, BAD_PASSWORD])
        self.database.reset()
        self.assertEqual(code("secret"), 0)
        self.node.api("POST", "/reload")
        self.assertEqual(code("secret"), BAD_PASSWORD)

    def test_tls_verifies_the_database(self):
        self.use(tls=True, authoritiesFile=self.cluster.certificate("other").chain)
        self.assertEqual(self.code(), UNAVAILABLE)
        self.use(tls=True, authoritiesFile=self.certificate.chain)
        self.assertEqual(self.code(), 0)

    def test_tls_is_used_if_the_database_offers_it(self):
        self.use(query=QUERY.replace("WHERE", "WHERE (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()) AND"))
        self.assertEqual(self.code(), 0)

    def check_fleet_and_outage(self, server):
        self.database.add_fleet(100)
        self.database.add_rule("ann", "allow", "all", "a")
        self.use(address=[server.address], rulesQuery=RULES_QUERY)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            self.assertEqual(set(pool.map(lambda n: self.code(f"device-{n}", f"secret-{n}"), range(1, 101))), {0})
        wait_until(lambda: 1 <= self.database.login_connections() <= 8, "at most eight connections are open", 5)
        self.use(["postgres", "anonymous"], address=[server.address], rulesQuery=RULES_QUERY, timeout="2s")
        # The log would fold the refusal into those of earlier tests.
        self.node.restart()
        connected = self.client("connected")
        self.database.stop()
        try:
            self.assertEqual(self.code(), UNAVAILABLE)
            self.assert_logged(f"PostgreSQL at {server.address}")
            self.assertEqual([connected.publish("a"), connected.publish("b")], [NO_SUBSCRIBERS, NOT_AUTHORIZED])
        finally:
            self.database.start()
        wait_until(lambda: self.code() == 0, "logins work again")
        self.assertTrue(connected.is_connected())

    def test_a_fleet_logs_in_directly_and_across_an_outage(self):
        self.check_fleet_and_outage(self.database)

    def test_a_fleet_logs_in_through_pgbouncer_and_across_an_outage(self):
        pool = destinations.PgBouncer(self.database, "default_pool_size = 2", "server_login_retry = 1")
        self.check_fleet_and_outage(destinations.running(self, pool))

    def test_the_first_login_after_a_restart_of_the_database_succeeds(self):
        self.use()
        self.assertEqual(self.code(), 0)
        self.database.stop()
        self.database.start()
        self.assertEqual(self.code(), 0)

    def test_a_hanging_database_delays_neither_clients_nor_earlier_methods(self):
        self.database.add_fleet(20)
        self.use(["store", "postgres"])
        self.store("bob", "stored")
        connected = self.client("connected")
        with concurrent.futures.ThreadPoolExecutor(20) as pool, self.database.hanging():
            waiting = [pool.submit(self.code, f"device-{n}", f"secret-{n}") for n in range(1, 21)]
            wait_until(lambda: self.node.metrics()["apus_postgres_login_queries_running"] >= 7, "the queries hang")
            self.assertEqual([connected.subscribe("b"), connected.publish("b"), self.code("bob", "stored")], [1, 0, 0])
            self.assertFalse(all(login.done() for login in waiting))
            self.assertNotIn(0, [login.result() for login in waiting])
        wait_until(lambda: self.code() == 0, "logins work again")
        self.assertTrue(connected.is_connected())

    def check(self, **changes):
        section = {"order": ["postgres"], "postgres": self.database.method(self.cluster, **changes)}
        return harness.apus("check", self.cluster.write("checked.yaml", json.dumps({"authentication": section})))

    def test_check_validates_the_queries(self):
        done = self.check(rulesQuery=RULES_QUERY)
        self.assertEqual(done.returncode, 0, done.stderr)
        mistakes = [("${username}", "'${username}'"), ("${username}", "${usrname}"), ("${username}", "$1"),
                    ("mqtt_", "missing_"), ("FROM", "FORM"), ("SELECT p", "SELECT 1 AS xp"),
                    ("SELECT", "SELECT 1; SELECT")]
        for name, query in {"query": QUERY, "rulesQuery": RULES_QUERY}.items():
            for right, wrong in mistakes:
                with self.subTest(name, mistake=wrong):
                    done = self.check(**{name: query.replace(right, wrong)})
                    self.assertEqual(done.returncode, 1, done.stderr)
                    self.assertIn(f"authentication.postgres.{name}", done.stderr)

    def test_check_warns_of_a_database_that_is_down(self):
        done = self.check(address=[self.enterContext(contextlib.closing(destinations.Port())).address])
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("has not checked the queries", done.stdout + done.stderr)
