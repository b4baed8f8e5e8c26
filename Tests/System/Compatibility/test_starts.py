"""A stopped cluster of an old version serves at once, and reaches version 9 when no member is missing.

A data directory has format 9 at once. The active version, which `apus ctl cluster version` shows, is that of the node
registry. While it is 2, the cluster admits no front node. mixed_starts.py checks it for every old version.
"""

import released
from broker import Node, wait_until
from old_cluster import CURRENT, OldClusterTest


class StartTests(OldClusterTest):
    def launch_front(self, seed: Node) -> Node:
        front = Node(seed.data.parent, "front", dict(seed.options))
        front.options |= {
            "listeners.links": front.links, "cluster.nodes": None, "cluster.join": seed.links, "cluster.role": "front"}
        front.binary = CURRENT
        front.launch()
        self.addCleanup(front.kill)
        return front

    def start_without_a_member(self, version: int) -> list[Node]:
        first, second, absent = self.unpack(version, CURRENT).nodes
        self.start(first, second)
        self.expect_service(first, second, device=2)
        self.assertEqual([first.format, second.format], [released.OLDEST_FORMAT] * 2)
        return [first, second, absent]

    def waiting_front(self, seed: Node) -> Node:
        front = self.launch_front(seed)
        wait_until(lambda: "no room for another node" in front.log, "the seed has declined the front node")
        self.assertFalse(front.is_ready())
        return front

    def test_a_stopped_cluster_raises_its_registry_without_a_command(self):
        cluster = self.unpack(2, CURRENT)
        cluster.start()
        front = self.launch_front(cluster.nodes[0])
        front.wait_ready()
        self.expect_service(front, front, device=2)

    def test_the_registry_is_raised_when_the_missing_member_returns(self):
        first, _, absent = self.start_without_a_member(2)
        front = self.waiting_front(first)
        self.start(absent)
        front.wait_ready()
        self.expect_service(front, absent, device=4)

    def test_the_registry_is_raised_when_the_missing_member_is_evicted(self):
        first, second, absent = self.start_without_a_member(2)
        front = self.waiting_front(first)
        self.evict(first, absent)
        front.wait_ready()
        self.expect_service(front, second, device=4)

    def test_clusters_of_later_versions_serve_without_a_member(self):
        for version in [4, 8]:
            with self.subTest(version=version):
                first, _, absent = self.start_without_a_member(version)
                self.start(absent)
                self.expect_service(first, absent, device=4)
            self.doCleanups()
