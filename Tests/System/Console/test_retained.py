"""Whole retained messages in the topic tree, and the deletion of a branch."""

import json

from console_test import MARKUP_LEVEL, MARKUP_PAYLOAD, ConsoleTest
from harness import wait_until
from mqtt_client import Message


def device_list(count):
    return [{"name": f"lamp-{number}", "note": MARKUP_PAYLOAD, "endpoints": [1, 2]} for number in range(count)]


class RetainedTests(ConsoleTest):
    @classmethod
    def options(cls):
        cls.cluster.add_key()
        cls.viewer_key = cls.cluster.add_key("guest", "--role", "viewer")
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    def setUp(self):
        self.sign_in(self.cluster.key)
        self.device = self.connect(self.node, "bridge")

    def choose(self, topic):
        self.visit(f"topics?filter={topic}").click(topic)
        return self.browser

    def expect_payload(self, text):
        script = "return [...document.querySelectorAll('.payload')].filter(e => e.offsetParent).map(e => e.textContent)"
        wait_until(lambda: self.browser.run(script) == [text], "the whole payload is shown")

    def retained(self, query):
        return [item["topic"] for item in self.node.api("GET", f"/retained?{query}").json["items"]]

    def test_large_json_is_formatted_whole_and_downloaded_unchanged(self):
        devices = device_list(4000)
        self.device.publish("bridge/devices", json.dumps(devices), retain=True, content_type="application/json")
        browser = self.choose("bridge/devices")
        browser.expect("The first 256 KiB of")
        browser.expect("application/json", ".facts")
        self.screenshots_in_both_themes("retained-large")
        browser.click("Download")
        self.assertEqual(browser.downloaded("apus-payload-*.json").read_text(), json.dumps(devices))
        browser.click("Show all")
        self.expect_payload(json.dumps(devices, indent=2))

    def test_a_large_binary_payload_is_dumped_and_downloaded_unchanged(self):
        image = bytes(range(256)) * 8000
        self.device.publish("camera/still", image, retain=True)
        browser = self.choose("camera/still")
        browser.expect("0ff8  f8 f9 fa fb fc fd fe ff", ".payload")
        self.screenshots("retained-binary")
        browser.click("Download")
        self.assertEqual(browser.downloaded("apus-payload-*.bin").read_bytes(), image)

    def test_publish_here_republishes_a_large_retained_message_unchanged(self):
        payloads = {"again/text": json.dumps(device_list(4000)).encode(), "again/binary": bytes(range(256)) * 400}
        for topic, payload in payloads.items():
            with self.subTest(topic):
                self.device.publish(topic, payload, retain=True)
                browser = self.choose(topic)
                browser.click("Publish here")
                self.assertTrue(browser.field("retain").is_selected())
                browser.click("Publish")
                browser.expect("Published at")
                with self.node.connect("reader") as reader:
                    reader.subscribe(topic)
                    # A failure of assertEqual would print both payloads.
                    self.assertTrue(reader.receive().payload == payload)

    def test_publish_here_says_why_it_lacks_a_large_message_that_is_not_retained(self):
        self.device.publish("gate/state", "closed", retain=True)
        browser = self.choose("gate/state")
        self.device.publish("gate/state", "x" * 100_000)
        browser.expect("1 seen")
        browser.click("Publish here")
        browser.expect("the console has only its start", "dialog")
        self.assertEqual(browser.field("payload").get_attribute("value"), "")
        self.assertFalse(browser.field("retain").is_selected())

    def test_a_read_only_key_follows_a_retained_message_but_cannot_delete_it(self):
        self.device.publish("hall/devices", "[]", retain=True)
        self.sign_in(self.viewer_key)
        browser = self.choose("hall/devices")
        self.expect_payload("[]")
        self.device.publish("hall/devices", json.dumps(device_list(400)), retain=True)
        self.expect_payload(json.dumps(device_list(400), indent=2))
        self.assertFalse(browser.control("Delete retained").is_enabled())
        browser.click("hall")
        self.assertFalse(browser.control("Delete retained branch").is_enabled())

    def test_the_retained_message_stays_visible_beside_a_later_one(self):
        self.device.publish("door/state", "closed", retain=True)
        browser = self.choose("door/state")
        self.expect_payload("closed")
        self.device.publish("door/state", "opening")
        browser.expect("opening\nclosed", ".payload")
        self.screenshots("retained-and-live")

    def test_a_branch_is_deleted_after_a_confirmation_that_counts_what_the_filter_hides(self):
        branch = ["old", f"old/{MARKUP_LEVEL}", *(f"old/zone/{number}" for number in range(1200))]
        self.device.publish("older/a", "x", retain=True)
        for start in range(0, len(branch), 100):
            self.device.publish_all([Message(topic, "x", 1, True, {}) for topic in branch[start:start + 100]])
        self.connect(self.node, user="acme/pump").publish("old/a", "x", retain=True)
        browser = self.visit("topics?filter=old/+")
        browser.click("old")
        browser.click("Delete retained branch")
        for text in ["Delete 1,202 retained messages?", "default", "old/#", MARKUP_LEVEL, "And 1,102 more."]:
            browser.expect(text, "dialog")
        self.screenshots_in_both_themes("retained-branch")
        browser.click("Cancel")
        self.assertEqual(self.retained("filter=old"), ["old"])
        browser.click("Delete retained branch")
        browser.expect("Delete 1,202", "dialog")
        browser.click("Delete")
        browser.expect("Deleted 1,202 retained messages.")
        browser.expect("Waiting for messages")
        self.assertEqual(self.retained("filter=old/%23"), [])
        self.assertEqual(self.retained("filter=older/%23"), ["older/a"])
        self.assertEqual(self.retained("tenant=acme"), ["old/a"])
