"""A backup keeps a cluster's origin although the upgrade of its node registry still waits for a member."""

from old_cluster import CURRENT, OldClusterTest


class UnfinishedUpgradeTests(OldClusterTest):
    def test_a_backup_has_the_version_from_which_a_restore_learns_the_syntax_of_sinks(self):
        first, second, _ = self.unpack(4, CURRENT).nodes
        self.start(first, second)
        backup = first.data.parent / "backup"
        done = first.ctl("backup", "create", backup)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("cluster-version 4", (backup / "manifest").read_text().splitlines())
