"""The export of every release imports into an empty node, which then has all its records.

`format-N/export.jsonl` is the export of that folder's single node, from 0.7.0 on. archive.py writes it.

The files of format-5 to format-8 (0.7.0 to 0.10.0) are derived: 0.11.0 has exported the data of those releases, whose
code writes the same members. 0.11.0 omits `CompatibleWithRelease6`, so the tenant `earlier` with that setting was added
to format-6 to format-8 afterwards.
"""

import json
import tempfile
import unittest
from pathlib import Path

import released
from broker import Cluster
from old_cluster import CURRENT

FIRST_FORMAT = 5
FORMER_SETTING = "CompatibleWithRelease6"


def records(text):
    """Without the voters, which an import leaves alone."""
    return [record for record in map(json.loads, text.splitlines()) if record["kind"] != "voters"]


class ExportTests(unittest.TestCase):
    def empty_node(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="apus-")))
        (directory / "data-1").mkdir()
        cluster = self.enterContext(Cluster(CURRENT, directory))
        cluster.start()
        return cluster.nodes[0]

    def test_the_export_of_each_release_imports_whole(self):
        for folder in sorted(released.HERE.glob("format-*")):
            if int(folder.name.removeprefix("format-")) < FIRST_FORMAT:
                continue
            with self.subTest(folder.name):
                text, node = (folder / "export.jsonl").read_text(), self.empty_node()
                done = node.ctl("import", "-", stdin=text)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertNotIn(FORMER_SETTING, done.stderr)
                stored = records(node.ctl("export", "-").stdout)
                for record in records(text):
                    record.get("settings", {}).pop(FORMER_SETTING, None)
                    self.assertIn(record, stored)
            self.doCleanups()

    def test_a_tenant_that_kept_the_behaviour_of_an_old_release_imports_with_a_warning(self):
        text = (released.HERE / "format-8" / "export.jsonl").read_text()
        text = text.replace(f'{FORMER_SETTING}":false', f'{FORMER_SETTING}":true')
        done = self.empty_node().ctl("import", "-", stdin=text)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(f"{FORMER_SETTING} no longer exists", done.stderr)
