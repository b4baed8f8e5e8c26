"""Assembles the guest's disk on the host, where that is fast and packages can be downloaded.

    /               Debian 13 with Docker and containerd, and conda-forge's Compose and Kubernetes
    /test           the files of the folder Guest
    /test/base      Debian 12 with the packages that the Dockerfile installs
    /test/clone     the parts of this repository that the tests use, with .build/stage
    /test/release   the container files of the last release, with its program
"""

import hashlib
import os
import re
import shutil
import subprocess
from pathlib import Path

import machines
from machines import ROOT

CACHE = machines.KERNEL.parent
GUEST_PACKAGES = ("busybox-static containerd containernetworking-plugins docker-buildx docker-cli docker.io haproxy "
                  "iproute2 iptables kmod mosquitto-clients mount openssl procps python3").split()
TOOLS = "coredns etcd helm kube-apiserver kube-controller-manager kube-proxy kube-scheduler kubectl kubelet".split()
CLONED = [".dockerignore", "LICENSE", "Packaging", "Docs/Run/CONTAINERS.md", "Tests/System/EndToEnd"]


def run(*command, **options):
    return subprocess.run(command, check=True, cwd=ROOT, **options)


def debian(suite, packages):
    """A Debian root without package sources. It is kept for later runs, and never changed."""
    path = CACHE / f"{suite}-{hashlib.sha256(' '.join(packages).encode()).hexdigest()[:8]}"
    if not path.exists():
        print(f"installing Debian {suite} in {path}", flush=True)
        unfinished = path.with_suffix(".new")
        run("rm", "-rf", "--one-file-system", unfinished)
        # With a mount namespace, an interruption leaves nothing mounted.
        run("unshare", "--mount", "mmdebstrap", "--quiet", "--variant=apt", f"--include={','.join(packages)}",
            "--dpkgopt=force-unsafe-io", '--customize-hook=cd "$1/usr/share" && rm -rf doc/* info/* locale/* man/*',
            suite, unfinished, *os.environ.get("MIRROR", "").split())
        (unfinished / "etc/apt/sources.list").write_text("")
        (unfinished / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        (unfinished / "etc/hosts").write_text("127.0.0.1 localhost\n")
        unfinished.rename(path)
    return path


def base_image():
    """The guest cannot download, so the Dockerfile's `apt-get install` must find its packages installed."""
    last_stage = (ROOT / "Packaging/container/Dockerfile").read_text().replace("\\\n", " ").rpartition("\nFROM ")[2]
    return debian(re.match(r"debian:(\w+)-slim", last_stage)[1],
                  re.search(r"--no-install-recommends ([^&]*)", last_stage)[1].split())


def stage_programs(programs, stage):
    """Stands in for `make stage`. Programs that need Swift's shared libraries find them in their own folder."""
    (stage / "share/doc").mkdir(parents=True)
    (stage / "bin").mkdir()
    for name, program in programs.items():
        run("strip", "-o", stage / "bin" / name, program)
    for library in machines.libraries(stage / "bin"):
        if library.match("swift/linux/*"):
            run("strip", "-o", stage / "bin" / library.name, library)


def add_clone(clone, prebuilt):
    (clone / ".build").mkdir(parents=True)
    run("cp", "-R", "--parents", *CLONED, clone)
    if prebuilt:
        stage_programs({"apus": Path(prebuilt, "apus")}, clone / ".build/stage")
    else:
        shutil.copytree(ROOT / ".build/stage", clone / ".build/stage")


def add_release(release, program):
    stage_programs({"apus": program}, release / "build/src/.build/stage")
    commit = re.search(r"^Commit: .([0-9a-f]{40})", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[1]
    run("tar", "-x", "-C", release,
        input=run("git", "archive", commit, "Packaging/container", stdout=subprocess.PIPE).stdout)


def write(disk, prebuilt, released_program):
    """`disk` must be on the file system of CACHE, whose files are linked instead of copied."""
    root = disk.with_name("root")
    run("cp", "-al", debian("trixie", GUEST_PACKAGES), root)
    run("cp", "-lL", *(CACHE / "tools/bin" / name for name in TOOLS), root / "usr/local/bin")
    run("cp", "-lL", CACHE / "tools/bin/docker-compose", root / "usr/libexec/docker/cli-plugins")
    work = shutil.copytree(Path(__file__).with_name("Guest"), root / "test")
    run("cp", "-al", base_image(), work / "base")
    add_clone(work / "clone", prebuilt)
    if released_program:
        add_release(work / "release", released_program)
    machines.write_disk(root, disk)
    shutil.rmtree(root)
