"""Starts real `apus` processes for the end-to-end tests. APUS_BINARY names the binary.

    class UserTests(harness.ClusterTest):
        node_count = 3

        @classmethod
        def options(cls):
            return {"authorisation.file": cls.cluster.write("rules", "default allow\\n")}

        def test_publish(self):
            client = self.connect(self.nodes[0], "pump-7")
            client.subscribe("a/#")
            response = self.nodes[1].api("POST", "/publish", {"topic": "a/b", "qos": 1})
            self.assertEqual(response.status, 200, response)
            self.assertEqual(client.receive().topic, "a/b")

Run one file with `python3 -B -m unittest discover -s Tests/System/EndToEnd -p test_users.py`.
"""

import collections
import http.client
import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import tempfile
import time
import unittest

from mqtt_client import Client

ROOT = pathlib.Path(__file__).resolve().parents[3]
BINARY = os.path.abspath(os.environ.get("APUS_BINARY", ROOT / ".build/release/apus"))
PATIENCE_SECONDS = 60
# The variables of the build and of the caller's shell must not configure the nodes or `apus ctl`.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("APUS_", "APUSCTL_"))}
# On a busy machine, a loop can wait so long for a core that it refuses clients.
UNTIMED = {"limits.loopLag": "1m"}

Certificate = collections.namedtuple("Certificate", "chain key")


