"""Measures whether the machine is too busy for the rehearsal's time limits, without asking the broker."""

import contextlib
import os
import pathlib
import threading
import time

# A burst of this length can move a 99th percentile, so the worst interval counts.
INTERVAL_SECONDS = 1
# The sizes of the rehearsal assume three quarters of the cores.
FOREIGN_SHARE_MAX = 0.25
# A delivery waits for two syncs, which alone would then take most of the quiet tenant's limit.
SYNC_SECONDS_MAX = 0.1
SYNCS_PER_INTERVAL = 10


def own_ticks() -> int:
    """The CPU time of this process and its children, whether they run or have ended."""
    ticks = 0
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            fields = path.read_text().rpartition(")")[2].split()
            parent, times = int(fields[1]), fields[11:15]
            if os.getpid() in (int(path.parent.name), parent):
                ticks += sum(map(int, times))
    return ticks


def machine_ticks() -> tuple[int, int]:
    """The CPU time that other programs and virtual machines have taken, and the time of all cores."""
    ticks = [int(field) for field in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    user, nice, system, *_, stolen = ticks
    return user + nice + system + stolen - own_ticks(), sum(ticks)


class LoadProbe:
    """Measures from its creation until `stop`. The nodes' CPU time does not count, so it cannot excuse them."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.foreign_share = 0.0
        self.sync_seconds = 0.0
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._measure, args=(folder / "probe",), daemon=True)
        self._thread.start()

    def _measure(self, path: pathlib.Path) -> None:
        with open(path, "wb", buffering=0) as file:
            foreign_before, total_before = machine_ticks()
            while not self._stopped.is_set():
                for _ in range(SYNCS_PER_INTERVAL):
                    time.sleep(INTERVAL_SECONDS / SYNCS_PER_INTERVAL)
                    start = time.monotonic()
                    os.pwrite(file.fileno(), b".", 0)
                    os.fdatasync(file.fileno())
                    self.sync_seconds = max(self.sync_seconds, time.monotonic() - start)
                foreign, total = machine_ticks()
                self.foreign_share = max(self.foreign_share, (foreign - foreign_before) / (total - total_before))
                foreign_before, total_before = foreign, total

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    @property
    def is_busy(self) -> bool:
        return self.foreign_share > FOREIGN_SHARE_MAX or self.sync_seconds > SYNC_SECONDS_MAX

    def __str__(self) -> str:
        return (f"other programs took up to {self.foreign_share:.0%} of the CPU, "
                f"and a sync up to {1000 * self.sync_seconds:.0f} ms")
