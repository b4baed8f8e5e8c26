"""The console behind the manual's proxy, and behind one that decodes %2F."""

from console_test import ConsoleTest
from manual_proxy import PREFIX, configurations, decoding, needs_nginx, nginx
from selenium.webdriver.common.keys import Keys

WARNING = "decodes %2F"


@needs_nginx
class ProxyTests(ConsoleTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "listeners.ws": "127.0.0.1:0"}

    def open_behind(self, configuration):
        device = self.connect(self.node)
        for topic in ("status", "/status", "plain"):
            device.publish(topic, "on", retain=True)
        self.browser.driver.get(f"http://{self.enterContext(nginx(configuration, self.node))}{PREFIX}/")
        self.browser.fill(key=self.node.key + Keys.ENTER)
        self.browser.control("Sign out")

    def delete(self, topic):
        """Returns the error, if there is one."""
        return self.browser.with_module(
            "api.js", "return module.request('DELETE', `/retained/${module.segment(values[0])}`)"
            ".then(() => '', error => error.message)", topic)

    def retained(self):
        return {item["topic"] for item in self.node.api("GET", "/retained?filter=%23").json["items"]}

    def test_behind_the_proxy_of_the_manual_a_name_with_a_slash_is_deleted(self):
        self.open_behind(configurations()[0])
        self.assertEqual(self.delete("/status"), "")
        self.assertEqual(self.retained(), {"status", "plain"})
        self.assertNotIn(WARNING, self.browser.text())

    def test_behind_a_decoding_proxy_the_console_warns_and_changes_only_names_without_a_slash(self):
        self.open_behind(decoding(configurations()[0]))
        self.browser.expect(WARNING, "main")
        self.screenshots("decoding-proxy")
        self.assertIn(WARNING, self.delete("/status"))
        self.assertEqual(self.delete("plain"), "")
        self.assertEqual(self.retained(), {"status", "/status"})
