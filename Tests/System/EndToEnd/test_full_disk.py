"""Every kind of write that passes on a full disk runs until its bound. The node must stay up, and start again.

Each test has a file system of its own, on which another program has left 16 MiB. A kind that is never refused
writes more than that. The bounds must hold without the ballast, so those tests remove it.
"""

import http.server
import os
import shutil
import signal
import subprocess
import threading
import unittest

import harness
from harness import wait_until
from mqtt_client import Client, Message

FREE_BYTES = 16 << 20
WILL_BYTES = 4_000
QUOTA_EXCEEDED, SERVER_BUSY = 0x97, 0x89


class Refusing(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(400)

    def log_message(self, *_: object) -> None:
        pass


class FullDiskTests(unittest.TestCase):
    def setUp(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        self.disk = cluster.directory / "disk"
        self.disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "none", self.disk], capture_output=True).returncode:
            self.skipTest("needs permission to mount a tmpfs")
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.disk], check=True)
        self.node = cluster.add_node({"loops": 2, "limits.loopLag": "1m"})
        self.node.data = self.disk / "data"
        self.node.start()

    def connect(self, client_id: str = "", **options: object) -> Client:
        client = self.node.connect(client_id, timeout=harness.PATIENCE_SECONDS, **options)
        self.addCleanup(client.close)
        return client

    def leave_free(self, free: int) -> None:
        def shrinks() -> bool:
            size = shutil.disk_usage(self.disk).used + free
            return subprocess.run(["mount", "-o", f"remount,size={size}", self.disk]).returncode == 0

        # A running node may write after the measurement, and a tmpfs cannot shrink below its use.
        wait_until(shrinks)

    def restart_with(self, free: int) -> None:
        """A stopped node has released the space that its log had reserved."""
        self.node.stop()
        (self.node.data / "ballast").unlink(missing_ok=True)
        self.leave_free(free)
        self.node.launch()
        wait_until(self.node.is_listening)

    def fill_disk(self) -> None:
        self.restart_with(FREE_BYTES)
        wait_until(lambda: self.metric("apus_disk_full") and self.node.login() == 0)

    def metric(self, prefix: str, label: str = "") -> float:
        return sum(value for key, value in self.node.metrics().items() if key.startswith(prefix) and label in key)

    def has_written_more_than_fits(self) -> bool:
        return self.metric("apus_log_written_bytes_total") > 2 * FREE_BYTES

    def expect_survival(self) -> None:
        self.assertTrue(self.node.is_listening())
        self.node.restart(signal.SIGKILL)
        self.assertEqual(self.connect("newest").subscribe("news"), 1)

    def subscribe_and_leave(self, client_id: str, topic: str) -> None:
        with self.node.connect(client_id, clean=False) as client:
            self.assertEqual(client.subscribe(topic), 1)

    def test_replacements_stop(self) -> None:
        self.assertLess(self.connect().publish("state", "first", retain=True), 0x80)
        self.fill_disk()
        gateway = self.connect()
        self.assertEqual(gateway.publish("state", "refused", retain=True), QUOTA_EXCEEDED)
        refusals = wait_until(lambda: self.metric("apus_messages_dropped_total", "diskFull"))
        for _ in range(2 * FREE_BYTES // (100 * WILL_BYTES)):
            gateway.publish_all([Message("state", b"u" * WILL_BYTES, 0, True, {})] * 100)
        gateway.ping()
        wait_until(lambda: self.metric("apus_messages_dropped_total", "diskFull") > refusals)
        self.expect_survival()
        self.assertEqual(self.node.api("GET", "/retained/state").json["payload"], "u" * WILL_BYTES)

    def test_the_api_replaces_a_value_only_with_qos_0(self) -> None:
        self.assertLess(self.connect().publish("state", "first", retain=True), 0x80)
        self.fill_disk()
        for qos, expected in (1, "first"), (0, "second"):
            self.node.api("POST", "/publish", {"topic": "state", "qos": qos, "retain": True, "payload": "second"})
            self.assertEqual(self.node.api("GET", "/retained/state").json["payload"], expected)

    def test_deletions_go_on(self) -> None:
        self.fill_disk()
        cleaner = self.connect()
        while not self.has_written_more_than_fits():
            topics = ["/".join(os.urandom(20).hex() for _ in range(6)) for _ in range(2_000)]
            self.assertLess(max(cleaner.publish_all([Message(topic, "", 1, True, {}) for topic in topics])), 0x80)
        self.expect_survival()

    def test_acknowledgements_go_on(self) -> None:
        self.subscribe_and_leave("backend", "readings")
        payloads = [b"%d" % number for number in range(900)]
        self.connect().publish_all([Message("readings", payload, 1, False, {}) for payload in payloads])
        self.fill_disk()
        backend = self.connect("backend", clean=False)
        self.assertEqual([backend.receive().payload for _ in payloads], payloads)
        wait_until(lambda: self.metric("apus_range_queued_messages") == 0)
        self.expect_survival()

    def test_clients_with_wills_come_and_go(self) -> None:
        self.fill_disk()
        while not self.has_written_more_than_fits():
            for _ in range(200):
                with self.node.connect("device", will=("status", os.urandom(WILL_BYTES)), clean=False) as device:
                    self.assertEqual(device.code, 0)
        self.expect_survival()

    def test_a_client_with_a_long_id_comes_and_goes(self) -> None:
        self.fill_disk()
        for _ in range(FREE_BYTES // 4 // 1_000):
            wait_until(lambda: self.node.login("d" * 1_000, will=("status", "gone")) == 0)
        self.expect_survival()

    def test_new_sessions_stop(self) -> None:
        self.subscribe_and_leave("backend", "readings")
        self.fill_disk()
        codes = []
        while SERVER_BUSY not in codes and len(codes) < FREE_BYTES // 1_000:
            # The client ID is in every row of its session.
            codes.append(self.node.login(os.urandom(500).hex(), clean=False))
        self.assertEqual(set(codes), {0, SERVER_BUSY})
        # A session stores about 1,400 bytes, and the sessions may take a quarter of the space.
        self.assertLess(len(codes), FREE_BYTES // 4 // 1_400)
        self.assertEqual(self.node.login("backend", clean=False), 0)
        self.expect_survival()

    def test_new_subscriptions_stop(self) -> None:
        self.fill_disk()
        collector = self.connect("collector", clean=False)
        filters = ("/".join(os.urandom(20).hex() for _ in range(6)) for _ in range(FREE_BYTES // 256))
        self.assertIn(QUOTA_EXCEEDED, map(collector.subscribe, filters))
        self.expect_survival()

    def test_wills_stop_in_queues_streams_and_retained_topics(self) -> None:
        self.assertEqual(self.node.api("PUT", "/streams/status", {"topics": ["status/#"], "partitions": 1}).status, 201)
        self.subscribe_and_leave("archive", "status/#")
        self.fill_disk()
        codes = []
        while codes.count(SERVER_BUSY) < 100 and len(codes) < FREE_BYTES // WILL_BYTES:
            will = (f"status/{len(codes)}", os.urandom(WILL_BYTES))
            device = self.node.connect(will=will, will_qos=1, will_retain=True)
            codes.append(device.code)
            device.close()
        # A client is refused before its will would have to be dropped.
        self.assertEqual(set(codes), {0, SERVER_BUSY})
        self.expect_survival()
        self.assertEqual(len(self.connect("archive", clean=False).receive().payload), WILL_BYTES)

    def test_streams_take_no_message(self) -> None:
        self.assertEqual(self.node.api("PUT", "/streams/log", {"topics": ["log"]}).status, 201)
        self.fill_disk()
        logger = self.connect()
        for _ in range(2 * FREE_BYTES // (100 * WILL_BYTES)):
            batch = [Message("log", b"l" * WILL_BYTES, number % 2, False, {}) for number in range(100)]
            self.assertEqual(set(logger.publish_all(batch)), {QUOTA_EXCEEDED})
        self.expect_survival()
        self.assertEqual(self.node.api("GET", "/streams/log/messages").json["items"], [])

    def test_dead_letters_take_the_place_of_their_messages(self) -> None:
        receiver = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refusing))
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        self.addCleanup(receiver.shutdown)
        url = f"http://127.0.0.1:{receiver.server_port}"
        sink = {"topics": ["in"], "http": {"url": url}, "deadLetters": {"blockAfter": 0}}
        self.assertEqual(self.node.api("PUT", "/sinks/out", sink).status, 201)
        self.assertEqual(self.node.ctl("sinks", "pause", "out").returncode, 0)
        self.assertEqual(set(self.connect().publish_all([Message("in", "r" * WILL_BYTES, 1, False, {})] * 50)), {0})
        self.fill_disk()
        self.assertEqual(self.node.ctl("sinks", "resume", "out").returncode, 0)
        wait_until(lambda: len(self.node.api("GET", "/sinks/out/dead-letters").json["items"]) == 50)
        self.expect_survival()

    def test_a_will_is_queued_for_a_tenant_at_its_share(self) -> None:
        self.subscribe_and_leave("backend", "images")
        self.subscribe_and_leave("monitor", "status")
        device = self.connect("device", will=("status", "gone"), will_qos=1)
        camera = self.connect()
        camera.publish_all([Message("images", os.urandom(500_000), 1, False, {}) for _ in range(400)])
        self.wait_for_ballast()

        def is_refused() -> bool:
            self.leave_free(292 << 20)
            return camera.publish("images", "one more") >= 0x80 and not self.metric("apus_disk_full")
        wait_until(is_refused)
        device.close()
        wait_until(lambda: self.node.request("GET", "/api/v1/sessions/device").status == 404)
        self.assertEqual(self.connect("monitor", clean=False).receive().payload, b"gone")

    def wait_for_ballast(self) -> None:
        ballast = self.node.data / "ballast"
        wait_until(lambda: ballast.exists() and ballast.stat().st_blocks * 512 >= 128 << 20, "the ballast is whole")

    def test_a_node_without_a_free_byte_starts_serves_and_frees_space(self) -> None:
        self.subscribe_and_leave("backend", "images")
        payloads = [os.urandom(500_000) for _ in range(600)]
        # The log holds the messages too, so 1 GiB would leave them hardly enough of a share.
        self.leave_free(2 << 30)
        codes = self.connect().publish_all([Message("images", payload, 1, False, {}) for payload in payloads])
        self.assertEqual(set(codes), {0})
        self.wait_for_ballast()
        self.node.kill()
        self.leave_free(0)
        self.node.launch()
        wait_until(self.node.is_listening, "the node listens")

        def is_full() -> float:
            # The start also deletes unfinished files of the killed node, which can end the shortage.
            self.leave_free(min(shutil.disk_usage(self.disk).free, 200 << 20))
            return self.metric("apus_disk_full")
        wait_until(is_full, "the disk is full")
        backup = self.disk.parent / "backup"
        self.assertEqual(self.node.ctl("backup", "create", backup).returncode, 0)
        self.assertGreater(sum(file.stat().st_size for file in backup.iterdir()), 600 * 500_000)
        backend = self.connect("backend", clean=False)
        self.assertTrue([backend.receive().payload for _ in payloads] == payloads)
        wait_until(lambda: not self.metric("apus_disk_full"), "the space has returned", 120)
        self.assertEqual(self.connect().publish("images", "new"), 0)

    def test_a_backlog_in_the_log_is_consumed_although_no_checkpoint_has_room(self) -> None:
        names = [f"backend-{number}" for number in range(8)]
        for name in names:
            self.subscribe_and_leave(name, name)
        self.wait_for_ballast()
        publisher = self.connect()
        for name in names:
            publisher.publish_all([Message(name, os.urandom(20_000), 1, False, {}) for _ in range(350)])
        self.node.kill()
        (self.node.data / "ballast").unlink()
        self.leave_free(20 << 20)
        self.node.launch()
        wait_until(lambda: self.node.is_listening() and self.metric("apus_disk_full"))
        for name in names:
            backend = self.connect(name, clean=False)
            self.assertEqual(len([backend.receive() for _ in range(350)]), 350)
        wait_until(lambda: shutil.disk_usage(self.disk).free > 40 << 20, "the space has returned", 120)

    def test_consumed_queues_are_compacted_with_less_room_than_a_segment(self) -> None:
        names = [f"backend-{number}" for number in range(8)]
        for name in names:
            self.subscribe_and_leave(name, name)
            self.connect().publish_all([Message(name, os.urandom(100_000), 1, False, {}) for _ in range(100)])
        self.restart_with(30 << 20)
        for name in names:
            backend = self.connect(name, clean=False)
            self.assertEqual(len([backend.receive() for _ in range(100)]), 100)
        wait_until(lambda: shutil.disk_usage(self.disk).free > 70 << 20, "the space has returned", 120)

    def test_many_deletions_take_the_ballast(self) -> None:
        topics = ["/".join(os.urandom(20).hex() for _ in range(6)) for _ in range(60_000)]
        self.connect().publish_all([Message(topic, "value", 1, True, {}) for topic in topics])
        self.wait_for_ballast()
        self.leave_free(0)
        wait_until(lambda: self.metric("apus_disk_full"))
        deletions = [Message(topic, "", 1, True, {}) for topic in topics * 5]
        self.assertLess(max(self.connect().publish_all(deletions)), 0x80)
        self.expect_survival()

    def test_a_node_without_any_space_waits_for_it(self) -> None:
        self.subscribe_and_leave("backend", "readings")
        self.assertEqual(self.connect().publish("readings", "kept"), 0)
        self.restart_with(1 << 20)
        wait_until(lambda: "free space" in self.node.request("GET", "/readyz").text)
        self.leave_free(1 << 30)
        self.node.wait_ready()
        self.assertEqual(self.connect("backend", clean=False).receive().payload, b"kept")


if __name__ == "__main__":
    unittest.main()
