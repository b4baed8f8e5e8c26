"""Starts this checkout and old releases on the data of old cluster versions. `make upgrade-test` runs it.

RELEASE_0_10 names the program of 0.10.0, which is the last release that runs versions 2 to 7. RELEASE_0_11 names that
of 0.11.0, the last that runs version 8.
"""

import os
import unittest
from pathlib import Path

import released
from broker import Cluster, Node, wait_until
from destinations import Web, running
from old_cluster import CURRENT, OldClusterTest

RELEASE_0_10 = Path(os.environ["RELEASE_0_10"]).resolve()
RELEASE_0_11 = Path(os.environ["RELEASE_0_11"]).resolve()
REFUSAL = "finalize with 0.11.0, or stop all nodes"


def active_version(node: Node) -> int:
    return node.json("/api/v1/cluster/version")["activeVersion"]


def sent_body(node: Node, web: Web, value: str) -> bytes:
    node.change("POST", "/publish", {"topic": "d/living room", "payload": value, "qos": 1})
    return wait_until(lambda: [one.body for one in web.accepted if f"={value}".encode() in one.body])[0]


class MixedStartTests(OldClusterTest):
    def expect_raised_registry(self, cluster: Cluster) -> None:
        """Runs this checkout again until 0.11.0 finds version 9, which that release never activates unasked."""
        devices = iter(range(8, 20, 2))

        def is_raised() -> bool:
            cluster.kill()
            cluster.install(CURRENT)
            cluster.start()
            self.expect_service(cluster.nodes[0], cluster.nodes[-1], device=next(devices))
            for node in cluster.nodes:
                node.stop()
            cluster.install(RELEASE_0_11)
            cluster.start()
            return active_version(cluster.nodes[0]) == released.OLDEST_FORMAT
        wait_until(is_raised, "the registry has version 9", seconds=120)

    def upgrade_one_node(self, version: int, release: Path) -> Cluster:
        """Returns an unfinalized cluster of `release` whose last node runs this checkout, and has been refused."""
        cluster = self.unpack(version, release)
        cluster.start()
        first, second, upgraded = cluster.nodes
        self.assertEqual(active_version(first), version)
        upgraded.stop()
        upgraded.binary = CURRENT
        upgraded.launch()
        wait_until(lambda: REFUSAL in upgraded.log, "the upgraded node logs the refusal")
        self.expect_service(first, second, device=2)
        self.assertFalse(upgraded.is_ready())
        self.assertEqual([node.format for node in cluster.nodes], [version, version, released.OLDEST_FORMAT])
        return cluster

    def test_every_old_version_is_raised_without_a_command(self):
        for version in range(2, released.OLDEST_FORMAT):
            for kind in ["single", "cluster"]:
                with self.subTest(version=version, kind=kind):
                    cluster = self.unpack(version, CURRENT, kind)
                    self.expect_raised_registry(cluster)
                    self.expect_service(cluster.nodes[0], cluster.nodes[-1], device=2)
                self.doCleanups()

    def test_a_refused_node_is_rolled_back_and_then_finalized(self):
        cluster = self.upgrade_one_node(8, RELEASE_0_11)
        first, _, upgraded = cluster.nodes
        upgraded.stop()
        upgraded.binary = RELEASE_0_11
        self.start(upgraded)
        self.expect_service(first, upgraded, device=4)
        wait_until(lambda: first.api("POST", "/cluster/finalize").status == 200, "it is finalized")
        wait_until(lambda: {one.format for one in cluster.nodes} == {released.OLDEST_FORMAT})
        upgraded.binary = CURRENT
        upgraded.restart()
        self.expect_service(upgraded, first, device=6)

    def test_a_refused_node_joins_when_the_others_are_stopped_and_upgraded(self):
        for version, release in [(7, RELEASE_0_10), (8, RELEASE_0_11)]:
            with self.subTest(version=version):
                cluster = self.upgrade_one_node(version, release)
                first, second, upgraded = cluster.nodes
                for node in (first, second):
                    node.stop()
                cluster.install(CURRENT)
                self.start(first, second)
                upgraded.wait_ready()
                self.expect_service(first, upgraded, device=4)
                self.expect_raised_registry(cluster)
            self.doCleanups()

    def test_a_sink_of_an_old_tenant_keeps_its_syntax_until_it_is_stored_again(self):
        """Every tenant has the behaviour of 0.6.0 in version 4. In version 8, a setting gives it to one tenant."""
        for version, settings in [(4, {}), (8, {"CompatibleWithRelease6": True})]:
            with self.subTest(version=version):
                cluster, web = self.unpack(version, RELEASE_0_10, "single"), running(self, Web())
                http = {"url": web.url + "/write", "format": "single", "body": "climate ${topic[1]}=${payload}"}
                sink = {"topics": ["d/+"], "http": http}
                cluster.start()
                [node] = cluster.nodes
                node.change("PUT", "/tenants/default", {"settings": settings})
                node.change("PUT", "/sinks/db", sink)
                cluster.install(CURRENT)
                for value in "12":
                    node.restart()
                    self.assertRegex(sent_body(node, web, value), rb"^climate living\\ room=\d \d{19}")
                node.change("PUT", "/sinks/db", sink)
                node.restart()
                self.assertEqual(sent_body(node, web, "3"), b"climate living room=3")
            self.doCleanups()


if __name__ == "__main__":
    unittest.main()
