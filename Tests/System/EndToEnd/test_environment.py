"""A node on a machine that forbids system calls, hangs a disk or stops a thread."""

import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import signal
import subprocess
import threading
import unittest

import harness
import system_calls
from harness import wait_until
from machine_faults import FORBIDS_RESOURCES, Machine
from mqtt_client import Message

PTRACE_CONT, PTRACE_SEIZE, PTRACE_INTERRUPT = 7, 0x4206, 0x4207
ALL_THREADS = 0x40000000


def loops(node, pattern=r"loop-\d+|cluster|carrier|http.*"):
    """The thread IDs of a node's loops."""
    return [int(thread.name) for thread in system_calls.threads([node.process.pid])
            if re.fullmatch(pattern, (thread / "comm").read_text().strip())]


class EnvironmentTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def start_on_machine(self, options):
        node = self.cluster.add_node(harness.UNTIMED | options)
        return node, Machine(self.cluster, node)

    def test_a_filter_that_kills_for_pinning_and_chown_leaves_the_node_alive(self):
        node, machine = self.start_on_machine({"pinLoops": True})
        machine.set_synchronized(FORBIDS_RESOURCES)
        node.start()
        node.restart()
        self.assertEqual(node.login(), 0)

    def test_any_error_of_accept_only_pauses_the_listener(self):
        node, machine = self.start_on_machine({})
        node.start()
        for error in 1, 13, 22, 110:
            machine.fail_accept(error)
            login = threading.Thread(target=node.login)
            login.start()
            wait_until(lambda error=error: f"errno {error}" in node.log, f"the log names errno {error}")
            machine.fail_accept(0)
            login.join()
        self.assertEqual(node.login(), 0)

    def test_a_single_node_with_a_hung_disk_is_not_ready(self):
        node, machine = self.start_on_machine({"poller": "epoll"})
        node.start()
        machine.set(sync_milliseconds=3_600_000)
        writer = threading.Thread(target=node.login, args=("device",), kwargs={"clean": False})
        writer.start()
        wait_until(lambda: "diskHung" in node.request("GET", "/readyz").text and "DISK_HUNG" in node.log)
        machine.set()
        node.wait_ready()
        writer.join()

    @unittest.skipUnless(shutil.which("strace"), "needs strace")
    def test_no_loop_calls_the_file_system(self):
        nodes = self.cluster.start(3, harness.UNTIMED | {"loops": 2})
        output = self.cluster.directory / "calls"
        watched = loops(nodes[0])
        self.assertGreaterEqual(len(watched), 4)
        calls = "%file,%fstat,%%statfs,fsync,fdatasync,fallocate,ftruncate,pread64,pwrite64,pwritev,getdents64,flock"
        command = ["strace", "-qq", "-y", "-e", f"trace={calls}", "-o", output, *(f"-p{one}" for one in watched)]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as tracer, contextlib.ExitStack() as stack:
            stack.callback(tracer.terminate)
            wait_until(lambda: tracer.poll() is not None or all(
                "TracerPid:\t0" not in pathlib.Path(f"/proc/{one}/status").read_text() for one in watched))
            if tracer.poll() is not None:
                self.skipTest("strace may not attach to a process")
            self.use_the_disk(nodes[0])
            # The first worker measures the memory once a second, together with the disk.
            wait_until(lambda: output.read_text().count("/proc/self/statm") >= 6)
        lines = [line for line in output.read_text().splitlines() if re.search(r"\w\(", line)]
        self.assertEqual([line for line in lines if not re.search(r'["<]/(proc|sys)/', line)], [])

    def use_the_disk(self, node):
        with node.connect("backend", clean=False) as backend:
            backend.subscribe("images")
        with node.connect("camera") as camera:
            for _ in range(150):
                camera.publish_all([Message("images", os.urandom(500_000), 1, True, {})])
        self.assertEqual(node.ctl("backup", "create", self.cluster.directory / "backup").returncode, 0)
        with node.connect("backend", clean=False) as backend:
            self.assertEqual(len([backend.receive() for _ in range(150)]), 150)

    def stop_thread(self, thread):
        """Stops one thread until its process ends or restarts.

        The thread must be asleep. Elsewhere it could hold a lock of the allocator, and so stop the whole process.
        """
        library, call = ctypes.CDLL(None), pathlib.Path(f"/proc/{thread}/syscall")
        outcome = []

        def stop_if_asleep():
            asleep_in = call.read_text()
            library.ptrace(PTRACE_INTERRUPT, thread, 0, 0)
            os.waitpid(thread, ALL_THREADS)
            if call.read_text() == asleep_in and asleep_in[0].isdigit():
                return True
            library.ptrace(PTRACE_CONT, thread, 0, 0)
            return False

        def trace():
            outcome.append(library.ptrace(PTRACE_SEIZE, thread, 0, 0) == 0 and wait_until(stop_if_asleep))
            # A restart waits until the tracer has collected the thread.
            while outcome[0] and os.WIFSTOPPED(os.waitpid(thread, ALL_THREADS)[1]):
                pass
        threading.Thread(target=trace, daemon=True).start()
        if not wait_until(lambda: outcome, f"thread {thread} has stopped")[0]:
            self.skipTest("may not trace a process")

    def stop_workers(self, node):
        for thread in loops(node, r"loop-\d+|carrier"):
            self.stop_thread(thread)

    def expect_restart(self, node):
        wait_until(lambda: "is stuck" in node.log, "the node restarts for its stuck loop")
        node.wait_ready()

    def test_a_leader_with_stuck_workers_restarts(self):
        stuck, healthy, _ = self.cluster.start(3, harness.UNTIMED | {"loops": 2})
        own = next(one["id"] for one in stuck.api("GET", "/cluster/nodes").json["nodes"] if one["isSelf"])
        wait_until(lambda: healthy.ctl("range", "transfer", "system-1", own).returncode == 0)
        screen = self.enterContext(stuck.connect("screen"))
        screen.subscribe("live")
        sensor = self.enterContext(healthy.connect("sensor", timeout=harness.PATIENCE_SECONDS))
        stuck.forget_listeners()
        self.stop_workers(stuck)
        self.assertLess(sensor.publish("live", "during"), 0x80)
        self.expect_restart(stuck)

    def test_a_front_node_with_stuck_workers_restarts(self):
        _, front = self.cluster.start_with_front(harness.UNTIMED)
        front.forget_listeners()
        self.stop_workers(front)
        self.expect_restart(front)

    def test_stuck_workers_restart_no_node_that_the_others_need(self):
        stuck, healthy, dead = self.cluster.start(3, harness.UNTIMED)
        dead.stop(signal.SIGKILL)
        self.stop_workers(stuck)
        with self.assertRaises(AssertionError):
            wait_until(lambda: "is stuck" in stuck.log, seconds=13)
        self.assertEqual(stuck.request("GET", "/readyz").status, 503)
        dead.launch()
        wait_until(lambda: "is stuck" in stuck.log)
        healthy.wait_ready()


if __name__ == "__main__":
    unittest.main()
