"""Declared groups, delayed messages, requests and Sparkplug in the console."""

from console_test import MARKUP_PAYLOAD, ConsoleTest


class BackendTests(ConsoleTest):
    @classmethod
    def options(cls):
        return {"tenantDefaults.ExtendedTopics": True}

    def setUp(self):
        self.load(self.node)
        self.device = self.connect(self.node)

    def test_a_group_is_declared_and_withdrawn(self):
        browser = self.open("Consumers")
        browser.click("Declare group")
        browser.fill(name="ingest", filter="devices/#", strategy="topic[1]")
        browser.click("Save")
        browser.click("$share/ingest/devices/#")
        browser.expect("topic[1]", ".facts")
        browser.settle()
        self.screenshots_in_both_themes("declared-group")
        browser.click("Withdraw")
        browser.expect("Messages that are lost", "dialog")
        browser.click("Withdraw")
        browser.expect("There is no consumer to show.")

    def test_a_delayed_message_is_discarded(self):
        self.device.publish("$delayed/3600/lights/off", MARKUP_PAYLOAD)
        browser = self.open("Topics", "Delayed")
        browser.expect("lights/off", "table")
        self.screenshots("delayed")
        browser.click("Discard")
        browser.click("Discard")
        browser.expect("No message waits")

    def test_a_request_shows_its_reply(self):
        self.device.subscribe("ask")
        browser = self.open("Topics", "Publish and watch")
        browser.fill(topic="ask")
        browser.field("awaitsReply").click()
        browser.click("Publish")
        self.device.publish(self.device.receive().properties["response_topic"], "pong")
        browser.expect("Reply: pong")

    def test_a_sparkplug_payload_is_decoded(self):
        self.device.publish("spBv1.0/plant/NDATA/edge", b"\x12\x0b\x0a\x05speed\x20\x03\x50\x2a", retain=True)
        self.open("Topics").click("spBv1.0/plant/NDATA/edge")
        self.browser.expect('"speed": 42')
        self.screenshots("sparkplug")
