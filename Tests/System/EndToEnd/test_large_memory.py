"""Messages of the largest default size keep every node of a cluster within its memory limit.

`make large-memory` does the same all at once, and in poor conditions.
"""

import signal
import unittest

import harness
from large_memory import LIMIT_MIB, Fleet, back_up
from rollout import peak_mib

OPTIONS = harness.UNTIMED | {"limits.memory": f"{LIMIT_MIB}MiB", "loops": 2}


class LargeMemoryTests(unittest.TestCase):
    def test_uploads_on_all_nodes_a_snapshot_a_backup_downloads_and_a_restore(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        nodes = list(cluster.start(3, OPTIONS))
        fleet = Fleet(nodes)
        fleet.upload(nodes)
        fleet.upload(nodes, broadcasts=False)
        back_up(cluster)
        peaks = [peak_mib(nodes[2])]
        # The node replays its log, and a new one gets snapshots.
        nodes[2].restart(signal.SIGKILL)
        nodes.append(cluster.join())
        fleet.download(nodes, rounds=2, broadcasts=1)
        peaks += [peak_mib(node) for node in nodes]
        for node in nodes:
            node.kill()
        restored = cluster.add_node(OPTIONS)
        done = harness.apus("restore", cluster.directory / "backup", "--data", restored.data)
        self.assertEqual(done.returncode, 0, done.stderr)
        restored.start()
        fleet.download([restored], rounds=2, broadcasts=1)
        self.assertLess(max(*peaks, peak_mib(restored)), LIMIT_MIB)
