"""Every page of the web console, in Chromium, against three nodes under load. Run with `make console-test`."""

import re

import harness
from browser import Browser
from harness import wait_until
from selenium.webdriver.common.keys import Keys
from traffic import Traffic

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
        self.assertEqual(self.browser.errors(), [])
        self.assertIsNone(self.browser.run("return window.injected"))
        self.assertEqual(self.browser.count("main img[src=x], main script, main iframe, td b, .tree b"), 0)

    def load(self, node):
        """Opens the console without a key, in the light theme."""
        self.browser.driver.get(node.url + "/healthz")
        self.browser.run("sessionStorage.clear(); localStorage.setItem('apus.theme', 'light')")
        self.browser.driver.get(node.url + "/")

    def open(self, title):
        self.browser.click(title)
        self.browser.expect(title, "h1")
        return self.browser


class ClusterConsoleTests(ConsoleTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key("ops")
        cls.viewer_key = cls.cluster.add_key("guest", "--role", "viewer")
        cls.tenant_key = cls.cluster.add_key("acme-ops", "--role", "operator", "--tenant", "acme")
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for node in cls.nodes:
            node.options["node.name"] = f"mqtt-{node.name}"
        cls.cluster.restart()
        cls.addClassCleanup(Traffic(cls.nodes).close)
        with cls.nodes[1].connect(MARKUP_ID, clean=False) as offline:
            offline.subscribe(MARKUP_TOPIC)
        with cls.nodes[2].connect("writer") as writer:
            for _ in range(3):
                writer.publish(MARKUP_TOPIC, MARKUP_PAYLOAD, retain=True)

    def setUp(self):
        self.sign_in(self.cluster.key)

    def sign_in(self, key):
        self.load(self.node)
        self.browser.fill(key=key + Keys.ENTER)
        self.browser.control("Sign out")

    def test_a_wrong_key_is_refused_and_signing_out_forgets_the_key(self):
        browser = self.browser
        browser.click("Sign out")
        self.assertEqual(browser.run("return sessionStorage.getItem('apus.key')"), None)
        browser.fill(key="wrong" + Keys.ENTER)
        browser.expect("This API key is not valid.")
        browser.screenshot("login")

    def test_a_deleted_key_returns_to_the_sign_in_page(self):
        self.sign_in(self.node.api("POST", "/keys", {"name": "brief", "role": "viewer"}).json["key"])
        self.node.api("DELETE", "/keys/brief")
        self.browser.expect("Your API key is no longer valid.")

    def test_overview_shows_live_figures_in_both_themes(self):
        browser = self.browser
        browser.expect("All 3 nodes are reachable")
        for pattern in [r"Messages in\s+[1-9]", r"Messages out\s+[1-9]", r"Clients\s+6\d", r"PUBACK p99\s*[\d.]+ .?s"]:
            wait_until(lambda pattern=pattern: re.search(pattern, browser.text("main")), pattern)
        browser.expect("oversize", ".legend")
        self.assertNotIn("–", browser.text(".tile"))
        self.assertEqual(browser.count("canvas"), 6)
        browser.screenshot("overview")
        light = browser.run("return getComputedStyle(document.body).backgroundColor")
        browser.click("Switch theme")
        self.assertNotEqual(browser.run("return getComputedStyle(document.body).backgroundColor"), light)
        browser.screenshot("overview-dark")

    def test_a_phone_needs_no_horizontal_scrolling(self):
        self.addCleanup(self.browser.resize, 1440, 900)
        self.browser.resize(390, 800)
        self.open("Clients").expect("dashboard")
        self.browser.screenshot("phone")
        self.assertLessEqual(self.browser.run("return document.documentElement.scrollWidth"), 390)

    def test_nodes_page_shows_ranges_and_controls_the_balancer(self):
        self.assertEqual(self.node.api("POST", "/cluster/presplit", {"store": "inbox", "count": 4}).status, 200)
        browser = self.open("Nodes and ranges")
        browser.expect("Led by mqtt-")
        wait_until(lambda: browser.count(".range") == len(self.node.api("GET", "/cluster/ranges").json["ranges"]))
        browser.screenshot("cluster")
        for label, is_paused in [("Pause", True), ("Resume", False)]:
            browser.click(f"{label} the balancer")
            wait_until(lambda wanted=is_paused: self.node.api("GET", "/cluster/balancer").json["isPaused"] == wanted)

    def test_clients_are_paged_and_markup_in_a_client_stays_text(self):
        browser = self.open("Clients")
        browser.expect("Page 1")
        browser.screenshot("clients")
        browser.click("Next")
        browser.expect("Page 2")
        browser.fill(prefix="<img src" + Keys.ENTER)
        wait_until(lambda: browser.count("tbody tr") == 1)
        browser.click(MARKUP_ID)
        browser.expect(MARKUP_ID, ".facts")
        browser.expect(MARKUP_TOPIC, "table")
        browser.expect(MARKUP_PAYLOAD, "table")
        browser.screenshot("client")

    def test_a_client_is_found_and_disconnected_with_the_keyboard(self):
        client = self.connect(self.nodes[2], "keyboard")
        browser = self.browser

        def tab_to(label):
            wait_until(lambda: browser.press(Keys.TAB) or browser.focused == label, f"Tab reaches {label}")

        tab_to("Clients")
        browser.press(Keys.ENTER)
        browser.expect("Page 1")
        browser.press(Keys.TAB, Keys.TAB, "keyb", Keys.ENTER)
        wait_until(lambda: browser.count("tbody tr") == 1)
        tab_to("keyboard")
        browser.press(Keys.ENTER)
        browser.expect("MQTT 5.0")
        tab_to("Disconnect")
        browser.press(Keys.ENTER)
        browser.expect("Disconnect this client?", "dialog")
        browser.screenshot("dialog")
        tab_to("Disconnect")
        browser.press(Keys.ENTER)
        client.wait_closed()

    def test_retained_tree_shows_and_deletes_a_message(self):
        self.node.api("POST", "/publish", {"topic": "/old//value", "payloadBase64": "/w==", "retain": True, "qos": 1})
        browser = self.open("Retained messages")
        for level in ["plant", "lyon", MARKUP_TOPIC]:
            browser.click(level)
        browser.expect(MARKUP_PAYLOAD, ".payload")
        browser.screenshot("retained")
        browser.click("/old//value")
        browser.expect("/w==", ".payload")
        browser.click("Delete")
        browser.click("Delete")
        browser.expect("has been deleted")
        self.assertEqual(self.node.api("GET", "/retained/%2Fold%2F%2Fvalue").status, 404)

    def test_groups_and_slow_consumers_are_listed(self):
        browser = self.open("Groups and queues")
        browser.expect("2 of 2")
        browser.expect(MARKUP_ID)
        browser.screenshot("queues")
        browser.click("$share/etl/plant/#")
        browser.expect("etl-2")
        wait_until(lambda: "Loading" not in browser.text())
        self.assertEqual(browser.count("[role=alert]"), 0)

    def test_a_tenant_is_added_and_a_setting_is_changed_and_reset(self):
        browser = self.open("Tenants")
        browser.click("Add tenant")
        browser.fill(name="globex" + Keys.ENTER)
        browser.click("Change MaximumQoS")
        browser.fill(value="7" + Keys.ENTER)
        browser.expect("MaximumQoS", "dialog [role=alert]")
        browser.fill(value="1" + Keys.ENTER)
        browser.control("Reset MaximumQoS")
        self.assertEqual(self.node.api("GET", "/tenants/globex").json["settings"], {"MaximumQoS": 1})
        browser.screenshot("tenant")
        browser.click("Reset MaximumQoS")
        wait_until(lambda: self.node.api("GET", "/tenants/globex").json["settings"] == {})
        self.open("Tenants").expect("globex", "table")
        browser.screenshot("tenants")

    def test_a_user_is_added_changed_and_deleted(self):
        browser = self.open("Users")
        browser.click("Add user")
        browser.fill(name="<b>ada", password="first secret" + Keys.ENTER)
        browser.expect("<b>ada", "table")
        browser.screenshot("users")
        browser.click("Add user")
        browser.fill(name="<b>ada", password="other" + Keys.ENTER)
        browser.expect("exists already", "dialog")
        browser.click("Cancel")
        browser.click("Change password <b>ada")
        browser.fill(password="second secret" + Keys.ENTER)
        browser.expect("The password has been changed.")
        self.assertEqual(self.node.login("ada", user="<b>ada", password="second secret"), 0)
        browser.click("Delete <b>ada")
        browser.click("Delete")
        browser.expect("No stored user found")

    def test_a_sink_is_added_paused_and_deleted(self):
        browser = self.open("Sinks and sources")
        browser.click("Add sink")
        browser.fill(name="relay", definition='{"topics": ["relay"], "republish": {"topic": "${payload.to}"}}')
        browser.click("Save")
        browser.expect("running", "table")
        self.connect(self.node).publish("relay", MARKUP_PAYLOAD)
        harness.wait_until(lambda: self.node.api("GET", "/sinks/relay").json["deadLetters"])
        browser.click("Pause relay")
        browser.expect("paused", "table")
        browser.screenshot("sinks")
        browser.click("relay")
        browser.expect(MARKUP_PAYLOAD)
        browser.screenshot("sink")
        self.node.api("DELETE", "/sinks/relay/dead-letters")
        browser.click("Sinks and sources")
        browser.click("Delete relay")
        browser.click("Delete")
        browser.expect("This tenant has no sink.")

    def test_a_ban_is_added_and_lifted(self):
        browser = self.open("Bans")
        browser.click("Add ban")
        browser.fill(value="<b>noisy one", reason=MARKUP_PAYLOAD + Keys.ENTER)
        browser.expect(MARKUP_PAYLOAD, "table")
        browser.screenshot("bans")
        self.assertGreaterEqual(self.node.login("<b>noisy one"), 128)
        browser.click("Lift <b>noisy one")
        browser.click("Lift")
        browser.expect("The ban has been lifted.")
        self.assertEqual(self.node.login("<b>noisy one"), 0)

    def test_why_explains_a_queued_and_a_missing_message(self):
        browser = self.open("Why")
        browser.fill(client=MARKUP_ID, topic=MARKUP_TOPIC + Keys.ENTER)
        browser.expect("Queued for later")
        browser.fill(client="dashboard", topic="plant/lyon/line-01/temprature" + Keys.ENTER)
        browser.expect("Not delivered")
        browser.expect("plant/+/+/temperature")
        browser.fill(client="display", topic="plant/porto/line-01/temperature" + Keys.ENTER)
        browser.expect("oversize", "table")
        browser.expect("messages were dropped recently")
        browser.screenshot("why")

    def test_trace_shows_packets_from_another_node(self):
        browser = self.open("Trace")
        browser.click("Start")
        browser.expect("Enter a client ID")
        browser.field("payloads").click()
        browser.fill(client="<b>traced" + Keys.ENTER)
        browser.expect("running")
        with self.nodes[2].connect("<b>traced") as client:
            client.subscribe("traced/#")
            client.publish(f"traced/{MARKUP_LEVEL}", MARKUP_PAYLOAD)
            client.receive()
        for text in ["CONNACK", "SUBSCRIBE", MARKUP_LEVEL, MARKUP_PAYLOAD, "DISCONNECT"]:
            browser.expect(text, "table")
        browser.screenshot("trace")
        browser.click("Stop")
        browser.expect("stopped")

    def test_published_messages_reach_a_client_and_the_watch_list(self):
        client = self.connect(self.nodes[1], "lamp")
        client.subscribe("lamps/hall")
        browser = self.open("Publish and watch")
        browser.fill(filter="lamps/#" + Keys.ENTER)
        browser.expect("running")
        browser.fill(topic="lamps/hall", payload="switch on")
        browser.click("Publish")
        self.assertEqual(client.receive().payload, b"switch on")
        client.publish(f"lamps/{MARKUP_LEVEL}", MARKUP_PAYLOAD)
        browser.expect(MARKUP_PAYLOAD, "table")
        browser.expect("switch on", "table")
        self.assertEqual(browser.count("tbody tr"), 2)
        browser.screenshot("messages")
        browser.fill(topic="lamps/#" + Keys.ENTER)
        browser.expect("wildcards", "[role=alert]")

    def test_a_viewer_cannot_use_the_buttons_that_change_something(self):
        self.sign_in(self.viewer_key)
        for page, label in [("Publish and watch", "Publish"), ("Users", "Add user"), ("Bans", "Add ban")]:
            self.assertFalse(self.open(page).control(label).is_enabled(), label)

    def test_the_key_of_a_tenant_sees_only_that_tenant(self):
        self.connect(self.nodes[1], "acme-pump", user="acme/pump")
        self.sign_in(self.tenant_key)
        browser = self.browser
        browser.expect("Clients", "h1")
        wait_until(lambda: "Loading" not in browser.text())
        self.assertNotIn("dashboard", browser.text("main"))
        self.assertNotIn("Overview", browser.text("nav"))
        self.assertFalse(browser.field("tenant").is_enabled())
        self.open("Bans").expect("No ban is stored")
        self.assertEqual(browser.count("[role=alert]"), 0)


class FailingClusterConsoleTests(ConsoleTest):
    node_count = 3

    def test_the_pages_follow_a_drain_a_failure_and_the_loss_of_the_majority(self):
        self.load(self.node)
        browser = self.open("Nodes and ranges")
        browser.click("Drain")
        browser.click("Drain")
        browser.expect("drained", ".badge")
        browser.click("Undrain")
        browser.click("Undrain")
        wait_until(lambda: "drained" not in browser.text(".badge"))
        wait_until(
            lambda: browser.count("tbody tr") == len(self.node.api("GET", "/cluster/balancer").json["decisions"]))
        self.nodes[2].kill()
        browser.expect("1 of 3 nodes cannot be reached")
        browser.expect("2 of 3 up")
        browser.resize(1440, 1500)
        browser.screenshot("cluster-degraded")
        self.nodes[1].kill()
        browser.expect("This node has no majority")
        browser.expect("No leader")
        self.open("Overview").expect("This is incomplete")
        browser.screenshot("overview-no-majority")


class DefaultNodeConsoleTests(ConsoleTest):
    """One node on loopback, with neither API keys nor a WebSocket listener."""

    def test_the_console_publishes_and_watches_without_a_key(self):
        self.load(self.node)
        self.browser.expect("Local access")
        self.browser.expect("This is a single node")
        self.open("Nodes and ranges").expect("Sessions and queues")
        self.browser.screenshot("single-node")
        browser = self.open("Publish and watch")
        browser.click("Watch")
        browser.expect("running")
        client = self.connect(self.node, "lamp")
        client.subscribe("lamps/hall")
        client.publish("lamps/porch", "from a client")
        browser.expect("from a client", "table")
        browser.fill(payload="on", topic="lamps/hall" + Keys.ENTER)
        self.assertEqual(client.receive().payload, b"on")

    def test_the_overview_says_when_the_node_stops_responding(self):
        self.load(self.node)
        self.browser.expect("This is a single node")
        self.node.stop()
        self.addCleanup(self.node.start)
        self.browser.expect("The node does not respond")
