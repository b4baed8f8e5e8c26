"""Gives a node a wrong clock, or a slow or failing disk, which can be changed while it runs."""

import pathlib
import struct
import subprocess
import uuid

# Further values for `set_synchronized`: chrony without rtcsync, a system call filter, and an ntpd
# that has reached no server yet. The last is a filter that also kills for pinning and for fchown.
ONLY_ERROR_KNOWN, QUERY_KILLS, AWAITS_SERVER, FORBIDS_RESOURCES = 2, 3, 4, 5


class Machine:
    """Create it before the node starts."""

    def __init__(self, cluster, node):
        library = cluster.directory / "machine_faults.so"
        if not library.exists():
            source = pathlib.Path(__file__).with_suffix(".c")
            subprocess.run(["cc", "-shared", "-fPIC", source, "-o", library], check=True)
        self.path = cluster.write(f"faults-{node.name}", bytes(152))
        self.boot_id = cluster.write(f"boot-{node.name}", pathlib.Path("/proc/sys/kernel/random/boot_id").read_bytes())
        node.environment |= {"FAULTS": str(self.path), "BOOT_ID": str(self.boot_id), "LD_PRELOAD": str(library),
                             "DATA": str(node.data.resolve())}

    def reboot(self):
        """Call it while the node is stopped."""
        self.boot_id.write_text(f"{uuid.uuid4()}\n")

    def set_synchronized(self, is_synchronized):
        with open(self.path, "r+b") as file:
            file.seek(16)
            file.write(struct.pack("q", is_synchronized))

    def fail_accept(self, errno):
        with open(self.path, "r+b") as file:
            file.seek(24)
            file.write(struct.pack("q", errno))

    def fail_writes(self, pattern, errno, count):
        """Fails `count` writes in all, also over restarts, to the files of the data directory that match `pattern`."""
        with open(self.path, "r+b", buffering=0) as file:
            file.seek(88)
            file.write(struct.pack("64s", pattern.encode()))
            file.seek(40)
            file.write(struct.pack("qq", errno, count))

    @property
    def failed_writes(self):
        return struct.unpack_from("q", self.path.read_bytes(), 32)[0]

    def set_disk(self, quota=0, reported_free=0, reports_quota=False, preallocates=True):
        """The free space shows the quota of a ZFS dataset, but not that of a user."""
        with open(self.path, "r+b") as file:
            file.seek(56)
            file.write(struct.pack("qqqq", quota, reported_free, reports_quota, not preallocates))

    def set(self, clock_error_seconds=0, sync_milliseconds=0):
        with open(self.path, "r+b") as file:
            file.write(struct.pack("qq", clock_error_seconds, sync_milliseconds))
