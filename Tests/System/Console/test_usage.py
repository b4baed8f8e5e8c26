"""The traffic of clients and tenants, and keys with limits, in the console."""

from console_test import MARKUP_ID, ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys


class UsageTests(ConsoleTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.tenant_key = cls.cluster.add_key("own", "--role", "viewer", "--tenant", "default")
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "tenants.default.TotalConnections": 4}

    def test_a_tenant_goes_from_its_usage_to_its_busiest_client(self):
        self.connect(self.node, "camera").publish("a", bytes(5_000))
        chatty = self.connect(self.node, MARKUP_ID)
        for _ in range(3):
            chatty.publish("a")
        self.sign_in(self.tenant_key)
        browser = self.open("Tenant usage")
        browser.expect("50 %", "table")
        browser.expect("4 since start", ".tile")
        self.screenshots("usage")
        self.open("Clients", "Traffic")
        browser.click("Since connecting")
        wait_until(lambda: browser.column("Client ID") == [MARKUP_ID, "camera"])
        browser.click("Bytes in")
        wait_until(lambda: browser.column("Client ID") == ["camera", MARKUP_ID])
        self.screenshots("traffic")
        browser.click("camera")
        browser.expect("1 message, 4.9 KiB")

    def test_the_client_that_floods_now_comes_first(self):
        earlier, flooding = self.connect(self.node, "earlier"), self.connect(self.node, "flooding")
        for _ in range(5_000):
            earlier.publish("flood", qos=0)
        earlier.ping()
        self.sign_in(self.tenant_key)
        browser = self.open("Clients", "Traffic")

        def order():
            """The clients of other tests are listed too, because they have closed a connection recently."""
            return [name for name in browser.column("Client ID") if name in ("flooding", "earlier")]

        wait_until(lambda: flooding.publish("flood") and order() == ["flooding", "earlier"])
        self.screenshots("traffic-now")

    def test_a_key_for_metrics_expires_and_cannot_sign_in(self):
        self.sign_in(self.cluster.key)
        browser = self.open("API keys")
        browser.click("Create key")
        browser.choose(role="metrics: only reads metrics, for Prometheus", days="in a week")
        browser.fill(name="scraper" + Keys.ENTER)
        browser.expect("apus_", "dialog pre")
        key, stored = browser.text("dialog pre"), self.node.api("GET", "/keys/scraper").json
        self.assertEqual(stored["expiresAt"] - stored["createdAt"], 7 * 86_400_000)
        self.load(self.node)
        browser.fill(key=key + Keys.ENTER)
        browser.expect("A key with the role metrics cannot open the console.")
        wait_until(lambda: "lastUsedAt" in self.node.api("GET", "/keys/scraper").json)
        self.sign_in(self.cluster.key)
        self.open("API keys").expect(":", "td[data-title='Last used']")
