"""What a single node writes to its disk, and what it gives back."""

import contextlib
import os
import pathlib
import signal
import time
import unittest

import harness
from mqtt_client import Message


class DiskUseTests(harness.ClusterTest):
    @classmethod
    def options(cls) -> dict[str, object]:
        return {"loops": 2, "sysTopicsInterval": "1s"}

    def metric(self, name: str) -> float:
        return sum(value for key, value in self.node.metrics().items() if key.startswith(name))

    def state_bytes(self) -> int:
        try:
            return sum(path.stat().st_size for path in self.node.data.rglob("*.sst"))
        except FileNotFoundError:
            return self.state_bytes()

    def test_clean_sessions_and_statistics_write_nothing(self) -> None:
        def writes_nothing() -> bool:
            before = self.metric("apus_log_written_bytes_total")
            with self.node.connect("app") as client:
                for topic in ("response/1", "status/#"):
                    self.assertEqual((client.subscribe(topic), client.unsubscribe(topic)), (1, 0))
                client.subscribe("$SYS/broker/uptime")
                for _ in range(3):
                    client.receive()
            return self.metric("apus_log_written_bytes_total") == before

        # The start of the node may still be writing during the first attempt.
        harness.wait_until(writes_nothing)

    @unittest.skipUnless(os.path.exists("/proc/self/io"), "needs the kernel's I/O accounting")
    def test_no_worker_writes_to_the_disk_itself(self) -> None:
        def written() -> list[int]:
            tasks = sorted(pathlib.Path(f"/proc/{self.node.process.pid}/task").iterdir())
            counts = []
            for task in tasks:
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    if (task / "comm").read_text().startswith("loop-"):
                        counts.append(int((task / "io").read_text().split("write_bytes:")[1].split()[0]))
            return counts

        self.connect(self.node, "backend", version=4, clean=False).subscribe("fleet")
        device, before = self.connect(self.node), written()
        for _ in range(50):
            self.assertEqual(device.publish("fleet", "reading"), 0)
        self.assertEqual(len(before), 2)
        # A thread is also charged a block when it changes a file's access time.
        self.assertLess(sum(written()) - sum(before), 10 * 4096)

    def test_persistent_subscription_between_clean_ones_survives_a_crash(self) -> None:
        clean = self.connect(self.node, "clean")
        clean.subscribe("a/b")
        with self.node.connect("kept", version=4, clean=False) as kept:
            kept.subscribe("a/b")
        clean.unsubscribe("a/b")
        self.node.restart(signal.SIGKILL)
        self.assertEqual(self.connect(self.node).publish("a/b", "after"), 0)
        self.assertEqual(self.connect(self.node, "kept", version=4, clean=False).receive().payload, b"after")

    def check_start(self, count: int, size: int, reads_max: int) -> None:
        """A node with one queue of such messages must start by reading the size of `reads_max` of them."""
        if not os.path.exists("/proc/self/io"):
            self.skipTest("needs the kernel's I/O accounting")
        with harness.Cluster() as cluster:
            node = cluster.start(1, {})[0]
            with node.connect("away", version=4, clean=False) as away:
                away.subscribe("a")
            with node.connect("device") as device:
                for _ in range(count):
                    self.assertEqual(device.publish("a", os.urandom(size)), 0)
            # A start also reads the log, until the node has deleted the segment that it was writing.
            node.restart()
            harness.wait_until(lambda: len(list(node.data.glob("log/*.log"))) == 1, "the old segment is deleted")
            node.restart()
            bytes_read = int(pathlib.Path(f"/proc/{node.process.pid}/io").read_text().split()[1])
            self.assertLess(bytes_read, reads_max * size)
            queued = [value for key, value in node.metrics().items() if key.startswith("apus_range_queued_messages")]
            self.assertEqual(sum(queued), count)

    def test_a_replay_of_large_messages_among_small_ones_reads_about_what_it_delivers(self) -> None:
        if not os.path.exists("/proc/self/io"):
            self.skipTest("needs the kernel's I/O accounting")
        pictures = [os.urandom(512 << 10) for _ in range(30)]
        with harness.Cluster() as cluster:
            node = cluster.start(1, {})[0]
            node.api("PUT", "/streams/s", {"topics": ["d/#"], "key": "topic[1]"})
            with node.connect("fleet") as fleet:
                for picture in pictures:
                    fleet.publish_all([Message("d/sensor", "1", 0, False, {})] * 500)
                    self.assertEqual(fleet.publish("d/camera", picture), 0)
            node.restart()
            io = pathlib.Path(f"/proc/{node.process.pid}/io")
            before = int(io.read_text().split()[1])
            self.assertEqual(len(node.api("GET", "/streams/s/messages?filter=d/camera&limit=1").json["items"]), 1)
            self.assertLess(int(io.read_text().split()[1]) - before, 10 * len(pictures[0]))
            with node.connect("viewer") as viewer:
                viewer.subscribe("$replay/s/earliest/-/d/camera")
                self.assertTrue([viewer.receive().payload for _ in pictures] == pictures)

    def test_start_skips_the_middle_of_a_long_queue(self) -> None:
        self.check_start(1040, 8 << 10, reads_max=700)

    def test_start_reads_large_messages_once(self) -> None:
        # Opening a range reads one block, which may be a large message.
        self.check_start(24, 1 << 20, reads_max=40)

    def test_space_returns_after_a_queue_is_deleted(self) -> None:
        with self.node.connect("away", version=4, clean=False) as away:
            away.subscribe("images")
        camera = self.connect(self.node)
        for _ in range(8):
            self.assertEqual(camera.publish("images", os.urandom(1 << 20)), 0)
        self.node.restart()
        self.assertGreater(self.state_bytes(), 8 << 20)
        self.node.api("DELETE", "/sessions/away?discard=true")
        harness.wait_until(lambda: self.state_bytes() < 1 << 20, "the state store has shrunk")

    def test_a_retained_will_replaces_the_status_while_the_disk_is_full(self) -> None:
        with harness.Cluster() as cluster:
            node = cluster.start(1, {"limits.queuedBytes": "8MiB"})[0]
            device = self.connect(node, will=("status", "offline"), will_qos=1, will_retain=True)
            self.assertEqual(device.publish("picture", os.urandom(1 << 20), retain=True), 0x10)
            self.assertEqual(device.publish("status", "online", retain=True), 0x10)
            watcher = self.connect(node)
            watcher.subscribe("status")
            self.assertEqual(watcher.receive().payload, b"online")
            # That is more than a tenant may always use.
            harness.wait_until(lambda: node.metrics().get('apus_tenant_disk_bytes{tenant="default"}', 0) >= 1 << 20)
            node.config.write_text("limits: {diskReserve: 1000000GiB}\n")
            node.reload()
            harness.wait_until(lambda: node.metrics()["apus_disk_full"] == 1)
            device.close()
            self.assertEqual(watcher.receive().payload, b"offline")
            watcher.subscribe("status")
            self.assertEqual(watcher.receive().payload, b"offline")

    def test_a_delayed_message_waits_while_the_disk_is_full(self) -> None:
        with harness.Cluster() as cluster:
            node = cluster.start(1, {"limits.queuedBytes": "8MiB", "tenants.default.ExtendedTopics": True})[0]

            def set_reserve(reserve: str, is_full: bool) -> None:
                node.config.write_text(f"limits: {{diskReserve: {reserve}}}\n")
                node.reload()
                harness.wait_until(lambda: node.metrics()["apus_disk_full"] == is_full)

            with node.connect("away", version=4, clean=False) as away:
                away.subscribe("a")
            device = self.connect(node)
            # That is more than a tenant may always use.
            for _ in range(10):
                self.assertEqual(device.publish("a", os.urandom(100_000)), 0)
            self.assertEqual(device.publish("$delayed/3/a", "late"), 0)
            set_reserve("1000000GiB", is_full=True)
            time.sleep(4)
            set_reserve("1MiB", is_full=False)
            away = self.connect(node, "away", version=4, clean=False, timeout=harness.PATIENCE_SECONDS)
            self.assertEqual([away.receive().payload for _ in range(11)][-1], b"late")
