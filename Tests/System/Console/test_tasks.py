"""Whole tasks of an administrator, done in the console of a cluster that requires logins."""

import http.server
import json
import queue
import threading

from console_test import MARKUP_ID, MARKUP_LEVEL, MARKUP_PAYLOAD, ConsoleTest
from harness import PATIENCE_SECONDS, wait_until
from selenium.webdriver.common.keys import Keys


class AdministrationTests(ConsoleTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key("ops")
        return {"admin.apiKeyFile": cls.cluster.directory / "keys", "authentication.order": "store"}

    def setUp(self):
        self.sign_in(self.cluster.key)

    def add_user(self, name):
        browser = self.open("Users")
        browser.click("Add user")
        browser.fill(name=name, password="secret" + Keys.ENTER)
        browser.expect("The user has been added")

    def save_rules(self, outcome="The rules are in force."):
        self.browser.click("Review and save")
        self.browser.click("Save")
        self.browser.expect(outcome)

    def start_receiver(self):
        """Returns the URL of an HTTP server, and a queue of the JSON that it gets."""
        bodies = queue.Queue()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                bodies.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response_only(204)
                self.end_headers()

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/", bodies

    def test_from_a_new_tenant_to_a_sink(self):
        browser = self.open("Tenants")
        browser.click("Add tenant")
        browser.fill(name="acme" + Keys.ENTER)
        browser.expect("Tenant settings", "h1")
        self.add_user("acme/<b>ann")
        browser.expect("acme/<b>ann", "table")

        self.open("Access rules").click("Add rule")
        browser.fill(filter="plant/#", user="<b>ann")
        self.screenshots("rule-builder")
        browser.click("Add to draft")
        browser.expect("+ allow publish,subscribe plant/# user=<b>ann", ".diff")
        browser.fill(user="<b>ann", topic="office/door" + Keys.ENTER)
        browser.expect("denied once saved (now allowed)", ".trial")
        self.screenshots("rules")
        browser.fill(topic="plant/a" + Keys.ENTER)
        browser.expect("line 2", ".trial")
        self.save_rules()

        self.open("Topics").expect("running")
        pump = self.connect(self.nodes[1], "pump-1", user="acme/<b>ann", password="secret")
        self.assertEqual(pump.publish("office/door", "open"), 0x87)
        pump.publish(f"plant/{MARKUP_LEVEL}", json.dumps({"note": MARKUP_PAYLOAD}))
        browser.click(f"plant/{MARKUP_LEVEL}")
        browser.expect(f'{{\n  "note": "{MARKUP_PAYLOAD}"\n}}', ".payload")
        self.assertNotIn("office", browser.text(".tree"))

        self.assertEqual(self.nodes[2].login(MARKUP_ID, user="acme/<b>ann", password="wrong"), 0x86)
        self.open("Refused logins").expect(MARKUP_ID, "table")
        self.screenshots("refusals")
        browser.click("Explain")
        browser.expect("Login refused")
        browser.expect("wrong password")
        self.assertNotIn("no obstacle", browser.text())
        self.screenshots("why-login")

        url, bodies = self.start_receiver()
        self.open("Sinks and sources").click("Add sink")
        browser.fill(name="archive", tenant="acme", topics="plant/#", **{"http.url": url})
        browser.click("Try a message")
        browser.fill(sampleTopic="plant/a", samplePayload="21.5" + Keys.ENTER)
        browser.expect('"payload":"21.5"', "dialog")
        self.screenshots("sink-editor")
        browser.click("Save")
        browser.expect("running", "table")
        pump.publish("plant/a", "22")
        self.assertEqual(bodies.get(timeout=PATIENCE_SECONDS)[0]["payload"], "22")

    def test_a_user_and_a_client_of_a_mistyped_tenant_are_found(self):
        self.add_user("acem/carl")
        self.connect(self.nodes[2], "valve-1", user="acem/carl", password="secret", will=("last/words", b"bye"))
        browser = self.open("Tenants")
        browser.expect("acem\tnever created", "table")
        for search in ["prefix=valve", "user=acem/carl"]:
            self.visit(f"clients?{search}")
            self.assertEqual(browser.column("Tenant"), ["acem"])
            self.assertIn("127.0.0.1:", browser.column("Address")[0])
        browser.click("valve-1")
        browser.expect("last/words", ".facts")

    def test_a_ban_names_its_tenant_and_is_replaced_only_on_request(self):
        self.node.api("POST", "/bans", {"client": "pump-7", "tenant": "north"})
        self.node.api("POST", "/bans", {"client": "pump-8"})
        browser = self.visit("bans")
        self.assertEqual(browser.column("Tenant"), ["north", "all tenants"])
        browser.click("Lift pump-7")
        browser.expect("north", "dialog")
        self.visit("why?tenant=north&client=pump-7").expect("Banned", "h2")
        self.open("Bans").click("Add ban")
        browser.field("allTenants").click()
        browser.fill(value="pump-8" + Keys.ENTER)
        browser.expect("is banned already")
        self.assertNotIn("expiresAt", self.node.api("GET", "/bans").text)
        browser.field("replace").click()
        browser.click("Ban")
        browser.expect("in force in all tenants")
        self.open("Bans").click("Add ban")
        browser.field("noWill").click()
        browser.fill(value="pump-9" + Keys.ENTER)
        browser.expect("in force in tenant default")
        (ban,) = self.node.api("GET", "/bans?tenant=default").json["items"]
        self.assertEqual((ban["client"], ban["noWill"]), ("pump-9", True))

    def test_a_draft_is_checked_outlasts_the_page_and_does_not_overwrite_unseen_rules(self):
        browser = self.visit("rules?tenant=south")
        browser.fill(rules="default deny\nalow publish a")
        browser.expect("Line 2", "[role=alert]")
        self.screenshots("rules-invalid")
        browser.fill(rules="default deny\nallow publish a")
        self.open("Bans", "Access rules").expect("+ allow publish a", ".diff")
        self.node.api("PUT", "/rules?tenant=south", {"text": "default deny\nallow publish b"})
        self.save_rules("were not saved")
        browser.expect("- allow publish b", ".diff")
        browser.click("Review and save")
        browser.expect("Somebody else", "dialog")
        self.screenshots("rules-review")
        browser.click("Save")
        browser.expect("The rules are in force.")
        self.assertEqual(self.node.api("GET", "/rules?tenant=south").json["text"], "default deny\nallow publish a")

    def test_a_new_key_lets_a_tenant_edit_its_rules_until_they_are_locked(self):
        browser = self.open("API keys")
        browser.click("Create key")
        browser.choose(role="admin: also changes users, rules and keys")
        browser.fill(tenant="west", name="west-admin" + Keys.ENTER)
        browser.expect("cannot be shown again")
        self.screenshots("key")
        self.sign_in(browser.text("dialog .payload"))
        self.open("Access rules").click("Add rule")
        browser.fill(filter="#", user="ann, b b" + Keys.ENTER)
        self.save_rules()
        for user, outcome in [("eve", "denied"), ("b b", "line 2")]:
            browser.fill(user=user, topic="a" + Keys.ENTER)
            browser.expect(outcome, ".trial")
        self.node.api("PUT", "/rules?tenant=west", {"text": "default deny"})
        self.assertFalse(self.visit("rules").control("Review and save").is_enabled())
        self.open("API keys").click("Delete west-admin")
        browser.click("Delete")
        browser.expect("Sign in", "h1")

    def test_the_form_of_every_kind_of_sink_makes_a_valid_definition(self):
        kinds = {
            "MQTT broker": {"mqtt.address": "127.0.0.1:1", "mqtt.remotePrefix": "site/"},
            "Kafka": {"kafka.servers": "127.0.0.1:1", "kafka.topic": "t", "kafka.sasl.mechanism": "PLAIN",
                      "kafka.sasl.user": "u", "kafka.sasl.passwordFile": "p"},
            "PostgreSQL": {"postgres.address": "127.0.0.1:1", "postgres.database": "d", "postgres.user": "u",
                           "postgres.table": "t"},
        }
        browser = self.open("Sinks and sources")
        browser.click("Add sink")
        browser.click("Try a message")
        browser.fill(topics="a, b", sampleTopic="b")
        # Trying a message connects to nothing.
        for kind, fields in kinds.items():
            browser.choose(kind=kind)
            browser.fill(**fields, samplePayload=f"for {kind}" + Keys.ENTER)
            browser.expect(f"for {kind}", "dialog .good")

    def test_editing_a_sink_keeps_the_fields_that_have_no_control(self):
        definition = {"tenant": "east", "topics": ["a,b"], "partitions": 2, "republish": {"topic": "c", "retain": True}}
        self.node.api("PUT", "/sinks/copy", definition)
        self.addCleanup(self.node.api, "DELETE", "/sinks/copy")
        self.open("Sinks and sources").click("Edit copy")
        self.browser.fill(**{"republish.topic": "d" + Keys.ENTER})
        self.browser.expect("has been saved")
        stored = self.node.api("GET", "/sinks/copy").json["definition"]
        self.assertEqual((stored["topics"], stored["partitions"]), (["a,b"], 2))
        self.assertEqual(stored["republish"], {"topic": "d", "retain": True})


class MembershipTests(ConsoleTest):
    node_count = 3

    def test_a_front_node_is_shown_and_a_rebalance_is_started_and_stopped(self):
        self.cluster.join({"cluster.role": "front", "node.name": "edge"})
        for number in range(120):
            self.connect(self.node, f"device-{number}")
        wait_until(lambda: any(one["clients"] == 120 for one in self.node.api("GET", "/cluster/nodes").json["nodes"]))
        self.load(self.node)
        browser = self.open("Nodes")
        browser.expect("front", "table")
        browser.click("Rebalance")
        browser.fill(delay="0", rate="1" + Keys.ENTER)
        browser.expect("shedding", ".badge")
        self.screenshots("rebalance")
        browser.click("Stop rebalancing")
        browser.expect("stopped", ".badge")

    def test_a_running_watch_reaches_a_node_that_joins(self):
        self.load(self.node)
        browser = self.open("Topics")
        browser.expect("running")
        client = self.connect(self.cluster.join({"cluster.role": "front"}))

        def is_shown():
            client.publish("late", "newcomer")
            return "newcomer" in browser.text(".tree")

        wait_until(is_shown)

    def test_a_lost_node_is_evicted(self):
        self.load(self.node)
        lost = self.cluster.join({"node.name": "lost"})
        browser = self.open("Nodes")
        browser.expect("lost", "table")
        lost.kill()
        browser.click("Evict lost")
        browser.click("Evict")
        wait_until(lambda: "lost" not in browser.text("main"))
