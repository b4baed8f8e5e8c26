"""Drives the web console with headless Chromium, by the labels that a user sees."""

import os
import pathlib
import shutil
import tempfile

from harness import wait_until
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.select import Select

# The open dialog if there is one, because the page behind it takes no input.
SCOPE = "(document.querySelector('dialog[open]') ?? document.body)"
# The name under which a browser on another machine would know a node. It leads to 127.0.0.1.
OTHER_HOST = "broker.test"


class Browser:
    """If the variable SCREENSHOTS names a folder, `screenshot` saves pictures there."""

    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        # Chromium's sandbox does not start as root. The browser uses no DNS, so it reaches only the test's nodes.
        arguments = ["--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking",
                     "--no-proxy-server",
                     f"--host-resolver-rules=MAP {OTHER_HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
        for argument in arguments + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(argument)
        self._downloads = pathlib.Path(tempfile.mkdtemp(prefix="apus-downloads-"))
        options.add_experimental_option("prefs", {"download.default_directory": str(self._downloads)})
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.resize(1440, 900)

    def close(self):
        self.driver.quit()
        shutil.rmtree(self._downloads)

    def resize(self, width, height):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def text(self, selector="body"):
        script = "return [...document.querySelectorAll(arguments[0])].map(e => e.innerText)"
        return "\n".join(self.run(script, selector))

    def expect(self, text, selector="body"):
        try:
            wait_until(lambda: text in self.text(selector), f"{selector} shows {text!r}", 30)
        except AssertionError as error:
            raise AssertionError(f"{error}; the page shows:\n{self.text()[:3000]}") from None

    def control(self, label):
        """Waits for the link, button or tree branch with this label."""
        script = f"""return [...{SCOPE}.querySelectorAll('a, button, summary, [role=treeitem]')].find(e =>
            [e.ariaLabel, e.textContent, e.title, e.firstChild?.textContent].includes(arguments[0]))"""
        return wait_until(lambda: self.run(script, label), f"there is a control {label!r}", 30)

    def click(self, label):
        def attempt():
            try:
                # A toast may cover the control.
                self.run("document.getElementById('toasts').replaceChildren()")
                self.control(label).click()
            except StaleElementReferenceException:
                # A live page has redrawn the control.
                return False
            return True

        wait_until(attempt, f"{label!r} is clicked")

    def field(self, name):
        script = f"return {SCOPE}.querySelector(`[name='${{arguments[0]}}']`)"
        return wait_until(lambda: self.run(script, name), f"there is a field {name!r}", 30)

    def fill(self, **values):
        for name, value in values.items():
            self.field(name).clear()
            self.field(name).send_keys(value)

    def choose(self, **texts):
        for name, text in texts.items():
            Select(self.field(name)).select_by_visible_text(text)

    def column(self, title):
        return self.text(f"td[data-title='{title}']").split("\n")

    def settle(self):
        wait_until(lambda: "Loading…" not in self.text(), "the page has loaded", 30)

    def downloaded(self, pattern):
        return wait_until(lambda: next((one for one in self._downloads.glob(pattern) if one.stat().st_size), None),
                          f"{pattern} is downloaded", 30)

    def with_module(self, name, body, *values):
        """Runs the body of a function that has the console's module as `module`, and `values`."""
        return self.run(f"const values = arguments; return import('./console/{name}').then(module => {{ {body} }})",
                        *values)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    @property
    def focused(self):
        return self.driver.switch_to.active_element.text

    def count(self, selector):
        return len(self.driver.find_elements(By.CSS_SELECTOR, selector))

    def errors(self):
        """Returns the script errors and policy violations since the last call. Refused requests are not errors."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]

    def screenshot(self, name):
        if folder := os.environ.get("SCREENSHOTS"):
            pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
            self.driver.save_screenshot(f"{folder}/{name}.png")
