#!/usr/bin/env python3
"""Writes the data directories in Acknowledged, whose logs hold acknowledgements of cluster versions 2 to 8.

Release 0.10.0 runs each version until it is finalized, so it can write them all, from the archive of each version's
release. 0.11.0 can write version 8. An offline session gets 200 messages, returns, and acknowledges them. It then gets
ten more, and the node is killed. All of that is only in the log. The other archives have no message that was queued and
then acknowledged.
"""

import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import archive  # noqa: E402
import released  # noqa: E402
from broker import Failure, Node, wait_until  # noqa: E402
from client import Client  # noqa: E402

HERE = Path(__file__).resolve().parent
RELEASES = {2: "02dc78f8", 3: "a44ef866", 4: "d822905c", 5: "4f4ba2b2", 6: "4e72cfc3", 7: "e8bafa23", 8: "e1294937"}
SESSION, TOPIC = "reader", "readings"
ACKNOWLEDGED, WAITING = range(200), range(200, 210)


def file(version: int) -> Path:
    return HERE / "Acknowledged" / f"version-{version}.tar.xz"


def session(node: Node) -> dict[str, object]:
    return node.json(f"/api/v1/sessions/{SESSION}")


def queue(node: Node, numbers: range) -> None:
    wait_until(lambda: not session(node)["online"], "the session is offline")
    writer = Client(node, "writer", "", is_persistent=False)
    for number in numbers:
        writer.publish(TOPIC, str(number))
    writer.disconnect()


def drain(node: Node, numbers: range) -> None:
    """Acknowledges these messages. Fails if any other one arrives."""
    reader = Client(node, SESSION, "", is_persistent=True)
    received = [int(reader.receive()["propertiesAndPayload"][1:]) for _ in numbers]
    if received != list(numbers):
        raise Failure(f"expected the messages {numbers.start} to {numbers[-1]}, got {received}")
    wait_until(lambda: session(node)["queuedMessages"] == 0, "the queue is empty")
    reader.disconnect()


def checkpoint_files(node: Node) -> dict[str, int]:
    return {one.name: one.stat().st_size for one in (node.data / "state").iterdir() if one.suffix in (".sst", ".log")}


def record(binary: Path, version: int) -> None:
    with released.unpacked(HERE / RELEASES[version] / "single.tar.xz", binary, is_isolated=True) as cluster:
        cluster.start()
        [node] = cluster.nodes
        before = checkpoint_files(node)
        reader = Client(node, SESSION, "", is_persistent=True, is_new=True)
        reader.subscribe(TOPIC, qos=1)
        reader.disconnect()
        queue(node, ACKNOWLEDGED)
        drain(node, ACKNOWLEDGED)
        queue(node, WAITING)
        cluster.kill()
        if node.format != version:
            raise Failure(f"the program has raised format {version} to {node.format}; use release 0.10.0")
        if checkpoint_files(node) != before:
            raise Failure("the node has written a checkpoint, so its log would not be replayed; run this again")
        archive.pack([node.data], file(version))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program of release 0.10.0")
    binary = parser.parse_args().binary.resolve()
    for version in RELEASES:
        if not file(version).exists():
            file(version).parent.mkdir(exist_ok=True)
            record(binary, version)


if __name__ == "__main__":
    main()
