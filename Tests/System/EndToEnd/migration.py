"""What the tests of `apus migrate mosquitto` share: a real mosquitto, and the node that replaces it."""

import base64
import glob
import hashlib
import unittest

import destinations
import harness
from mqtt_client import Client

PLUGINS = glob.glob("/usr/lib/*/mosquitto_dynamic_security.so")
SALT = base64.b64encode(b"twelve bytes").decode()


def digest(password):
    return base64.b64encode(hashlib.pbkdf2_hmac("sha512", password.encode(), b"twelve bytes", 101)).decode()


HASH = digest("secret")


def passwords(*users, password="secret"):
    return "".join(f"{user}:$7$101${SALT}${digest(password)}\n" for user in users)


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class MigrationTest(unittest.TestCase):
    def setUp(self):
        self.cluster, self.old = self.closing(harness.Cluster()), self.closing(destinations.Mosquitto())
        self.output = self.cluster.directory / "new"

    def closing(self, resource):
        self.addCleanup(resource.close)
        return resource

    def write(self, name, text):
        path = self.old.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)

    def configure(self, *lines):
        head = ["user root", "persistence true", "set_tcp_nodelay true", f"listener {self.old.port} 127.0.0.1"]
        self.write("conf", "\n".join(head + list(lines)) + "\n")

    def run_command(self, *arguments):
        def files():
            return {path: path.read_bytes() for path in self.old.directory.rglob("*") if path.is_file()}
        before = files()
        done = harness.apus("migrate", "mosquitto", self.old.directory / "conf", "--output", self.output, *arguments)
        self.assertTrue(files() == before, "the input has changed")
        return done

    def migrate(self, *arguments, options=None):
        """Replaces mosquitto with Apus, at the same addresses, and returns the report."""
        self.old.stop()
        done = self.run_command(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.node = self.cluster.add_node({"listeners.tcp": None} | (options or {}))
        self.node.config, self.node.data = self.output / "apus.yaml", self.output / "data"
        self.node.key = (self.output / "admin.key").read_text().strip()
        self.node.start()
        return done.stdout

    def assert_refused(self, text, *arguments):
        done = self.run_command(*arguments)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)
        self.assertEqual(list(self.output.glob("*")), [])

    def connect(self, client_id="", user=None, port=None, **options):
        options = {"password": user and "secret", "timeout": harness.PATIENCE_SECONDS} | options
        return self.closing(Client((port or self.old).address, client_id, user=user, **options))
