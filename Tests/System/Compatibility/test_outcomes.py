"""The exit codes and HTTP statuses of the releases, on which scripts rely.

Each file in Outcomes is a script that runs from top to bottom. Check new rows with APUS_BINARY naming the release.
Change a row only if the changelog says what has changed.
"""

import shlex
import socket
import sys
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "EndToEnd"))
import harness  # noqa: E402


def rows(name):
    lines = (HERE / "Outcomes" / name).read_text().splitlines()
    return [line.split(maxsplit=1) for line in lines if line and not line.startswith("#")]


class OutcomeTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def start(self):
        self.keys = {"admin": self.cluster.add_key(), "viewer": self.cluster.add_key("viewer", "--role", "viewer")}
        self.keys |= {"wrong": "apus_" + "0" * 64, "none": None}
        [node] = self.cluster.start(1, {"admin.apiKeyFile": self.cluster.directory / "keys"})
        node.connect("offline", clean=False).disconnect()
        self.addCleanup(node.connect("online").close)
        return node

    def test_http_statuses(self):
        node = self.start()
        for status, request in rows("statuses.txt"):
            key, method, path, *body = request.split(maxsplit=3)
            with self.subTest(request):
                headers = {"Content-Type": "application/json"} if body else {}
                response = node.request(method, path, *body, key=self.keys[key], headers=headers)
                self.assertEqual(response.status, int(status), response.body[:200])

    def test_exit_codes(self):
        node = self.start()
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.cluster.write("rules", "default allow\n")
        self.cluster.write("garbage", "alow: [\n")
        values = {
            "dir": self.cluster.directory, "data": node.data, "url": node.url, "used": node.listeners["tcp"],
            "closed": f"http://127.0.0.1:{closed.getsockname()[1]}",
            "silent": f"http://127.0.0.1:{silent.getsockname()[1]}"}
        for code, command in rows("exit-codes.txt"):
            key, *words = shlex.split(command.format(**values))
            environment = {"APUSCTL_URL": node.url} | ({"APUSCTL_API_KEY": self.keys[key]} if self.keys[key] else {})
            with self.subTest(command):
                done = harness.apus(*words, stdin="a long password\n", environment=environment)
                self.assertEqual(done.returncode, int(code), done.stderr[:200])
        self.assertEqual(node.stop(), 0)
        self.assertEqual(harness.apus("fsck", "--data", node.data).returncode, 0)

    def test_evicted_node_exits_with_4(self):
        first, _, last = self.cluster.start(3)
        listed = first.api("GET", "/cluster/nodes").json["nodes"]
        [number] = [one["id"] for one in listed if one["address"] == last.links]
        last.kill()
        harness.wait_until(lambda: first.ctl("node", "evict", number, "--force").returncode == 0, "it is evicted")
        last.launch()
        self.assertEqual(last.process.wait(harness.PATIENCE_SECONDS), 4)
