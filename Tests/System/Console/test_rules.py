"""Giving a new user a topic in the console, wherever the other rules have come from."""

import base64
import hashlib
import json

import harness
from console_test import ConsoleTest
from selenium.webdriver.common.keys import Keys

PUMP_TOPIC = "pumps/pump/temperature"


class RuleTest(ConsoleTest):
    def setUp(self):
        self.load(self.node)

    def add_user(self, name):
        self.assertLess(self.node.api("PUT", f"/users/{name}", {"password": "secret"}).status, 300)

    def draft_rule(self):
        self.visit("users?prefix=dashboard").click("Access")
        self.browser.expect("Rules for all tenants", "h1")
        self.browser.click("Add rule")
        self.browser.fill(filter="pumps/#" + Keys.ENTER)
        self.browser.expect("pumps/#", ".diff")

    def save(self, *warnings):
        self.browser.click("Review and save")
        for warning in warnings:
            self.browser.expect(warning, "dialog")
        self.browser.click("Save")
        self.browser.expect("The rules are in force.")

    def client(self, name):
        return self.connect(self.node, user=name, password="secret")

    def assert_pump_keeps_its_topic(self):
        pump = self.client("pump")
        self.assertLess(pump.publish(PUMP_TOPIC, "60"), 0x80)
        self.assertEqual(pump.publish("elsewhere", "60"), 0x87)

    def assert_dashboard_reads_the_pump(self):
        dashboard = self.client("dashboard")
        harness.wait_until(lambda: dashboard.publish("pumps/probe") < 0x80)
        self.assertEqual(dashboard.subscribe("pumps/#"), 1)
        self.assert_pump_keeps_its_topic()
        self.assertEqual(dashboard.receive().topic, PUMP_TOPIC)


class ImportedRuleTests(RuleTest):
    @classmethod
    def options(cls):
        return {"authentication.order": "store"}

    def test_the_new_user_gets_its_topic_and_the_devices_keep_theirs(self):
        for name in ("pump", "dashboard"):
            self.add_user(name)
        self.node.ctl("rules", "import", "-", stdin="default deny\nallow publish pumps/%u/temperature\n")
        self.draft_rule()
        self.save()
        self.assert_dashboard_reads_the_pump()
        self.assertIn("user=default/dashboard", self.node.ctl("rules", "show").stdout)


class SeveralTenantTests(RuleTest):
    @classmethod
    def options(cls):
        return {"authentication.order": "store"}

    def test_a_first_rule_leaves_other_tenants_alone(self):
        self.add_user("dashboard")
        self.add_user("pump?tenant=acme")
        self.visit("users?prefix=dashboard").click("Access")
        self.browser.expect("Rules of a tenant", "h1")
        self.browser.click("Add rule")
        self.browser.fill(filter="pumps/#" + Keys.ENTER)
        self.browser.expect("pumps/#", ".diff")
        self.save()
        self.assertLess(self.client("acme/pump").publish("elsewhere"), 0x80)


class MigratedRuleTests(RuleTest):
    def migrate(self):
        """Returns the options about access that the migration has written."""
        salt = b"twelve bytes"
        parts = [base64.b64encode(part).decode() for part in (salt, hashlib.sha512(b"secret" + salt).digest())]
        passwords = self.cluster.write("passwd", f"pump:$6${'$'.join(parts)}\n")
        acl = self.cluster.write("acl", "pattern write pumps/%u/temperature\n")
        old = self.cluster.write("mosquitto.conf", f"listener 1883\npassword_file {passwords}\nacl_file {acl}\n")
        new = self.cluster.directory / "new"
        done = harness.apus("migrate", "mosquitto", str(old), "--output", str(new), "--no-database")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("deniedPublish: drop", (new / "apus.yaml").read_text())
        return {"authentication": {"order": ["store", "password"], "passwordFile": str(new / "passwd")},
                "authorisation": {"file": str(new / "acl"), "format": "mosquitto"}}

    def configure(self, sections):
        self.node.config.write_text(json.dumps(sections))
        self.assertEqual(self.node.api("POST", "/reload").status, 200)

    def test_the_new_user_gets_its_topic_once_the_file_is_stored_and_the_devices_keep_theirs(self):
        sections = self.migrate()
        self.configure(sections)
        self.load(self.node)
        self.add_user("dashboard")
        self.draft_rule()
        self.browser.expect("pattern write pumps/%u/temperature")
        self.screenshots("rules-file")
        self.save("of the node's rule file overrules that")
        self.assert_pump_keeps_its_topic()
        self.assertEqual(self.client("pump").subscribe("#"), 1)

        self.browser.click("Delete rules")
        self.browser.click("Delete")
        self.browser.click("Copy to the draft")
        self.browser.expect("pattern write", ".diff")
        self.save("further rule set beside the node's rule file")
        self.configure({"authentication": sections["authentication"]})
        self.draft_rule()
        self.save()
        self.assert_dashboard_reads_the_pump()
