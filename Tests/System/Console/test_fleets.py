"""Mount points, certificates, the load by topic and purges in the console."""

from certificates import issue, listener, presenting
from console_test import MARKUP_TOPIC, ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys


class FleetTests(ConsoleTest):
    @classmethod
    def options(cls):
        cls.server, cls.ca = cls.cluster.certificate(), issue(cls.cluster, "ca", "/CN=Fleet CA")
        return {"tenantDefaults.MountPoints": "legacy/%c/ listener=tls"} | listener(
            "tls", cls.server, clientCertificate="required", authorities=cls.ca.chain)

    def test_an_expiring_certificate_is_found_and_banned(self):
        def connect(name, days):
            certificate = issue(self.cluster, name, f"/CN={name}", issuer=self.ca, days=days)
            return self.connect(self.node, name, listener="tls", tls=presenting(certificate, self.server))

        device, _ = connect("soon", 3), connect("later", 60)
        self.load(self.node)
        browser = self.open("Clients")
        browser.choose(expiry="within 7 days")
        browser.click("Search")
        wait_until(lambda: browser.column("Client ID") == ["soon"])
        self.screenshots("certificates-expiring")
        browser.click("soon")
        browser.expect("legacy/soon/")
        browser.expect("CN=Fleet CA")
        self.screenshots("certificate")
        browser.click("Ban certificate")
        browser.fill(reason="stolen" + Keys.ENTER)
        device.wait_closed()
        self.open("Bans").expect("stolen")

    def test_the_busiest_topics_are_ranked_and_merged(self):
        device = self.connect(self.node, "talker")
        self.load(self.node)
        browser = self.open("Topics", "Load")

        def shows(topics):
            for topic in ("cp/1/meter", "cp/1/meter", "cp/1/meter", MARKUP_TOPIC):
                device.publish(topic)
            return browser.column("Topic") == topics

        wait_until(lambda: shows(["cp/1/meter", MARKUP_TOPIC]))
        self.screenshots("topic-load")
        browser.fill(group="cp/+/*" + Keys.ENTER)
        wait_until(lambda: shows(["cp/+/meter", MARKUP_TOPIC]))

    def test_a_client_that_reconnects_is_ranked_by_its_connections(self):
        for _ in range(5):
            self.node.login("restless")
        self.load(self.node)
        browser = self.open("Clients", "Traffic")
        browser.click("Since connecting")
        browser.click("Connects")
        wait_until(lambda: (browser.column("Client ID")[0], browser.column("Connects")[0]) == ("restless", "5"))

    def test_queued_messages_are_counted_and_withdrawn(self):
        with self.node.connect("away", clean=False) as device:
            device.subscribe("all/#")
        wait_until(lambda: not self.node.api("GET", "/sessions/away").json["online"])
        office = self.connect(self.node, "office")
        for topic in ("all/firmware", "all/tariff"):
            office.publish(topic)
        self.load(self.node)
        browser = self.open("Clients")
        browser.click("Purge messages")
        browser.fill(filter="all/firmware" + Keys.ENTER)
        browser.expect("Withdraw 1 message?", "dialog")
        self.screenshots("purge")
        browser.click("Withdraw")
        browser.expect("Withdrew 1 message.")
        self.assertEqual(self.connect(self.node, "away", clean=False).receive().topic, "all/tariff")
