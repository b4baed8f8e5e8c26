"""One run of `make large-memory` in good conditions, and a restore of its backup."""

import unittest

import harness
import large_memory
from large_memory import LIMIT_MIB
from rollout import peak_mib


class LargeMemoryTests(unittest.TestCase):
    def test_a_cluster_and_the_node_restored_from_its_backup_stay_within_their_limits(self) -> None:
        cluster = self.enterContext(harness.Cluster())
        result, fleet = large_memory.run(cluster, 3, condition=None)
        self.assertLess(result.load, 1, result)
        self.assertEqual(result.errors, [])
        for node in cluster.nodes:
            node.kill()
        restored = cluster.add_node(harness.UNTIMED | {"limits.memory": f"{LIMIT_MIB}MiB", "loops": 2})
        done = harness.apus("restore", cluster.directory / "backup", "--data", restored.data)
        self.assertEqual(done.returncode, 0, done.stderr)
        restored.start()
        fleet.download([restored], rounds=3, broadcasts=1)
        self.assertLess(peak_mib(restored), LIMIT_MIB)
