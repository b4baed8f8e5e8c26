"""The tenant in which one round of test_matrix.py runs."""

import collections
import contextlib
import re
import time
import urllib.parse

from harness import PATIENCE_SECONDS, wait_until


class Tenant(contextlib.ExitStack):
    """Keeps a round's messages and counters apart, and closes what it opens. Clients and requests use the last node."""

    # The further fields with which a source logs in.
    source_login = {}

    def __init__(self, nodes, name, settings):
        super().__init__()
        self.nodes, self.node, self.name, self.settings = nodes, nodes[-1], name, settings

    def connect(self, client_id, user="operator", tenant=None, **options):
        client = self.node.connect(client_id, user=f"{tenant or self.name}/{user}", timeout=PATIENCE_SECONDS, **options)
        self.callback(client.close)
        assert client.code == 0, f"client '{client_id}' got CONNACK {client.code:#x}"
        return client

    def api(self, method, path, body=None, node=None, **query):
        """Returns the JSON of a request that must succeed."""
        if not path.startswith(("/sinks", "/sources")):
            path += "?" + urllib.parse.urlencode({"tenant": self.name} | query)
        response = (node or self.node).api(method, path, body)
        assert response.status < 300, f"{method} {path}: {response.status} {response.text}"
        return response.json if response.body else None

    def set_rules(self, lines):
        """Only the node that confirms a change is known to enforce it, so every node gets the request."""
        for node in self.nodes:
            self.api("PUT", "/rules", {"text": "\n".join(["default allow", *lines, ""])}, node)

    def add_connector(self, kind, name, definition):
        """Starts one of the "sinks" or "sources", and returns its path."""
        path = f"/{kind}/{self.name}-{name}"
        self.api("PUT", path, {"tenant": self.name} | definition)
        self.callback(self.node.api, "DELETE", path + "?purge=true" * (definition.get("tenant") == "*"))
        self.wait_state(path, "running")
        return path

    def wait_state(self, path, state):
        wait_until(lambda: {one["state"] for one in self.api("GET", path)["partitions"]} == {state},
                   f"{path} is {state}")

    def drops(self, at_least=0):
        """Returns the drops of all nodes by reason. Metrics lag, so it first waits for their sum to be `at_least`."""
        sample = re.compile(rf'apus_messages_dropped_total{{tenant="{self.name}",reason="(\w+)"}} (\d+)')
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            counts = collections.Counter()
            for node in self.nodes:
                for reason, count in sample.findall(node.request("GET", "/metrics").text):
                    counts[reason] += int(count)
            if counts.total() >= at_least or time.monotonic() > deadline:
                return +counts
            time.sleep(0.1)


class DatabaseTenant(Tenant):
    """Its clients log in with the method `postgres`."""

    source_login = {"passwordFile": "bridge.secret"}

    def connect(self, *arguments, **options):
        return super().connect(*arguments, password="secret", **options)
