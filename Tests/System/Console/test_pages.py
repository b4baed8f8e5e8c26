"""Every page of the web console, in Chromium, against three nodes under load. Run with `make console-test`."""

import json
import re
import subprocess

import harness
from console_test import MARKUP_ID, MARKUP_LEVEL, MARKUP_PAYLOAD, MARKUP_TOPIC, ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys
from traffic import Traffic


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

    def test_a_new_tab_is_signed_in_and_signs_out_the_others(self):
        browser, driver = self.browser, self.browser.driver
        first = driver.current_window_handle
        driver.switch_to.new_window("tab")
        try:
            browser.resize(1440, 900)
            driver.get(self.node.url + "/#/bans")
            browser.expect("Bans", "h1")
            self.assertNotIn(self.cluster.key, browser.run("return JSON.stringify(localStorage)"))
            browser.click("Sign out")
        finally:
            driver.close()
            driver.switch_to.window(first)
        browser.expect("Sign in", "h1")

    def test_a_wrong_key_is_refused_and_signing_out_forgets_the_key(self):
        browser = self.browser
        browser.click("Sign out")
        self.assertEqual(browser.run("return sessionStorage.getItem('apus.key')"), None)
        browser.fill(key="wrong" + Keys.ENTER)
        browser.expect("This API key is not valid.")
        browser.click("How do I get a key?")
        browser.expect("Then reload the node")
        self.screenshots("login")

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
        self.assertEqual(browser.count("canvas"), 8)
        self.screenshots("overview")
        light = browser.run("return getComputedStyle(document.body).backgroundColor")
        browser.click("Switch theme")
        self.assertNotEqual(browser.run("return getComputedStyle(document.body).backgroundColor"), light)
        self.screenshots("overview-dark")

    def test_the_charts_start_with_the_history_of_the_nodes(self):
        def samples():
            return self.node.api("GET", "/cluster/history").json["samples"]

        wait_until(lambda: len(samples()) >= 2)
        self.sign_in(self.cluster.key)
        self.browser.expect("Messages in")
        starts = self.browser.run("return Object.values(Chart.instances).map(c => c.data.datasets[0].data[0].x)")
        self.assertEqual(starts, [samples()[0]["time"]] * 8)

    def test_dropped_leads_to_the_client_and_the_explanation(self):
        browser = self.browser
        browser.click("Dropped")
        browser.expect("display", "table")
        self.screenshots("drops")
        browser.fill(client="display" + Keys.ENTER)
        browser.click("Explain")
        browser.expect("Possibly delivered")
        browser.expect("empty payload")
        browser.fill(size="100" + Keys.ENTER)
        browser.expect("Not delivered")

    def test_the_menu_folds_on_a_phone(self):
        browser = self.browser
        self.addCleanup(browser.resize, 1440, 900)
        browser.resize(400, 800)
        self.assertLess(browser.run("return document.querySelector('.sidebar').offsetHeight"), 60)
        browser.click("Menu")
        browser.screenshot("menu-400")
        self.open("Bans")
        self.assertFalse(browser.control("Clients").is_displayed())

    def test_no_page_shows_an_error_to_any_key(self):
        self.node.api("PATCH", "/tenants/acme", {"settings": {}})
        pages = self.browser.with_module("pages.js", "return module.pages.filter(p => p.icon || p.isTab)")
        for key in [self.cluster.key, self.viewer_key, self.tenant_key]:
            self.sign_in(key)
            for name in [page["name"] for page in pages]:
                browser = self.visit(name)
                self.assertEqual(browser.text("[role=alert]"), "", name)
                self.assertNotRegex(browser.text("main"), r"undefined|NaN|\[object", name)

    def test_nodes_show_their_resources_configuration_and_log(self):
        browser = self.open("Nodes")
        for pattern in [r"Memory\s+[\d.]+ MiB", r"Disk\s+[\d.]+ .iB free", r"Uptime\s+\d"]:
            wait_until(lambda pattern=pattern: len(re.findall(pattern, browser.text("main"))) == 3, pattern)
        self.screenshots("nodes")
        browser.click("mqtt-2")
        browser.expect("PUBACK p50")
        self.screenshots("node")
        self.open("Configuration").choose(node="mqtt-3")
        browser.click("Show")
        browser.expect(self.nodes[2].listeners["tcp"])
        browser.expect("authentication.order")
        self.screenshots("configuration")
        self.open("Alerts and log", "Log").expect("mqtt-", "table")
        self.screenshots("log")
        browser.fill(search=self.nodes[1].listeners["tcp"] + Keys.ENTER)
        wait_until(lambda: set(browser.column("Node")) == {"mqtt-2"})

    def test_a_downloaded_backup_can_be_restored(self):
        # More than one response of an export.
        for number in range(24):
            self.node.api("POST", "/publish", {
                "tenant": "bulk", "topic": f"big/{number}", "payload": "x" * 128000, "retain": True, "qos": 1})
        self.node.api("POST", "/cluster/presplit", {"store": "inbox", "count": 4})
        browser = self.open("Backup")
        browser.click("Download backup")
        browser.expect("The backup is complete")
        self.screenshots("backup")
        with harness.Cluster() as other:
            subprocess.run(["tar", "-xf", browser.downloaded("apus-backup-*.tar")], cwd=other.directory, check=True)
            node = other.add_node()
            restored = harness.apus("restore", other.directory / "apus-backup", "--data", node.data)
            self.assertEqual(restored.returncode, 0, restored.stderr)
            node.start()
            self.assertEqual(len(node.api("GET", "/retained?tenant=bulk").json["items"]), 24)
            self.assertEqual(node.api("GET", "/sessions/dashboard").status, 200)

    def test_the_topic_tree_is_live_and_follows_the_arrow_keys(self):
        browser = self.open("Topics")
        browser.expect("markup", ".tree")
        browser.fill(search="lyon/line-01")
        browser.expect("celsius", ".tree")
        browser.press(Keys.TAB, Keys.END)
        browser.expect('{\n  "celsius": ', ".payload")
        browser.expect("/s", "[aria-selected=true]")
        browser.expect("celsius", ".legend")
        self.screenshots("topics")
        browser.press(Keys.UP)
        browser.expect('"state": "running"', ".payload")
        browser.press(Keys.LEFT, Keys.LEFT)
        self.assertNotIn("status", browser.text(".tree"))
        browser.fill(filter="$SYS/#" + Keys.ENTER)
        browser.expect("broker", ".tree")

    def test_subscriptions_are_found_by_topic(self):
        browser = self.open("Clients", "Subscriptions")
        browser.expect(MARKUP_TOPIC, "table")
        self.screenshots("subscriptions")
        browser.fill(topic="plant/lyon/x/temperature" + Keys.ENTER)
        wait_until(lambda: sorted(browser.column("Client ID")) == ["dashboard", "etl-1", "etl-2"])

    def test_an_offline_session_is_changed_and_deleted_but_not_disconnected(self):
        self.node.connect("gone", clean=False).close()
        browser = self.visit("client?client=gone")
        browser.expect("offline", ".badge")
        self.assertNotIn("Disconnect", browser.text("button"))
        browser.click("Add subscription")
        browser.fill(filter="news/+" + Keys.ENTER)
        browser.click("Remove news/+")
        browser.click("Remove")
        browser.expect("has no subscription")
        browser.click("Delete session")
        browser.click("Delete")
        wait_until(lambda: self.node.api("GET", "/sessions/gone").status == 404)

    def test_nodes_page_shows_ranges_and_controls_the_balancer(self):
        self.assertEqual(self.node.api("POST", "/cluster/presplit", {"store": "inbox", "count": 4}).status, 200)
        browser = self.open("Nodes", "Ranges")
        browser.expect("Led by mqtt-")
        wait_until(lambda: browser.count(".range") == len(self.node.api("GET", "/cluster/ranges").json["ranges"]))
        self.screenshots("ranges")
        for label, is_paused in [("Pause", True), ("Resume", False)]:
            browser.click(f"{label} the balancer")
            wait_until(lambda wanted=is_paused: self.node.api("GET", "/cluster/balancer").json["isPaused"] == wanted)

    def test_clients_are_sorted_and_paged_and_markup_in_a_client_stays_text(self):
        browser = self.open("Clients")
        browser.expect("1 to 50")
        self.screenshots("clients")
        browser.click("Next")
        browser.expect("51 to ")
        browser.click("Sort by Client ID")
        sensors = [name for name in browser.column("Client ID") if name.startswith("sensor")]
        self.assertEqual(sensors[:2], ["sensor-059", "sensor-058"])
        browser.fill(prefix="<img src" + Keys.ENTER)
        wait_until(lambda: browser.count("tbody tr") == 1)
        browser.click(MARKUP_ID)
        browser.expect(MARKUP_ID, ".facts")
        browser.expect(MARKUP_TOPIC, "table")
        browser.expect(MARKUP_PAYLOAD, "table")
        self.screenshots("client")

    def test_a_client_is_found_and_disconnected_with_the_keyboard(self):
        client = self.connect(self.nodes[2], "keyboard")
        browser = self.browser

        def tab_to(label):
            wait_until(lambda: browser.press(Keys.TAB) or browser.focused == label, f"Tab reaches {label}")

        tab_to("Clients")
        browser.press(Keys.ENTER)
        browser.expect("1 to 50")
        tab_to("Subscriptions")
        browser.press(Keys.TAB, "keyb", Keys.ENTER)
        wait_until(lambda: browser.count("tbody tr") == 1)
        tab_to("keyboard")
        browser.press(Keys.ENTER)
        browser.expect("MQTT 5.0")
        tab_to("Disconnect")
        browser.press(Keys.ENTER)
        browser.expect("Disconnect this client?", "dialog")
        self.screenshots("dialog")
        tab_to("Disconnect")
        browser.press(Keys.ENTER)
        client.wait_closed()

    def test_retained_tree_shows_and_deletes_a_message(self):
        self.node.api("POST", "/publish", {"topic": "/old//value", "payloadBase64": "/w==", "retain": True, "qos": 1})
        browser = self.open("Topics")
        browser.field("retained").click()
        browser.control("Search")
        for level in ["plant", "markup", MARKUP_TOPIC]:
            browser.click(level)
        browser.expect(MARKUP_PAYLOAD, ".payload")
        self.screenshots_in_both_themes("retained")
        browser.fill(search="old//")
        browser.click("/old//value")
        browser.expect("\n1 B", "[aria-selected=true]")
        browser.expect("0000  ff", ".payload")
        browser.click("Base64")
        browser.expect("/w==", ".payload")
        browser.click("Delete retained")
        browser.click("Delete")
        browser.expect("has been deleted")
        self.assertEqual(self.node.api("GET", "/retained/%2Fold%2F%2Fvalue").status, 404)

    def test_groups_and_slow_consumers_are_listed(self):
        browser = self.open("Consumers")
        browser.expect(MARKUP_ID)
        browser.click("$share/etl/plant/#")
        browser.expect("2 of 2")
        browser.expect("etl-2")
        wait_until(lambda: "Loading" not in browser.text())
        self.assertEqual(browser.count("[role=alert]"), 0)

    def test_a_tenant_is_added_and_a_setting_is_changed_and_reset(self):
        browser = self.open("Tenants")
        browser.click("Add tenant")
        browser.fill(name="globex" + Keys.ENTER)
        browser.expect("250 MiB")
        browser.click("Change SlowConsumerPolicy")
        self.assertGreater(browser.count("dialog option"), 1)
        self.screenshots("setting")
        browser.click("Cancel")
        browser.click("Change MaximumQoS")
        browser.fill(value="7" + Keys.ENTER)
        browser.expect("MaximumQoS", "dialog [role=alert]")
        browser.fill(value="1" + Keys.ENTER)
        browser.control("Reset MaximumQoS")
        self.assertEqual(self.node.api("GET", "/tenants/globex").json["settings"], {"MaximumQoS": 1})
        self.screenshots("tenant")
        self.assertRegex(browser.text(".card"), r"^Changed\s+MaximumQoS")
        browser.click("Reset MaximumQoS")
        browser.click("Reset")
        browser.expect("MaximumQoS is now 2.")
        wait_until(lambda: not browser.count("dialog"))
        wait_until(lambda: self.node.api("GET", "/tenants/globex").json["settings"] == {})
        self.open("Tenants").expect("globex", "table")
        self.screenshots("tenants")
        browser.click("Delete globex")
        browser.fill(confirmation="globex" + Keys.ENTER)
        browser.expect("Its clients are refused until you add the tenant again.", "#toasts")
        wait_until(lambda: self.node.api("GET", "/tenants/globex").status == 404)

    def test_a_user_is_added_changed_and_deleted(self):
        browser = self.open("Users")
        browser.click("Add user")
        browser.fill(name="<b>ada", password="first secret" + Keys.ENTER)
        browser.expect("<b>ada", "table")
        self.screenshots("users")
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
        browser.click("All fields as JSON")
        browser.fill(name="relay", definition='{"topics": ["relay"], "republish": {"topic": "${payload.to}"}}')
        browser.click("Save")
        browser.expect("running", "table")
        self.connect(self.node).publish("relay", MARKUP_PAYLOAD)
        harness.wait_until(lambda: self.node.api("GET", "/sinks/relay").json["deadLetters"])
        browser.click("Pause relay")
        browser.expect("paused", "table")
        self.screenshots("sinks")
        browser.click("relay")
        browser.expect(MARKUP_PAYLOAD)
        self.screenshots("sink")
        self.node.api("DELETE", "/sinks/relay/dead-letters")
        browser.click("Sinks and sources")
        browser.click("Delete relay")
        browser.click("Delete")
        browser.expect("There is no sink.")

    def test_a_sink_for_all_tenants_leads_to_the_dead_letters_of_each(self) -> None:
        self.addCleanup(self.node.api, "DELETE", "/sinks/everybody?purge=true")
        browser = self.open("Sinks and sources")
        browser.click("Add sink")
        browser.choose(kind="Another topic")
        browser.fill(name="everybody", tenant="*", topics="relay",
                     **{"republish.topic": "${tenant}/${payload.to}", "republish.tenant": "default"})
        browser.click("Save")
        browser.expect("all tenants", "table")
        self.node.api("POST", "/publish", {"tenant": "north", "topic": "relay", "qos": 1, "payload": MARKUP_PAYLOAD})
        browser.click("everybody")
        browser.expect("There are no dead letters.")
        browser.click("north")
        browser.expect(MARKUP_PAYLOAD)
        self.screenshots("sink-for-all-tenants")
        browser.click("Purge")
        browser.click("Purge")
        browser.expect("There are no dead letters.")

    def test_a_ban_is_added_and_lifted(self):
        browser = self.open("Bans")
        browser.click("Add ban")
        browser.fill(value="<b>noisy one", reason=MARKUP_PAYLOAD + Keys.ENTER)
        browser.expect(MARKUP_PAYLOAD, "table")
        self.screenshots("bans")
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
        browser.expect("Possibly delivered")
        self.screenshots("why")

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
        self.screenshots("trace")
        browser.click("Stop")
        browser.expect("stopped")
        browser.click("Download")
        records = [json.loads(line) for line in browser.downloaded("apus-trace-*.jsonl").read_text().splitlines()]
        self.assertEqual(len(records), browser.count("tbody tr"))

    def test_published_messages_reach_a_client_and_the_watch_list(self):
        client = self.connect(self.nodes[1], "lamp")
        client.subscribe("lamps/hall")
        browser = self.open("Topics", "Publish and watch")
        browser.fill(filter="lamps/#" + Keys.ENTER)
        browser.expect("running")
        browser.fill(topic="lamps/hall", payload="switch on")
        browser.click("Publish")
        self.assertEqual(client.receive().payload, b"switch on")
        client.publish(f"lamps/{MARKUP_LEVEL}", MARKUP_PAYLOAD)
        browser.expect(MARKUP_PAYLOAD, "table")
        browser.expect("switch on", "table")
        self.assertEqual(browser.count("tbody tr"), 2)
        self.assertEqual([text.strip() for text in browser.column("QoS")], ["1", "1"])
        self.screenshots("messages")
        browser.fill(topic="lamps/#" + Keys.ENTER)
        browser.expect("wildcards", "[role=alert]")
        browser.choose(notation="Hex")
        browser.click("MQTT 5 properties")
        browser.fill(payload="01 ff", properties="unit=a=b", topic="lamps/hall" + Keys.ENTER)
        self.assertEqual(client.receive().payload, b"\x01\xff")
        browser.expect("hex 01 ff", "table")
        browser.fill(filter="$SYS/#" + Keys.ENTER)
        browser.expect("$SYS/broker/", "table")

    def test_a_viewer_cannot_use_the_buttons_that_change_something(self):
        self.sign_in(self.viewer_key)
        for page, label in [("Topics", "Publish"), ("Users", "Add user"), ("Bans", "Add ban"),
                            ("Access rules", "Review and save"), ("Nodes", "Rebalance")]:
            self.assertFalse(self.open(page).control(label).is_enabled(), label)

    def test_the_key_of_a_tenant_sees_only_that_tenant(self):
        self.connect(self.nodes[1], "acme-pump", user="acme/pump")
        self.sign_in(self.tenant_key)
        browser = self.browser
        browser.expect("Clients", "h1")
        wait_until(lambda: "Loading" not in browser.text())
        self.assertNotIn("dashboard", browser.text("main"))
        self.assertNotIn("Overview", browser.text("nav"))
        self.assertEqual(browser.count("[name=tenant]"), 0)
        self.open("Bans").expect("No ban is stored")
        self.assertEqual(browser.count("[role=alert]"), 0)


