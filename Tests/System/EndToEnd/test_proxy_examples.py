"""Behind each HTTP proxy of the manual, a request reaches the record that it names, or none."""

from urllib.parse import quote

import harness
from manual_proxy import PREFIX, configurations, needs_nginx, nginx

TOPICS = ["status", "/status", "status/", "a/b", "a//b", "a/./b", "a/../status", "a%2Fb", "a b?c=d&e", "a\\b;c",
          "zähler/7"]


@needs_nginx
class ProxyExampleTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "listeners.ws": "127.0.0.1:0"}

    def proxies(self):
        texts = configurations()
        self.assertTrue(texts)
        return [self.enterContext(nginx(text, self.node)) for text in texts]

    def call(self, proxy, method, kind, name):
        path = f"{PREFIX}/api/v1/{kind}/{quote(name, safe='')}?tenant=default"
        return harness.request(proxy, method, path, key=self.node.key)

    def retained(self):
        return {item["topic"] for item in self.node.api("GET", "/retained?filter=%23").json["items"]}

    def test_a_retained_message_is_read_and_deleted_under_its_own_name(self):
        device = self.connect(self.node)
        for proxy in self.proxies():
            for topic in TOPICS:
                device.publish(topic, "on", retain=True)
            left = set(TOPICS)
            for topic in reversed(TOPICS):
                self.assertEqual(self.call(proxy, "GET", "retained", topic).json["topic"], topic)
                self.assertLess(self.call(proxy, "DELETE", "retained", topic).status, 300)
                left.remove(topic)
                self.assertEqual(self.retained(), left)

    def test_a_client_id_that_looks_like_a_path_does_not_reach_a_user(self):
        self.node.api("PUT", "/users/alice", {"password": "secret"})
        for proxy in self.proxies():
            self.connect(self.node, "../users/alice")
            self.assertLess(self.call(proxy, "DELETE", "sessions", "../users/alice").status, 300)
            for depth in range(1, 7):
                name = "../" * depth + "apus/api/v1/users/alice"
                self.assertIn(self.call(proxy, "DELETE", "sessions", name).status, (400, 404))
            self.assertEqual(self.node.api("GET", "/users/alice").status, 200)
