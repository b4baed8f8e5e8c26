"""A timeout means silence: bridges and sinks whose transfers take several times their timeout."""

import contextlib
import os
import unittest

import destinations
from destinations import Mosquitto, Postgres, Web, running
from relays import Relay
from slow_link import SlowLink
from test_connectors import ConnectorTest

RATE = 32 << 10
# It takes 8 s on the link.
LARGE = os.urandom(128 << 10).hex()
TIMEOUT = "3s"


class SlowLinkTests(ConnectorTest):
    def link(self, destination):
        return self.enterContext(contextlib.closing(SlowLink(destination.port, RATE)))

    def test_an_http_sink_uploads_a_large_message_once(self):
        web = running(self, Web())
        link = self.link(web)
        self.create(http={"url": f"http://{link.address}", "timeout": TIMEOUT})
        self.publish(LARGE, "after")
        self.expect(backlog=0, delivered=2, retried=0)
        self.assertEqual([payload for _, payload in web.messages()], [LARGE, "after"])

    def test_a_backup_is_downloaded(self):
        self.client.publish("image", LARGE, retain=True)
        link = self.enterContext(contextlib.closing(SlowLink(int(self.node.listeners["http"].split(":")[1]), RATE)))
        done = self.node.ctl("backup", "create", "--timeout", TIMEOUT, str(self.cluster.directory / "backup"),
                             environment={"APUSCTL_URL": f"http://{link.address}"})
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_retained_messages_are_exported_and_imported(self):
        self.client.publish("image", LARGE, retain=True)
        link = self.enterContext(contextlib.closing(SlowLink(int(self.node.listeners["http"].split(":")[1]), RATE)))
        slow = {"APUSCTL_URL": f"http://{link.address}"}
        exported = self.node.ctl("retained", "export", "--timeout", TIMEOUT, environment=slow)
        self.assertEqual(exported.returncode, 0, exported.stderr)
        file = self.cluster.directory / "retained.jsonl"
        file.write_text(exported.stdout)
        done = self.node.ctl("retained", "import", str(file), "--tenant", "copy", "--timeout", TIMEOUT,
                             environment=slow)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.node.api("GET", "/retained/image?tenant=copy").json["payload"], LARGE)

    @unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
    def test_a_bridge_carries_large_messages_in_both_directions_over_one_connection(self):
        remote = running(self, Mosquitto())
        link = self.link(remote)
        self.create(mqtt={"address": link.address, "timeout": TIMEOUT, "keepAlive": "10s",
                          "inbound": {"topics": ["down"]}})
        backend, device = self.subscriber(remote), self.subscriber(self.node, "down")
        self.publish(LARGE, "after")
        self.assert_receives(backend, LARGE, "after")
        backend.publish("down", LARGE * 2)
        self.publish("behind the download")
        self.assert_receives(device, LARGE * 2)
        self.assert_receives(backend, "behind the download")
        self.expect(backlog=0, retried=0)
        self.assertEqual(link.connections, 1)

    @unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
    def test_a_postgres_sink_writes_a_large_row_once(self):
        database = running(self, Postgres())
        self.cluster.write("postgres.secret", database.password)
        database.run("CREATE TABLE pictures (body text)")
        link = self.link(database)
        self.create(postgres=database.login() | {
            "address": link.address, "timeout": TIMEOUT, "table": "pictures", "columns": {"body": "${payload}"}})
        self.publish(LARGE)
        self.expect(backlog=0, delivered=1)
        self.assertEqual(database.rows("SELECT body FROM pictures"), [(LARGE,)])

    @unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
    def test_a_postgres_sink_allows_more_time_if_the_close_hides_the_servers_error(self):
        database = running(self, Postgres())
        self.cluster.write("postgres.secret", database.password)
        database.run("CREATE TABLE pictures (body text)")
        # With TLS, libpq often loses the error in this way.
        relay = running(self, Relay(database.port))
        relay.download = lambda data, _: None if b"25P03" in data else data
        self.create(postgres=database.login() | {
            "address": self.link(relay).address, "timeout": TIMEOUT, "table": "pictures",
            "columns": {"body": "${payload}"}})
        self.publish(LARGE)
        self.expect(backlog=0, delivered=1)
        self.assertEqual(database.rows("SELECT body FROM pictures"), [(LARGE,)])
