"""Checks that a backup of ten times the data takes at most twelve times as long, and no more memory.

Usage: measure_backup.py [MESSAGES], the size of the smaller backup in messages of 1 KiB. Run it with
`make backup-scaling`.
"""

import os
import pathlib
import random
import shutil
import struct
import subprocess
import sys
import time

import harness
import mqtt_client

SESSIONS = 50
BATCH = 100
RUNS = 3
# Allocators do not return memory at once, so equal needs give slightly different peaks.
SLACK_MIB = 16


def publish(node, count):
    with node.connect("publisher") as client:
        for _ in range(count // BATCH):
            for number in range(BATCH):
                head = mqtt_client.prefixed(f"data/{number % SESSIONS}") + struct.pack("!HB", number + 1, 0)
                client.send(mqtt_client.PUBLISH, head + random.randbytes(1024), 2)
            for _ in range(BATCH):
                assert client.expect(mqtt_client.PUBACK).rest[2:3] in (b"", b"\0")


def mebibytes(pid, field):
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field + ":")) / 1024


def back_up(nodes, directory):
    """Returns the seconds, the peak memory of `apus ctl`, and the largest growth of a node's memory."""
    pids = [node.process.pid for node in nodes]
    before = [mebibytes(pid, "VmRSS") for pid in pids]
    for pid in pids:
        # Resets the peak.
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    start = time.monotonic()
    command = [harness.BINARY, "ctl", "backup", "create", directory, "--url", nodes[0].url]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, env=harness.ENVIRONMENT)
    _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - start
    assert status == 0, "the backup failed"
    shutil.rmtree(directory)
    growth = max(mebibytes(pid, "VmHWM") - size for pid, size in zip(pids, before, strict=True))
    return seconds, usage.ru_maxrss / 1024, growth


def main(count):
    results = []
    with harness.Cluster() as cluster:
        nodes = cluster.start(3)
        for number in range(SESSIONS):
            with nodes[0].connect(f"session-{number}", clean=False) as client:
                client.subscribe(f"data/{number}")
        for added, total in [(count, count), (9 * count, 10 * count)]:
            publish(nodes[0], added)
            runs = [back_up(nodes, cluster.directory / "backup") for _ in range(RUNS)]
            seconds, ctl, node = min(run[0] for run in runs), max(run[1] for run in runs), max(run[2] for run in runs)
            print(f"{total} messages: {seconds:.2f} s, apus ctl {ctl:.0f} MiB, node +{node:.0f} MiB", flush=True)
            results.append((seconds, ctl, node))
    small, large = results
    if large[0] > 12 * small[0]:
        sys.exit("ten times the data took more than twelve times as long")
    if large[1] > small[1] + SLACK_MIB or large[2] > small[2] + SLACK_MIB:
        sys.exit("ten times the data took more memory")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 50_000)
