#!/usr/bin/env -S python3 -B
"""Runs a command in a fresh root of a Debian release, which sees this checkout and this machine's Swift toolchain.

    Tests/System/Packaging/in_debian.py SUITE COMMAND...

Needs root. SHARE names further files and folders to show, such as git's configuration and local mirrors.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from sandbox import PATH, REPOSITORY, Root, run

SWIFT_NEEDS = "ca-certificates g++ git libcurl4 libedit2 libncurses6 libsqlite3-0 libxml2 make pkg-config tzdata"


def show(root, path):
    inside = root.path / path.relative_to("/")
    if path.is_dir():
        inside.mkdir(parents=True, exist_ok=True)
        run("mount", "--bind", "-o", "ro", path, inside)
    else:
        shutil.copy(path, inside)


def main(suite, *command):
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    programs = Path(shutil.which("swift")).resolve().parent
    if programs == Path("/usr/bin"):
        sys.exit("the Swift toolchain must be in a folder of its own, not in /usr")
    root = Root(suite)
    root.shell(f"apt-get update; apt-get install -y --no-install-recommends {SWIFT_NEEDS}")
    for path in [REPOSITORY, programs.parent, *map(Path, os.environ.get("SHARE", "").split())]:
        show(root, path)
    return subprocess.call(["chroot", root.path, "env", f"--chdir={REPOSITORY}", f"PATH={programs}:{PATH}", *command])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
