"""The HTTP routes for tenants, users, rules, bans and API keys, on three nodes."""

import base64
import concurrent.futures
import hashlib
import time
import unittest

import harness


def mosquitto_hash(password):
    salt = b"0123456789ab"
    digest = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, 101)
    return f"$7$101${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}"


class ConfigurationAPITests(harness.ClusterTest):
    """Each test has tenants of its own."""

    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": ["store"]}

    def call(self, status, method, path, body=None, node=0, **options):
        response = self.nodes[node].api(method, path, body, **options)
        self.assertEqual(response.status, status, response)
        return response.json if response.body else None

    def pages(self, path):
        items, cursor = [], ""
        while cursor is not None:
            page = self.call(200, "GET", f"{path}&cursor={cursor}")
            items, cursor = items + page["items"], page.get("cursor")
        return items

    def add_user(self, tenant, name="ann"):
        self.call(201, "PUT", f"/users/{name}?tenant={tenant}", {"passwordHash": mosquitto_hash("pw")})
        return {"user": f"{tenant}/{name}", "password": "pw"}

    def test_user_logs_in_at_another_node_and_no_secret_is_shown(self):
        self.call(201, "PUT", "/users/ann", {"password": "first-secret"})
        harness.wait_until(lambda: self.nodes[1].login(user="ann", password="first-secret") == 0)
        self.call(200, "PUT", "/users/ann", {"password": "second-secret", "algorithm": "scram"}, node=1)
        self.assertNotEqual(self.nodes[1].login(user="ann", password="first-secret"), 0)
        client = self.connect(self.nodes[1], user="ann", password="second-secret")
        shown = self.call(200, "GET", "/users/ann", node=1)
        del shown["revision"]
        self.assertEqual(shown, {"name": "ann", "tenant": "default", "algorithm": "scram"})
        self.call(204, "DELETE", "/users/ann", node=2)
        client.wait_closed()
        self.call(404, "DELETE", "/users/ann")
        self.assertNotIn("-secret", "".join(node.log for node in self.nodes))

    def test_invalid_users_are_refused(self):
        for status, name, body in (
                (422, "a%0Ab", {"password": "x"}), (422, "a", {}), (400, "a", {"password": ""}),
                (422, "a", {"password": "x", "passwordHash": "y"}), (422, "a", {"passwordHash": "plain"}),
                (400, "a", {"password": "x", "algorithm": "md5"}), (400, "a", {"pasword": "x"}),
                (400, "a", {"password": "x", "tenant": "other"}), (422, "a" * 2000, {"password": "x"})):
            self.call(status, "PUT", f"/users/{name}?tenant=invalid", body)
        self.assertEqual(self.pages("/users?tenant=invalid"), [])

    def test_import_is_atomic_and_its_users_are_paged(self):
        users = [{"name": f"u{n:04}", "passwordHash": mosquitto_hash("pw")} for n in range(1000)]
        problem = self.call(422, "POST", "/import/users?tenant=bulk", {"users": [*users[:9], {"name": "bad"}]})
        self.assertIn("users[9]", problem["detail"])
        self.call(400, "POST", "/import/users?tenant=bulk", {"users": users + users[:1]})
        self.assertEqual(self.pages("/users?tenant=bulk"), [])
        self.assertEqual(self.call(200, "POST", "/import/users?tenant=bulk", {"users": users})["created"], 1000)
        self.assertEqual([u["name"] for u in self.pages("/users?tenant=bulk&limit=300")], [u["name"] for u in users])
        self.assertEqual(len(self.pages("/users?tenant=bulk&prefix=u001")), 10)
        self.assertEqual(self.node.login(user="bulk/u0999", password="pw"), 0)

    def test_one_of_two_conflicting_changes_wins(self):
        created = self.node.api("PUT", "/tenants/race", {}, headers={"If-None-Match": "*"})
        self.assertEqual(created.status, 201, created)
        self.call(412, "PUT", "/tenants/race", {}, headers={"If-None-Match": "*"}, node=1)
        match = {"If-Match": created.headers["etag"]}

        def change(number):
            body = {"settings": {"TotalConnections": number + 1}}
            return self.nodes[number].api("PATCH" if number else "PUT", "/tenants/race", body, headers=match).status

        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(sorted(pool.map(change, range(3))), [200, 412, 412])
        self.call(412, "DELETE", "/tenants/race", headers=match)
        self.call(400, "DELETE", "/tenants/race", headers={"If-Match": "7"})

    def test_concurrent_patches_keep_each_others_settings(self):
        wanted = {"RetainEnabled": False, "MaxTopicLevels": 9, "SlowConsumerPolicy": "dropOldest"}

        def patch(number, item):
            return self.nodes[number].api("PATCH", "/tenants/merge", {"settings": dict([item])}).status

        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(sorted(pool.map(patch, range(3), wanted.items())), [200, 200, 201])
        body = {"settings": {"sessionqueuebytes": "4MiB"}, "reset": ["MaxTopicLevels"]}
        tenant = self.call(200, "PATCH", "/tenants/merge", body)
        del wanted["MaxTopicLevels"]
        self.assertEqual(tenant["settings"], wanted | {"SessionQueueBytes": 4 << 20})
        self.assertEqual(tenant["effectiveSettings"]["TotalConnections"], "unlimited")
        problem = self.call(422, "PATCH", "/tenants/merge", {"settings": {"RetainEnable": True}})
        self.assertIn("did you mean 'RetainEnabled'", problem["detail"])
        self.call(422, "PUT", "/tenants/merge", {"settings": {"MinKeepAliveSeconds": 9, "MaxKeepAliveSeconds": 5}})
        self.call(400, "PUT", "/tenants/merge", {"settings": {"MaxTopicLevels": [1]}})
        self.assertIn("merge", [item["name"] for item in self.pages("/tenants?limit=1")])

    def test_tenant_is_deleted_only_with_its_users_and_keys(self):
        self.call(201, "PUT", "/tenants/gone", {})
        self.add_user("gone")
        key = self.call(201, "POST", "/keys", {"name": "k", "role": "admin", "tenant": "gone"})["key"]
        self.assertEqual(self.call(409, "DELETE", "/tenants/gone")["code"], "tenantNotEmpty")
        self.call(204, "DELETE", "/tenants/gone?purge=true")
        self.call(404, "GET", "/tenants/gone")
        self.call(404, "GET", "/users/ann?tenant=gone")
        self.call(401, "GET", "/users", key=key)

    def test_rules_apply_and_errors_name_the_line(self):
        client = self.connect(self.node, **self.add_user("ruled"))
        problem = self.call(422, "PUT", "/rules?tenant=ruled", {"text": "default deny\nalow publish a\n"})
        self.assertIn("rules:2", problem["detail"])
        text = "default allow\ndeny publish secret/#\n"
        self.call(201, "PUT", "/rules?tenant=ruled", {"text": text})
        harness.wait_until(lambda: client.publish("secret/a") == 0x87)
        self.assertEqual(self.call(200, "GET", "/rules?tenant=ruled")["text"], text)
        self.assertIn("ruled", [item.get("tenant") for item in self.pages("/rules/sets?limit=5")])
        self.call(404, "GET", "/rules")
        self.call(204, "DELETE", "/rules?tenant=ruled")
        harness.wait_until(lambda: client.publish("secret/a") == 0x10)

    def test_ban_disconnects_at_another_node_and_can_be_lifted(self):
        login = self.add_user("banned")
        harness.wait_until(lambda: self.nodes[1].login("pest", **login) == 0)
        client = self.connect(self.nodes[1], "pest", **login)
        ban = self.call(201, "POST", "/bans", {"client": "pest", "durationSeconds": 600, "reason": "floods"})
        self.assertAlmostEqual(ban["expiresAt"] / 1000, time.time() + 600, delta=300)
        client.wait_closed()
        self.assertNotEqual(self.nodes[1].login("pest", **login), 0)
        self.call(404, "DELETE", "/bans?client=pest&tenant=banned")
        self.call(204, "DELETE", "/bans?client=pest", node=1)
        self.assertEqual(self.nodes[1].login("pest", **login), 0)

    def test_bans_are_imported_and_validated(self):
        bans = [{"address": "203.0.113.9"}, {"network": "2001:db8::/32"}, {"user": "old", "expiresAt": 1}]
        summary = self.call(200, "POST", "/import/bans?tenant=nets", {"bans": bans})
        self.assertEqual(summary, {"created": 2, "replaced": 0, "skipped": 1})
        self.assertEqual(
            {ban.get("address") or ban["network"] for ban in self.pages("/bans?tenant=nets")},
            {"203.0.113.9", "2001:db8::/32"})
        for body in ({}, {"client": "a", "user": "b"}, {"address": "host"}, {"client": "a\n"}, bans[2]):
            self.call(422, "POST", "/bans", body)
        self.call(204, "DELETE", "/bans?tenant=nets&address=203.0.113.9")

    def test_tenant_administrator_cannot_store_slow_hashes(self):
        key = self.call(201, "POST", "/keys", {"name": "boss", "role": "admin", "tenant": "costs"})["key"]
        for form, allowed, refused, words in (
                ("$pbkdf2-sha512$i={}", "600000", "600001", "600000 iterations"),
                ("$7${}", "101", "10000000", "600000 iterations"),
                ("$scrypt${}", "ln=17,r=8,p=1", "ln=17,r=8,p=2", "128 MiB"),
                ("$argon2id$v=19${}", "m=65536,t=4,p=4", "m=47104,t=100,p=1", "256 MiB"),
                ("$argon2id$v=19${}", "m=47104,t=1,p=1", "m=512,t=100,p=64", "8 Argon2 lanes")):
            fast, slow = ({"users": [{"name": "x", "passwordHash": f"{form.format(cost)}${'A' * 16}${'A' * 44}"}]}
                          for cost in (allowed, refused))
            self.call(200, "POST", "/import/users", fast, key=key)
            self.assertIn(words, self.call(403, "POST", "/import/users", slow, key=key)["detail"])
            self.call(200, "POST", "/import/users?tenant=costs", slow)

    def test_tenant_administrator_cannot_leave_the_tenant(self):
        created = self.call(201, "POST", "/keys", {"name": "boss", "role": "admin", "tenant": "own"})
        key, digest = created.pop("key"), hashlib.sha256(b"imported").hexdigest()
        self.assertEqual(self.call(200, "GET", "/keys/boss", key=key), created)
        self.call(409, "POST", "/keys", {"name": "boss", "role": "viewer"}, key=key)
        self.call(201, "POST", "/keys", {"name": "old", "role": "viewer", "sha256": digest})
        self.call(200, "GET", "/tenants", key="imported")
        for path, body in (("/keys", {"name": "second", "role": "viewer"}), ("/bans", {"client": "x"})):
            self.assertEqual(self.call(201, "POST", path, body, key=key)["tenant"], "own")
            self.assertEqual({item["tenant"] for item in self.call(200, "GET", path, key=key)["items"]}, {"own"})
        self.call(404, "DELETE", "/keys/old", key=key)
        slow = mosquitto_hash("pw").replace("$101$", "$9000000$")
        for method, path, body in (
                ("POST", "/keys", {"name": "k", "role": "admin", "tenant": "other"}),
                ("POST", "/keys", {"name": "k", "role": "admin", "sha256": digest}),
                ("POST", "/bans", {"client": "x", "tenant": "other"}),
                ("POST", "/import/bans", {"bans": [{"client": "x", "tenant": "other"}]}),
                ("POST", "/import/users", {"users": [{"name": "x", "tenant": "other", "password": "x"}]}),
                ("PUT", "/users/x", {"password": "x", "tenant": "other"}),
                ("PUT", "/users/x", {"passwordHash": slow}),
                ("PATCH", "/tenants/own", {"settings": {"TotalConnections": 9}})):
            self.call(403, method, path, body, key=key)
        self.call(204, "DELETE", "/keys/boss?tenant=own")
        self.call(401, "GET", "/keys", key=key)
        self.assertNotIn(key, self.node.log)


if __name__ == "__main__":
    unittest.main()
