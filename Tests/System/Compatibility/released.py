#!/usr/bin/env python3
"""Checks that a binary opens the data and the backups of every release, and still offers the last one's interface.

In each folder of a release, single.tar.xz and cluster.tar.xz hold the data directories of one node and of three. Half
of the content is in a checkpoint and half only in the log. Each of the tenants `default` and `acme` has:

- the sessions `device-0` to `device-19`, each with one subscription and 50 queued messages (QoS 1 or 2),
- the session `worker`, a member of `$share/pool/jobs/+`, and 50 messages queued for that group,
- the retained messages `state/0` to `state/49`.

The folders differ as follows:

- format-1 is from 5f030c5.
- 02dc78f8 is from 0.4.0. It adds the tenant `plant` with a setting, the user `ann` (password `pw-ann`), rules that
  allow only `devices/%u/#`, and a ban of the client `pump-7`. backup.tar.xz is a backup of the three nodes.
- a44ef866 is from 0.5.0. It also has the paused sink `copy`, which republishes 50 messages to `copied/0` to `copied/4`.
- d822905c is from 0.6.0. It also has 50 messages on `log/0` to `log/4`, both in the stream `log` and queued for the
  declared group `keyed`. The session `historian` has replayed half of them. A delayed message waits for `later/x`.
- 4f4ba2b2 (0.7.0), 4e72cfc3 (0.8.0), e8bafa23 (0.9.0), e1294937 (0.10.0) and 49500b1f (0.11.0) have the same content
  as d822905c.
- From format-2 (0.4.0) on, archive.py writes the data. It adds a delayed will to `device-0`, a split inbox range, and
  the tenant `staff` with settings, a user, rules and a ban.
- From format-3 (0.5.0) on, the data also has what format3.py describes.
- From format-4 (0.6.0) on, it also has what format4.py describes.
- From format-5 (0.7.0) on, it also has what format5.py describes.
- From format-6 (0.8.0) on, it also has what format6.py describes.
- From format-7 (0.9.0) on, it also has what format7.py describes.
- From format-8 (0.10.0) on, it also has what format8.py describes.
- From format-9 (0.11.0) on, it also has what format9.py describes.
- From format-10 (0.12.0) on, it also has what format10.py describes.

Unless those files say so, no message is in flight. expected.json is what the release itself reads from its data,
or what 0.10.0 reads from that of 4e72cfc3 and e8bafa23.

The test opens a copy, or restores the backup. It reads the content, publishes to every subscription, kills and restarts
the nodes, reads it again and drains every queue. It then checks the list in Interfaces. It exits with 1 at the first
step that differs.
"""

import argparse
import contextlib
import ctypes
import fcntl
import json
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import changelog  # noqa: E402
import content  # noqa: E402
import format3  # noqa: E402
import format4  # noqa: E402
import format5  # noqa: E402
import format6  # noqa: E402
import format7  # noqa: E402
import format8  # noqa: E402
import format9  # noqa: E402
import format10  # noqa: E402
import log_stream  # noqa: E402
from broker import PATIENCE_SECONDS, Cluster, Failure, wait_until  # noqa: E402
from interface import Interface, is_announced  # noqa: E402

HERE = Path(__file__).resolve().parent
FIRST_RELEASE = HERE / "format-1"
SINK_RELEASE = HERE / "a44ef866"
STREAM_RELEASES = [
    HERE / commit for commit in ["d822905c", "4f4ba2b2", "4e72cfc3", "e8bafa23", "e1294937", "49500b1f"]]