def wait_until(condition, what="the condition holds", seconds=PATIENCE_SECONDS):
    """Calls `condition` until it returns a true value, and returns that value."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds} s: {what}")
        time.sleep(0.02)
    return result


def apus(*arguments, stdin="", environment=None, timeout=PATIENCE_SECONDS):
    """Runs a command that ends by itself. The result has `returncode`, `stdout` and `stderr`."""
    return subprocess.run(
        [BINARY, *map(str, arguments)], input=stdin, capture_output=True, text=True,
        env={**ENVIRONMENT, **(environment or {})}, timeout=timeout)


class Response(collections.namedtuple("Response", "status headers body")):
    """`headers` has lowercase names. `body` is bytes."""

    @property
    def json(self):
        return json.loads(self.body)

    @property
    def text(self):
        return self.body.decode()


def request(address, method, path, body=None, *, key=None, headers=None, tls=None, timeout=30):
    """Sends one HTTP request. A `body` other than bytes or str is sent as JSON. `tls` is an `ssl.SSLContext`."""
    fields = {"Authorization": f"Bearer {key}"} if key else {}
    if body is not None and not isinstance(body, (bytes, str)):
        body, fields["Content-Type"] = json.dumps(body), "application/json"
    if tls:
        connection = http.client.HTTPSConnection(address, timeout=timeout, context=tls)
    else:
        connection = http.client.HTTPConnection(address, timeout=timeout)
    try:
        connection.request(method, path, body.encode() if isinstance(body, str) else body, fields | (headers or {}))
        response = connection.getresponse()
        return Response(response.status, {k.lower(): v for k, v in response.getheaders()}, response.read())
    finally:
        connection.close()


def option_text(value):
    if isinstance(value, bool):
        return str(value).lower()
    return ",".join(map(str, value)) if isinstance(value, (list, tuple)) else str(value)


class Node:
    """One `apus serve` process. Every start binds new ports, which `listeners` maps by name.

    `options` are passed with `--set` and may be changed before a restart; None omits one. `config` is the node's YAML
    file, which starts empty: write to it and call `reload`. `key` and `tls` are the defaults of HTTP requests.
    """

    def __init__(self, directory, name, options):
        self.name, self.options, self.key, self.tls = name, options, None, None
        self.data, self.config = directory / f"data-{name}", directory / f"apus-{name}.yaml"
        self.links = f"unix:{directory}/links-{name}"
        self.listeners, self.process, self.environment = {}, None, dict(ENVIRONMENT)
        self._ready_file, self._log_file = directory / f"ready-{name}", directory / f"log-{name}"
        self.config.write_text("{}\n")

    @property
    def log(self):
        """The output of all starts so far."""
        return self._log_file.read_text(errors="replace")

    @property
    def generated_key(self):
        """The API key that a node with logins writes unless it has a key file, or None."""
        file = self.data / "admin.key"
        return file.read_text().strip() if file.exists() else None

    @property
    def key(self):
        """The key that a test has set, or else the generated one."""
        return self._key or self.generated_key

    @key.setter
    def key(self, key):
        self._key = key

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.listeners['http']}"

    def program(self):
        """The start of the command line, before `serve`."""
        return [BINARY]

    def settings(self):
        """The options of the next start."""
        listeners = {"listeners.tcp": "127.0.0.1:0", "listeners.http": "127.0.0.1:0"}
        return listeners | {"loops": 1, "pinLoops": False} | self.options

    def forget_listeners(self):
        """The node counts as not listening until it starts again."""
        self._ready_file.unlink(missing_ok=True)

    def launch(self):
        """Starts the process without waiting for it."""
        self.forget_listeners()
        command = [*self.program(), "serve", "--config", self.config, "--data", self.data]
        command += ["--ready-file", self._ready_file]
        for name, value in self.settings().items():
            command += [] if value is None else ["--set", f"{name}={option_text(value)}"]
        with open(self._log_file, "a") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment)

    def is_listening(self):
        if self.process.poll() is not None:
            raise AssertionError(f"node {self.name} exited with {self.process.returncode}:\n{self.log[-4000:]}")
        if not self._ready_file.exists():
            return False
        self.listeners = json.loads(self._ready_file.read_text())["listeners"]
        return True

    def is_ready(self):
        if not self.is_listening():
            return False
        try:
            return self.request("GET", "/readyz").status == 200
        except ConnectionError:
            return False

    def wait_ready(self):
        wait_until(self.is_ready, f"node {self.name} is ready")

    def start(self):
        self.launch()
        self.wait_ready()

    def stop(self, number=signal.SIGTERM):
        """Ends the process and returns its exit status."""
        self.process.send_signal(number)
        return self.process.wait(PATIENCE_SECONDS)

    def kill(self):
        self.stop(signal.SIGKILL)

    def restart(self, number=signal.SIGTERM):
        self.stop(number)
        self.start()

    def reload(self):
        """Sends SIGHUP, waits for the first log line about the reload, and returns the new part of the log."""
        before = len(self.log)
        self.process.send_signal(signal.SIGHUP)
        wait_until(lambda: "reload" in self.log[before:].lower(), f"node {self.name} logs the reload")
        return self.log[before:]

    def request(self, method, path, body=None, **options):
        """See the function `request`. `key=None` sends no key."""
        return request(self.listeners["http"], method, path, body, **({"key": self.key, "tls": self.tls} | options))

    def api(self, method, path, body=None, **options):
        return self.request(method, "/api/v1" + path, body, **options)

    def metrics(self):
        """Maps each sample of /metrics, with its labels, to its value."""
        rows = [line.rsplit(" ", 1) for line in self.request("GET", "/metrics").text.splitlines()]
        return {row[0]: float(row[1]) for row in rows if row[0].startswith("apus_")}

    def connect(self, client_id="", *, listener="tcp", **options):
        """Returns a `Client`, even if it was refused."""
        return Client(self.listeners[listener], client_id, **options)

    def login(self, client_id="", **options):
        """Connects, disconnects, and returns the reason code of CONNACK."""
        with self.connect(client_id, **options) as client:
            return client.code

    def lead_inboxes(self):
        """Makes this node the leader of every inbox range."""
        with self.connect("probe"):
            own = self.api("GET", "/sessions/probe").json["node"]

        def transfer():
            ranges = self.api("GET", "/cluster/ranges?store=inbox").json["ranges"]
            return [self.ctl("range", "transfer", one["id"], own) for one in ranges if one.get("leader") != own]
        wait_until(lambda: not transfer(), f"node {self.name} leads every inbox range")

    def ctl(self, *arguments, stdin="", environment=None, timeout=PATIENCE_SECONDS):
        defaults = {"APUSCTL_URL": self.url} | ({"APUSCTL_API_KEY": self.key} if self.key else {})
        return apus("ctl", *arguments, stdin=stdin, environment=defaults | (environment or {}), timeout=timeout)


class Cluster:
    """A temporary directory and the nodes in it. Write the files that the options name, then call `start`."""

    def __init__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="apus-e2e-"))
        self.nodes = []
        # The default key and TLS context of the nodes' HTTP requests.
        self.key, self.tls = None, None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def write(self, name, content):
        """Writes a file that only its owner can read, and returns its path."""
        path = self.directory / name
        path.touch(0o600)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def add_key(self, name="tests", *arguments):
        """Adds a key to the file `directory / "keys"` and returns it. The first key becomes the default."""
        done = apus("apikey", self.directory / "keys", name, *arguments)
        assert done.returncode == 0, done.stderr
        self.key = self.key or done.stdout.strip()
        return done.stdout.strip()

    def certificate(self, name="server"):
        """Creates a self-signed certificate for 127.0.0.1 and localhost. `trusting` makes a client context for it."""
        files = Certificate(self.directory / f"{name}.crt", self.directory / f"{name}.key")
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
             "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost",
             "-out", files.chain, "-keyout", files.key], check=True, capture_output=True)
        return files

    def add_node(self, options=None):
        """Returns a node that has not been started."""
        node = Node(self.directory, str(len(self.nodes) + 1), dict(options or {}))
        node.key, node.tls = self.key, self.tls
        self.nodes.append(node)
        return node

    def start(self, count=1, options=None):
        """Starts a single node or a new cluster, and returns the nodes when all are ready."""
        nodes = [self.add_node(options) for _ in range(count)]
        for node in nodes:
            if count > 1:
                node.options |= {"listeners.links": node.links, "cluster.nodes": [one.links for one in nodes]}
            node.launch()
        for node in nodes:
            node.wait_ready()
        return nodes

    def start_with_front(self, options):
        """Starts a store node and a front node, and returns them in that order."""
        store = self.add_node(options | {"cluster.role": "store"})
        store.options["listeners.links"] = store.links
        store.start()
        return [store, self.join({"cluster.role": "front"})]

    def join(self, options=None):
        """Starts a further node with the first node's options, and returns it when it is ready."""
        first = self.nodes[0]
        node = self.add_node(first.options | (options or {}))
        node.options |= {"listeners.links": node.links, "cluster.nodes": None, "cluster.join": first.links}
        node.start()
        return node

    def restart(self, number=signal.SIGKILL):
        """Ends all nodes, then starts them again."""
        for node in self.nodes:
            node.process.send_signal(number)
        for node in self.nodes:
            node.process.wait(PATIENCE_SECONDS)
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.wait_ready()

    def close(self):
        for node in self.nodes:
            if node.process:
                node.kill()
        shutil.rmtree(self.directory)


def trusting(certificate):
    return ssl.create_default_context(cafile=certificate.chain)


class ClusterTest(unittest.TestCase):
    """Tests that share one cluster: `cluster`, `nodes`, and the first node as `node`."""

    node_count = 1

    @classmethod
    def options(cls):
        """The options of every node. May write files with `cls.cluster`."""
        return {}

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.nodes = cls.cluster.start(cls.node_count, UNTIMED | cls.options())
        cls.node = cls.nodes[0]

    def connect(self, node, client_id="", **options):
        """Returns an accepted client, which is closed after the test."""
        client = node.connect(client_id, **options)
        self.addCleanup(client.close)
        self.assertEqual(client.code, 0, client.properties)
        return client
