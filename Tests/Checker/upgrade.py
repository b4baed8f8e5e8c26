#!/usr/bin/env -S python3 -B
"""Upgrades three nodes under load, rolls one back, upgrades it again and finalizes.

With --from-release, the programs are the last release and this checkout, as in `make upgrade-test`. If both have the
same cluster version, finalizing must change nothing, and a rollback must still work afterwards.

Otherwise they are this checkout without and with Tests/System/Compatibility/next-version.patch, which adds a cluster
version with one more link field and one more command. `make upgrade-test PATCHED=1` builds those.

Before and after the nodes are upgraded, a front node with an empty directory joins them with the other program.

The load goes through persistent sessions, a stream, declared groups and delayed messages. The run fails if an
acknowledged message is lost or reordered, or if a client of a running node is disconnected.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import random
import re
import signal
import sys
import tempfile
import time

import nodes
from elastic import NUMBERS, PUBACK, PUBLISH, SUBACK, SUBSCRIBE, Failure, Pair, Traffic, ctl
from nodes import Cluster, wait_until
from wire import packet, text


class WatchedPair(Pair):
    """Counts the connections to each node."""

    connections = collections.Counter()

    def connect_publisher(self):
        self.connections[self.source.name] += 1
        return super().connect_publisher()

    def connect_subscriber(self):
        self.connections[self.sink.name] += 1
        return super().connect_subscriber()


class StreamPair(WatchedPair):
    subscribe_prefix = "$stream/history/"


class GroupPair(WatchedPair):
    """The subscriber is the only member of a keyed group."""

    def __init__(self, name, source, sink, qos, window):
        ctl(source, f"groups set {name} --filter {name} --strategy topic --keep-without-members")
        self.subscribe_prefix = f"$share/{name}/"
        super().__init__(name, source, sink, qos, window)


class DelayedPair(WatchedPair):
    publish_prefix = "$delayed/2/"


def expect(condition, problem):
    if not condition:
        raise Failure(problem)


def start(node, program):
    """`Node` runs the file named apus in `nodes.BUILD`."""
    nodes.BUILD = program.parent
    node.launch()


def install(cluster, node, program, how=signal.SIGTERM):
    # A restart resets the counter.
    expect_no_damaged_frames(cluster)
    before = WatchedPair.connections.copy()
    node.stop(how)
    start(node, program)
    cluster.await_whole()
    for one in cluster.nodes:
        wait_until(
            lambda one=one: all(row["isCurrent"] for row in status(one)["nodes"]),
            "the versions are registered")
    time.sleep(2)
    disturbed = set(WatchedPair.connections - before) - {node.name}
    expect(not disturbed, f"the restart of node {node.name} disconnected clients of {sorted(disturbed)}")
    print(f"node {node.name} runs the {program.parent.name} release; no client of another node was disconnected")


def status(node):
    return ctl(node, "cluster version")


def loop_counts(node):
    """What the next version's command has stored. It is proposed when the new link field arrives."""
    return [row["loops"] for row in status(node)["nodes"] if "loops" in row]


def expect_format(cluster, version):
    wait_until(
        lambda: all((node.data / "format").read_text() == f"apus data {version}\n" for node in cluster.nodes),
        f"every directory has format {version}")


def expect_no_finalize(node, newest):
    reason = rf"works only with (version|versions \d+ to) {newest}\b"
    try:
        ctl(node, "cluster finalize")
    except Failure as error:
        expect(re.search(reason, str(error)), f"finalize was refused for another reason: {error}")
    else:
        raise Failure("an incomplete upgrade was finalized")


def expect_no_damaged_frames(cluster: Cluster) -> None:
    for node in cluster.nodes:
        expect(node.metrics()["apus_frames_damaged_total"] == 0, f"node {node.name} could not parse a frame")


def visit_as_front(cluster, program):
    """Joins a front node with an empty directory, passes messages through it in both directions, and stops it."""
    seed, front = cluster.nodes[0], cluster.node()
    front.options |= {"cluster.join": seed.links, "cluster.role": "front"}
    start(front, program)
    front.wait_ready()
    pairs = [Pair(f"front/{front.name}/{source.name}", source, sink, 2, window=5)
             for source, sink in [(front, seed), (seed, front)]]
    with Traffic(pairs, interval=0.1):
        wait_until(lambda: all(sum(one.acknowledged for one in pair.streams) >= 20 for pair in pairs),
                   "messages pass through the front node")
    expect(front.metrics()["apus_frames_damaged_total"] == 0, "the front node could not parse a frame")
    front.stop(signal.SIGTERM)
    cluster.await_whole()
    print(f"a new front node of the {program.parent.name} release has served")


def upgrade(cluster, current, following, is_patched):
    first, second, third = cluster.nodes
    old = status(first)["activeVersion"]
    visit_as_front(cluster, following)
    install(cluster, first, following)
    new = max(row["newestVersion"] for row in status(first)["nodes"])
    adds_version = new > old
    expect(new == old + 1 or not is_patched, f"the patch must add version {old + 1}, but the newest is {new}")
    if adds_version:
        for node in (first, second):
            expect_no_finalize(node, old)
    install(cluster, second, following)
    install(cluster, third, following)
    expect(status(first)["canFinalize"] == adds_version, f"canFinalize is wrong for versions {old} and {new}")
    expect(not loop_counts(first), "the new command was used before the upgrade was finalized")
    visit_as_front(cluster, current)
    expect_format(cluster, old)
    install(cluster, second, current)
    if adds_version:
        expect_no_finalize(first, old)
    install(cluster, second, following)
    expect(ctl(third, "cluster finalize")["activeVersion"] == new, f"version {new} is not active after finalize")
    expect_format(cluster, new)
    for node in cluster.nodes:
        if is_patched:
            wait_until(
                lambda node=node: loop_counts(node), "the new link field and command are used")
    expect_no_damaged_frames(cluster)
    print(f"finalized: cluster version {new} is active")
    if adds_version:
        refuse_old_release(cluster, current, following)
    else:
        for node in cluster.nodes:
            install(cluster, node, current)
        expect_no_damaged_frames(cluster)


