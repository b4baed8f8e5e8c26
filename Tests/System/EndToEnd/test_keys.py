"""The expiry, the last use and the limited roles of API keys. test_api_access.py calls every route with every role."""

import harness
from harness import wait_until


class KeyTests(harness.ClusterTest):
    node_count = 3

    def create(self, name, role="viewer", key=None, **members):
        response = self.node.api("POST", "/keys", {"name": name, "role": role} | members, key=key)
        self.assertEqual(response.status, 201, response)
        wait_until(lambda: all(node.api("GET", f"/keys/{name}").status == 200 for node in self.nodes))
        return response.json

    def test_an_expired_key_is_refused_even_from_the_local_host_and_stays_listed(self):
        key = self.create("brief", durationSeconds=1)["key"]
        wait_until(lambda: self.node.api("GET", "/keys/brief").json.get("expired"), "the key expires")
        for node in self.nodes:
            response = node.api("GET", "/sessions", key=key)
            self.assertEqual((response.status, response.json["code"]), (401, "keyExpired"))
        self.assertRegex(self.node.ctl("keys", "list").stdout, r"brief .* yes +-\n")
        self.assertIn("has expired", self.node.ctl("whoami", environment={"APUSCTL_API_KEY": key}).stderr)

    def test_a_key_cannot_create_one_that_outlasts_it(self):
        key = self.node.ctl("keys", "create", "guest", "--role", "admin", "--duration", "2d").stdout.strip()
        end = self.node.api("GET", "/whoami", key=key).json["expiresAt"]
        self.assertEqual(end - self.node.api("GET", "/keys/guest").json["createdAt"], 2 * 86_400_000)
        for name, wanted, granted in [("endless", None, end), ("later", end + 1, end), ("sooner", end - 1, end - 1)]:
            created = self.create(name, key=key, expiresAt=wanted)
            self.assertEqual((created["expiresAt"], "warnings" in created), (granted, wanted != granted))

    def test_a_key_that_could_not_work_is_not_created(self):
        for members, status in [
                ({"durationSeconds": 0}, 400), ({"durationSeconds": 2**62}, 400), ({"expiresAt": 0}, 422),
                ({"expiresAt": 2_000_000_000}, 422), ({"expiresAt": 2**45, "durationSeconds": 5}, 422),
                ({"role": "metrics", "tenant": "acme"}, 422)]:
            response = self.node.api("POST", "/keys", {"name": "bad", "role": "viewer"} | members)
            self.assertEqual(response.status, status, members)

    def test_the_last_use_reaches_every_node_survives_a_restart_and_keeps_the_revision(self):
        created = self.create("scraper", "metrics", durationSeconds=86_400)
        self.assertNotIn("lastUsedAt", created)
        self.assertEqual(self.nodes[2].request("GET", "/metrics", key=created["key"]).status, 200)
        used = wait_until(lambda: self.node.api("GET", "/keys/scraper").json.get("lastUsedAt"), "the use is stored")
        self.cluster.restart()
        shown = self.nodes[1].api("GET", "/keys/scraper").json
        self.assertEqual((shown["lastUsedAt"], shown["expiresAt"]), (used, created["expiresAt"]))
        condition = {"If-Match": f'"{created["revision"]}"'}
        self.assertEqual(self.node.api("DELETE", "/keys/scraper", headers=condition).status, 204)

    def test_a_publisher_publishes_with_ctl_and_reads_nothing(self):
        environment = {"APUSCTL_API_KEY": self.create("backend", "publisher")["key"]}
        client = self.connect(self.node)
        client.subscribe("orders")
        done = self.node.ctl("publish", "orders", "one", environment=environment)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(client.receive().payload, b"one")
        self.assertIn("has the role publisher", self.node.ctl("retained", "list", environment=environment).stderr)
