#!/usr/bin/env -S python3 -B
"""Runs a cluster of real processes under faults, with clients that write down what they see.

    cluster.py [--seed 1] [--faults all|KIND,...] [--rounds N | --seconds S] [--nodes 3 --voters 3] [--mqload]

A round is one fault, the time until the cluster is whole again, and a short pause. README.md tells the
kinds of faults, and what makes a run fail.
"""

import argparse
import collections
import contextlib
import itertools
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time

import faults
from load import Load, find_mqload
from network import Network, Unavailable
from nodes import BUILD, HERE, Cluster

# The recorder trusts the end of a connection again a second after a fault.
PAUSE_SECONDS = 1.5
# Loss to stored sessions, QoS 2 twice, order: a run that has not judged them has shown nothing.
REQUIRED = ["I1", "I2", "I3"]
Round = collections.namedtuple("Round", "name begin end excused")


def schedule(options):
    """Each kind once before any comes again."""
    rng, end = random.Random(options.seed), time.monotonic() + (options.seconds or 0)
    kinds = (kind for _ in itertools.count() for kind in rng.sample(options.faults, len(options.faults)))
    if options.seconds:
        return itertools.takewhile(lambda _: time.monotonic() < end, kinds)
    return itertools.islice(kinds, options.rounds or len(options.faults))


class Run:
    def __init__(self, options, work, network):
        self.options, self.work, self.network = options, work, network
        self.rounds, self.problems = [], []
        # An idle connection at each node, and how many were lost to the fault of another node.
        self.witnesses, self.lost = {}, 0

    def run(self):
        options = self.options
        mqload = options.mqload and find_mqload()
        if options.mqload and not mqload:
            print("skipped: the additional load, because mqload is neither on the PATH nor named by MQLOAD")
        with contextlib.ExitStack() as stack:
            self.cluster = Cluster(
                self.work, options.nodes, random.Random(options.seed), {"cluster.voters": options.voters},
                self.network, faults.skew if "clock" in options.faults else lambda node: None)
            stack.callback(self.cluster.close)
            self.recorder = self.record()
            stack.callback(self.recorder.kill)
            load = Load(mqload, self.cluster.nodes[0], options.seed) if mqload else None
            if load:
                stack.callback(load.close)
            self.faults = faults.Faults(self.cluster, options.voters, load)
            time.sleep(2 * PAUSE_SECONDS)
            for kind in schedule(options):
                self.play(kind)
            self.recorder.stdin.close()
            if load:
                load.move(None)
            if self.recorder.wait():
                self.problems.append("the clients did not come to rest")
        self.problems += load.judge(self.rounds) if load else []
        self.judge_history()

    def record(self):
        return subprocess.Popen(
            [HERE / "record.py", "--out", self.work / "history", "--seed", str(self.options.seed),
             "--nodes", ",".join(node.ports["tcp"] for node in self.cluster.nodes),
             "--rate", str(self.options.rate), *"--told --keepers 2 --limbo 10 --calm 5 --patience 120".split()],
            stdin=subprocess.PIPE, bufsize=0)

    def play(self, kind):
        for node in self.cluster.besides(*self.witnesses):
            self.witnesses[node] = node.connect(f"witness-{node.name}")
        name, begin, victim = f"round {len(self.rounds) + 1} ({kind})", time.monotonic(), self.faults.victim()
        print(f"{time.strftime('%T')} {name}, node {victim.name}: ", end="", flush=True)
        self.recorder.stdin.write(b"1")
        struck = getattr(self.faults, kind)(victim)
        mended = time.monotonic()
        self.cluster.await_whole()
        self.recorder.stdin.write(b"0")
        report = f"{mended - begin:.1f} s, whole {time.monotonic() - mended:.1f} s later"
        time.sleep(PAUSE_SECONDS)
        self.cluster.await_whole()
        lost = [node for node, witness in self.witnesses.items() if not witness.is_alive()]
        is_excused = kind in faults.OF_ANY_NODE or self.options.busy
        for node in lost:
            self.witnesses.pop(node).socket.close()
            report += "" if node in struck else f"; bystander {node.name} lost its clients"
            self.lost += node not in struck
            if node not in struck and not is_excused:
                self.problems.append(f"in {name}: node {node.name} had no fault, and lost its clients")
        print(report)
        excused = [node for node in lost if is_excused and node not in struck]
        self.rounds.append(Round(name, begin, time.monotonic(), excused))

    def judge_history(self):
        done = subprocess.run([BUILD / "check-history", self.work / "history"], stdout=subprocess.PIPE, text=True)
        print(done.stdout, end="")
        if done.returncode:
            self.problems.append(f"check-history ended with status {done.returncode}")
        self.problems += [
            f"{name} was not judged" for name in REQUIRED if not re.search(f"{name} +(holds|BROKEN)", done.stdout)]


def kinds(text):
    known = faults.OF_PROCESSES + faults.OF_NETWORK
    if text != "all" and not set(text.split(",")) <= set(known):
        raise argparse.ArgumentTypeError(f"all, or some of {','.join(known)}")
    return known if text == "all" else text.split(",")


def parse():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--faults", type=kinds, default=faults.OF_PROCESSES)
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--rounds", type=int, help="exactly so many faults; else each kind once")
    length.add_argument("--seconds", type=float, help="faults begin for so long")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--voters", type=int, default=3, help="of each range")
    parser.add_argument("--rate", type=int, default=300, help="operations a second of the recorded clients")
    parser.add_argument("--mqload", action="store_true", help="its pair, session and soak, all the time")
    parser.add_argument("--busy", action="store_true", help="the machine may hold up any node until it restarts")
    parser.add_argument("--may-skip", action="store_true", help="status 0 where there are no namespaces")
    parser.add_argument("--keep", action="store_true", help="keep data, logs and history")
    return parser.parse_args()


def main():
    options, begin = parse(), time.monotonic()
    sys.stdout.reconfigure(line_buffering=True)
    try:
        network = Network() if set(faults.OF_NETWORK) & set(options.faults) else None
    except Unavailable as reason:
        print(f"{'skipped' if options.may_skip else 'FAILED'}: {reason}")
        return 0 if options.may_skip else 1
    run = Run(options, pathlib.Path(tempfile.mkdtemp(prefix="apus-cluster-")), network)
    try:
        run.run()
    except (AssertionError, RuntimeError, OSError, subprocess.SubprocessError) as error:
        print()
        run.problems.append(str(error))
    for problem in run.problems:
        print(f"FAILED: {problem}")
    print(
        f"seed {options.seed}: {len(run.rounds)} rounds in {time.monotonic() - begin:.0f} s, "
        f"{run.lost} bystanders lost their clients, {len(run.problems)} problems")
    if run.problems or options.keep:
        print(f"everything is kept in {run.work}; again: {' '.join(sys.argv)}")
    else:
        shutil.rmtree(run.work)
    return 1 if run.problems else 0


if __name__ == "__main__":
    sys.exit(main())
