"""Identifies the machine and the programs that results come from. Results of two origins are never mixed."""

import hashlib
import os
import pathlib
import re
import subprocess
from collections.abc import Mapping

UNKNOWN = "unknown"
# The parts of an origin that the pages show.
SHOWN = ("Commit", "Processor", "Kernel")


def digest(path: str | pathlib.Path) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()[:16]


def commit(root: pathlib.Path, build: pathlib.Path) -> str:
    """A checkout says nothing about programs that were built elsewhere."""
    if not pathlib.Path(os.path.abspath(build)).is_relative_to(root) or not (root / ".git").exists():
        return UNKNOWN
    done = subprocess.run(["git", "-C", root, "describe", "--always", "--dirty"], capture_output=True, text=True)
    return done.stdout.strip() or UNKNOWN


def machine() -> dict[str, str]:
    """Two virtual machines can look alike, and one can boot on other hardware, so the boot counts too."""
    model = re.search(r"^(?:model name|CPU part)\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    return {
        "Processor": f"{model[1] if model else UNKNOWN}, {len(os.sched_getaffinity(0))} cores",
        "Kernel": "Linux " + ".".join(os.uname().release.split("-")[0].split(".")[:2]),
        "Boot": digest("/proc/sys/kernel/random/boot_id"),
    }


def differences(old: Mapping[str, str], new: Mapping[str, str]) -> list[str]:
    return [f"{name} was {old.get(name, 'absent')} and is {new.get(name, 'absent')}"
            for name in sorted({*old, *new}) if old.get(name) != new.get(name)]
