"""Keeps a copy of the working tree at a fixed path, so that `.ci/run` reuses its builds even in a new clone.

SwiftPM compiles a file again if its path or its modification time changes. The cache folder holds:

    checkout/         the copy, with its own .build* folders
    lock              locked for the length of a run
    swift-version     the compiler of the builds
    python-version    the interpreter of the virtual environments
"""

import contextlib
import fcntl
import os
import pwd
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

VARIABLE = "APUS_CI_CACHE"


class Unusable(Exception):
    """The run must build in the caller's tree."""


def location(environment: Mapping[str, str]) -> Path:
    if chosen := environment.get(VARIABLE):
        if chosen == "off":
            raise Unusable(f"{VARIABLE} is off")
        return Path(chosen).resolve()
    base = Path(environment.get("XDG_CACHE_HOME", ""))
    if not base.is_absolute():
        try:
            base = Path(environment.get("HOME") or pwd.getpwuid(os.getuid()).pw_dir, ".cache")
        except KeyError:
            raise Unusable("the user has no home directory") from None
    return (base / "apus-ci").resolve()


def output(folder: Path, *command: str) -> str:
    # A git hook sets these variables, which would direct commands in the copy at the caller's repository.
    redirecting = {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"}
    environment = {name: value for name, value in os.environ.items() if name not in redirecting}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True)
    if done.returncode:
        raise Unusable(f"`{shlex.join(command)}` failed: {os.fsdecode(done.stderr).strip()}")
    return os.fsdecode(done.stdout)


def is_folder(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def remove(path: Path) -> None:
    if is_folder(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def is_generated(name: Path) -> bool:
    return name.parts[0].startswith(".build") or name.parts[0] == ".git"


def source_files(root: Path) -> set[Path]:
    """The relative paths of all files that git does not ignore, committed or not."""
    if not (root / ".git").exists():
        raise Unusable(f"{root} is not a git repository")
    listing = output(root, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    names = {Path(name) for name in listing.split("\0") if name}
    present = {name for name in names if (root / name).is_symlink() or (root / name).is_file()}
    return {name for name in present if not is_generated(name)}


def remove_stale(checkout: Path, files: set[Path]) -> None:
    folders = {parent for name in files for parent in name.parents}
    pending = [checkout]
    while pending:
        for path in list(pending.pop().iterdir()):
            name = path.relative_to(checkout)
            if is_generated(name):
                continue
            if name not in (folders if is_folder(path) else files):
                remove(path)
            elif is_folder(path):
                pending.append(path)


def content(path: Path) -> Path | tuple[bool, bytes] | None:
    """What git records of a file: the target of a link, or the executable bit and the bytes."""
    if path.is_symlink():
        return path.readlink()
    return (bool(path.stat().st_mode & 0o100), path.read_bytes()) if path.is_file() else None


def copy_changed(root: Path, checkout: Path, files: set[Path]) -> None:
    """A changed file gets the current time, so that make also notices a return to an older version."""
    for name in files:
        target = checkout / name
        if content(root / name) != content(target):
            remove(target)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, target, follow_symlinks=False)


def copy_history(root: Path, checkout: Path) -> None:
    """A local clone is cheap, and inherits no lock or branch from an earlier run."""
    clone = checkout / ".build-history"
    remove(clone)
    output(root, "git", "clone", "--quiet", "--no-checkout", str(root), str(clone))
    remove(checkout / ".git")
    (clone / ".git").rename(checkout / ".git")
    clone.rmdir()
    output(checkout, "git", "read-tree", "HEAD")
    output(checkout, "git", "add", "--all")


def discard_if_changed(stamp: Path, version: str, products: Sequence[Path]) -> None:
    """Products without a stamp are kept, so a clone that was built by hand can become the cache."""
    if stamp.exists() and stamp.read_text() not in ("", version):
        print(f"{stamp.name} has changed; discarding {', '.join(path.name for path in products)}", flush=True)
        for path in products:
            remove(path)
    stamp.write_text(version)


def update(root: Path, checkout: Path) -> None:
    """Every part can be repeated, so the next run completes an interrupted update."""
    swift_stamp = checkout.with_name("swift-version")
    checkout.mkdir(exist_ok=True)
    if any(checkout.iterdir()) and not swift_stamp.exists() and not (checkout / ".ci/steps.py").exists():
        raise Unusable(f"{checkout} contains something other than Apus")
    files = source_files(root)
    swift = output(root, *shlex.split(os.environ.get("SWIFT") or "swift"), "--version")
    discard_if_changed(swift_stamp, swift, [checkout / ".build", checkout / ".build-debug"])
    discard_if_changed(checkout.with_name("python-version"), f"{sys.base_prefix} {sys.version}\n",
                       [checkout / ".build-lint", checkout / ".build-python"])
    remove_stale(checkout, files)
    copy_changed(root, checkout, files)
    copy_history(root, checkout)


def acquire(root: Path, stack: contextlib.ExitStack) -> Path:
    folder = location(os.environ)
    checkout = folder / "checkout"
    if checkout.is_symlink():
        raise Unusable(f"{checkout} is a symbolic link")
    if folder.is_relative_to(root) or checkout in root.parents:
        raise Unusable(f"{folder} overlaps the working tree")
    folder.mkdir(parents=True, exist_ok=True)
    if os.statvfs(folder).f_flag & os.ST_NOEXEC:
        raise Unusable(f"{folder} is mounted with noexec")
    try:
        fcntl.flock(stack.enter_context(open(folder / "lock", "a")), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Unusable(f"another run has locked {folder}") from None
    if checkout != root:
        update(root, checkout)
    return checkout


@contextlib.contextmanager
def working_tree(root: Path) -> Iterator[Path]:
    """Yields the folder in which to build: the locked copy of `root`, or else `root` itself."""
    with contextlib.ExitStack() as stack:
        try:
            tree = acquire(root, stack)
            print(f"Building in {tree}", flush=True)
        except (Unusable, OSError) as reason:
            stack.close()
            tree = root
            print(f"Building in place, without the cache: {reason}", flush=True)
        yield tree
