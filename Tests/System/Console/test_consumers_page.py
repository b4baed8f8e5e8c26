"""The consumers, and the way from an alert to a stuck group."""

from console_test import MARKUP_ID, MARKUP_PAYLOAD, ConsoleTest
from harness import wait_until
from test_consumers import crash_member

SUBSCRIPTION = "$share/ingest/devices/#"


class ConsumerPageTests(ConsoleTest):
    def setUp(self):
        self.load(self.node)
        self.device = self.connect(self.node)

    def test_an_alert_leads_to_a_stuck_group_whose_message_is_skipped_and_replayed(self):
        self.node.api(
            "PUT", "/groups/ingest", {"filter": "devices/#", "strategy": "topic[1]", "keepWithoutMembers": True})
        self.device.publish("devices/7/data", MARKUP_PAYLOAD)

        def is_stuck():
            crash_member(self.node, SUBSCRIPTION, MARKUP_PAYLOAD.encode())
            return "blockedBy" in self.node.api("GET", "/groups/ingest").json["status"]
        wait_until(is_stuck, "the group is stuck")
        self.device.publish("devices/7/data", "next")
        wait_until(lambda: "ApusGroupStuck" in self.node.api("GET", "/cluster/alerts").text, "it has an alert", 180)
        browser = self.open("Alerts and log")
        browser.expect("ApusGroupStuck", "table")
        self.screenshots("group-alert")
        browser.click("The group ingest of tenant 'default' is held up by one message.")
        browser.expect("devices/7/data", "[role=alert]")
        browser.settle()
        self.screenshots("group-stuck")
        browser.click("Skip message")
        browser.expect("devices/7/data", "dialog")
        self.screenshots("group-skip")
        browser.click("Skip")
        browser.expect(MARKUP_PAYLOAD, "tr:has(td[data-title=Reason])")
        browser.settle()
        self.screenshots("group-letters")
        member = self.connect(self.node, timeout=60)
        member.subscribe(SUBSCRIPTION)
        self.assertEqual(member.receive().payload, b"next")
        browser.click("Replay")
        browser.expect("There are no dead letters.")
        self.assertEqual(member.receive().payload, MARKUP_PAYLOAD.encode())

    def test_every_kind_of_consumer_links_to_its_page(self):
        self.node.api("PUT", "/groups/billing", {"filter": "orders/#", "keepWithoutMembers": True})
        self.node.api("PUT", "/sinks/archive?pause=true", {"topics": ["orders/#"], "republish": {"topic": "out"}})
        self.node.api("PUT", "/streams/orders", {"topics": ["orders/#"], "keep": {"bytes": "1MiB"}})
        for name, topic_filter in [(MARKUP_ID, "orders/#"), ("audit", "$replay/orders/earliest/+/orders/#")]:
            client = self.connect(self.node, name, clean=False)
            client.subscribe(topic_filter)
            client.disconnect()
        for _ in range(30):
            self.device.publish("orders/1", bytes(10_000))
        browser = self.open("Consumers")
        wait_until(lambda: set(browser.column("Kind")) == {"group", "sink", "reader", "session"})
        browser.expect("No member is online.", "table")
        self.screenshots_in_both_themes("consumers")
        for label, text in [("$share/billing/orders/#", "Dead letters"), ("archive", "Partition"),
                            (MARKUP_ID, "Subscriptions")]:
            self.open("Consumers").click(label)
            browser.expect(text, ".card")
        self.open("Consumers").click("Stream readers")
        wait_until(lambda: browser.column("Kind") == ["reader"])

    def test_the_form_of_a_group_sets_and_keeps_its_deliveries_and_deadline(self):
        browser = self.open("Consumers")
        browser.click("Declare group")
        browser.fill(name="a-form", filter="form/#", maxDeliveries="3", ackTimeout="30s")
        self.screenshots("group-form")
        browser.click("Save")
        browser.click("$share/a-form/form/#")
        browser.click("Edit")
        browser.fill(maxAge="1h")
        browser.click("Save")

        def edited():
            definition = self.node.api("GET", "/groups/a-form").json["definition"]
            return "maxAge" in definition and definition
        definition = wait_until(edited)
        self.assertEqual((definition["maxDeliveries"], definition["ackTimeout"]), (3, "30s"))

    def test_more_groups_are_shown_on_request(self):
        for number in range(30):
            self.node.api("PUT", f"/groups/g{number}?tenant=many", {"filter": "a"})
        browser = self.visit("consumers?tenant=many")
        browser.expect("Only the first 25 of each kind")
        browser.click("Show more")
        wait_until(lambda: browser.count("tbody tr") == 30)

    def test_stored_rules_show_their_number(self):
        self.node.api("PUT", "/rules?tenant=counted", {"text": "allow publish a\nallow subscribe b\ndefault deny"})
        self.visit("rules?tenant=counted").expect("2 rules", "[role=status]")
