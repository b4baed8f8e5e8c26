"""What an unused node tells a newcomer. Each test starts its own setup, and runs the command that it is shown."""

import shutil
import subprocess

import harness
from browser import OTHER_HOST
from console_test import ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys

MESSAGE = "-q 1 -r -t hello -m world"
STORE = {"authentication.order": "store"}
WILDCARD = {"listeners.tcp": "0.0.0.0:0"}
NO_LOGIN = "Stored users cannot log in"


class FirstStepTests(ConsoleTest):
    def setUp(self):
        self.cluster = harness.Cluster()
        self.addCleanup(self.cluster.close)

    def start(self, options=None):
        self.node = self.cluster.start(1, options)[0]

    def start_with_keys(self, options, *arguments):
        """Returns a second key, which `apus apikey` makes with these arguments."""
        self.cluster.add_key()
        key = self.cluster.add_key("second", *arguments)
        self.start(options | {"admin.apiKeyFile": self.cluster.directory / "keys"})
        return key

    def port(self, listener="tcp"):
        return self.node.listeners[listener].rsplit(":", 1)[1]

    def open_from_other_machine(self, key):
        self.browser.driver.get(self.node.url.replace("127.0.0.1", OTHER_HOST))
        self.browser.fill(key=key + Keys.ENTER)

    def command(self):
        self.browser.expect("mosquitto_pub -", ".command")
        return self.browser.text(".command .payload").split("\n")[0]

    def assert_command_works(self, **replacements):
        """Runs the command in a shell, and expects the overview to show its message."""
        command = self.command().replace(OTHER_HOST, "127.0.0.1")
        for placeholder, value in replacements.items():
            command = command.replace(placeholder, value)
        done = subprocess.run(["sh", "-c", command], cwd=self.cluster.directory, capture_output=True, text=True,
                              timeout=harness.PATIENCE_SECONDS)
        self.assertEqual((done.returncode, done.stderr), (0, ""), command)
        wait_until(lambda: self.node.api("GET", "/cluster/metrics").json["total"]["values"]["publishes_received_total"])

    def test_without_a_configuration_the_guide_gives_way_to_the_first_message(self):
        self.start({"listeners.ws": "127.0.0.1:0"})
        self.load(self.node)
        browser = self.browser
        self.assertEqual(self.command(), f"mosquitto_pub -h 127.0.0.1 -p {self.port()} {MESSAGE}")
        self.assertEqual(browser.column("MQTT address"),
                         [f"mqtt://127.0.0.1:{self.port()}", f"ws://127.0.0.1:{self.port('ws')}/mqtt"])
        browser.expect("Anyone without a password, from the node's machine only.", "table")
        self.assertEqual(browser.count(".tile"), 0)
        browser.click("Let devices on other machines connect")
        browser.expect("order: [store]", "details")
        lines = self.cluster.write("shown.yaml", browser.text("details .payload"))
        self.assertEqual(harness.apus("check", "--config", lines).returncode, 0)
        self.screenshots_in_both_themes("first-default")
        self.assert_command_works()
        browser.expect("1 since start", ".tile")
        browser.expect("Messages per second")
        self.assertNotIn("mosquitto_pub", browser.text())
        self.open("Clients").click("How to connect")
        browser.expect(f"-p {self.port()}", "dialog")
        self.screenshots_in_both_themes("first-dialog")

    def test_the_first_message_is_in_a_topic_tree_that_is_opened_afterwards(self):
        self.start()
        self.load(self.node)
        self.assert_command_works()
        browser = self.browser
        browser.click("Messages in")
        browser.expect("1 topic", "main")
        browser.click("hello")
        browser.expect("world", ".payload")

    def test_stored_users_are_asked_for_and_then_named_safely_in_the_command(self):
        self.start(STORE)
        self.load(self.node)
        browser = self.browser
        browser.expect("No user is stored yet")
        self.assertIn("-u USER -P PASSWORD", self.command())
        self.screenshots_in_both_themes("first-no-user")
        browser.click("Add a user")
        browser.click("Add user")
        browser.fill(name="acme/<b>it's $(false)", password="secret" + Keys.ENTER)
        browser.expect("it's", "table")
        self.open("Overview").expect("Stored users, from the node's machine only.", "table")
        self.assertNotIn("No user is stored", browser.text())
        self.assert_command_works(PASSWORD="secret")

    def test_a_node_with_only_tls_gets_a_command_with_a_ca(self):
        files = self.cluster.certificate()
        shutil.copy(files.chain, self.cluster.directory / "ca.pem")
        self.start(STORE | {"listeners.tcp": None, "listeners.tls.address": "127.0.0.1:0",
                            "listeners.tls.certificates": files.chain, "listeners.tls.keys": files.key})
        self.node.api("PUT", "/users/ann", {"password": "secret"})
        self.load(self.node)
        self.assertEqual(
            self.command(),
            f"mosquitto_pub -h 127.0.0.1 -p {self.port('tls')} --cafile ca.pem -u ann -P PASSWORD {MESSAGE}")
        self.assertEqual(self.browser.column("MQTT address"), [f"mqtts://127.0.0.1:{self.port('tls')}"])
        self.browser.click("Let devices on other machines connect")
        self.browser.expect(f"tls:\n    address: 0.0.0.0:{self.port('tls')}", "details")
        self.screenshots("first-tls")
        self.assert_command_works(PASSWORD="secret")

    def test_a_listener_with_its_own_logins_and_tenant_gets_its_own_command(self):
        files = self.cluster.certificate()
        for source, name in [(files.chain, "ca.pem"), (files.chain, "client.pem"), (files.key, "client.key")]:
            shutil.copy(source, self.cluster.directory / name)
        tls = {"address": "127.0.0.1:0", "certificates": files.chain, "keys": files.key, "authorities": files.chain,
               "clientCertificate": "required", "authentication": "store", "tenant": "plant"}
        self.start({"listeners.tcp": None} | {f"listeners.tls.{name}": value for name, value in tls.items()})
        self.node.api("PUT", "/users/ann", {"password": "secret"})
        self.load(self.node)
        self.assertIn("--cert client.pem --key client.key -u default/ann -P PASSWORD", self.command())
        self.browser.expect("Each client needs a certificate.", "table")
        self.assert_command_works(PASSWORD="secret")

    def test_a_wildcard_address_becomes_the_name_under_which_the_console_is_open(self):
        self.start_with_keys(STORE | WILDCARD)
        self.node.api("PUT", "/users/ann", {"password": "secret"})
        self.open_from_other_machine(self.cluster.key)
        self.assertEqual(self.command(), f"mosquitto_pub -h {OTHER_HOST} -p {self.port()} -u ann -P PASSWORD {MESSAGE}")
        self.browser.expect(f"mqtt://{OTHER_HOST}:{self.port()}", "table")
        self.browser.expect("the password travels unencrypted")
        self.assertEqual(self.browser.column("Who may connect"), ["Stored users."])
        self.assertNotIn("Let devices", self.browser.text())
        self.screenshots_in_both_themes("first-wildcard")
        self.assert_command_works(PASSWORD="secret")

    def test_a_wildcard_address_without_logins_admits_nobody(self):
        self.start_with_keys(WILDCARD)
        self.open_from_other_machine(self.cluster.key)
        self.browser.expect("Nobody. None of the login methods works on this listener.", "table")
        self.browser.expect("Let devices on other machines connect")

    def test_a_read_only_key_is_told_what_it_cannot_see(self):
        self.sign_in(self.start_with_keys(STORE, "--role", "viewer"))
        self.assertEqual(self.command(), f"mosquitto_pub -h HOST -p PORT -u USER -P PASSWORD {MESSAGE}")
        self.browser.expect("Your key cannot read the node's listeners")
        self.assertEqual(self.browser.count("[role=alert], .tile"), 0)
        self.screenshots("first-viewer")

    def test_the_key_of_a_tenant_gets_its_login_and_the_warning_about_a_new_user(self):
        self.sign_in(self.start_with_keys({}, "--tenant", "acme"))
        self.assertIn("-u acme/USER", self.command())
        self.screenshots_in_both_themes("first-tenant")
        browser = self.open("Users")
        browser.click("Add user")
        browser.fill(name="ann", password="secret" + Keys.ENTER)
        browser.expect(NO_LOGIN, "main")
        self.open("Clients").expect("-u acme/ann", ".command")
        self.assert_command_works(HOST="127.0.0.1", PORT=self.port(), PASSWORD="secret")

    def test_the_users_page_warns_until_its_lines_are_in_force(self):
        self.start()
        self.load(self.node)
        browser = self.open("Users")
        browser.expect(NO_LOGIN, "main")
        browser.click("Add user")
        browser.fill(name="ann", password="secret" + Keys.ENTER)
        browser.expect("ann", "table")
        browser.expect(NO_LOGIN, "main")
        self.assertEqual(browser.text().count(NO_LOGIN), 1)
        self.screenshots_in_both_themes("users-warning")
        self.node.config.write_text(browser.text(".notice .payload"))
        self.assertEqual(self.node.ctl("node", "reload").returncode, 0)
        browser.click("Bans")
        browser.expect("The node now requires an API key.")
        browser.expect("How do I get a key?")
        self.enter_key(self.node.key)
        shown = browser.with_module("user-warnings.js", "return module.missingStoreNotice().then(Boolean)")
        self.assertFalse(shown)