def refuse_old_release(cluster, current, following):
    node = cluster.nodes[2]
    node.stop(signal.SIGTERM)
    start(node, current)
    expect(node.process.wait(60) != 0 and "cannot be rolled back" in node.log, "a finalized node was rolled back")
    start(node, following)
    cluster.await_whole()
    late = cluster.node()
    late.options["cluster.join"] = node.links
    start(late, current)
    wait_until(lambda: "this node is too old" in late.log, "the joining node logs the reason")
    wait_until(lambda: "the peer is too old" in node.log, "the seed logs the reason")
    expect(len(node.nodes()) == 3, "a node of the old release has joined")
    print("the old release is refused, both as a rollback and as a new node")


def make_pairs(source, sink):
    route = f"{source.name}-{sink.name}"
    return [WatchedPair(f"pair/{route}/{qos}", source, sink, qos, window=5) for qos in (1, 2)] + [
        StreamPair(f"stream/{route}", source, sink, qos=1, window=2),
        GroupPair(f"group-{route}", source, sink, qos=1, window=2),
        DelayedPair(f"delayed/{route}", source, sink, qos=1, window=5)]


def delay_for_a_day(node):
    publisher = node.connect("scheduler")
    publisher.send(packet(PUBLISH | 2, text(b"$delayed/86400/tomorrow") + b"\0\1on"))
    publisher.expect(PUBACK)
    publisher.close()


def expect_history(node, pairs):
    """Replays the stream from its oldest message, which the old release has stored."""
    missing = {
        (pair.name, connection, number) for pair in pairs if isinstance(pair, StreamPair)
        for connection, stream in enumerate(pair.streams) for number in range(stream.acknowledged)}
    count, prefix = len(missing), "$replay/history/earliest/-/"
    reader = node.connect("historian")
    reader.send(packet(SUBSCRIBE, b"\0\1" + text(f"{prefix}#".encode()) + b"\0"))
    reader.expect(SUBACK)
    with contextlib.suppress(TimeoutError):
        while missing:
            body = reader.expect(PUBLISH)
            end = 2 + int.from_bytes(body[:2], "big")
            missing.discard((body[2:end].decode().removeprefix(prefix), *NUMBERS.unpack_from(body, end)))
    expect(count and not missing, f"the stream lacks {len(missing)} of {count} acknowledged messages")
    print(f"the stream has all {count:,} acknowledged messages")


def upgrade_under_load(cluster, current, following, is_patched):
    first = cluster.nodes[0]
    ctl(first, "streams set history --topic stream/# --bytes 100MiB")
    delay_for_a_day(first)
    all_pairs = []
    with contextlib.ExitStack() as load:
        # A thread waits while it reconnects, so each combination of nodes has its own.
        for source in cluster.nodes:
            for sink in cluster.besides(source):
                pairs = make_pairs(source, sink)
                all_pairs += pairs
                load.enter_context(Traffic(pairs, interval=0.1))
        upgrade(cluster, current, following, is_patched)
    for kind in StreamPair, GroupPair, DelayedPair:
        streams = [stream for pair in all_pairs if isinstance(pair, kind) for stream in pair.streams]
        count = sum(stream.acknowledged for stream in streams)
        expect(count, f"no message of a {kind.__name__} was acknowledged")
        print(f"{kind.__name__}: {count:,} messages acknowledged")
    expect_history(first, all_pairs)
    expect("tomorrow" in str(ctl(first, "delayed list")), "the message that was delayed for a day is lost")


def check(work, current, following, is_patched):
    nodes.BUILD = current.parent
    options = {"tenantDefaults.ExtendedTopics": "true"}
    with contextlib.closing(Cluster(work, 3, random.Random(1), options)) as cluster:
        try:
            upgrade_under_load(cluster, current, following, is_patched)
        except Exception:
            for node in cluster.made:
                print(f"--- the log of node {node.name} ends with:", *node.log.splitlines()[-15:], sep="\n")
            raise


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("current", type=pathlib.Path, help="the apus program to upgrade from")
    parser.add_argument("next", type=pathlib.Path, help="the apus program to upgrade to")
    parser.add_argument("--from-release", action="store_true", help="the next program lacks next-version.patch")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="apus-upgrade-") as folder:
        programs = []
        for name, program in ("current", options.current), ("next", options.next):
            if not os.access(program, os.X_OK):
                parser.error(f"{program} is not an executable")
            programs.append(pathlib.Path(folder, name, "apus"))
            programs[-1].parent.mkdir()
            programs[-1].symlink_to(program.resolve())
        try:
            check(pathlib.Path(folder), *programs, is_patched=not options.from_release)
        except (Failure, AssertionError, RuntimeError, OSError) as error:
            print(f"upgrade: FAILED: {error}")
            return 1
    print("upgrade: passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
