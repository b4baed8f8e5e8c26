"""Moves large messages through a cluster whose nodes were built with a sanitizer. `make sanitize-cluster` runs it.

It fails if a sanitizer writes a report, or a transfer does not finish.
"""

import functools
import os
import signal
import unittest

import harness
from large_memory import PATIENCE_SECONDS, Fleet, at_once, back_up
from mqtt_client import PUBLISH, packet, prefixed

# These nodes are so slow that requests would time out behind messages of 8 MB.
IMAGE = os.urandom(1_100_000)
# A sanitizer's own memory counts towards the node's limit, so the tenant's quota makes the transfers wait.
OPTIONS = harness.UNTIMED | {"limits.memory": "4GiB", "tenantDefaults.TotalSessionMemoryBytes": 8 << 20, "loops": 2}


def send_directly(sender_node, receiver_node, qos):
    """Sends an image to a clean session."""
    topic = f"direct/{qos}"
    with receiver_node.connect(timeout=PATIENCE_SECONDS) as receiver:
        receiver.subscribe(topic, qos)
        with sender_node.connect(f"sender-{qos}", clean=False, timeout=PATIENCE_SECONDS) as sender:
            at_once(lambda: sender.publish(topic, IMAGE, qos), lambda: check_image(receiver.receive()))


def check_image(message):
    assert message.payload == IMAGE, f"the image on '{message.topic}' is damaged"


def abandon_transfers(node):
    """Closes one connection within an upload, and another within the download of the retained image."""
    sender, receiver = (node.connect(timeout=PATIENCE_SECONDS) for _ in range(2))
    sender.socket.sendall(packet(PUBLISH, prefixed("abandoned") + b"\0" + IMAGE, 0)[:len(IMAGE) // 2])
    receiver.subscribe("all")
    receiver.socket.recv(1)
    sender.close()
    receiver.close()


class SanitizedClusterTests(unittest.TestCase):
    def assert_no_reports(self, cluster):
        reports = [file.read_text() for file in cluster.directory.glob("report.*")]
        self.assertFalse(bool(reports), "\n".join(reports))

    def test_large_messages(self):
        cluster = self.enterContext(harness.Cluster())
        self.addCleanup(self.assert_no_reports, cluster)
        log = f"log_path={cluster.directory}/report"
        harness.ENVIRONMENT.update(ASAN_OPTIONS=f"{log}:detect_leaks=0", TSAN_OPTIONS=log)
        try:
            self.transfer(cluster)
        except (AssertionError, OSError) as error:
            error.add_note("\n".join(f"node {node.name}:\n{node.log[-8000:]}" for node in cluster.nodes))
            raise

    def transfer(self, cluster):
        nodes = cluster.start(3, OPTIONS)
        for qos in range(3):
            send_directly(nodes[0], nodes[qos], qos)
            send_directly(nodes[1], nodes[2], qos)
        fleet = Fleet(nodes, IMAGE)
        fleet.upload(nodes)
        at_once(*[functools.partial(abandon_transfers, node) for node in nodes])
        # The node replays its log, and a new one gets snapshots.
        nodes[-1].restart(signal.SIGKILL)
        nodes.append(cluster.join())
        harness.wait_until(lambda: nodes[-1].metrics()["apus_snapshots_installed_total"], "a snapshot is installed")
        back_up(cluster)
        rounds, broadcasts = fleet.rounds + 1, fleet.broadcasts + 1
        at_once(lambda: fleet.upload(nodes), lambda: fleet.download(nodes, rounds, broadcasts))
        self.assertEqual([node.stop() for node in nodes], [0] * len(nodes))
