"""A cluster of real `apus` processes, for the scripts beside this one."""

import json
import os
import pathlib
import signal
import struct
import subprocess
import sys
import time
import urllib.error
import urllib.request

from wire import Connection

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(os.environ.get("PREBUILT") or HERE.parent.parent / ".build" / "release").resolve()
READY_SECONDS = 60
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def await_that(is_so, what, seconds=READY_SECONDS):
    limit = time.monotonic() + seconds
    while not (result := is_so()):
        if time.monotonic() > limit:
            raise RuntimeError(f"not within {seconds} s: {what}")
        time.sleep(0.1)
    return result


class Node:
    """One `apus serve`: in a network namespace of its own on the usual ports, which a node that begins
    anew has again; else on ports that the kernel chose at its first start."""

    def __init__(self, work, name, options, host=None):
        self.work, self.name, self.options, self.host = work, name, options, host
        address = host.address if host else "127.0.0.1"
        tcp, http = (1883, 8091) if host else (0, 0)
        self.ports = {"tcp": f"{address}:{tcp}", "http": f"{address}:{http}"}
        self.data, self.ready_file = work / name, work / f"ready-{name}"
        self.environment = dict(os.environ)
        self.process = None

    @property
    def links(self):
        if self.host:
            return f"{self.host.peer_address}:{7946 + int(self.name)}"
        return f"unix:{self.work}/links-{self.name}"

    @property
    def log(self):
        return (self.work / f"log-{self.name}").read_text(errors="replace")

    @property
    def restarts(self):
        """How often it began another life because the others had gone on without it."""
        return self.log.count("declared this node dead")

    def set_clock(self, seconds):
        """Its wall clock is so far ahead; at once, if it was started with a clock of its own."""
        library, clock = self.work / "wallclock.so", self.work / f"clock-{self.name}"
        if not library.exists():
            subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, HERE / "wallclock.c"], check=True)
        clock.touch()
        with open(clock, "r+b") as file:
            file.write(struct.pack("q", seconds))
        self.environment.update(LD_PRELOAD=str(library), WALL_CLOCK_FILE=str(clock))

    def start(self):
        self.ready_file.unlink(missing_ok=True)
        settings = {
            "listeners.links": self.links,
            # mqload comes from the same machine.
            "listeners.tcp": "0.0.0.0:1883" if self.host else self.ports["tcp"],
            "listeners.http": self.ports["http"],
            "loops": "1",
            # Else a node that ends in good order keeps its clients' wills to itself.
            "tenantDefaults.NoLWTWhenServerShuttingDown": "false",
            # The checker cannot know which messages a full inbox has dropped.
            "tenantDefaults.SessionInboxSize": "65535",
            **self.options,
        }
        command = self.host.command if self.host else []
        command = command + [BUILD / "apus", "serve", "--data", self.data]
        for name, value in settings.items():
            command += ["--set", f"{name}={value}"]
        with open(self.work / f"log-{self.name}", "a") as log:
            self.process = subprocess.Popen(
                command + ["--ready-file", self.ready_file], stdout=log, stderr=log, env=self.environment)

    def is_ready(self):
        if self.process.poll() is not None:
            raise RuntimeError("\n".join([f"node {self.name} has ended"] + self.log.splitlines()[-20:]))
        if not self.ready_file.exists():
            return False
        if not self.host:
            self.ports = json.loads(self.ready_file.read_text())["listeners"]
        return self.request("GET", "/readyz") == 200

    def await_ready(self):
        await_that(self.is_ready, f"node {self.name} is ready")

    def request(self, method, path):
        request = urllib.request.Request(f"http://{self.ports['http']}{path}", method=method)
        if self.host:
            request.add_header("Authorization", f"Bearer {(self.work / 'api').read_text().strip()}")
        try:
            with HTTP.open(request, timeout=5) as answer:
                self.body = answer.read()
                return answer.status
        except urllib.error.HTTPError as error:
            return error.code
        except OSError:
            return 0

    def nodes(self):
        """The cluster as this node sees it; empty if it does not answer."""
        return json.loads(self.body)["nodes"] if self.request("GET", "/api/v1/cluster/nodes") == 200 else []

    def itself(self):
        return next(one for one in await_that(self.nodes, f"node {self.name} answers") if one["isAnswering"])

    def metrics(self):
        lines = self.body.decode().splitlines() if self.request("GET", "/metrics") == 200 else []
        rows = [line.rsplit(" ", 1) for line in lines if line.startswith("apus_")]
        return {name: float(value) for name, value in rows}

    def connect(self, name, is_clean=True):
        """A connection that the node has accepted."""
        def attempt():
            try:
                connection = Connection(self.ports["tcp"], name, is_clean)
                return connection.expect(0x20)[1] == 0 and connection
            except OSError:
                return None
        return await_that(attempt, f"node {self.name} accepts a client")

    def end(self, number):
        self.process.send_signal(number)
        self.process.wait(READY_SECONDS)


class Cluster:
    """`prepare` is called with each node before its first start."""

    def __init__(self, work, count, rng, options=None, network=None, prepare=lambda node: None):
        self.work, self.rng, self.network, self.prepare = work, rng, network, prepare
        self.options = {**(options or {}), **(self.secrets() if network else {})}
        self.made = []
        self.nodes = [self.node() for _ in range(count)]
        # Whoever ends this process ends the nodes as well.
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        try:
            for node in self.nodes:
                node.options["cluster.nodes"] = ",".join(one.links for one in self.nodes)
                node.start()
            self.await_whole()
        except BaseException:
            self.close()
            raise

    def node(self, host=None):
        """Another one, which is neither started nor a member."""
        if self.network and not host:
            host = self.network.host()
        self.made.append(Node(self.work, str(len(self.made) + 1), dict(self.options), host))
        self.prepare(self.made[-1])
        return self.made[-1]

    def besides(self, *some):
        return [node for node in self.nodes if node not in some]

    def secrets(self):
        """What nodes want that others can reach."""
        (self.work / "key").write_bytes(os.urandom(32))
        keys = self.work / "keys"
        with open(self.work / "api", "w") as key:
            subprocess.run([BUILD / "apus", "apikey", keys, "tests"], stdout=key, check=True)
        return {
            "cluster.keyFile": str(self.work / "key"), "admin.apiKeyFile": str(keys),
            "authentication.anonymous": "everywhere"}

    def is_whole(self):
        """Ready is not enough: a node may have yet to hear that the others have declared it dead."""
        if not all([node.is_ready() for node in self.nodes]):
            return False
        views = [[(one["state"], one["starts"]) for one in node.nodes()] for node in self.nodes]
        states = [state for state, _ in views[0]]
        return states == ["up"] * len(self.nodes) and all(view == views[0] for view in views)

    def await_whole(self):
        await_that(self.is_whole, "all nodes are ready and see each other")

    def close(self):
        for node in self.made:
            if node.process and node.process.poll() is None:
                node.end(signal.SIGKILL)
