"""An old log must be applied by the rules of its own version. Otherwise acknowledged messages are delivered again."""

import unittest
from pathlib import Path

import acknowledged
import released
from broker import harness


class AcknowledgedTests(unittest.TestCase):
    def test_only_the_unacknowledged_messages_of_an_old_log_are_delivered(self):
        for version in acknowledged.RELEASES:
            # A single node connects to no former address, so it needs no isolation.
            copy = released.unpacked(acknowledged.file(version), Path(harness.BINARY), is_isolated=True)
            with self.subTest(version=version), copy as cluster:
                [node] = cluster.nodes
                self.assertEqual(node.format, version)
                cluster.start()
                self.assertEqual(acknowledged.session(node)["queuedMessages"], len(acknowledged.WAITING))
                acknowledged.drain(node, acknowledged.WAITING)
