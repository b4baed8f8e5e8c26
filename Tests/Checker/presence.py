#!/usr/bin/env -S python3 -B
# The modules nodes and wire have no type annotations.
# mypy: allow-untyped-calls, no-warn-return-any
"""Checks the retained status of devices through random kills of three real nodes.

Each device has the retained will "offline", and publishes a retained "online" after each CONNACK. During each
failover, some devices publish once more and are then switched off. After each kill, every status must be right in
the retained store, and at a subscriber that stayed connected.
"""

import argparse
import asyncio
import contextlib
import pathlib
import random
import resource
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable

from elastic import CONNACK, CONNECT, PUBACK, PUBLISH, SUBSCRIBE, Failure
from nodes import Cluster, Node
from wire import frames, packet, text

CLEAN_SESSION, RETAINED_QOS_1_WILL = 0x02, 0x2C
SWITCHED_OFF_SHARE = 0.05
# A status must stay right for this long, because a late will would still spoil it.
QUIET_SECONDS = 2
PATIENCE_SECONDS = 30


class Client:
    """An MQTT 3.1.1 client."""

    writer: asyncio.StreamWriter

    async def packets(self, node: Node, flags: int, payload: bytes) -> AsyncIterator[tuple[int, bytes]]:
        """Connects, and yields what arrives until the connection ends."""
        with contextlib.suppress(OSError):
            host, port = node.ports["tcp"].split(":")
            reader, self.writer = await asyncio.open_connection(host, port)
            with contextlib.closing(self.writer):
                self.writer.write(packet(CONNECT, text(b"MQTT") + bytes([4, flags, 0, 0]) + payload))
                rest = b""
                while received := await reader.read(1 << 16):
                    whole, rest = frames(rest + received)
                    for one in whole:
                        yield one


class Device(Client):
    def __init__(self, number: int, cluster: Cluster) -> None:
        self.cluster, self.topic = cluster, b"status/%d" % number
        self.flags = RETAINED_QOS_1_WILL | (CLEAN_SESSION if number % 4 else 0)
        self.is_on, self.is_announced = True, False
        self.task = asyncio.create_task(self.run())

    @property
    def is_settled(self) -> bool:
        return self.is_announced if self.is_on else self.task.done()

    async def run(self) -> None:
        while self.is_on:
            node = self.cluster.rng.choice(self.cluster.nodes)
            async for first, body in self.packets(node, self.flags, 2 * text(self.topic) + text(b"offline")):
                if first == CONNACK and body[1] == 0:
                    self.announce()
                self.is_announced = first == PUBACK
            self.is_announced = False
            await asyncio.sleep(self.cluster.rng.random())

    def announce(self) -> None:
        self.writer.write(packet(PUBLISH | 3, text(self.topic) + b"\0\1online"))

    def switch_off(self) -> None:
        self.is_on = False
        if self.is_announced:
            self.announce()
        self.task.cancel()

    def switch_on(self) -> None:
        if not self.is_on:
            self.is_on, self.is_announced = True, False
            self.task = asyncio.create_task(self.run())


class Watcher(Client):
    """A clean session that keeps the last status of each device."""

    def __init__(self, node: Node) -> None:
        self.statuses: dict[bytes, bytes] = {}
        self.task = asyncio.create_task(self.run(node))

    async def run(self, node: Node) -> None:
        async for first, body in self.packets(node, CLEAN_SESSION, text(b"")):
            if first == CONNACK:
                self.writer.write(packet(SUBSCRIBE, b"\0\1" + text(b"status/+") + b"\1"))
            elif first & 0xF0 == PUBLISH:
                end = 2 + int.from_bytes(body[:2], "big")
                self.statuses[body[2:end]] = body[end + 2 :]
                self.writer.write(packet(PUBACK, body[end : end + 2]))

    def wrong(self, devices: list[Device]) -> list[str]:
        return [
            f"{one.topic.decode()} is {self.statuses.get(one.topic, b'missing').decode()}" for one in devices
            if self.statuses.get(one.topic) != (b"online" if one.is_on else b"offline")]


async def until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"not within {PATIENCE_SECONDS} s: {what}")
        await asyncio.sleep(0.1)


async def watch(node: Node, devices: list[Device]) -> Watcher:
    await until(lambda: all(device.is_settled for device in devices), "all devices are connected")
    watcher = Watcher(node)
    await until(lambda: len(watcher.statuses) == len(devices), "a new subscriber has every status")
    return watcher


async def kill_one(cluster: Cluster, devices: list[Device]) -> str:
    victim, survivor = cluster.rng.sample(cluster.nodes, 2)
    for device in devices:
        device.switch_on()
    live = await watch(survivor, devices)
    victim.stop(signal.SIGKILL)
    for device in cluster.rng.sample(devices, int(len(devices) * SWITCHED_OFF_SHARE)):
        asyncio.get_running_loop().call_later(2 * cluster.rng.random(), device.switch_off)
    downtime = cluster.rng.choice([0, 1, 4])
    await asyncio.sleep(downtime)
    victim.launch()
    await asyncio.gather(asyncio.to_thread(cluster.await_whole), asyncio.sleep(2 - downtime))
    # The comparison below reports what is wrong.
    with contextlib.suppress(Failure):
        await until(lambda: all(one.is_settled for one in devices) and not live.wrong(devices), "")
    await asyncio.sleep(QUIET_SECONDS)
    stored = await watch(cluster.rng.choice(cluster.nodes), devices)
    if live.task.done():
        raise Failure(f"node {survivor.name} closed its subscriber when node {victim.name} was killed")
    for place, watcher in ("in the retained store", stored), ("at the subscriber", live):
        watcher.task.cancel()
        if wrong := watcher.wrong(devices):
            raise Failure(f"after the kill of node {victim.name}, {len(wrong)} are wrong {place}: {wrong[:5]}")
    return f"node {victim.name} was down for {downtime} s, and all {len(devices)} statuses are right"


async def check(cluster: Cluster, count: int, kills: int) -> None:
    devices = [Device(number, cluster) for number in range(count)]
    for number in range(kills):
        print(f"kill {number + 1}: {await kill_one(cluster, devices)}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--devices", type=int, default=2000)
    parser.add_argument("--kills", type=int, default=20)
    options = parser.parse_args()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    work = pathlib.Path(tempfile.mkdtemp(prefix="apus-presence-"))
    settings = {"loops": "2", "pinLoops": "false"}
    try:
        with contextlib.closing(Cluster(work, 3, random.Random(options.seed), settings)) as cluster:
            asyncio.run(check(cluster, options.devices, options.kills))
    except (Failure, AssertionError, RuntimeError, OSError) as error:
        print(f"presence: FAILED: {error}; the logs are in {work}")
        return 1
    shutil.rmtree(work)
    print("presence: passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