PLANT_RELEASES = [HERE / "02dc78f8", SINK_RELEASE, *STREAM_RELEASES]
INTERFACES = HERE / "Interfaces"
KINDS = ["single", "cluster", "backup"]
PORT_IN_USE = "a former port of the nodes is in use, and a network namespace needs root"
# A start raises data from 0.4.0 on to this format, unless it has a later one.
OLDEST_FORMAT = 9
# Older data and a restored backup get this format.
NEWEST_FORMAT = 10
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
    has_offset = content.publish_markers(nodes[-1]) == content.MARKER_BYTES + content.WALL_OFFSET_BYTES
    cluster.kill()
    cluster.start()
    yield from inspect(nodes, "restarted", release, content.WALL_OFFSET_BYTES if has_offset else 0)
    yield "drained", content.drain(nodes)
    if format3.is_in(release):
        yield "sink", format3.drain(nodes[0])
    if format4.is_in(release):
        yield "history", format4.drain(nodes[0])
    if format5.is_in(release):
        yield "definitions", format5.drain(nodes[0])
    if format6.is_in(release):
        yield "queues", format6.drain(nodes[0])
    if format7.is_in(release):
        yield "fingerprints", format7.drain(nodes[0])
    if format8.is_in(release):
        yield "backlogs", format8.drain(nodes[0])
    if format9.is_in(release):
        yield "mounts", format9.drain(nodes[0])
    if format10.is_in(release):
        yield "platform", format10.drain(nodes[0])
    if release in STREAM_RELEASES:
        yield "history", log_stream.drain(nodes)
    if release in (SINK_RELEASE, *STREAM_RELEASES):
        yield "sink", content.resume_copying_sink(nodes[0])
    wait_until(lambda: not any(node.metric("apus_messages_stored") for node in nodes), "all queues are empty")


def has_logins(release):
    return release in PLANT_RELEASES or format3.is_in(release)


def access_steps(cluster, release):
    """Restarts the nodes so that they use the stored users, and yields what clients may do on each."""
    cluster.kill()
    for node in cluster.nodes:
        node.options["authentication.order"] = "store"
    cluster.start()
    for node in cluster.nodes:
        yield "access", (format3 if format3.is_in(release) else content).try_access(node)


def inspect(nodes, step, release, marker_growth=0):
    # The metrics count a node's own replicas, which may lag behind their leaders.
    wait_until(
        lambda: len({tuple(node.metric(name) for name in content.TOTALS) for node in nodes}) == 1,
        "all nodes report the same totals")
    tenant = "plant" if release in PLANT_RELEASES else None if release == FIRST_RELEASE else content.CONFIGURED_TENANT
    for node in nodes:
        found = content.inspect(node, marker_growth)
        if release in STREAM_RELEASES:
            found |= log_stream.inspect(node)
        yield step, found | (content.inspect_configuration(node, tenant) if tenant else {})


def compare(results, name, expected):
    for step, actual in results:
        differences = [
            f"{key}: expected {expected[step].get(key)}, got {actual.get(key)}"
            for key in sorted(expected[step].keys() | actual.keys())
            if expected[step].get(key) != actual.get(key)
        ]
        if differences:
            raise Failure("\n  ".join([f"{name}: the content differs in step '{step}'", *differences]))


def check_interface(nodes, name):
    wait_until(lambda: any("apus_sink_messages_total{" in node.get("/metrics") for node in nodes),
               "the owner of the sink reports it")
    [file] = INTERFACES.iterdir()
    entries, news = json.loads(file.read_text()), changelog.since(file.stem)
    missing = Interface(*nodes).missing(entries)
    if unannounced := [entry for entry in missing if not is_announced(entry, news)]:
        problem = f"{name}: entries of Interfaces/{file.name} are missing, and CHANGELOG.md does not name them"
        raise Failure("\n  ".join([problem, *unannounced]))
    print(f"{name}: {len(entries) - len(missing)} entries of {file.name} exist, and the changelog names {len(missing)}")


