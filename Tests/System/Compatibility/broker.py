"""Runs the nodes of the end-to-end harness on existing data directories."""

import functools
import sys
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "EndToEnd"))
import harness  # noqa: E402

PATIENCE_SECONDS = 30
# A busy test machine must not make the node refuse clients, hence the loop lag.
OPTIONS = {"loops": 2, "limits.loopLag": "1m", "tenantDefaults.MaxSessionExpirySeconds": 4294967295}
wait_until = functools.partial(harness.wait_until, seconds=PATIENCE_SECONDS)


class Failure(AssertionError):
    """The binary does not behave as the release did."""


class Node(harness.Node):
    """Adds requests that must succeed. Each start runs `binary`."""

    binary: Path

    @property
    def format(self) -> int:
        return int((self.data / "format").read_text().removeprefix("apus data "))

    def program(self) -> list[Path]:
        return [self.binary]

    def checked(self, method: str, path: str, body: object = None) -> harness.Response:
        response = self.request(method, path, body, timeout=harness.PATIENCE_SECONDS)
        if response.status >= 300:
            raise Failure(f"{method} {path} returned {response.status}: {response.text}")
        return response

    def get(self, path: str) -> str:
        return self.checked("GET", path).text

    def json(self, path: str) -> Any:
        return self.checked("GET", path).json

    def change(self, method: str, path: str, body: object = None) -> bytes:
        return self.checked(method, "/api/v1" + path, body).body

    def metric(self, name: str) -> int:
        return int(self.metrics()[name])

    def sees_all_nodes(self) -> bool:
        response = self.api("GET", "/cluster/nodes")
        return response.status == 200 and all(one["state"] == "up" for one in response.json["nodes"])


class Cluster:
    """A node for each `data-N` in a directory. Leaving the `with` block kills them, and prints logs after a failure."""

    def __init__(self, binary: Path, directory: Path) -> None:
        harness.BINARY = str(binary)
        self.nodes = [Node(directory, data.name[-1], dict(OPTIONS)) for data in sorted(directory.glob("data-?"))]
        self.install(binary)
        if len(self.nodes) > 1:
            for node in self.nodes:
                node.options |= {"listeners.links": node.links, "cluster.nodes": [one.links for one in self.nodes]}

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, _kind: object, error: object, _traceback: object) -> None:
        self.kill()
        for node in self.nodes:
            if error and node.process:
                print(f"End of the log of node {node.name}:", *node.log.splitlines()[-15:], sep="\n")

    def install(self, binary: Path) -> None:
        """Chooses the program of every node's next start."""
        for node in self.nodes:
            node.binary = binary

    def start(self) -> None:
        for node in self.nodes:
            node.launch()
        wait_until(lambda: all([one.is_ready() and one.sees_all_nodes() for one in self.nodes]), "all nodes are ready")

    def kill(self) -> None:
        for node in self.nodes:
            if node.process:
                node.kill()
