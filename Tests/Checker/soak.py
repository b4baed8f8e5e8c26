#!/usr/bin/env -S python3 -B
"""Runs random clients against nodes without faults, and checks every delivery with check-history.

Each seed gets new nodes. Every connection goes to a random node. The clients use MQTT 3.1.1 and 5, clean and
persistent sessions, every QoS, retained messages, wills, shared subscriptions and the subscription options of MQTT 5.

APUS_BINARY and CHECKER name the two programs. The history of a failed run is kept.
"""

import argparse
import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "System/EndToEnd"))
import harness  # noqa: E402

CHECKER = os.environ.get("CHECKER", harness.ROOT / ".build/release/check-history")
# A run that has no case to check for one of these invariants fails.
REQUIRED = ["I0", "I1", "I2", "I3", "I4", "I5", "I7", "I9", "I10", "I12", "I13", "I14"]
SETTLE_SECONDS = 120
NODE_OPTIONS = {
    "loops": 2,
    # The checker cannot know which messages a full queue has dropped.
    "tenantDefaults.SessionInboxSize": 65535,
    # A busy test machine must not make the node refuse clients.
    "limits.loopLag": "1m",
}
IO_URING_SETUP = 425


def has_io_uring():
    """Whether the kernel lets this process create a ring, and is new enough for Apus to use one."""
    ring = ctypes.CDLL(None).syscall(IO_URING_SETUP, 1, ctypes.create_string_buffer(120))
    if ring < 0:
        return False
    os.close(ring)
    return tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 1)


def check(addresses, history, seed, options):
    """Records a history and checks it. Returns the problems."""
    recorder = subprocess.run(
        [HERE / "record.py", "--nodes", addresses, "--out", history, "--seed", str(seed),
         "--seconds", str(options.seconds), "--rate", str(options.rate), "--patience", str(SETTLE_SECONDS),
         "--faultless", "--varied", "--keepers", "2", "--steady", "8"],
        timeout=options.seconds + 2 * SETTLE_SECONDS)
    checker = subprocess.run([CHECKER, history], stdout=subprocess.PIPE, text=True, timeout=SETTLE_SECONDS)
    print(checker.stdout, end="")
    problems = [
        f"{name} was not checked" for name in REQUIRED if not re.search(rf"{name} +(holds|BROKEN)", checker.stdout)]
    if recorder.returncode:
        problems.append("the clients did not get all their responses")
    if checker.returncode:
        problems.append(f"check-history exited with status {checker.returncode}")
    return problems


def soak(seed, options):
    """Runs one seed, and returns whether it passed."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="apus-soak-"))
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(harness.Cluster())
        settings = NODE_OPTIONS | {"poller": options.poller} | dict(one.split("=", 1) for one in options.set)
        nodes = [] if options.broker else cluster.start(options.nodes, settings)
        addresses = options.broker or ",".join(node.listeners["tcp"] for node in nodes)
        problems = check(addresses, folder / "history", seed, options)
        for node in nodes:
            (folder / f"log-{node.name}").write_text(node.log)
            if node.process.poll() is not None:
                problems.append(f"node {node.name} exited with status {node.process.returncode}")
    if problems:
        print(f"FAILED: seed {seed}, poller {options.poller}: {'; '.join(problems)}. See {folder}")
    else:
        shutil.rmtree(folder)
    return not problems


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=3, help="the number of seeds")
    parser.add_argument("--seconds", type=int, default=15, help="of traffic for each seed")
    parser.add_argument("--rate", type=int, default=400, help="operations per second")
    parser.add_argument("--poller", choices=["auto", "epoll", "io_uring"], default="auto")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="an option of the nodes")
    parser.add_argument("--broker", metavar="HOST:PORT", help="use this running broker instead of new nodes")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    sys.stdout.reconfigure(line_buffering=True)
    # SIGTERM must end the nodes too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if options.poller == "io_uring" and not has_io_uring():
        print("skipped: the soak with io_uring, which this kernel or container does not offer")
        return 0
    results = [soak(seed, options) for seed in range(options.seed, options.seed + options.seeds)]
    print(f"soak with poller {options.poller}: {len(results)} runs, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