def check(cluster, release, name, expected):
    is_new_cluster = release == FIRST_RELEASE or name.endswith("/backup")
    wanted = NEWEST_FORMAT if is_new_cluster else max(OLDEST_FORMAT, cluster.nodes[0].format)
    compare(steps(cluster, release), name, expected)
    print(f"{name}: the content is complete, survives a restart and drains in order")
    # The list has fields of the tenant `plant` and of a sink, which not every release's data has.
    if release == SINK_RELEASE:
        check_interface(cluster.nodes, name)
    if has_logins(release):
        compare(access_steps(cluster, release), name, expected)
        print(f"{name}: clients have the same access")
    for node in cluster.nodes:
        if node.format != wanted:
            raise Failure(f"{name}: {node.data.name} has format {node.format}, expected {wanted}")
    print(f"{name}: the format is {wanted}")


def restore(binary, directory):
    for arguments in [["backup", "verify"], ["restore", "--data", directory / "data-1"]]:
        command = [binary, *arguments, directory / "backup"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if result.returncode:
            raise Failure(f"`apus {arguments[0]}` exited with {result.returncode}: {result.stdout}{result.stderr}")


@contextlib.contextmanager
def unpacked(archive_file, binary, is_isolated):
    """Yields the nodes on a copy of an archive, not yet started. Yields None if they cannot run here."""
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="apus-")))
        with tarfile.open(archive_file) as archive:
            archive.extraction_filter = getattr(tarfile, "data_filter", None)
            archive.extractall(directory)
        if (directory / "backup").exists():
            restore(binary, directory)
        can_run = is_isolated or reserve_former_addresses(directory, stack)
        yield stack.enter_context(Cluster(binary, directory)) if can_run else None


def check_release(release, binary, is_isolated, is_recording):
    expected_file = release / "expected.json"
    expected = {} if is_recording else json.loads(expected_file.read_text())
    # expected.json names the archives, so a missing one is an error.
    for kind in list(expected) or [kind for kind in KINDS if (release / f"{kind}.tar.xz").exists()]:
        name = f"{release.name}/{kind}"
        with unpacked(release / f"{kind}.tar.xz", binary, is_isolated) as cluster:
            if not cluster:
                print(f"{name}: skipped: {PORT_IN_USE}")
            elif is_recording:
                expected[kind] = dict(steps(cluster, release))
                expected[kind] |= dict(access_steps(cluster, release)) if has_logins(release) else {}
            else:
                check(cluster, release, name, expected[kind])
    if is_recording:
        expected_file.write_text(json.dumps(expected, indent=1) + "\n")


def record_interface(version, binary, is_isolated):
    [file] = INTERFACES.iterdir()
    earlier = json.loads(file.read_text())
    with unpacked(SINK_RELEASE / "single.tar.xz", binary, is_isolated) as cluster:
        if not cluster:
            raise Failure(PORT_IN_USE)
        # The list describes the responses in the state in which `check` reads them.
        dict(steps(cluster, SINK_RELEASE))
        entries = Interface(cluster.nodes[0]).entries(earlier)
    file.rename(INTERFACES / f"{version}.json").write_text(json.dumps(entries, indent=0) + "\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program to test")
    parser.add_argument("folders", type=Path, nargs="*", help="the releases to check; by default all")
    parser.add_argument("--record", type=Path, metavar="FOLDER", help="write expected.json; needs that release")
    parser.add_argument("--record-interface", metavar="VERSION", help="replace the list in Interfaces")
    arguments = parser.parse_args()
    binary = arguments.binary.resolve()
    # SIGTERM must kill the nodes too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    is_isolated = enter_network_namespace()
    if arguments.record_interface is not None:
        if not arguments.record_interface:
            parser.error("--record-interface needs a version, such as 0.5.0")
        record_interface(arguments.record_interface, binary, is_isolated)
    elif arguments.record:
        check_release(arguments.record.resolve(), binary, is_isolated, is_recording=True)
    else:
        for release in arguments.folders or [*PLANT_RELEASES, *sorted(HERE.glob("format-*"))]:
            check_release(release.resolve(), binary, is_isolated, is_recording=False)


if __name__ == "__main__":
    try:
        main()
    except (AssertionError, OSError) as error:
        sys.exit(f"FAILED: {error}")
