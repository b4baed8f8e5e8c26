"""The steps that the tests of starts on old data share."""

import unittest
from pathlib import Path

import released
from broker import PATIENCE_SECONDS, Cluster, Node, harness, wait_until

# Each `Cluster` changes `harness.BINARY`.
CURRENT = Path(harness.BINARY)
# The archives hold this many messages for each device.
QUEUED = 50


class OldClusterTest(unittest.TestCase):
    def unpack(self, version: int, binary: Path, kind: str = "cluster") -> Cluster:
        """`version` is at least 2. The former addresses of those nodes are Unix sockets, so they need no isolation."""
        file = released.HERE / f"format-{version}" / f"{kind}.tar.xz"
        return self.enterContext(released.unpacked(file, binary, is_isolated=True))

    def start(self, *nodes: Node) -> None:
        for node in nodes:
            node.launch()
        wait_until(lambda: all([node.is_ready() for node in nodes]), "the nodes are ready")

    def expect_service(self, source: Node, target: Node, device: int) -> None:
        """An even `device` gets its old messages on `target`, and then a new one from `source`."""
        with source.connect(timeout=PATIENCE_SECONDS) as writer:
            self.assertEqual(writer.publish(f"down/{device}/set", str(QUEUED)), 0)
        with target.connect(f"device-{device}", clean=False, timeout=PATIENCE_SECONDS) as reader:
            self.assertEqual([int(reader.receive().payload) for _ in range(QUEUED + 1)], list(range(QUEUED + 1)))
            self.assertEqual(reader.pending(), [])

    def evict(self, node: Node, lost: Node) -> None:
        """A node that has not started since the archive was unpacked is known only by the ID in its directory."""
        identity = dict(line.split() for line in (lost.data / "identity").read_text().splitlines())
        wait_until(lambda: node.ctl("node", "evict", identity["node"], "--force").returncode == 0, "it is evicted")
