#!/usr/bin/env python3
"""Writes the data directories and the export of a release into format-N/, for every later release to open.

The content is what released.py describes. Half of it is written before an orderly stop, and half before a kill.
"""

import argparse
import contextlib
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import content  # noqa: E402
import format3  # noqa: E402
import format4  # noqa: E402
import format5  # noqa: E402
import format6  # noqa: E402
import format7  # noqa: E402
import format8  # noqa: E402
import format9  # noqa: E402
import format10  # noqa: E402
from broker import Cluster, wait_until  # noqa: E402
from client import Client  # noqa: E402

HERE = Path(__file__).resolve().parent
DEVICES = range(20)


def create_sessions(node):
    for user in content.USERS.values():
        for number in DEVICES:
            client = Client(node, f"device-{number}", user, is_persistent=True, is_new=True, has_will=number == 0)
            client.subscribe(f"down/{number}/#" if number % 2 else f"down/{number}/set", qos=1 + number % 2)
            # A will stays stored, with its delay, only if the connection breaks.
            client.socket.close()
        client = Client(node, "worker", user, is_persistent=True, is_new=True)
        client.subscribe("$share/pool/jobs/+", qos=1)
        client.disconnect()
    wait_until(lambda: not node.json("/api/v1/sessions?online=true")["items"], "all sessions are offline")


def configure(node):
    tenant = content.CONFIGURED_TENANT
    node.change("PUT", f"/tenants/{tenant}", {"settings": {"MaximumQoS": 1}})
    node.change("PUT", f"/users/ann?tenant={tenant}", {"password": "only for this test"})
    node.change("PUT", f"/rules?tenant={tenant}", {"text": "default deny\nallow publish open\n"})
    node.change("POST", "/bans", {"client": "stolen", "tenant": tenant})


def publish(node, numbers):
    format3.publish(node, numbers)
    format4.publish(node, numbers)
    format5.publish(node, numbers)
    format6.publish(node, numbers)
    for tenant, user in content.USERS.items():
        client = Client(node, "writer", user, is_persistent=False)
        for number in numbers:
            for device in DEVICES:
                client.publish(f"down/{device}/set", str(number))
            client.publish("jobs/any", str(number))
            client.publish(f"state/{number}", f"{tenant} {number}", is_retained=True)
        client.disconnect()


def fill(cluster):
    """Returns the export of the configuration."""
    cluster.start()
    node = cluster.nodes[0]
    create_sessions(node)
    format3.create(node)
    format4.create(node)
    format5.create(node)
    format6.create(node)
    format7.create(node)
    format8.create(node)
    format9.create(node)
    format10.create(node)
    publish(node, range(25))
    for one in cluster.nodes:
        one.process.terminate()
    for one in cluster.nodes:
        one.process.wait()
    cluster.start()
    count = len(node.json("/api/v1/cluster/ranges?store=inbox")["ranges"])
    node.change("POST", "/cluster/presplit", {"store": "inbox", "count": count + 1})
    publish(node, range(25, 50))
    format8.finish(node)
    format9.finish(node)
    format10.finish(node)
    configure(node)
    export = node.ctl("export", "-")
    export.check_returncode()
    cluster.kill()
    return export.stdout


def without_owner(member):
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    # RocksDB's text log names the machine, and no release reads it.
    return None if Path(member.name).name.startswith("LOG") else member


def pack(folders, file):
    # Mode "x" refuses to replace the data of a release.
    with tarfile.open(file, "x:xz") as archive:
        for folder in folders:
            archive.add(folder, folder.name, filter=without_owner)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program of the release")
    binary = parser.parse_args().binary.resolve()
    for name, count in [("single", 1), ("cluster", 3)]:
        with contextlib.ExitStack() as stack:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="apus-")))
            folders = [directory / f"data-{number + 1}" for number in range(count)]
            for folder in folders:
                folder.mkdir()
            export = fill(stack.enter_context(Cluster(binary, directory)))
            release = HERE / f"format-{(folders[0] / 'format').read_text().split()[-1]}"
            release.mkdir(exist_ok=True)
            pack(folders, release / f"{name}.tar.xz")
            if count == 1:
                (release / "export.jsonl").write_text(export)
    subprocess.run([sys.executable, HERE / "released.py", binary, "--record", release], check=True)


if __name__ == "__main__":
    main()
