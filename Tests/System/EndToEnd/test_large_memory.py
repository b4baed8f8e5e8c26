"""Messages of the largest default size keep every node of a cluster within its memory limit."""

import concurrent.futures
import os
import signal
import unittest
from collections.abc import Callable

import harness
from harness import PATIENCE_SECONDS, UNTIMED
from mqtt_client import Client
from rollout import peak_mib

LIMIT_MIB = 256
OPTIONS = UNTIMED | {"limits.memory": f"{LIMIT_MIB}MiB", "loops": 2}
IMAGE = os.urandom(8_000_000)


def at_once(work: Callable[[int], None], count: int) -> None:
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        list(threads.map(work, range(count)))


class LargeMemoryTests(unittest.TestCase):
    patience = PATIENCE_SECONDS

    def device(self, node: harness.Node, number: int) -> Client:
        return node.connect(f"device-{number}", clean=False, timeout=self.patience)

    def subscribe(self, nodes: list[harness.Node], count: int) -> None:
        """Each device has a topic of its own, and stays offline."""
        for number in range(count):
            with self.device(nodes[number % len(nodes)], number) as device:
                self.assertEqual([device.subscribe(topic) for topic in (f"own/{number}", "all")], [1, 1])

    def upload(self, nodes: list[harness.Node], count: int, rounds: int) -> None:
        """Uploads to all devices at once, and then broadcasts one retained image."""
        def send(number: int) -> None:
            with nodes[number % len(nodes)].connect(timeout=self.patience) as sender:
                for turn in range(rounds):
                    self.assertEqual(sender.publish(f"own/{number}", bytes([turn]) + IMAGE), 0)

        at_once(send, count)
        with nodes[0].connect(timeout=self.patience) as sender:
            self.assertEqual(sender.publish("all", bytes([rounds]) + IMAGE, retain=True), 0)

    def download(self, nodes: list[harness.Node], count: int, rounds: int) -> None:
        def receive(number: int) -> None:
            with self.device(nodes[number % len(nodes)], number) as device:
                for turn in range(rounds + 1):
                    self.assertTrue(device.receive().payload == bytes([turn]) + IMAGE)

        at_once(receive, count)

    def test_uploads_on_all_nodes_a_snapshot_a_backup_and_downloads(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        nodes = cluster.start(3, OPTIONS)
        self.subscribe(nodes, 12)
        self.upload(nodes, 12, rounds=2)
        backup = nodes[1].ctl("backup", "create", cluster.directory / "backup")
        self.assertEqual(backup.returncode, 0, backup.stderr)
        peaks = [peak_mib(nodes[2])]
        # The node replays its log, and a new one gets snapshots.
        nodes[2].restart(signal.SIGKILL)
        nodes.append(cluster.join())
        self.download(nodes, 12, rounds=2)
        self.assertLess(max(peaks + [peak_mib(node) for node in nodes]), LIMIT_MIB)