class FailingClusterConsoleTests(ConsoleTest):
    node_count = 3

    def test_the_pages_follow_a_drain_a_failure_and_the_loss_of_the_majority(self):
        self.load(self.node)
        browser = self.open("Nodes")
        browser.click("Drain")
        browser.click("Drain")
        browser.expect("drained", ".badge")
        browser.click("Undrain")
        browser.click("Undrain")
        wait_until(lambda: "drained" not in browser.text(".badge"))
        self.open("Ranges")
        wait_until(
            lambda: browser.count("tbody tr") == len(self.node.api("GET", "/cluster/balancer").json["decisions"]))
        self.nodes[2].kill()
        browser.expect("1 of 3 nodes cannot be reached. One more failure can make data unavailable.")
        browser.expect("2 of 3 up")
        self.open("Overview").expect("is unreachable", ".notice")
        self.assertEqual(browser.count(".notice:not(.banner *)"), 1)
        self.open("Nodes").expect("down", ".badge")
        self.assertRegex(browser.text(".nodes"), r"Clients\s+–")
        self.screenshots("nodes-degraded")
        self.open("Alerts and log").expect("Apus", "table")
        self.screenshots("alerts")
        self.open("Nodes", "Ranges")
        self.nodes[1].kill()
        browser.expect("This node has no majority")
        browser.expect("No leader")
        self.open("Overview").expect("This is incomplete")
        self.screenshots("overview-no-majority")


class DefaultNodeConsoleTests(ConsoleTest):
    """One node on loopback, with neither API keys nor a WebSocket listener."""

    def test_the_console_publishes_and_watches_without_a_key(self):
        self.load(self.node)
        self.browser.expect("Local access")
        self.browser.expect("This is a single node")
        self.open("Nodes", "Ranges").expect("Sessions and queues")
        self.screenshots("single-node")
        browser = self.open("Topics", "Publish and watch")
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
