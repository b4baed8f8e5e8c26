"""Extends `harness` with network namespaces, clocks, and ports that survive a restart."""

import json
import os
import pathlib
import signal
import struct
import subprocess
import sys

from wire import Connection

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "System/EndToEnd"))
import harness  # noqa: E402
from harness import wait_until  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(os.environ.get("PREBUILT") or HERE.parent.parent / ".build" / "release").resolve()


class Node(harness.Node):
    """One `apus serve`: in a network namespace of its own on the usual ports, which a node that begins
    anew has again; else on ports that the kernel chose at its first start."""

    def __init__(self, work, name, options, host=None):
        super().__init__(work, name, options)
        self.work, self.host = work, host
        address = host.address if host else "127.0.0.1"
        tcp, http = (1883, 8091) if host else (0, 0)
        self.ports = {"tcp": f"{address}:{tcp}", "http": f"{address}:{http}"}
        self.data = work / name
        self.environment = dict(os.environ)
        if host:
            self.links = f"{host.peer_address}:{7946 + int(name)}"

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

    def program(self):
        return (self.host.command if self.host else []) + [BUILD / "apus"]

    def settings(self):
        return {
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

    def is_ready(self):
        if not self.is_listening():
            return False
        if not self.host:
            self.ports = self.listeners
        return self.status("GET", "/readyz") == 200

    def status(self, method, path):
        """Returns the HTTP status, or 0 without a response. Keeps the response in `body`."""
        key = (self.work / "api").read_text().strip() if self.host else None
        try:
            response = harness.request(self.ports["http"], method, path, key=key, timeout=5)
            if response.status < 300:
                self.body = response.body
            return response.status
        except OSError:
            return 0

    def nodes(self):
        """The cluster as this node sees it; empty if it does not answer."""
        return json.loads(self.body)["nodes"] if self.status("GET", "/api/v1/cluster/nodes") == 200 else []

    def itself(self):
        return next(one for one in wait_until(self.nodes, f"node {self.name} answers") if one["isSelf"])

    def metrics(self):
        lines = self.body.decode().splitlines() if self.status("GET", "/metrics") == 200 else []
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
        return wait_until(attempt, f"node {self.name} accepts a client")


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
                node.launch()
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
        wait_until(self.is_whole, "all nodes are ready and see each other")

    def close(self):
        for node in self.made:
            if node.process and node.process.poll() is None:
                node.stop(signal.SIGKILL)
