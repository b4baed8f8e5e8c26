"""`apus-perf run --shard`, and the merge of the shards. Tests/Checker/shards.py has the long checks."""

import os
import subprocess
import unittest

import harness
from sharding import PERF, ShardedRun, SwallowingProxy, ledger_line

FLEET = """drain: 3s
groups:
  devices:
    count: 7
    subscribe: NAME/commands
    publish: {PUBLISH}
  backend: {BACKEND}
  operator: {publish: {topic: NAME/commands}}
stages:
  - {connect: [backend, devices, operator], duration: 2s}
  - {rate: {devices: 100, operator: 5}, duration: 2s}
  - {rate: {devices: 0, operator: 0}, run: "echo once >> DIRECTORY/NAME.commands", duration: 200ms}
thresholds: [backend.received > 100, devices.latency.p99 < 1h]
"""
STAMPED = """topic: NAME/data/%i, payload: '{"at": %time, "stamp": "%stamp"}'"""
SHARED = "count: 4, subscribe: $share/NAME/NAME/data/#"
SINGLE = "subscribe: NAME/data/#"
# Each has one receiver for a message, so that a swallowed message is one loss.
KINDS = [(STAMPED, SHARED), ("topic: NAME/data/%i", SINGLE + ", session: persistent")]


@unittest.skipUnless(os.path.exists(PERF), "apus-perf is not beside the broker")
class ShardTests(harness.ClusterTest):
    def launch(self, publish, backend, address=None, options=([], ["--loops", "2"], [])):
        text = FLEET.replace("PUBLISH", publish).replace("BACKEND", backend)
        hosts = [address or self.node.listeners["tcp"]] * len(options)
        directory = self.cluster.directory
        return self.enterContext(
            ShardedRun(directory, text.replace("DIRECTORY", str(directory)), hosts, options=options))

    def expect(self, done, status, words):
        self.assertEqual(done.returncode, status, done.stdout)
        self.assertIn(words, done.stdout)

    def test_shards_merge_into_one_verdict_unless_they_do_not_belong_together(self):
        runs = [self.launch(*kind) for kind in KINDS]
        mixed = self.launch(STAMPED, SINGLE, options=([], ["--seed", "2"]))
        for run in runs:
            self.expect(run.wait().report(), 0, "The scenario passed.")
            shards = run.end["merge"]["shards"]
            self.assertEqual(sum(shard["sent"] for shard in shards), run.end["sent"])
            self.assertTrue(all(shard["sent"] > 0 and shard["received"] > 0 for shard in shards), shards)
            self.assertEqual(run.end["latency_us"]["count"], run.end["received"])
            self.assertIn("can change a latency by at most", run.page.read_text())
            self.assertEqual((run.directory / f"{run.name}.commands").read_text(), "once\n")
        self.expect(mixed.wait().report(), 64, "they differ in --seed")

        run = runs[0]
        first, second, third = run.files
        self.expect(run.report([first, third]), 64, "shard 2/3 is missing")
        self.expect(run.report([*run.files, third]), 64, "have the same number")
        text, ledger = second.read_text(), ledger_line(second)
        second.write_text(text[:text.index(ledger)])
        self.expect(run.report(), 64, "has no results")
        second.write_text(text[:text.index(ledger) + 100])
        self.expect(run.report(), 64, "invalid run record")
        second.write_text(text.replace(ledger, ledger.replace("sent", "tens", 1)))
        self.expect(run.report(), 64, "is damaged")

    def test_one_swallowed_message_is_exactly_one_loss(self):
        proxies = [self.enterContext(SwallowingProxy(self.node.listeners["tcp"], 60)) for _ in KINDS]
        for run in [self.launch(*kind, proxy.address) for kind, proxy in zip(KINDS, proxies, strict=True)]:
            self.expect(run.wait().report(), 1, "FAILED backend.lost == 0: 1 acknowledged and lost")
            self.assertEqual(run.end["lost"], 1)
            [lost] = run.end["first_lost"]
            self.assertRegex(lost["publisher"], "^devices [1-7]$")
            self.assertGreater(lost["sent_before_seconds"], 2)

    def test_the_order_of_a_shared_group_is_checked_within_each_shard(self):
        text = """drain: 3s
groups:
  devices: {count: 4, publish: {topic: STRATEGY/%i}}
  backend: {count: 4, ordered: true, subscribe: $share/STRATEGY/STRATEGY/#}
stages:
  - {connect: [backend, devices], duration: 2s}
  - {stall: backend, percent: 25, rate: {devices: 200}, duration: 2s}
"""
        runs, hosts = [], [self.node.listeners["tcp"]] * 2
        for strategy in ("topic", "balanced"):
            self.node.api("PUT", f"/groups/{strategy}", {"filter": f"{strategy}/#", "strategy": strategy})
            scenario = text.replace("STRATEGY", strategy)
            runs.append(self.enterContext(ShardedRun(self.cluster.directory, scenario, hosts)))
        self.expect(runs[0].wait().report(), 0, "checked only within each shard")
        self.expect(runs[1].wait().report(), 1, "FAILED backend.violations")

    def test_a_mistake_in_the_options_is_named(self):
        text = "groups: {a: {subscribe: t}}\nstages: [connect: a]\n"
        path, output = self.cluster.write("plain.yaml", text), self.cluster.directory / "unused.json"
        command = self.cluster.write("command.yaml", text.replace("connect: a", "connect: a, run: date"))
        for arguments, words in [
            ([path, "--shard", "0/4"], "is not K/N"),
            ([path, "--shard", "1/4", "--run", "a"], "also needs --start-at, --json"),
            ([path, "--run", "a"], "--run needs --shard"),
            ([path, "--start-at", "2027-01-05T09:00:00"], "is not a time with a zone"),
            ([path, "--shard", "1/4", "--run", "a", "--start-at", "2020-01-05T09:00:00Z", "--json", output], "passed"),
            ([command, "--shard", "1/4", "--dry-run"], "needs a duration"),
        ]:
            done = subprocess.run([PERF, "run", *arguments, "-h", self.node.listeners["tcp"]], text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=harness.PATIENCE_SECONDS)
            self.expect(done, 64, words)
