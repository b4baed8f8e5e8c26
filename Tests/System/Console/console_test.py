"""What the tests of the console share."""

import harness
from browser import Browser
from selenium.webdriver.common.keys import Keys

MARKUP_ID = """<img src=x onerror="window.injected=1"> a+b/c?d#e%20"""
MARKUP_LEVEL = "<b>bold<script>window.injected=1;'\"&amp;"
MARKUP_TOPIC = f"markup/{MARKUP_LEVEL}"
MARKUP_PAYLOAD = "<script>window.injected=1</script><iframe src=x>"


class ConsoleTest(harness.ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def tearDown(self):
        self.assert_no_script_failed_or_was_injected()

    def assert_no_script_failed_or_was_injected(self):
        self.assertEqual(self.browser.errors(), [])
        self.assertIsNone(self.browser.run("return window.injected"))
        self.assertEqual(self.browser.count("img[src=x], body script, iframe, b:not(.legend b)"), 0)

    def load(self, node):
        """Opens the console in the light theme. It signs in only if the node has generated a key."""
        self.browser.driver.get(node.url + "/healthz")
        self.browser.run("sessionStorage.clear(); localStorage.setItem('apus.theme', 'light')")
        self.browser.driver.get(node.url + "/")
        if node.generated_key:
            self.enter_key(node.generated_key)

    def sign_in(self, key):
        self.load(self.node)
        self.enter_key(key)

    def enter_key(self, key):
        self.browser.fill(key=key + Keys.ENTER)
        self.browser.control("Sign out")

    def open(self, *labels):
        """Follows an entry of the menu, and then a tab."""
        for label in labels:
            self.browser.click(label)
            self.browser.expect(label, "[aria-current=page]")
        return self.browser

    def visit(self, page):
        self.browser.run(
            "history.pushState(null, '', arguments[0]); dispatchEvent(new Event('hashchange'))", f"#/{page}")
        self.browser.settle()
        return self.browser

    def screenshots(self, name):
        """Takes a picture on a desktop and on a phone, where nothing may stick out or scroll sideways."""
        browser = self.browser
        browser.screenshot(name)
        browser.resize(400, 1200)
        try:
            script = """return [...document.querySelectorAll('html, dialog, .card, .table')]
                .every(e => e.scrollWidth <= e.clientWidth + 1)"""
            harness.wait_until(lambda: browser.run(script), f"{name} fits into 400 px", 10)
        finally:
            browser.screenshot(f"{name}-400")
            browser.resize(1440, 900)

    def screenshots_in_both_themes(self, name):
        for suffix in ["", "-dark"]:
            self.screenshots(name + suffix)
            self.browser.with_module("theme.js", "module.toggleTheme()")
