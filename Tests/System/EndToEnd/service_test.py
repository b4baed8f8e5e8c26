"""A base class for tests that try many configurations of outside services on one node."""

import itertools
import json

import harness
from mock_server import MockServer

BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE = 0x86, 0x87, 0x88


def saved_forms(text):
    """The bytes that editors and shells write for `text`, by name."""
    windows = (text + "\n").replace("\n", "\r\n")
    return {"byte order mark": text.encode("utf-8-sig"), "CRLF": windows.encode(),
            "blank line": (text + " \n\n").encode(), "UTF-16": windows.encode("utf-16")}


class ServiceTest(harness.ClusterTest):
    numbers = itertools.count()

    def configure(self, **sections):
        """Replaces the node's configuration file, and waits until it applies."""
        self.node.config.write_text(json.dumps(sections, default=str))
        response = self.node.api("POST", "/reload")
        self.assertEqual(response.status, 200, response.text)

    def assert_logged(self, text):
        harness.wait_until(lambda: text in self.node.log.replace("\\'", "'"), f"the log says: {text}")

    def server(self, respond, certificate=None):
        server = MockServer(respond, certificate)
        self.addCleanup(server.close)
        return server

    def login(self, **options):
        """Each login has its own client ID, so that no cache answers it."""
        return self.node.login(f"client-{next(self.numbers)}", **options)

    def assert_check_fails(self, text, *settings):
        done = harness.apus("check", *(word for setting in settings for word in ("--set", setting)))
        self.assertEqual(done.returncode, 1, settings)
        self.assertIn(text, done.stderr)
        self.assertNotIn("s3cret", done.stdout + done.stderr)
