"""Opens every page of the console with each kind of key. `.ci/run` runs only this file, so keep it short."""

from urllib.parse import quote, urlencode

from console_test import MARKUP_ID, MARKUP_PAYLOAD, MARKUP_TOPIC, ConsoleTest

TENANT = "acme"
GROUP = "$share/etl/markup/#"
# The text that shows that a page has drawn the test's data.
EXPECTED = {
    "overview": "Messages in", "cluster": "Uptime", "node": "Uptime", "configuration": "authentication.order",
    "clients": MARKUP_ID, "client": MARKUP_TOPIC, "subscriptions": MARKUP_TOPIC, "consumers": GROUP,
    "group": "Members online", "topics": "markup", "streams": "history", "stream": MARKUP_PAYLOAD,
    "sinks": "relay", "sink": "running", "users": "ann", "tenants": TENANT, "tenant": "MaximumQoS",
}


class EveryPageTests(ConsoleTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.viewer_key = cls.cluster.add_key("guest", "--role", "viewer")
        cls.tenant_key = cls.cluster.add_key("acme-ops", "--role", "operator", "--tenant", TENANT)
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        node = cls.nodes[0]
        for method, path, body in [
            ("PATCH", f"/tenants/{TENANT}", {"settings": {}}),
            ("PUT", f"/users/ann?tenant={TENANT}", {"password": "secret"}),
            ("PUT", f"/groups/etl?tenant={TENANT}", {"filter": "markup/#", "keepWithoutMembers": False}),
            ("PUT", f"/streams/history?tenant={TENANT}", {"topics": ["markup/#"], "keep": {"bytes": "1MiB"}}),
            ("PUT", "/sinks/relay", {"tenant": TENANT, "topics": ["markup/#"], "republish": {"topic": "out"}}),
        ]:
            response = node.api(method, path, body)
            assert response.status < 300, (path, response.json)
        with node.connect(MARKUP_ID, user=f"{TENANT}/pump", clean=False) as offline:
            offline.subscribe(MARKUP_TOPIC)
        with node.connect("writer", user=f"{TENANT}/pump") as writer:
            writer.publish(MARKUP_TOPIC, MARKUP_PAYLOAD, retain=True)
        (member,) = node.api("GET", "/cluster/nodes").json["nodes"]
        cls.queries = {
            "node": {"node": member["id"]}, "client": {"client": MARKUP_ID}, "group": {"group": GROUP},
            "stream": {"name": "history"}, "sink": {"name": "relay"},
        }

    def open_every_page(self, key, expected):
        self.sign_in(key)
        pages = self.browser.with_module("pages.js", "return module.pages")
        self.assertLessEqual({*EXPECTED, *self.queries}, {page["name"] for page in pages})
        for page in pages:
            name = page["name"]
            with self.subTest(name):
                query = urlencode({"tenant": TENANT} | self.queries.get(name, {}), quote_via=quote)
                browser = self.visit(f"{name}?{query}")
                if not page.get("isForwarding"):
                    self.assertEqual(browser.text("h1"), page["title"])
                if name in expected:
                    browser.expect(expected[name], "main")
                self.assertEqual(browser.text("[role=alert]"), "")
                self.assertNotRegex(browser.text("main"), r"undefined|NaN|\[object")
                self.assert_no_script_failed_or_was_injected()

    def test_every_page_shows_its_data_to_an_administrator(self):
        self.open_every_page(self.cluster.key, EXPECTED)

    def test_no_page_shows_an_error_to_a_viewer(self):
        self.open_every_page(self.viewer_key, {})

    def test_no_page_shows_an_error_to_the_key_of_a_tenant(self):
        self.open_every_page(self.tenant_key, {})
