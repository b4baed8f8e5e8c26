"""Streams in the console."""

import json
import math
import time

from console_test import MARKUP_LEVEL, MARKUP_PAYLOAD, ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys


class StreamTests(ConsoleTest):
    def test_a_stream_shrinks_below_its_content_only_after_a_confirmation(self):
        def size():
            return self.node.api("GET", "/streams/archive").json["definition"]["keep"]["bytes"]

        self.node.api("PUT", "/streams/archive", {"topics": ["scans"], "keep": {"bytes": "1MiB"}})
        self.addCleanup(self.node.api, "DELETE", "/streams/archive")
        for _ in range(30):
            self.node.api("POST", "/publish", {"topic": "scans", "payload": "x" * 4000})
        self.load(self.node)
        browser = self.open("Streams")
        browser.click("archive")
        browser.click("Edit")
        browser.fill(bytes="64KiB" + Keys.ENTER)
        browser.expect("deletes the oldest of its 30 messages")
        browser.press(Keys.ESCAPE)
        browser.expect("nothing was changed")
        self.assertEqual(size(), "1MiB")
        browser.click("Save")
        wait_until(lambda: browser.count("dialog .danger"))
        browser.run("document.querySelector('dialog .danger').click()")
        browser.expect("The stream has been saved")
        self.assertEqual(size(), "64KiB")

    def test_from_a_new_stream_to_the_chart_of_a_device(self):
        self.load(self.node)
        browser = self.open("Streams")
        browser.click("Add stream")
        browser.fill(name="telemetry", topics="devices/#", bytes="16MiB")
        self.screenshots("stream-form")
        browser.click("Save")
        browser.expect("$replay/telemetry/since=1h/+/devices/#")
        device = self.connect(self.node)
        device.publish("devices/8", MARKUP_PAYLOAD)
        for step in range(40):
            reading = {"temperature": round(20 + math.sin(step / 6), 2), MARKUP_LEVEL: step}
            device.publish("devices/7", json.dumps(reading), retain=True)
            # The chart needs several steps.
            time.sleep(0.2)
        browser.fill(filter="devices/7" + Keys.ENTER)
        browser.expect("Stored values")
        browser.click("5m")
        browser.settle()
        self.screenshots("stream")
        browser.run("""const chooser = document.querySelector('[aria-label="Stored field"]');
            chooser.selectedIndex = 1; chooser.dispatchEvent(new Event('change'))""")
        wait_until(lambda: "39" in browser.text(".legend"), "the chart shows a field with quotes in its name")
        self.open("Topics").click("devices/7")
        browser.expect("Stored values")
        self.screenshots("topic-history")
        self.open("Streams").expect("41", "table")
