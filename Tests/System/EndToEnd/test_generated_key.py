"""A node with logins requires an API key, and generates one unless it has a key file."""

import json
import re
import stat
import subprocess
import unittest

import harness

STORE = {"authentication.order": "store"}
ONE_LISTENER = {"listeners.tcp.authentication": "store"}


class GeneratedKeyTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def start(self, options=None):
        return self.cluster.start(1, options)[0]

    def reload(self, node, **sections):
        """Returns the status of the reload."""
        node.config.write_text(json.dumps(sections))
        return node.api("POST", "/reload").status

    def assert_protected(self, node):
        file = node.data / "admin.key"
        self.assertRegex(file.read_text(), r"\Aapus_[0-9a-f]{64}\n\Z")
        self.assertEqual(stat.S_IMODE(file.stat().st_mode), 0o600)
        for path in ("/api/v1/whoami", "/api/v1/retained/door", "/metrics"):
            for key in (None, "wrong"):
                self.assertEqual(node.request("GET", path, key=key).status, 401, path)
        self.assertIn(str(file), node.api("PUT", "/users/visitor", {"password": "any"}, key=None).json["detail"])
        for path in ("/healthz", "/readyz"):
            self.assertEqual(node.request("GET", path, key=None).status, 200)
        self.assertEqual(node.api("GET", "/whoami").json["role"], "admin")
        self.assertNotIn(node.key, node.log)

    def test_a_node_without_logins_stays_open_and_writes_no_key(self):
        node = self.start()
        self.assertEqual(node.api("GET", "/whoami", key=None).json["source"], "local")
        self.assertFalse((node.data / "admin.key").exists())

    def test_any_login_method_on_any_listener_requires_the_key(self):
        for options in (STORE, ONE_LISTENER, {"authentication.order": "certificate,anonymous"}):
            with self.subTest(options):
                self.assert_protected(self.start(options))

    def test_the_key_survives_a_restart_and_is_replaced_after_its_file_is_deleted(self):
        node = self.start(STORE)
        first = node.key
        node.restart()
        self.assertEqual(node.key, first)
        (node.data / "admin.key").unlink()
        self.assertEqual(node.api("POST", "/reload", key=first).status, 200)
        self.assertEqual(node.api("GET", "/whoami", key=first).status, 401)
        self.assert_protected(node)

    def test_a_reload_closes_the_api_with_the_logins_and_only_a_command_opens_it(self):
        node = self.start()
        stored = node.api("POST", "/keys", {"name": "scraper", "role": "metrics"}).json["key"]
        self.assertEqual(self.reload(node, authentication={"order": ["store"]}), 200)
        self.assert_protected(node)
        self.assertEqual(node.request("GET", "/metrics", key=stored).status, 200)
        self.assertEqual(self.reload(node), 200)
        self.assert_protected(node)
        self.assertEqual(node.api("DELETE", "/cluster/login-requirement").status, 204)
        for key in (None, node.key):
            self.assertEqual(node.api("GET", "/whoami", key=key).status, 200)

    def test_a_reload_that_fails_in_part_never_leaves_the_api_open_beside_logins(self):
        node, missing = self.start(), str(self.cluster.directory / "missing")
        self.assertNotEqual(self.reload(node, authentication={"order": ["store"]}, admin={"apiKeyFile": missing}), 200)
        self.assert_protected(node)
        self.assertNotEqual(self.reload(node, authorisation={"file": missing}), 200)
        self.assertNotEqual(node.login("stranger"), 0)
        self.assert_protected(node)

    def test_a_key_file_replaces_the_generated_key(self):
        node = self.start(STORE)
        own = self.cluster.add_key()
        self.assertEqual(self.reload(node, admin={"apiKeyFile": str(self.cluster.directory / "keys")}), 200)
        self.assertEqual([node.api("GET", "/whoami", key=key).status for key in (own, node.key)], [200, 401])
        other = self.start(STORE | {"admin.apiKeyFile": self.cluster.directory / "keys"})
        self.assertFalse((other.data / "admin.key").exists())

    def test_a_node_in_memory_has_a_key_and_can_move_to_disk(self):
        node = self.start(STORE | {"storage": "memory"})
        self.assert_protected(node)
        key, node.options["storage"] = node.key, "disk"
        node.restart()
        self.assertEqual(node.api("GET", "/whoami", key=key).status, 200)

    def test_a_node_that_has_no_usable_key_serves_clients_and_keeps_its_api_closed(self):
        empty, unwritable = (self.cluster.add_node(STORE | {"storage": "memory"}) for _ in range(2))
        empty.data.mkdir()
        (empty.data / "admin.key").touch()
        unwritable.data.touch()
        for node, remedy in [(empty, "is empty"), (unwritable, "set admin.apiKeyFile")]:
            node.start()
            for key in (None, " "):
                response = node.api("GET", "/whoami", key=key)
                self.assertEqual(response.status, 401)
                self.assertIn(remedy, response.json["detail"])
            harness.wait_until(lambda node=node, remedy=remedy: remedy in node.log)

    def test_a_key_that_could_not_be_written_appears_without_a_reload(self):
        node = self.cluster.add_node(STORE | {"storage": "memory"})
        node.data.touch()
        node.start()
        self.assertIsNone(node.key)
        node.data.unlink()
        harness.wait_until(lambda: "now accepts the generated key" in node.log, "the node writes its key")
        self.assert_protected(node)

    def test_store_and_front_nodes_have_their_own_keys_and_a_front_node_keeps_its_key(self):
        store, front = self.cluster.start_with_front(ONE_LISTENER)
        key = front.key
        front.restart()
        self.assertEqual(front.key, key)
        self.assertNotEqual(store.key, key)
        for node in (store, front):
            self.assert_protected(node)

    def test_a_backup_lacks_the_key_and_a_restored_node_without_logins_generates_another(self):
        node, backup = self.start(STORE), self.cluster.directory / "backup"
        self.assertEqual(node.ctl("backup", "create", backup).returncode, 0)
        saved = b"".join(file.read_bytes() for file in backup.rglob("*") if file.is_file())
        self.assertNotIn(node.key.encode(), saved)
        restored = self.cluster.add_node()
        self.assertEqual(harness.apus("restore", backup, "--data", restored.data).returncode, 0)
        restored.start()
        self.assertNotEqual(restored.login(), 0)
        self.assert_protected(restored)
        self.assertNotEqual(restored.key, node.key)

    def test_ctl_sends_a_found_key_to_no_other_address_and_names_the_file(self):
        node = self.start(STORE)
        done = harness.apus("ctl", "whoami", "--url", node.url, environment={"APUS_DATA_DIRECTORY": str(node.data)})
        self.assertEqual(done.returncode, 4)
        self.assertIn(str(node.data / "admin.key"), done.stderr)

    @unittest.skipIf(subprocess.run(["unshare", "--net", "--mount", "true"]).returncode, "needs namespaces")
    def test_ctl_finds_the_key_of_the_node_at_the_default_address_beside_an_outdated_one(self):
        # The namespaces have their own default port and their own /var/lib.
        script = """
            ip link set lo up; mount -t tmpfs none /var/lib
            "$0" serve --data /var/lib/apus --set loops=1 --set authentication.order=store 2>/dev/null &
            trap 'kill -9 $!' EXIT
            "$0" health --wait
            mkdir data; echo outdated > data/admin.key
            "$0" ctl whoami
            mv /var/lib/apus/admin.key /var/lib
            APUS_DATA_DIRECTORY=/var/lib "$0" ctl whoami
            "$0" ctl whoami"""
        environment = harness.ENVIRONMENT | {"PATH": harness.ENVIRONMENT["PATH"] + ":/usr/sbin:/sbin"}
        done = subprocess.run(["unshare", "--net", "--mount", "sh", "-ec", script, harness.BINARY], env=environment,
                              cwd=self.cluster.directory, capture_output=True, text=True, timeout=120)
        self.assertEqual((done.returncode, len(re.findall(r"(?im)^role\W+admin", done.stdout))), (4, 2), done)
        self.assertIn("data/admin.key was rejected", done.stderr)

    def test_check_announces_the_key_which_permits_no_public_listener(self):
        logins = ["check", "--data", self.cluster.directory / "data", "--set=authentication.order=store"]
        done = harness.apus(*logins)
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r"data/admin\.key.*apus ctl keys create")
        self.assertFalse((self.cluster.directory / "data").exists())
        self.assertIn("requires admin.apiKeyFile", harness.apus(*logins, "--set=listeners.http=0.0.0.0:8091").stderr)
