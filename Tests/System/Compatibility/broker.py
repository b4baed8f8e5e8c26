"""`apus serve` processes on existing data directories."""

import json
import subprocess
import time
import urllib.request

PATIENCE_SECONDS = 30
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Failure(Exception):
    """The binary does not behave as the release did."""


def wait_until(condition, description):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting until {description}")
        time.sleep(0.05)


class Node:
    """One process. Its log, its ready file and its socket for other nodes are beside its data directory."""

    def __init__(self, binary, data):
        self.binary, self.data = binary, data
        self.log, self.ready_file = data.with_suffix(".log"), data.with_suffix(".ready")
        self.links = f"unix:{data.with_suffix('.links')}"
        self.process, self.listeners = None, {}
        self.options = {
            "listeners.tcp": "127.0.0.1:0",
            "listeners.http": "127.0.0.1:0",
            "loops": "2",
            "pinLoops": "false",
            # A busy test machine must not make the node refuse clients.
            "limits.loopLag": "1m",
            "tenantDefaults.MaxSessionExpirySeconds": "4294967295",
        }

    def start(self):
        self.ready_file.unlink(missing_ok=True)
        command = [self.binary, "serve", "--data", self.data, "--ready-file", self.ready_file]
        for name, value in self.options.items():
            command += ["--set", f"{name}={value}"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def is_ready(self):
        if self.process.poll() is not None:
            raise Failure(f"the node of {self.data.name} exited with status {self.process.returncode}")
        try:
            self.listeners = json.loads(self.ready_file.read_text())["listeners"]
            self.get("/readyz")
            return all(one["state"] == "up" for one in self.json("/api/v1/cluster/nodes")["nodes"])
        except OSError:
            return False

    def get(self, path):
        with HTTP.open(f"http://{self.listeners['http']}{path}", timeout=PATIENCE_SECONDS) as response:
            return response.read().decode()

    def json(self, path):
        return json.loads(self.get(path))

    def change(self, method, path, body=None):
        request = urllib.request.Request(
            f"http://{self.listeners['http']}/api/v1{path}", body and json.dumps(body).encode(),
            {"Content-Type": "application/json"}, method=method)
        with HTTP.open(request, timeout=2 * PATIENCE_SECONDS) as response:
            return response.read()

    def metric(self, name):
        return next(int(line.split()[1]) for line in self.get("/metrics").splitlines() if line.startswith(name + " "))


class Cluster:
    """A node for each `data-N` in a directory. Leaving the `with` block kills them, and prints logs after a failure."""

    def __init__(self, binary, directory):
        self.nodes = [Node(binary, data) for data in sorted(directory.glob("data-?"))]
        if len(self.nodes) > 1:
            addresses = ",".join(node.links for node in self.nodes)
            for node in self.nodes:
                node.options |= {"listeners.links": node.links, "cluster.nodes": addresses}

    def __enter__(self):
        return self

    def __exit__(self, _kind, error, _traceback):
        self.kill()
        for node in self.nodes:
            if error and node.log.exists():
                print(f"End of {node.log.name}:", *node.log.read_text(errors="replace").splitlines()[-15:], sep="\n")

    def start(self):
        for node in self.nodes:
            node.start()
        wait_until(lambda: all([node.is_ready() for node in self.nodes]), "all nodes are ready")

    def kill(self):
        for node in self.nodes:
            node.kill()
