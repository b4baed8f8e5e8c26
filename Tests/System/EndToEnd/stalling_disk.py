"""One of three disks stalls for 3 s in every 7, under load: `make stalling-disk`."""

import collections
import os
import threading
import time
import unittest

import harness
from harness import wait_until
from machine_faults import Machine

SECONDS = int(os.environ.get("STALL_SECONDS", "300"))


class StallingDiskTests(unittest.TestCase):
    def stall(self, machine, stopping):
        while not stopping.is_set():
            machine.set(sync_milliseconds=600_000)
            stopping.wait(3)
            machine.set()
            stopping.wait(4)

    def test_each_range_moves_at_most_twice_and_the_other_nodes_stay_ready(self):
        cluster = self.enterContext(harness.Cluster())
        *healthy, faulty = cluster.start(3)
        machine = Machine(cluster, faulty)
        # Writes through io_uring bypass the preloaded library.
        faulty.options["poller"] = "epoll"
        faulty.restart()
        faulty.lead_inboxes()
        own = next(one["id"] for one in faulty.api("GET", "/cluster/nodes").json["nodes"] if one["isSelf"])
        publisher = self.enterContext(healthy[0].connect("publisher"))
        leaders, moves = {}, collections.Counter()

        def sample():
            """Writes once, and returns whether the faulty node leads a range."""
            self.assertLess(publisher.publish("t", "1", retain=True), 0x80)
            for one in healthy[0].api("GET", "/cluster/ranges").json["ranges"]:
                if leader := one.get("leader"):
                    moves[one["id"]] += leaders.get(one["id"], leader) != leader
                    leaders[one["id"]] = leader
            return own in leaders.values()

        self.assertTrue(sample())
        stopping = threading.Event()
        staller = threading.Thread(target=self.stall, args=(machine, stopping))
        staller.start()
        end = time.monotonic() + SECONDS
        try:
            wait_until(lambda: not sample(), "the stalling node has handed over its ranges")
            while time.monotonic() < end:
                self.assertFalse(sample(), "the stalling node leads again")
                for node in healthy:
                    response = node.request("GET", "/readyz")
                    self.assertEqual(response.status, 200, response.text)
                time.sleep(0.1)
        finally:
            stopping.set()
            staller.join()
        self.assertLessEqual(max(moves.values()), 2, moves)
        wait_until(sample, "the node leads again after its hold-off", seconds=120)


if __name__ == "__main__":
    unittest.main()
