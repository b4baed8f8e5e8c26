"""Gives a node a wrong clock or a slow disk, which can be changed while it runs."""

import pathlib
import struct
import subprocess


class Machine:
    """Create it before the node starts."""

    def __init__(self, cluster, node):
        library = cluster.directory / "machine_faults.so"
        if not library.exists():
            source = pathlib.Path(__file__).with_suffix(".c")
            subprocess.run(["cc", "-shared", "-fPIC", source, "-o", library], check=True)
        self.path = cluster.write(f"faults-{node.name}", bytes(16))
        node.environment |= {"FAULTS": str(self.path), "LD_PRELOAD": str(library)}

    def set(self, clock_error_seconds=0, sync_milliseconds=0):
        with open(self.path, "r+b") as file:
            file.write(struct.pack("qq", clock_error_seconds, sync_milliseconds))
