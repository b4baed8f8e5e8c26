"""Debian roots without Swift, hosts with DNS names, and containers, for the packaging tests.

All mounts are private to the test process. The hosts share a bridge that has no route out.
"""

import atexit
import contextlib
import ctypes
import functools
import itertools
import os
import platform
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
PACKAGING = REPOSITORY / "Packaging"
STAGE = REPOSITORY / ".build/stage"
DIST = REPOSITORY / ".build/dist"
PATIENCE_SECONDS = 120
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
numbers = itertools.count(1)


def run(*command, check=True, timeout=600, **options):
    done = subprocess.run([*map(str, command)], capture_output=True, text=True, timeout=timeout, **options)
    if check and done.returncode:
        raise AssertionError(f"{shlex.join(done.args)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done


def wait_until(condition, what, details=lambda: ""):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting until {what}\n{details()}")
        time.sleep(0.5)


@functools.cache
def work_directory():
    """Moves this process into a mount namespace of its own, and returns a tmpfs that vanishes with it."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS):
        raise OSError("cannot create a mount namespace; these tests need root")
    run("mount", "--make-rprivate", "/")
    path = Path(tempfile.mkdtemp(prefix="apus-packaging-"))
    run("mount", "-t", "tmpfs", "-o", "mode=755", "work", path)
    atexit.register(lambda: (run("umount", "--lazy", path), path.rmdir()))
    Path("/run/netns").mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "netns", "/run/netns")
    return path


def new_directory(owner=0):
    path = work_directory() / str(next(numbers))
    path.mkdir()
    os.chown(path, owner, owner)
    return path


def base_system(suite):
    """A minimal Debian system. It is kept for later runs, and never changed."""
    path = REPOSITORY / ".build/debootstrap" / suite
    if not path.exists():
        unfinished = path.with_suffix(".new")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        run("debootstrap", "--variant=minbase", suite, unfinished, *os.environ.get("MIRROR", "").split())
        unfinished.rename(path)
    return path


class Root:
    """A fresh, writable copy of a minimal Debian system, by default of this machine's release."""

    def __init__(self, suite=None):
        base = base_system(suite or platform.freedesktop_os_release()["VERSION_CODENAME"])
        self.path = new_directory()
        layers = f"lowerdir={base},upperdir={new_directory()},workdir={new_directory()}"
        run("mount", "-t", "overlay", "-o", layers, "root", self.path)
        run("mount", "-t", "proc", "proc", self.path / "proc")
        for name in ("etc/resolv.conf", "etc/hosts"):
            shutil.copy(Path("/", name), self.path / name)

    def shell(self, script, **options):
        """Runs a script as root, on this machine's network, so that apt reaches its mirror."""
        proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
        environment = {"PATH": PATH, "DEBIAN_FRONTEND": "noninteractive", **proxies}
        return run("chroot", self.path, "sh", "-ec", script, env=environment, **options)


class Network:
    """A bridge with a DNS server at the first address. Clients run in the bridge's namespace."""

    def __init__(self):
        self.prefix = prefix = "10.80.0"
        self.name = self.new_namespace()
        self.records = {}
        self.addresses = (f"{prefix}.{number}" for number in range(128, 255))
        self.ip(self.name, "link add bridge type bridge", f"address add {prefix}.1/24 dev bridge", "link set bridge up")
        self.resolver = new_directory() / "resolv.conf"
        self.resolver.write_text(f"nameserver {prefix}.1\n")
        threading.Thread(target=self.serve_names, daemon=True).start()

    @staticmethod
    def ip(namespace, *commands):
        run("ip", "-netns", namespace, "-batch", "-", input="\n".join(commands) + "\n")

    def new_namespace(self):
        work_directory()
        name = f"host{next(numbers)}"
        run("ip", "netns", "add", name)
        self.ip(name, "link set lo up")
        return name

    def add_host(self):
        """Returns the namespace and the address of a new host. Addresses are never reused."""
        name, address = self.new_namespace(), next(self.addresses)
        self.ip(self.name, f"link add {name} type veth peer name eth0 netns {name}",
                f"link set {name} master bridge up")
        self.ip(name, f"address add {address}/24 dev eth0", "link set eth0 up",
                f"route add default via {self.prefix}.1")
        return name, address

    def remove_host(self, name):
        run("ip", "netns", "delete", name)

    def serve_names(self):
        with open(f"/run/netns/{self.name}") as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError("setns failed")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
            server.bind((f"{self.prefix}.1", 53))
            while True:
                query, client = server.recvfrom(1500)
                with contextlib.suppress(OSError):
                    server.sendto(self.answer(query), client)

    def answer(self, query):
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1:end + 1 + length].decode().lower())
            end += 1 + length
        known = self.records.get(".".join(labels))
        addresses = known if known and query[end + 1:end + 3] == b"\0\1" else []
        header = query[:2] + struct.pack(">5H", 0x8580 if known else 0x8583, 1, len(addresses), 0, 0)
        records = [struct.pack(">3HIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(address) for address in addresses]
        return header + query[12:end + 5] + b"".join(records)

    def client(self, *command, **options):
        return run("nsenter", f"--net=/run/netns/{self.name}", *command, timeout=PATIENCE_SECONDS, **options)

    def subscribe(self, address, session, *options):
        """Creates a persistent session that is subscribed to the topic of its own name."""
        self.client("mosquitto_sub", "-h", address, "-i", session, "-c", "-q", "1", "-t", session, "-E", *options)

    def publish(self, address, session, message, *options):
        self.client("mosquitto_pub", "-h", address, "-q", "1", "-t", session, "-m", message, *options)

    def expect(self, address, session, message, *options):
        """Resumes the session and waits for a queued message. Earlier ones may be delivered again."""
        def is_received():
            return message in self.client(
                "mosquitto_sub", "-h", address, "-i", session, "-c", "-q", "1", "-t", "unused", "-W", "2", *options,
                check=False).stdout.splitlines()

        wait_until(is_received, f"session {session} receives '{message}'")


class Container:
    """A command as process 1 in a read-only root, on a host's network, without privileges."""

    def __init__(self, root, network, host, command, *, user, environment, directory="/", mounts=None):
        self.root, self.user, self.directory = root, user, directory
        self.environment = {"PATH": PATH, **environment}
        self.log_path = new_directory() / "log"
        steps = [["mount", "--bind", root.path, root.path], ["mount", "-t", "proc", "proc", root.path / "proc"]]
        for target, source in {"/etc/resolv.conf": network.resolver, **(mounts or {})}.items():
            inside = root.path / target.lstrip("/")
            if not inside.exists():
                inside.mkdir(parents=True)
            steps.append(["mount", "--bind", source, inside])
        steps += [["mount", "-o", "remount,bind,ro", root.path], ["exec", *self.in_root(command)]]
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        with self.log_path.open("w") as log:
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{host}", "unshare", "--mount", "--pid", "--fork", "sh", "-ec", script],
                env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        atexit.register(self.stop, signal.SIGKILL)

    def in_root(self, command):
        return ["chroot", f"--userspec={self.user}", "--groups=", self.root.path, "setpriv", "--no-new-privs",
                "env", f"--chdir={self.directory}", *command]

    @property
    def log(self):
        return self.log_path.read_text(errors="replace")

    def first_process(self):
        if self.process.poll() is not None:
            return []
        found = run("pgrep", "--parent", self.process.pid, check=False)
        return [int(pid) for pid in found.stdout.split()]

    def execute(self, *command, **options):
        while not (pids := self.first_process()):
            if self.process.poll() is not None:
                raise AssertionError(f"the container exited with {self.process.returncode}:\n{self.log}")
        return run("nsenter", f"--target={pids[0]}", "--mount", "--net", "--pid",
                   *self.in_root(command), env=self.environment, **options)

    def wait_for(self, *command, output=""):
        """Repeats a command in the container until it succeeds and prints the text."""
        def succeeds():
            done = self.execute(*command, check=False)
            return done.returncode == 0 and output in done.stdout

        def details():
            done = self.execute(*command, check=False)
            return done.stdout + done.stderr + self.log[-6000:]

        wait_until(succeeds, f"'{shlex.join(command)}' succeeds with '{output}'", details)

    def stop(self, number=signal.SIGTERM):
        for pid in self.first_process():
            os.kill(pid, number)
        return self.process.wait(PATIENCE_SECONDS)
