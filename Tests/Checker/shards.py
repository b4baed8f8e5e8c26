#!/usr/bin/env python3
"""Loads three nodes from four generators that have their own networks and clocks, and checks the merged verdicts.

Needs root. The arguments are those of unittest, such as `-k memory`. APUS_BINARY names the broker.
"""

import json
import os
import pathlib
import sys
import types
import unittest

from network import Network, Unavailable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "System/EndToEnd"))
import harness
from machine_faults import Machine
from sharding import ShardedRun, SwallowingProxy, ledger_line

# How much longer each generator's machine has been up.
BOOT_SECONDS = [0, 977, 86_400, 40_000_000]
FLEET = """name: fleet
drain: 3s
groups:
  devices:
    count: 200
    session: persistent
    subscribe: NAME/commands
    publish: {{topic: NAME/data/%i}}
  backend: {{count: 6, subscribe: $share/NAME/NAME/data/#}}
  operator: {{publish: {{topic: NAME/commands}}}}
stages:
  - {{connect: [backend, devices, operator], duration: 3s}}
  - {{name: steady, rate: {{devices: 1000, operator: 1}}, duration: {seconds}s}}
{stages}
thresholds: [backend.received > 1000, devices.received > 0]
"""
STORM = """  - {reconnect: devices, duration: 3s}
  - {drop: backend, percent: 50, for: 1s, duration: 3s}"""
SMALL = """drain: 3s
groups:
  devices: {{count: 8, publish: {{{publish}}}}}
  backend: {{count: 4, subscribe: "{subscribe}", {backend}}}
stages: [{{connect: [backend, devices], duration: 3s}}, {{rate: {{devices: 80}}, duration: 2s}}, {stages}]
"""
PAUSE = "{rate: {devices: 0}, duration: 7s}"
SHARED = "$share/NAME/NAME/data/#"


def small(stages, publish="topic: NAME/data/%i", subscribe="NAME/data/#", backend="session: clean"):
    return SMALL.format(stages=stages, publish=publish, subscribe=subscribe, backend=backend)


# Subscribers that leave, and the losses that one swallowed message causes. A member of a shared group must first
# have waited for `drain`, or it may have taken the message with it.
DEPARTURES = [
    (small(f"{PAUSE}, disconnect: backend"), 4),
    (small(f"{PAUSE}, disconnect: backend", subscribe=SHARED), 1),
    (small("{reconnect: backend, duration: 4s}"), 4),
    (small("{disconnect: backend, for: 2s, duration: 4s}", backend="session: persistent"), 4),
    (small("duration: 5s, {drop: backend, for: 4s, duration: 7s}", subscribe=SHARED), 1),
    (small("{stall: backend, duration: 5s}, drop: backend"), 4),
    (small("duration: 1s", publish="topic: NAME/data/%i, payload: text"), 4),
    (small("duration: 1s", publish="topic: NAME/data/%rand_9", subscribe=SHARED), 1),
]


class ShardChecks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        try:
            network = Network()
        except Unavailable as error:
            raise unittest.SkipTest(str(error)) from error
        cls.machines = [network.host() for _ in BOOT_SECONDS]
        cls.cluster = cls.enterClassContext(harness.Cluster())
        # The generators reach this process at the router's end of their links.
        cls.router = cls.machines[0].peer_address.removesuffix(".1") + ".254"
        options = {"listeners.tcp": f"{cls.router}:0", "authentication.anonymous": "everywhere"}
        cls.nodes = [node.listeners["tcp"] for node in cls.cluster.start(3, options)]

    def launch(self, text, hosts=None, wall_errors=(0, 0, 0, 0)):
        prefixes = []
        for machine, boot, error in zip(self.machines, BOOT_SECONDS, wall_errors, strict=True):
            # A time namespace cannot shift the wall clock.
            clock = types.SimpleNamespace(name=f"{machine.name}-{error}", environment={})
            if error:
                Machine(self.cluster, clock).set(clock_error_seconds=error)
            prefixes.append([*machine.command, "unshare", "--time", f"--boottime={boot}", f"--monotonic={boot}",
                             "env", *(f"{name}={value}" for name, value in clock.environment.items())])
        return self.enterContext(
            ShardedRun(self.cluster.directory, text, [",".join(hosts or self.nodes)] * 4, prefixes))

    def swallowing(self, number):
        """The three nodes, the first of them behind a proxy that loses a message."""
        return [self.enterContext(SwallowingProxy(self.nodes[0], number, self.router)).address, *self.nodes[1:]]

    def verdict(self, run, lost):
        done = run.wait().report()
        self.assertEqual((done.returncode, run.end["lost"]), (min(lost, 1), lost), done.stdout)
        self.assertEqual(sum(not check["passed"] for check in run.end["checks"]), min(lost, 1), done.stdout)
        return run.end

    def test_four_shards_pass_and_one_swallowed_message_is_exactly_one_loss(self):
        text = FLEET.format(seconds=3, stages=STORM)
        correct, faulty = self.launch(text), self.launch(text, self.swallowing(150))
        self.verdict(faulty, lost=1)
        end = self.verdict(correct, lost=0)
        self.assertEqual([shard["connections"] for shard in end["merge"]["shards"]], [53, 52, 51, 51])
        # Stamps on the boot clocks would be minutes apart.
        self.assertLess(end["merge"]["clock_error_us"], 1e6)
        self.assertLess(end["latency_us"]["max"], 60e6)

    def test_wrong_wall_clocks_are_stated_and_change_no_verdict(self):
        for hosts, lost in [(None, 0), (self.swallowing(1000), 1)]:
            end = self.verdict(self.launch(FLEET.format(seconds=10, stages=""), hosts, (0, 1, -1, 0)), lost)
            self.assertTrue(2e6 <= end["merge"]["clock_error_us"] < 3e6, end["merge"])
            self.assertIn("clocks differ by at least", " ".join(end["warnings"]))

    def test_subscribers_that_leave_cause_no_loss_and_hide_none(self):
        for text, lost in DEPARTURES:
            with self.subTest(text):
                runs = [self.launch(text), self.launch(text, self.swallowing(25))]
                self.verdict(runs[0], 0)
                self.verdict(runs[1], lost)

    def test_ledger_and_memory_do_not_follow_the_length_of_the_run(self):
        sizes = []
        for run in [self.launch(FLEET.format(seconds=seconds, stages="")) for seconds in (3, 30)]:
            kibibytes = max(peak_memory(process) for process in run.processes)
            self.verdict(run, lost=0)
            sizes.append((kibibytes, max(ledger_bytes(file) for file in run.files)))
        print(f"peak KiB and bytes of the ledger, for 3 s and 30 s: {sizes}", file=sys.stderr)
        (short_memory, short_ledger), (long_memory, long_ledger) = sizes
        self.assertLessEqual(long_memory, 2 * short_memory)
        self.assertLessEqual(long_ledger, 1.1 * short_ledger)


def ledger_bytes(file):
    """Without the latency histograms: a longer run fills more of their fixed number of buckets."""
    return len(json.dumps(json.loads(json.loads(ledger_line(file))["contents"])["loops"]))


def peak_memory(process):
    """Waits for the process to end, and returns its KiB."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_maxrss


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    unittest.main(verbosity=2)
