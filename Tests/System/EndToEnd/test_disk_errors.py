"""A write to the disk fails, once or lastingly. The node goes on, restarts or is not ready, and loses nothing.

Each case has a node of its own, and all cases run at the same time.
"""

import concurrent.futures
import errno
import itertools
import os
import time
import unittest

import harness
from machine_faults import Machine

FILES = {"log": "/log/*.log", "checkpoint": "/state/incoming/*.sst", "compaction": "/state/[0-9]*.sst"}
LASTING = 1 << 62
EXIT_DISK_FAILED = 74
MEBIBYTE = 1 << 20
# With so little free space, a node compacts after every checkpoint.
FREE_BYTES = 900 * MEBIBYTE


def wait_until(condition, what):
    """Polls slowly, because so many cases share the cores."""
    return harness.wait_until(lambda: condition() or time.sleep(0.3), what)


class Case(unittest.TestCase):
    """A node with a supervisor, and with a queue for an offline client."""

    def __init__(self, cluster, **options):
        super().__init__()
        self.node = cluster.add_node(harness.UNTIMED | options)
        self.machine = Machine(cluster, self.node)
        self.machine.set_disk(reported_free=FREE_BYTES)
        # The payloads that were acknowledged, and have not arrived yet.
        self.owed, self.exits = set(), 0

    def start(self):
        self.node.start()
        with self.node.connect("archive", clean=False, timeout=harness.PATIENCE_SECONDS) as client:
            self.assertEqual(client.subscribe("files"), 1)

    @property
    def restarts(self):
        self.supervise()
        return self.exits + self.node.log.count(": restarting")

    def supervise(self):
        if self.node.process.poll() is not None:
            self.assertEqual(self.node.process.returncode, EXIT_DISK_FAILED, self.node.log)
            self.exits += 1
            self.node.launch()

    def ask(self, question):
        """Returns None while the node restarts."""
        self.supervise()
        try:
            return question() if self.node.is_listening() else None
        except OSError:
            return None
        except AssertionError:
            if self.node.process.poll() is None:
                raise
            return None

    def publish(self, size=100_000):
        """Returns the reason code, or None if the connection has failed."""
        def send():
            payload = os.urandom(size)
            with self.node.connect(timeout=harness.PATIENCE_SECONDS) as client:
                if (code := client.code or client.publish("files", payload)) == 0:
                    self.owed.add(payload)
                return code
        return self.ask(send)

    def readiness(self):
        return self.ask(lambda: self.node.request("GET", "/readyz").text) or ""

    def metric(self, name):
        return self.ask(lambda: sum(value for key, value in self.node.metrics().items() if key.startswith(name)))

    def expect_all_messages(self):
        def receive():
            with self.node.connect("archive", clean=False, timeout=harness.PATIENCE_SECONDS) as client:
                while self.owed and client.code == 0:
                    self.owed.discard(client.receive().payload)
        wait_until(lambda: self.ask(receive) or not self.owed, "every acknowledged message has arrived")

    def expect_recovery(self):
        wait_until(lambda: self.ask(self.node.is_ready) and self.publish() == 0, "the node stores again")
        self.expect_all_messages()

    def fail_writes(self, place, code, count):
        self.start()
        self.assertEqual(self.publish(), 0)
        self.machine.fail_writes(FILES[place], code, count)
        # A node writes a checkpoint when it falls idle with more than a mebibyte of changes.
        for _ in range(1 if place == "log" else 2):
            self.publish(900_000)
        wait_until(lambda: self.machine.failed_writes, "a write has failed")
        getattr(self, f"expect_{place}_failure")(code, count == LASTING)
        self.machine.fail_writes("", 0, 0)
        self.expect_recovery()

    def expect_named(self, code):
        wait_until(lambda: os.strerror(code) in self.node.log, "the log names the error")

    def expect_log_failure(self, code, is_lasting):
        # The node's own write may have failed first, and then `supervise` has seen the exit.
        if not self.exits:
            self.assertEqual(self.node.process.wait(harness.PATIENCE_SECONDS), EXIT_DISK_FAILED)
        self.expect_named(code)
        if is_lasting and code != errno.EIO:
            self.supervise()
            wait_until(lambda: "waiting for free space" in self.node.log, "the start waits")
            self.assertFalse(self.node.is_ready())

    def expect_checkpoint_failure(self, code, is_lasting):
        self.expect_named(code)
        if not is_lasting:
            wait_until(lambda: (self.metric("apus_rocksdb_file_bytes") or 0) > 50_000, "the checkpoint is written")
        elif code == errno.EIO:
            wait_until(lambda: self.restarts, "the node restarts")
        else:
            wait_until(lambda: "state store" in self.readiness(), "the node is not ready")
        self.assertEqual(self.restarts, is_lasting and code == errno.EIO)

    def expect_compaction_failure(self, code, is_lasting):
        if code == errno.ENOSPC:
            wait_until(lambda: self.metric("apus_rocksdb_errors_total"), "the error is counted")
            self.assertEqual((self.publish(), self.restarts), (0, 0))
            return
        self.expect_named(code)
        wait_until(lambda: self.restarts, "the node restarts")
        if is_lasting:
            wait_until(lambda: self.node.log.count("the state store has stopped") > 1, "the store stops again")
            wait_until(lambda: "state store" in self.readiness(), "the node is not ready")

    def fill_quota(self, disk):
        # The ballast that goes with this free space leaves a part of the quota for messages.
        self.machine.set_disk(quota=112 * MEBIBYTE, reported_free=400 * MEBIBYTE, **disk)
        self.start()
        while wait_until(lambda: {self.publish(1_000_000)} - {None}, "the node answers") == {0}:
            self.assertLess(len(self.owed), 120, "the node stores more than its quota")
        self.assertGreater(len(self.owed), 10)
        self.expect_all_messages()
        self.machine.set_disk(reported_free=FREE_BYTES, **disk)
        self.expect_recovery()
        # Without preallocation, the log can be the first to meet the quota.
        self.assertLessEqual(self.restarts, 2, self.node.log)

    def write_ballast(self):
        self.machine.set_disk(reported_free=356 * MEBIBYTE, preallocates=False)
        self.start()
        ballast = self.node.data / "ballast"
        wait_until(lambda: ballast.exists() and ballast.stat().st_blocks * 512 >= 20 * MEBIBYTE, "the ballast grows")
        with open(ballast, "rb") as file:
            self.assertEqual(len(set(file.read(MEBIBYTE))), 256)


class DiskErrorTests(unittest.TestCase):
    def test_every_failure_is_survived(self):
        cluster = self.enterContext(harness.Cluster())
        cases = {"ballast without preallocation": (Case(cluster), Case.write_ballast)}
        for place, code, count in itertools.product(FILES, (errno.EDQUOT, errno.EIO, errno.ENOSPC), (1, LASTING)):
            name = f"{errno.errorcode[code]} in the {place}, {'once' if count == 1 else 'lasting'}"
            cases[name] = Case(cluster), Case.fail_writes, place, code, count
        for disk in {}, {"preallocates": False}, {"preallocates": False, "reports_quota": True}:
            cases[f"quota {disk}"] = Case(cluster, **{"limits.diskReserve": "32MiB"}), Case.fill_quota, disk
        with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
            runs = {name: pool.submit(run, case, *arguments) for name, (case, run, *arguments) in cases.items()}
        for name, run in runs.items():
            with self.subTest(name):
                if error := run.exception():
                    error.add_note(cases[name][0].node.log[-3_000:])
                    raise error
