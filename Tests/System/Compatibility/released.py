#!/usr/bin/env python3
"""Checks that a binary opens the data of every release, and still offers the interface of release 5f030c5.

In each folder format-N, single.tar.xz and cluster.tar.xz hold the data directories of one node and of three. Half of
the content is in a checkpoint and half only in the log. Each of the tenants `default` and `acme` has:

- the sessions `device-0` to `device-19`, each with one subscription and 50 queued messages (QoS 1 or 2),
- the session `worker`, a member of `$share/pool/jobs/+`, and 50 messages queued for that group,
- the retained messages `state/0` to `state/49`.

Format 1 is from 5f030c5. From format 2 (0.4.0) on, archive.py writes the data. It adds a delayed will to `device-0`, a
split inbox range, and the tenant `staff` with settings, a user, rules and a ban. No message is in flight.
expected.json is what the release itself reads from its data.

The test opens a copy, reads it, publishes to every subscription, kills and restarts the nodes, reads it again and
drains every queue. It exits with 1 at the first step that differs.
"""

import argparse
import contextlib
import ctypes
import fcntl
import json
import signal
import socket
import struct
import sys
import tarfile
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import content  # noqa: E402
from broker import Cluster, Failure, wait_until  # noqa: E402
from interface import Interface  # noqa: E402

HERE = Path(__file__).resolve().parent
FIRST_RELEASE = HERE / "format-1"
CURRENT_FORMAT = "apus data 2\n"
CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1


def enter_network_namespace():
    """Gives this process and its children a loopback interface of their own. Returns False without the privilege."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return False
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    return True


def reserve_former_addresses(directory, stack):
    """Binds the addresses at which the nodes wrote the data. Returns False if one is in use.

    The nodes connect to these addresses until they learn the new ones. They must not reach another program.
    """
    addresses = {line.split()[1] for file in directory.glob("data-?/nodes") for line in file.read_text().splitlines()}
    for host, port in (address.split(":") for address in addresses if not address.startswith("unix:")):
        try:
            stack.enter_context(socket.socket()).bind((host, int(port)))
        except OSError:
            return False
    return True


def steps(cluster, release):
    """Runs the scenario, and yields the name and the result of each step."""
    nodes = cluster.nodes
    cluster.start()
    yield from inspect(nodes, "opened", release)
    # The restart then replays a log that both versions have written.
    content.publish_markers(nodes[-1])
    cluster.kill()
    cluster.start()
    yield from inspect(nodes, "restarted", release)
    yield "drained", content.drain(nodes)
    wait_until(lambda: not any(node.metric("apus_messages_stored") for node in nodes), "all queues are empty")


def inspect(nodes, step, release):
    # The metrics count a node's own replicas, which may lag behind their leaders.
    wait_until(
        lambda: len({tuple(node.metric(name) for name in content.TOTALS) for node in nodes}) == 1,
        "all nodes report the same totals")
    for node in nodes:
        yield step, content.inspect(node) | ({} if release == FIRST_RELEASE else content.inspect_configuration(node))


def check(cluster, release, name, expected):
    for step, actual in steps(cluster, release):
        differences = [
            f"{key}: expected {expected[step].get(key)}, got {actual.get(key)}"
            for key in sorted(expected[step].keys() | actual.keys())
            if expected[step].get(key) != actual.get(key)
        ]
        if differences:
            raise Failure("\n  ".join([f"{name}: the content differs in step '{step}'", *differences]))
    print(f"{name}: the content is complete, survives a restart and drains in order")
    entries = json.loads((FIRST_RELEASE / "interface.json").read_text())
    if missing := Interface(cluster.nodes[0]).missing(entries):
        raise Failure("\n  ".join([f"{name}: entries of interface.json are missing", *missing]))
    print(f"{name}: all {len(entries)} entries of interface.json exist")
    for node in cluster.nodes:
        if (actual := (node.data / "format").read_text()) != CURRENT_FORMAT:
            raise Failure(f"{name}: {node.data.name}/format says {actual!r}, expected {CURRENT_FORMAT!r}")
    print(f"{name}: the format is '{CURRENT_FORMAT.strip()}'")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program to test")
    parser.add_argument("--record", type=Path, metavar="FOLDER", help="write expected.json; needs that release")
    arguments = parser.parse_args()
    # SIGTERM must kill the nodes too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    is_isolated = enter_network_namespace()
    for release in [arguments.record] if arguments.record else sorted(HERE.glob("format-*")):
        check_release(release, arguments, is_isolated)


def check_release(release, arguments, is_isolated):
    expected_file = release / "expected.json"
    expected = {} if arguments.record else json.loads(expected_file.read_text())
    for name in ["single", "cluster"]:
        with contextlib.ExitStack() as stack:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="apus-")))
            with tarfile.open(release / f"{name}.tar.xz") as archive:
                archive.extraction_filter = getattr(tarfile, "data_filter", None)
                archive.extractall(directory)
            if not is_isolated and not reserve_former_addresses(directory, stack):
                print(f"{name}: skipped: a former port of the nodes is in use, and a network namespace needs root")
                continue
            cluster = stack.enter_context(Cluster(arguments.binary.resolve(), directory))
            if arguments.record:
                expected[name] = dict(steps(cluster, release))
            else:
                check(cluster, release, f"{release.name}/{name}", expected[name])
    if arguments.record:
        expected_file.write_text(json.dumps(expected, indent=1) + "\n")


if __name__ == "__main__":
    try:
        main()
    except (Failure, OSError) as error:
        sys.exit(f"FAILED: {error}")
