"""The menu, and the addresses of pages that have been merged into others."""

from console_test import ConsoleTest


class MenuTests(ConsoleTest):
    def setUp(self):
        self.load(self.node)
        self.browser.expect("Local access")

    def test_the_menu_fits_a_window_of_900_pixels_with_and_without_the_browser_bars(self):
        self.addCleanup(self.browser.resize, 1440, 900)
        for height in [900, 871, 760]:
            self.browser.resize(1440, height)
            script = "return document.querySelector('.sidebar > div').scrollHeight"
            self.assertLessEqual(self.browser.run(script), height)

    def test_the_pages_of_tenants_share_one_entry(self):
        browser = self.open("Tenants", "Tenant usage", "Tenant settings")
        self.assertEqual(browser.text(".sidebar [aria-current]"), "Tenants")
        self.assertEqual(browser.text(".sidebar nav").count("Tenant"), 1)
        self.open("Tenant usage").expect("Quotas")
        self.screenshots_in_both_themes("tenant-tabs")

    def test_old_addresses_keep_their_parameters(self):
        self.node.api("POST", "/publish", {"tenant": "acme", "topic": "a/b", "payload": "on", "retain": True, "qos": 1})
        self.node.api("PUT", "/groups/ingest?tenant=acme", {"filter": "a/#"})
        for old, new, text in [
            ("queues", "consumers?tenant=default", "There is no consumer"),
            ("queues?tenant=acme", "consumers?tenant=acme", "$share/ingest/a/#"),
            ("retained?tenant=acme&filter=a%2F%2B", "topics?tenant=acme&filter=a%2F%2B&retained=true", "2 B"),
            ("usage?tenant=acme", "usage?tenant=acme", "Quotas"),
            ("tenant?tenant=acme", "tenant?tenant=acme", "MaximumQoS"),
        ]:
            self.visit(old).expect(text, "main")
            self.assertEqual(self.browser.run("return location.hash"), f"#/{new}")

    def test_back_passes_over_an_old_address(self):
        self.open("Bans")
        self.visit("retained").expect("Topic tree", "h1")
        self.browser.driver.back()
        self.browser.expect("Bans", "h1")
