"""How the web console is served. Tests/System/Console drives its pages with a browser."""

import harness

FOLDER = harness.ROOT / "Sources/Admin/Resources/Console"
TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}


class ConsoleFileTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    def test_every_file_is_in_the_binary_and_needs_no_key(self):
        files = [path for path in FOLDER.rglob("*") if path.suffix in TYPES]
        self.assertIn(FOLDER / "main.js", files)
        for path in files:
            response = self.node.request("GET", f"/console/{path.name}", key=None)
            self.assertEqual(response.status, 200, f"add {path.name} to CShims/CResources/Console.c")
            self.assertEqual(response.body, path.read_bytes(), path.name)
            self.assertEqual(response.headers["content-type"], f"{TYPES[path.suffix]}; charset=utf-8")

    def test_the_page_has_a_strict_content_security_policy(self):
        response = self.node.request("GET", "/", key=None)
        self.assertIn("<title>Apus</title>", response.text)
        policy = response.headers["content-security-policy"]
        for directive in ["default-src 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'"]:
            self.assertIn(directive, policy)
        self.assertNotIn("unsafe", policy)

    def test_other_names_are_not_found(self):
        for name in ["tsconfig.json", "..%2FOpenAPI%2Fcommon.json", "vendor/chart.min.js"]:
            self.assertEqual(self.node.request("GET", f"/console/{name}").status, 404, name)


class KeylessOriginTests(harness.ClusterTest):
    def publish(self, **headers):
        return self.node.api("POST", "/publish", {"topic": "a"}, headers=headers).status

    def test_the_console_may_change_something(self):
        self.assertEqual(self.publish(Origin=self.node.url), 200)
        self.assertEqual(self.publish(Origin="http://localhost:9000", Host="localhost:9000"), 200)

    def test_other_pages_may_not(self):
        for origin in ["https://other.example", "null", "http://127.0.0.1", "http://127.0.0.1:1", self.node.url + "0"]:
            self.assertEqual(self.publish(Origin=origin), 403, origin)

    def test_a_foreign_name_for_loopback_is_refused_even_if_the_origin_matches(self):
        self.assertEqual(self.publish(Origin="http://other.example:8091", Host="other.example:8091"), 421)
        self.assertEqual(self.node.request("GET", "/", headers={"Host": "other.example:8091"}).status, 421)
